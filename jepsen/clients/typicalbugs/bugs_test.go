//go:build simulated

package typicalbugs

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/weirtest"
)

var bug = flag.Bool("bug", false, "switch the bug of each application on")

// The symptoms.
const (
	lost     = "was never done"
	repeated = "was done twice"
)

var applications = []application{
	{"franz-go drops its buffer at a revoke", kafka(sinkWithFranz), live, 0, lost},
	{"sarama marks what it has only buffered", kafka(sinkWithSarama), live, 0, lost},
	{"kafka-go commits as it reads", kafka(readWithKafkaGo), backlog, weirtest.Kills, lost},
	{"kafka-go writes without acks", clients{createTopic, writeWithKafkaGo, readWithFranz}, drainedLater, 0, lost},
	{"Watermill acknowledges before its work", amqpQueue(subscribeWithWatermill), backlog, weirtest.Kills, lost},
	{"Watermill publishes without confirms", clients{declareQueue, publishWithWatermill, drainAMQP}, drainedLater, 0, lost},
	{"amqp091 consumes with auto-ack", amqpQueue(consumeWithAMQP), backlog, weirtest.Kills, lost},
	{"amqp091 publishes without confirms", clients{declareQueue, publishWithAMQP, drainAMQP}, drainedLater, 0, lost},
	{"Paho subscribes with a clean session", clients{createSession, fillMQTT, subscribeWithPaho}, live, 0, lost},
	{"Paho publishes with QoS 0", clients{createSession, publishWithPaho, drainMQTT}, live, 0, lost},
	{"SQS deletes before its work", sqsQueue(deleteWithSQS), backlog, weirtest.Kills, lost},
	{"SQS handles a redelivery again", sqsQueue(deduplicateWithSQS), backlog, weirtest.Kills, repeated},
}

// TestApplications runs the correct applications, unless it has -bug.
func TestApplications(t *testing.T) {
	for _, a := range applications {
		t.Run(a.name, a.simulate)
	}
}

func TestTheDefaultSeedsFindEachBug(t *testing.T) {
	for _, a := range applications {
		t.Run(a.name, func(t *testing.T) {
			pattern := "^TestApplications$/^" + regexp.QuoteMeta(a.name) + "$"
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-bug", "-test.run="+pattern)
			cmd.Env = append(os.Environ(), "WEIRTEST_SEED=")
			report, err := cmd.CombinedOutput()
			// A bug that also shows without faults would say nothing about them.
			find := regexp.MustCompile(`seed \d+ failed: .*` + a.symptom + `\s+The fewest faults that still fail.*\n.*`)
			if err == nil || !find.Match(report) {
				t.Fatalf("no fault of the default seeds has caused the symptom %q:\n%s", a.symptom, report)
			}
			t.Logf("%s", find.Find(report))
		})
	}
}

// application passes jobs from a producer to a consumer. One of the two has the bug.
type application struct {
	name string
	clients
	order   order
	faults  weirtest.InstanceFaults
	symptom string
}

// clients each return when they fail, and are then called again.
type clients struct {
	prepare func(ctx context.Context, p process) error
	// produce calls p.sendEach.
	produce func(ctx context.Context, p process) error
	// consume runs until ctx ends.
	consume func(ctx context.Context, p process) error
}

// order says which of the two clients meet the faults.
type order int

const (
	backlog      order = iota // the consumer; the jobs are sent in Setup
	drainedLater              // the producer; the consumer starts after Heal
	live                      // both
)

const (
	queueName = "jobs"
	jobs      = 30
	workTime  = 50 * time.Millisecond
	// The producer waits this long between two jobs.
	sendPace = 20 * time.Millisecond
	livePace = 500 * time.Millisecond
	// retryPause is between two attempts of a client.
	retryPause = 500 * time.Millisecond
	// faultTime is how long a consumer meets faults, and settleTime outlasts its sessions, leases and backoffs.
	faultTime  = 20 * time.Second
	settleTime = 4 * time.Minute
)

// process is what one instance of a client can reach.
type process struct {
	*weirtest.Machine
	*ledger
	world *weirtest.World
	pace  time.Duration
}

// ledger outlives the instances, as a database does.
type ledger struct {
	sent int // by the one producer

	mu   sync.Mutex
	done []string
}

func jobName(i int) string { return fmt.Sprint("job-", i) }

func (l *ledger) count(job string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(l.done), func(other string) bool { return other != job }))
}

// sendEach goes on with the first job whose send has not succeeded.
func (p process) sendEach(send func(job string) error) error {
	for ; p.sent < jobs; p.sent++ {
		if err := send(jobName(p.sent)); err != nil {
			return err
		}
		p.Logf("sent %s", jobName(p.sent))
		time.Sleep(p.pace)
	}
	return nil
}

// work does some jobs together. A killed process would not have lived to finish them.
func (p process) work(batch ...string) {
	time.Sleep(workTime)
	if p.IsKilled() || len(batch) == 0 {
		return
	}
	p.Logf("did %v", batch)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = append(p.done, batch...)
}

func (p process) retry(ctx context.Context, client func(context.Context, process) error) {
	for ctx.Err() == nil {
		err := client(ctx, p)
		if err == nil {
			return
		}
		p.Logf("failed: %v", err)
		time.Sleep(retryPause)
	}
}

func (a application) simulate(t *testing.T) {
	var l ledger
	on := func(w *weirtest.World, m *weirtest.Machine) process {
		if a.order == live {
			return process{m, &l, w, livePace}
		}
		return process{m, &l, w, sendPace}
	}
	setup := func(t testing.TB, w *weirtest.World) {
		on(w, w.Machine).retry(t.Context(), a.prepare)
		if a.order == backlog {
			on(w, w.Machine).retry(t.Context(), a.produce)
		}
	}
	run := func(t testing.TB, w *weirtest.World) {
		consumer := func(ctx context.Context, m *weirtest.Machine) { on(w, m).retry(ctx, a.consume) }
		switch a.order {
		case backlog:
			w.Start("consumer", consumer)
			time.Sleep(faultTime)
			w.Heal()
		case live:
			w.Start("consumer", consumer)
			time.Sleep(time.Second)
			on(w, w.Machine).retry(t.Context(), a.produce)
			w.Heal()
		case drainedLater:
			on(w, w.Machine).retry(t.Context(), a.produce)
			w.Heal()
			w.Start("consumer", consumer)
		}
		a.judge(t, &l)
	}
	// Exact mode makes this check give the same answer each time.
	// These are the default seeds of go test -short. Each bug must be found even by those.
	weirtest.SimulateApp(t, weirtest.App{Seeds: 20, Setup: setup, Run: run, InstanceFaults: a.faults, Exact: true})
}

func (a application) judge(t testing.TB, l *ledger) {
	deadline := time.Now().Add(settleTime)
	for i := range jobs {
		for l.count(jobName(i)) == 0 {
			if time.Now().After(deadline) {
				t.Fatalf("%s %s", jobName(i), lost)
			}
			time.Sleep(time.Second)
		}
	}
	if a.symptom != repeated {
		return
	}
	time.Sleep(time.Minute) // a redelivery comes after its visibility timeout
	for i := range jobs {
		if l.count(jobName(i)) > 1 {
			t.Fatalf("%s %s", jobName(i), repeated)
		}
	}
}
