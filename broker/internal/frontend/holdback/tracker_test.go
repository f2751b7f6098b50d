package holdback

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/internal/host"
)

const ms = time.Millisecond

type fakeClock struct{ now host.Time }

func (c *fakeClock) Now() host.Time { return c.now }

func newTracker() (*Tracker, *fakeClock) {
	clock := &fakeClock{now: host.Time(time.Hour)}
	t := &Tracker{}
	t.Init(clock)
	return t, clock
}

// producer models a client that has a publish ready after each pause, and sends it once its window allows.
type producer struct {
	window int // 0 for none
	pause  func(*rand.Rand) time.Duration
	burst  int // publishes for each pause
}

func every(d time.Duration) func(*rand.Rand) time.Duration {
	return func(*rand.Rand) time.Duration { return d }
}

func atRandom(mean time.Duration) func(*rand.Rand) time.Duration {
	return func(rng *rand.Rand) time.Duration { return time.Duration(rng.ExpFloat64() * float64(mean)) }
}

// run returns the reports of half a minute, one a second, against a WAL that starts a PUT of about 30 ms at most once
// in each interval.
func (p producer) run(seed uint64, interval time.Duration) (reports []Report) {
	const roundTrip = ms
	rng := rand.New(rand.NewPCG(seed, 0))
	tracker, clock := newTracker()
	began := clock.now
	var acks []host.Time
	var putAt, durableAt host.Time
	acknowledgeUpTo := func(until host.Time) {
		for ; len(acks) > 0 && acks[0] <= until; acks = acks[1:] {
			clock.now = acks[0]
			tracker.Acknowledged(1)
		}
		clock.now = until
	}
	for ready := began; clock.now.Sub(began) < 30*time.Second; ready = ready.Add(p.pause(rng)) {
		for range max(1, p.burst) {
			acknowledgeUpTo(max(clock.now, ready))
			if p.window > 0 && len(acks) == p.window {
				acknowledgeUpTo(acks[0].Add(roundTrip + time.Duration(rng.Int64N(int64(roundTrip)))))
			}
			tracker.Published()
			if clock.now > putAt {
				putAt = max(clock.now, putAt.Add(interval))
				durableAt = max(durableAt, putAt.Add(25*ms+time.Duration(rng.Int64N(int64(10*ms)))))
			}
			acks = append(acks, durableAt)
		}
		if clock.now.Sub(began) > 2*period+time.Duration(len(reports))*time.Second {
			reports = append(reports, tracker.Report(Budget{}))
		}
	}
	return reports
}

func TestOnlyAClientThatWaitsForItsWindowIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		producer
		held bool
	}{
		"synchronous":                  {producer{window: 1, pause: every(0)}, true},
		"five in flight":               {producer{window: 5, pause: atRandom(ms)}, true},
		"twenty in flight":             {producer{window: 20, pause: every(0)}, true},
		"synchronous, but rare":        {producer{window: 1, pause: atRandom(time.Second)}, false},
		"five in flight, seldom used":  {producer{window: 5, pause: atRandom(100 * ms)}, false},
		"three a second at random":     {producer{pause: atRandom(333 * ms)}, false},
		"thirty a second at random":    {producer{pause: atRandom(33 * ms)}, false},
		"a thousand a second":          {producer{pause: atRandom(ms)}, false},
		"a timer just above a write":   {producer{pause: every(36 * ms)}, false},
		"a timer at the budget's pace": {producer{pause: every(100 * ms)}, false},
		"bursts on a timer":            {producer{pause: every(36 * ms), burst: 64}, false},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				interval := []time.Duration{2 * ms, 100 * ms}[seed%2]
				reports := c.run(seed, interval)
				assert.NotEmpty(t, reports)
				for _, r := range reports {
					if !c.held {
						assert.Equal(t, None, r.Cause, "seed %d", seed)
						continue
					}
					assert.Equal(t, ClientWindow, r.Cause, "seed %d", seed)
					assert.Equal(t, c.window, r.Window)
					assert.InEpsilon(t, max(interval, 32*ms), r.Latency, 0.2)
				}
			}
		})
	}
}

func TestTheBudgetIsBlamedOnlyForItsOwnDelay(t *testing.T) {
	for _, c := range []struct {
		budget  Budget
		latency time.Duration
		want    Cause
	}{
		{Budget{}, 100 * ms, ClientWindow},
		{Budget{PutsPerSecond: 10, WaitShare: 0.7}, 100 * ms, WALBudget},
		{Budget{PutsPerSecond: 10}, 30 * ms, ClientWindow},                // it has saved tokens
		{Budget{PutsPerSecond: 500, WaitShare: 1}, 32 * ms, ClientWindow}, // the store takes the time
	} {
		tracker, clock := newTracker()
		for range 2 * period / c.latency {
			tracker.Published()
			clock.now = clock.now.Add(c.latency)
			tracker.Acknowledged(1)
		}
		assert.Equal(t, c.want, tracker.Report(c.budget).Cause, "%+v", c)
		clock.now = clock.now.Add(2 * period)
		assert.Equal(t, None, tracker.Report(c.budget).Cause, "the client has stopped")
	}
}

