package weirtest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/weirtest"
	"github.com/weirmq/weir/weirtest/internal/exactgo"
)

// queue is the least that speaks SQS. It stands for an application's client library.
type queue struct {
	client *http.Client
	url    string
}

func queueOf(w *weirtest.World, m *weirtest.Machine) queue {
	client := m.HTTPClient()
	client.Timeout = 30 * time.Second
	return queue{client, "http://" + w.ProtocolAddrs(weirtest.SQS)[0]}
}

type queued struct{ Body, ReceiptHandle string }

func (q queue) call(action, fields string) ([]queued, error) {
	body := fmt.Sprintf(`{"QueueName":"jobs","QueueUrl":"%s/000000000000/jobs"%s}`, q.url, fields)
	request, err := http.NewRequest(http.MethodPost, q.url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	request.Header.Set("Content-Type", "application/x-amz-json-1.0")
	response, err := q.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s %v", action, text, err)
	}
	var result struct{ Messages []queued }
	err = json.Unmarshal(text, &result)
	return result.Messages, err
}

func createQueue(t testing.TB, w *weirtest.World) {
	_, err := queueOf(w, w.Machine).call("CreateQueue", "")
	require.NoError(t, err)
}

// sendAndCount sends jobs until each is confirmed, and returns how often each then is in the queue.
func sendAndCount(t testing.TB, w *weirtest.World, jobs int) map[string]int {
	q := queueOf(w, w.Machine)
	for job := 0; job < jobs; {
		if _, err := q.call("SendMessage", fmt.Sprintf(`,"MessageBody":"job-%d"`, job)); err != nil {
			log.Printf("retrying job-%d", job)
			time.Sleep(200 * time.Millisecond)
			continue
		}
		job++
	}
	w.Heal()
	q = queueOf(w, w.Machine)
	counts := map[string]int{}
	for {
		messages, err := q.call("ReceiveMessage", `,"MaxNumberOfMessages":10,"WaitTimeSeconds":5,"VisibilityTimeout":600`)
		require.NoError(t, err)
		if len(messages) == 0 {
			return counts
		}
		for _, m := range messages {
			counts[m.Body]++
		}
	}
}

func TestAnApplicationLosesNothingUnderFaults(t *testing.T) {
	for _, onVolumes := range []bool{false, true} {
		weirtest.SimulateApp(t, weirtest.App{
			Seeds: 3, VolumeWAL: onVolumes, Setup: createQueue, StallTimeout: time.Minute,
			Run: func(t testing.TB, w *weirtest.World) {
				w.CreateTopic("created-under-faults", 2)
				_, err := w.Dial("tcp", ":0")
				require.ErrorIs(t, err, syscall.ECONNREFUSED, "the address of a missing leader fails only the dial")
				require.Len(t, sendAndCount(t, w, 30), 30)
			},
		})
	}
}

func TestInstancesCanBeCutOffAndKilled(t *testing.T) {
	run := func(t testing.TB, w *weirtest.World) {
		results := make(chan error)
		hasEnded := make(chan struct{})
		in := w.Start("worker", func(ctx context.Context, m *weirtest.Machine) {
			defer close(hasEnded)
			for q := queueOf(w, m); ctx.Err() == nil; {
				results <- nil
				_, err := q.call("GetQueueUrl", "")
				results <- err
			}
			_, err := m.Dial("tcp", w.Addrs()[0])
			require.Error(t, err, "a killed instance cannot say goodbye")
		})
		nextResult := func() error {
			require.NoError(t, <-results)
			return <-results
		}
		require.NoError(t, nextResult())
		in.CutOff()
		require.Error(t, nextResult())
		_, err := queueOf(w, w.Machine).call("GetQueueUrl", "")
		require.NoError(t, err, "other machines notice nothing")
		in.Reconnect()
		require.NoError(t, nextResult())
		in.Kill()
		require.Error(t, nextResult())
		<-hasEnded

		hasStopped := false
		w.Start("successor", func(ctx context.Context, m *weirtest.Machine) {
			<-ctx.Done()
			_, err := queueOf(w, m).call("GetQueueUrl", "")
			hasStopped = err == nil
		}).Stop()
		require.True(t, hasStopped)
	}
	weirtest.SimulateApp(t, weirtest.App{
		Seeds: 1, Without: weirtest.AllFaults, Setup: createQueue, Run: run, StallTimeout: time.Minute,
	})
}

// failingVariable selects the failing application that TestFailingApplication runs.
const failingVariable = "WEIRTEST_FAILING_APPLICATION"

// stalls is an App that does something which keeps virtual time from advancing.
func stalls(run func()) weirtest.App {
	return weirtest.App{StallTimeout: 10 * time.Second, Run: func(testing.TB, *weirtest.World) { run() }}
}

