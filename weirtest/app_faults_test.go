package weirtest_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

func newKafkaClient(t testing.TB, w *weirtest.World, options ...kgo.Opt) *kgo.Client {
	connect := []kgo.Opt{kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext)}
	client, err := kgo.NewClient(append(connect, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func warmUp(t testing.TB, client *kgo.Client, pings int) {
	for range pings {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		_ = client.Ping(ctx) // faults fail some
		cancel()
	}
}

func createCharges(_ testing.TB, w *weirtest.World) { w.CreateTopic("charges", 1) }

// chargeOnce fails if a charge is not at the offset that follows its predecessor's.
func chargeOnce(t testing.TB, client *kgo.Client, orders int) {
	for order := range orders {
		record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "charges"}).First()
		require.NoError(t, err)
		require.EqualValues(t, order, record.Offset, "an order was charged twice")
	}
}

// checkHealth is a health check that must give its answer within 5 s.
func checkHealth(t testing.TB, client *kgo.Client, deadline time.Duration) {
	for range 26 {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		_ = client.Ping(ctx) // either answer is right
		cancel()
		require.Less(t, time.Since(began), 5*time.Second, "the health check has hung") // in virtual time
	}
}

// lateBugs show only in the last few of a thousand requests.
var lateBugs = map[string]weirtest.App{
	"late double charge": {Setup: createCharges, Run: func(t testing.TB, w *weirtest.World) {
		client := newKafkaClient(t, w, kgo.DisableIdempotentWrite())
		warmUp(t, client, 1000)
		chargeOnce(t, client, 26)
	}},
	"late health check": {Run: func(t testing.TB, w *weirtest.World) {
		client := newKafkaClient(t, w)
		warmUp(t, client, 1000)
		checkHealth(t, client, time.Minute)
	}},
}

func TestTheDefaultSeedsFindABugAfterAWarmUp(t *testing.T) {
	for name, want := range map[string]string{
		"late double charge": `(?s)charged twice.*The fewest faults that still fail, \d+ of \d\d+`,
		"late health check":  `(?s)the health check has hung.*(no packet passes|stands still|disappears)`,
	} {
		t.Run(name, func(t *testing.T) {
			report := runFailing(t, name)
			t.Log(report)
			require.Regexp(t, want, report)
		})
	}
}

// TestACorrectProducer is also run by the tests below, with other seeds.
func TestACorrectProducer(t *testing.T) {
	app := weirtest.App{Seeds: 2, Setup: createCharges, StallTimeout: time.Minute}
	app.Run = func(t testing.TB, w *weirtest.World) {
		client := newKafkaClient(t, w)
		chargeOnce(t, client, 300)
		checkHealth(t, newKafkaClient(t, w), 2*time.Second) // a ping would wait for the producer's own requests
		w.Heal()
		require.NoError(t, newKafkaClient(t, w).Ping(t.Context()), "the first addresses lead to the replacements")
	}
	switch os.Getenv(settingVariable) {
	case "mild":
		app.WithoutSilence = true
		app.StableAddresses = true
		app.LongestOutage = time.Second
	case "hurried":
		app.Timeout = 20 * time.Second
	}
	weirtest.SimulateApp(t, app)
}

const settingVariable = "WEIRTEST_SETTING"

func runCorrectProducer(t *testing.T, environment ...string) string {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestACorrectProducer$")
	cmd.Env = append(os.Environ(), environment...)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}

func timelinesOf(t *testing.T, setting string, seeds int) string {
	var timelines strings.Builder
	for seed := 1; seed <= seeds; seed++ {
		timelines.WriteString(runCorrectProducer(t, settingVariable+"="+setting, fmt.Sprint("WEIRTEST_SEED=", seed),
			"WEIRTEST_FAULTS=all", "WEIRTEST_DEBUG=1"))
	}
	return timelines.String()
}