func TestTheTimeBetweenReadsCountsWhileItPasses(t *testing.T) {
	tracker, clock := newTracker()
	socket := strings.NewReader("abc")
	readAndPause := func(d time.Duration) Report {
		_, _ = tracker.Read(socket, make([]byte, 1))
		clock.now = clock.now.Add(d)
		return tracker.Report(Budget{})
	}
	assert.Equal(t, Report{}, readAndPause(pauseMin/2))
	assert.Equal(t, Report{UnreadTotal: time.Second}, readAndPause(time.Second))
	assert.Equal(t, Report{Cause: Unread, UnreadTotal: 19 * time.Second}, readAndPause(18*time.Second))
	assert.Equal(t, Report{UnreadTotal: 19 * time.Second}, readAndPause(time.Minute), "nothing more has come")
}

func TestAdviceNamesTheSettingsOfTheClientsLibrary(t *testing.T) {
	for client, want := range map[Client]string{
		{"Kafka", "apache-kafka-java 4.1.0", "sarama-like"}:    "Raise batch.size and linger.ms",
		{"Kafka", "confluent-kafka-python 2.3.0", "app"}:       "client.software.name",
		{"Kafka", "kgo 1.20.0", "app"}:                         "ProducerLinger",
		{"Kafka", "", "sarama"}:                                "Net.MaxOpenRequests",
		{"Kafka", "", "app@h (github.com/segmentio/kafka-go)"}: "WriteMessages",
		{"Kafka", "", "kafkajs"}:                               "maxInFlightRequests",
		{"Kafka", "", "app"}:                                   "max.in.flight.requests.per.connection",
		{"MQTT", "", "sarama"}:                                 "setMaxInflight",
	} {
		assert.Contains(t, Advise(Report{Cause: ClientWindow, Window: 5}, client, Budget{}), want)
		assert.Empty(t, Advise(Report{}, client, Budget{}))
	}
}

func TestAdviceGivesTheLingerOfTheWALsInterval(t *testing.T) {
	java := Client{Protocol: "Kafka", Software: "apache-kafka-java 4.1.0"}
	for _, c := range []struct {
		client Client
		budget float64
		want   string
	}{
		{java, 10, "Set linger.ms to 25 ms"},
		{java, 2, "Set linger.ms to 125 ms"},
		{Client{Protocol: "Kafka", Software: "kgo"}, 4, "Set ProducerLinger to 63 ms"},
		{java, 0, ""},
		{Client{Protocol: "MQTT"}, 10, ""},
	} {
		for _, cause := range []Cause{ClientWindow, WALBudget} {
			advice := Advise(Report{Cause: cause, Window: 5}, c.client, Budget{PutsPerSecond: c.budget})
			assert.Contains(t, advice, c.want)
			assert.Equal(t, c.want != "", strings.Contains(advice, "a quarter"), advice)
		}
	}
}

func TestIdempotentLibrdkafkaIsNotAdvisedToLingerOrToPayMore(t *testing.T) {
	client := Client{Protocol: "Kafka", Name: "rdkafka"}
	for _, cause := range []Cause{ClientWindow, WALBudget} {
		advice := Advise(Report{Cause: cause, Window: 5}, client, Budget{PutsPerSecond: 10})
		assert.Contains(t, advice, "Set client.software.name=librdkafka-weir-aliases ")
		assert.Contains(t, advice, "linger.ms to at least 100 ms")
		assert.NotContains(t, advice, "idempotence=false", "no advice may cause duplicates")
		assert.NotContains(t, advice, "Raise linger.ms")
		assert.NotContains(t, advice, "weir.wal.budget")
	}
	advice := Advise(Report{Cause: ClientWindow, Window: 1}, client, Budget{})
	assert.Contains(t, advice, "do not flush after each record")
	assert.Contains(t, advice, "sticky.partitioning.linger.ms")
}

func TestAliasesAreAdvisedOnlyToAClientThatCanStillAskForThem(t *testing.T) {
	for software, want := range map[string]string{
		"librdkafka-weir-aliases 2.17.0-rdkafka-2.17.0":       "has broker aliases already",
		"confluent-kafka-javascript 1.4.0-librdkafka-v2.11.0": "give each producer fewer partitions",
	} {
		client := Client{Protocol: "Kafka", Software: software, Name: "rdkafka"}
		advice := Advise(Report{Cause: WALBudget, Window: 5}, client, Budget{PutsPerSecond: 2})
		assert.Contains(t, advice, want)
		assert.NotContains(t, advice, "client.software.name")
		assert.NotContains(t, advice, "max.in.flight", "librdkafka refuses more than five with idempotence")
	}
}

func TestAdviceGivesThePriceOfAHigherBudget(t *testing.T) {
	prices := costfile.USDPrices()
	assert.InDelta(t, prices.Put/1000*3600*prices.MonthHours, usdPerMonth, 0.005)
	advice := Advise(Report{Cause: WALBudget, Window: 1}, Client{Protocol: "SQS"}, Budget{PutsPerSecond: 10})
	assert.Contains(t, advice, "SendMessageBatch")
	assert.Contains(t, advice, "raise weir.wal.budget: 20 would cost up to 131 USD a month more")
	advice = Advise(Report{Cause: WALBudget}, Client{}, Budget{PutsPerSecond: 10, Price: PutPrice{2, "EUR", "a table"}})
	assert.Contains(t, advice, "up to 20 EUR a month more for each broker, at the prices of a table.")
}