func failingApplications(outer *testing.T) map[string]weirtest.App {
	outside := make(chan struct{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(outer, err)
	outer.Cleanup(func() { require.NoError(outer, listener.Close()) })
	app := func(run func(testing.TB, *weirtest.World)) weirtest.App { return weirtest.App{Seeds: 1, Run: run} }
	return map[string]weirtest.App{
		"duplicates": {Setup: createQueue, Without: weirtest.AllFaults &^ weirtest.LostResponses, WithoutSilence: true,
			Run: func(t testing.TB, w *weirtest.World) {
				for _, count := range sendAndCount(t, w, 20) {
					require.Equal(t, 1, count, "a job was sent twice")
				}
			}},
		"panic": app(func(_ testing.TB, w *weirtest.World) {
			w.Logger().Info("last words \x1b[2J", "id", 7)
			w.Logf("raw \x1b[2J")
			go panic("planted")
			time.Sleep(time.Second)
		}),
		"fatal in an instance": app(func(t testing.TB, w *weirtest.World) {
			w.Start("worker", func(context.Context, *weirtest.Machine) { t.Fatal("planted") })
			select {}
		}),
		"default logger": app(func(t testing.TB, w *weirtest.World) {
			w.Start("worker", func(context.Context, *weirtest.Machine) { go slog.Info("from its goroutine") })
			victim := w.Start("victim", func(ctx context.Context, _ *weirtest.Machine) {
				<-ctx.Done()
				log.Print("too late")
			})
			victim.Kill()
			time.Sleep(time.Second)
			t.Error("planted")
		}),
		"endless": {Run: func(testing.TB, *weirtest.World) { <-outside }},
		"third seed": {Seeds: 3, Without: weirtest.AllFaults, Run: func(t testing.TB, w *weirtest.World) {
			require.NotEqualValues(t, 3, w.Seed())
		}},
		"timeout":   {Seeds: 1, Timeout: 5 * time.Second, Run: func(testing.TB, *weirtest.World) { time.Sleep(time.Hour) }},
		"no client": app(func(testing.TB, *weirtest.World) {}),
		"skip":      app(func(run testing.TB, _ *weirtest.World) { run.Skip() }),
		"no dialer": app(func(_ testing.TB, w *weirtest.World) { _, _ = net.Dial("tcp", w.Addrs()[0]) }),
		"address":   app(func(_ testing.TB, w *weirtest.World) { _, _ = w.Dial("tcp", "localhost:9092") }),
		"gRPC":      app(func(_ testing.TB, w *weirtest.World) { w.ProtocolAddrs(weirtest.RocketMQ) }),
		"topic":     app(func(_ testing.TB, w *weirtest.World) { w.CreateTopic("no spaces", 1) }),
		"socket":    stalls(func() { _, _ = listener.Accept() }),
		"channel":   stalls(func() { <-outside }),
		"mutex": stalls(func() {
			var mu sync.Mutex
			mu.Lock()
			time.AfterFunc(time.Second, mu.Unlock)
			mu.Lock()
		}),
		"outer error":  app(func(testing.TB, *weirtest.World) { outer.Error("planted outside") }),
		"outer skip":   app(func(testing.TB, *weirtest.World) { outer.Skip() }),
		"panic in Run": app(func(testing.TB, *weirtest.World) { panic("planted") }),
		"healed at once": {Seeds: 10, Run: func(t testing.TB, w *weirtest.World) {
			w.Heal()
			createQueue(t, w)
		}},
		"no Run":  {},
		"brokers": {Brokers: 33, Run: func(testing.TB, *weirtest.World) {}},
	}
}

// TestFailingApplication is run by the tests below, in a process of its own.
func TestFailingApplication(t *testing.T) {
	name := os.Getenv(failingVariable)
	if name == "" {
		return
	}
	apps := failingApplications(t)
	maps.Copy(apps, mistakenServices(t))
	maps.Copy(apps, lateBugs)
	app := apps[name]
	if app.StallTimeout == 0 {
		app.StallTimeout = time.Minute // the machine may be busy with other tests
	}
	weirtest.SimulateApp(t, app)
}

func runFailing(t *testing.T, name string, environment ...string) string {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFailingApplication$")
	cmd.Env = append(append(os.Environ(), failingVariable+"="+name), environment...)
	output, err := cmd.CombinedOutput()
	require.Error(t, err, "%s", output)
	return string(output)
}

func TestAFailureExplainsItselfAndReplays(t *testing.T) {
	report := runFailing(t, "duplicates")
	t.Log(report)
	require.Regexp(t, `The fewest faults that still fail, 1 of \d+`, report)
	require.Regexp(t, `(?s)Timeline.*FAULT \d+ +a response from broker1 to test is lost.*retrying job-.*FAILURE`, report)
	require.Regexp(t, `FAILURE +app_test.go:\d+: Not equal`, report, "testify begins its message with an empty line")
	require.Regexp(t, `failed: app_test.go:\d+:`, report)
	command := regexp.MustCompile(`(WEIRTEST_SEED=\d+) (WEIRTEST_FAULTS=\d+) go test .*TestFailingApplication`)
	parts := command.FindStringSubmatch(report)
	require.NotNil(t, parts)
	replay := runFailing(t, "duplicates", parts[1:]...)
	require.Contains(t, replay, "a job was sent twice")
	require.Equal(t, 1, strings.Count(replay, " FAULT "))
	require.Contains(t, runFailing(t, "duplicates", parts[1], parts[2], "WEIRTEST_DEBUG=1", "WEIRTEST_BROKER_LOG=1"),
		"machine=broker1")
}

// isKnownGo guards what depends on the format of stack dumps, which any release of Go may change.
func isKnownGo() bool { return exactgo.Knows(runtime.Version()) }

func TestEachMistakeIsNamed(t *testing.T) {
	for _, c := range []struct{ name, environment, want string }{
		{"panic", "", `(?s)panic: planted.*without any of the seed's faults.*last words.* id=7.*raw \\x1b\[2J`},
		{"fatal in an instance", "", `failed: app_test.go:\d+: planted`},
		{"timeout", "", `(?s)not finished in 5s of virtual time. No client has sent.*time.Sleep.*app_test.go`},
		{"default logger", "", `worker +INFO from its goroutine`},
		{"default logger", "", `victim \(killed\) +too late`},
		{"third seed", "", `^--- FAIL: .*\n +app_test.go:\d+: weirtest: seed 3 failed`},
		{"no client", "", "no client has sent anything"},
		{"skip", "", "a run cannot be skipped"},
		{"no dialer", "", `(?s)uses the real network.*net.Dial.*app_test.go`},
		{"address", "", `test dialed tcp "localhost:9092", which is not in the simulated cluster`},
		{"gRPC", "", `app_test.go:\d+: weirtest: ProtocolAddrs: "RocketMQ" is not simulated`},
		{"topic", "", `CreateTopic\("no spaces", 1\): .*INVALID_TOPIC`},
		{"socket", "", `(?s)waits for the real network.*Accept.*app_test.go`},
		{"channel", "", `(?s)created outside the simulation.*app_test.go`},
		{"mutex", "PATH=", `(?s)waits for a mutex.*Exact: true.*app_test.go.*cannot build the test for exact mode`},
		{"outer error", "", `failed: app_test.go:\d+: planted outside`},
		{"outer skip", "", "called Fatal or Skip on another t"},
		{"panic in Run", "", `(?s)panic: planted.*app_test.go`},
		{"healed at once", "", "no fault has happened in any of the seeds 1 to 10"},
		{"hung instance", "", `(?s)has not returned although.*1 of test in:.*stopAtEnd.*3 of worker in:.*waitForNothing`},
		{"signal", "", "pass its context to signal.NotifyContext"},
		{"suite", "", `(?s)failed: app_service_test.go:\d+:.*planted in a suite.*require.New\(t\)`},
		{"shared channel", "", "a goroutine outside the simulation shares a channel"},
		{"no TLS", "", "test uses TLS, but the brokers have none. Set `TLS: true`"},
		{"plaintext", "", "test has sent plaintext, but the App has TLS"},
		{"untrusted", "", "the TLS handshake of test has failed .*bad certificate.*Machine.TLSConfig"},
		{"no users", "", "test logs in with SASL, but the brokers have no users"},
		{"no login", "", "broker1 has refused a login: .*before SASL authentication.*Give each client the User"},
		{"no instance", "", "the App has InstanceFaults, but none has happened"},
		{"helper of a killed instance", "", `(?s)planted in a fake.*started by worker, which a seed has killed`},
		{"only a user", "", "only one of User and Password"},
		{"no Run", "", "the App has no Run function"},
		{"brokers", "", "33"},
		{"skip", "WEIRTEST_FAULTS=1;2", "use numbers from 1,"},
		{"skip", "WEIRTEST_CALL=0", "use the number of a call"},
		{"socket", "WEIRTEST_FAULTS=1", "apply to one seed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			report := runFailing(t, c.name, c.environment)
			require.NotContains(t, report, "\x1b")
			if isKnownGo() {
				require.Regexp(t, c.want, report)
			}
		})
	}
}