func TestSeedsHaveEveryFaultThatTheAppAllows(t *testing.T) {
	always := []string{
		"crashes, and restarts", "termination notice", "moves from", "is lost, and", `is lost after \d+ of its bytes`,
		"store does not respond",
	}
	harsh := []string{
		"disappears without a reset", `\d stands still for`, "is slow for", "no packet passes", "KiB/s", "at a new address",
		`(after|for) (1m|[3-5]\d)[\d.]+s`,
	}
	usual, mild := timelinesOf(t, "", 14), timelinesOf(t, "mild", 5)
	for _, fault := range always {
		require.Regexp(t, fault, usual)
		require.Regexp(t, fault, mild)
	}
	for _, fault := range harsh {
		require.Regexp(t, fault, usual)
		require.NotRegexp(t, fault, mild)
	}
}

func TestAPassingTestSaysWhichPartHadNoFault(t *testing.T) {
	require.Regexp(t, `2 seeds passed with \d+ faults. None could happen in Setup \(0% of the requests\), nor after the `+
		`faults had ended \(\d%\).* is from request \d+ to \d+`, runCorrectProducer(t))
	require.Regexp(t, `ended \([2-9]\d%\). In 2 seeds they ended at the Timeout`,
		runCorrectProducer(t, settingVariable+"=hurried"))
}

func TestAPassSaysHowToRunMoreSeeds(t *testing.T) {
	output, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestACorrectProducer$").CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Regexp(t, `passed 2 seeds.*\n +WEIRTEST_SEED=3-1002 go test .*TestACorrectProducer.* -timeout 0\n`,
		string(output))
}

func TestSeedsThatOutlastTheTimeoutOfGoTestFailWithAdvice(t *testing.T) {
	t.Parallel() // it only waits
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFailingApplication$", "-test.timeout=12s")
	cmd.Env = append(os.Environ(), failingVariable+"=endless")
	output, err := cmd.CombinedOutput()
	require.Error(t, err, "%s", output)
	require.Contains(t, string(output), "the timeout of go test has come after 0 seeds had passed, of the seeds 1 to 100.")
}

func TestOnlyAKillHasItsCause(t *testing.T) {
	run := func(t testing.TB, w *weirtest.World) {
		createQueue(t, w)
		for _, isKill := range []bool{true, false} {
			ended := make(chan struct{})
			in := w.Start("worker", func(ctx context.Context, m *weirtest.Machine) {
				defer close(ended)
				<-ctx.Done()
				require.ErrorIs(t, context.Cause(ctx), context.Canceled)
				require.Equal(t, isKill, context.Cause(ctx) == weirtest.ErrKilled)
				require.Equal(t, isKill, m.IsKilled())
			})
			if isKill {
				in.Kill()
			} else {
				in.Stop()
			}
			<-ended
		}
	}
	weirtest.SimulateApp(t, weirtest.App{Seeds: 1, Without: weirtest.AllFaults, Run: run, StallTimeout: time.Minute})
}

func TestSeedsKillAndCutOffInstancesOnRequest(t *testing.T) {
	for _, faults := range []weirtest.InstanceFaults{0, weirtest.Kills, weirtest.CutOffs} {
		run := func(t testing.TB, w *weirtest.World) {
			var starts, running, timeouts atomic.Int32
			in := w.Start("worker", func(ctx context.Context, m *weirtest.Machine) {
				starts.Add(1)
				running.Add(1)
				defer running.Add(-1)
				q := queueOf(w, m)
				q.client.Timeout = time.Second
				for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
					if _, err := q.call("GetQueueUrl", ""); os.IsTimeout(err) {
						timeouts.Add(1)
					}
				}
				require.False(t, m.IsKilled() && isKnownGo(), "a seed's kill must not fail the test")
			})
			time.Sleep(10 * time.Second)
			w.Heal()
			time.Sleep(time.Second)
			require.EqualValues(t, 1, running.Load())
			in.Stop()
			require.Zero(t, running.Load())
			require.Equal(t, faults == weirtest.Kills, starts.Load() > 1)
			require.Equal(t, faults == weirtest.CutOffs, timeouts.Load() > 0)
		}
		weirtest.SimulateApp(t, weirtest.App{
			Seeds: 2, Without: weirtest.AllFaults, InstanceFaults: faults, Setup: createQueue, Run: run,
			StallTimeout: time.Minute,
		})
	}
}
