package weirtest

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

// Faults is a set of kinds of faults.
type Faults uint8

// The kinds of faults that [SimulateApp] injects.
const (
	// Crashes end a broker's process, which restarts within 10 s.
	Crashes = Faults(appcluster.Crash)
	// SpotReleases give a broker a termination notice, which is sometimes too short for its drain. A replacement starts
	// at the same address within 10 s.
	SpotReleases = Faults(appcluster.SpotRelease)
	// Moves reassign a partition or a coordinator to another broker.
	Moves = Faults(appcluster.Move)
	// LostResponses reset a connection after the broker has acted on a request, and before the client hears of that.
	LostResponses = Faults(appcluster.LostResponse)
	// StoreOutages keep the object store from responding for up to 10 s.
	StoreOutages = Faults(appcluster.StoreOutage)

	AllFaults = Faults(appcluster.AllKinds)
)

// App is a test of an application against a simulated cluster. Only Run is required.
type App struct {
	// Run is called once for each seed, while faults happen. It creates the application's clients with the World's
	// dialer and addresses, and makes its assertions on t, which stands for this run.
	Run func(t testing.TB, w *World)
	// Setup is called before Run, without faults. It is the place to declare queues.
	Setup func(t testing.TB, w *World)

	// Seeds is the number of runs, with the seeds 1 to Seeds; the default is 20. The environment variable WEIRTEST_SEED
	// overrides it with one seed, such as 7, or a range, such as 1-1000.
	Seeds int
	// Without lists the kinds of faults that must not happen, such as Crashes|StoreOutages. By default all do.
	Without Faults
	// Brokers is the number of brokers, at most 32; the default is 3.
	Brokers int
	// VolumeWAL puts the brokers' WALs on volumes. By default they are in the object store, which responds in 30 ms.
	VolumeWAL bool

	// Timeout is the virtual time after which a run fails; the default is 10 minutes.
	Timeout time.Duration
	// StallTimeout is the real time for which virtual time may stand still; the default is 10 s.
	StallTimeout time.Duration
}

// SimulateApp runs ordinary Go code, with the client libraries that it uses in production, against a simulated cluster
// that fails as a seed decides. The code runs in a testing/synctest bubble, so its sleeps and timeouts take no real
// time.
//
// At the first seed that fails, SimulateApp looks for the fewest faults that still cause that failure. It prints them,
// a timeline with the application's log lines and the command that replays the run, and stops the test.
//
// Each seed runs in a new process of the test binary, which repeats TestMain and the test up to this call. What Setup
// and Run do to the test's variables is therefore not seen by other seeds, nor after the call.
//
// docs/use/testing.md says which clients work, and what replays exactly.
func SimulateApp(t *testing.T, app App) {
	t.Helper()
	if err := app.complete(); err != nil {
		t.Fatalf("weirtest: SimulateApp: %v", err)
	}
	call := countCall(t)
	assigned, err := trial.Assigned()
	switch {
	case err != nil:
		t.Fatalf("weirtest: SimulateApp: %v", err)
	case assigned == nil:
		runSeeds(t, &app, call)
	case assigned.Test == t.Name() && assigned.Call == call:
		runTrial(t, &app, *assigned, trial.NewReporter())
		t.SkipNow() // the rest of the test is for the parent process
	}
}

// complete fills in the defaults and checks the rest.
func (a *App) complete() error {
	a.Seeds = cmp.Or(a.Seeds, 20)
	a.Brokers = cmp.Or(a.Brokers, 3)
	a.Timeout = cmp.Or(a.Timeout, 10*time.Minute)
	a.StallTimeout = cmp.Or(a.StallTimeout, 10*time.Second)
	switch {
	case a.Run == nil:
		return errors.New("the App has no Run function")
	case a.Seeds < 1:
		return fmt.Errorf("cannot run %d seeds; use at least 1", a.Seeds)
	case a.Without&^AllFaults != 0:
		return fmt.Errorf("the set Without (%d) has unknown faults; combine constants such as weirtest.Crashes", a.Without)
	case a.Timeout < 0 || a.StallTimeout < 0:
		return errors.New("a timeout is negative; leave it out for the default")
	}
	return checkBrokerCount(a.Brokers)
}

// calls counts the simulations of each running test, by which a new process finds the one that it is to run.
var calls = struct {
	sync.Mutex
	byTest map[string]int
}{byTest: map[string]int{}}

func countCall(t testing.TB) int {
	calls.Lock()
	defer calls.Unlock()
	t.Cleanup(func() { // go test -count runs the same name again
		calls.Lock()
		defer calls.Unlock()
		delete(calls.byTest, t.Name())
	})
	calls.byTest[t.Name()]++
	return calls.byTest[t.Name()]
}
