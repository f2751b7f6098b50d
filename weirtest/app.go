package weirtest

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

// Faults is a set of kinds of faults of the cluster and the network. [App] has settings for how harsh they are.
type Faults uint8

// The kinds of faults that [SimulateApp] injects.
const (
	// Crashes keep a broker from serving without a warning. Its process ends and restarts, its machine disappears and is
	// replaced, or it is slow or stands still for a while.
	Crashes Faults = 1 << iota
	// SpotReleases give a broker a termination notice, which is sometimes too short for its drain. It is then replaced.
	SpotReleases
	// Moves reassign a partition or a coordinator to another broker. They also rebalance consumer groups: another member
	// joins for a while, or a member expires.
	Moves
	// LostResponses keep a broker's response from a client. The connection is reset at a request, before or within the
	// response, or after a delivery. Or the link between the two machines is cut or slow for a while.
	LostResponses
	// StoreOutages keep the object store from responding.
	StoreOutages

	AllFaults = Crashes | SpotReleases | Moves | LostResponses | StoreOutages
)

// InstanceFaults is a set of kinds of faults of the application's own instances.
type InstanceFaults uint8

// The kinds of faults that hit the instances of [World.Start], if [App] asks for them.
const (
	// Kills crash an instance as [Instance.Kill] does. Its function is then called again, on a new machine.
	Kills InstanceFaults = 1 << iota
	// CutOffs keep an instance from reaching the brokers for a while, as [Instance.CutOff] does.
	CutOffs
)

// App is a test of an application against a simulated cluster. Only Run is required.
type App struct {
	// Run is called once for each seed, while faults happen. It creates the application's clients with the World's
	// dialer and addresses, and makes its assertions on t, which stands for this run.
	Run func(t testing.TB, w *World)
	// Setup is called before Run, without faults. It is the place to declare queues.
	Setup func(t testing.TB, w *World)

	// Seeds is the number of runs, with the seeds 1 to Seeds; the default is 100, or 20 with go test -short. The
	// environment variable WEIRTEST_SEED overrides it with one seed, such as 7, or a range, such as 1-1000.
	Seeds int
	// Without lists the kinds of faults that must not happen, such as Crashes|StoreOutages. By default all do.
	Without Faults
	// InstanceFaults lists the faults that also hit the instances of World.Start, such as Kills|CutOffs. By default none
	// do.
	InstanceFaults InstanceFaults
	// LongestOutage is the longest time for which a fault keeps anything away; the default is 70 s. Most last up to
	// 15 s, but nearly half of the seeds also have outages of at least half this length.
	LongestOutage time.Duration
	// StableAddresses gives the replacement of a broker the address and the id of that broker, as in a StatefulSet. By
	// default it has new ones, as in a fleet of spot instances.
	StableAddresses bool
	// WithoutSilence leaves out the faults that a client can only notice by a timeout: machines that disappear, brokers
	// that are slow or stand still, and links that are cut or slow.
	WithoutSilence bool
	// WithoutRebalances leaves out the Moves that add a member to a consumer group or drop one. Outages can still expire
	// a member.
	WithoutRebalances bool

	// Brokers is the number of brokers, at most 32; the default is 3.
	Brokers int
	// VolumeWAL puts the brokers' WALs on volumes. By default they are in the object store, which responds in 30 ms.
	VolumeWAL bool
	// TLS makes every listener of the brokers require TLS. Clients need [Machine.TLSConfig] to trust them.
	TLS bool
	// User, unless empty, makes the clients of Kafka, MQTT and AMQP log in with this name and Password. Kafka's may use
	// PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, or OAUTHBEARER with any token.
	User, Password string

	// Exact runs the seeds on a Go runtime in which each is the same every time, and in which goroutines may wait for
	// mutexes. Consumer groups need that. The test builds its package once more with that runtime, so it needs the go
	// command. The first build compiles every dependency, and Go's build cache keeps the result. A test without Exact
	// enters this mode only after a seed has stalled on a mutex for StallTimeout.
	Exact bool

	// Timeout is the virtual time that a run may take after its faults, or in all if it has none; the default is 10
	// minutes. If Run has not called Heal when this much time has passed, the faults end then.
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

// defaultSeeds depends on neither time nor simulated work. Outside exact mode both differ from run to run, and a test
// must run the same seeds everywhere. A bug that one seed in 30 finds escapes 20 seeds half of the time, and 100 seeds
// 3% of the time.
func defaultSeeds(isShort bool) int {
	if isShort {
		return 20
	}
	return 100
}

// complete fills in the defaults and checks the rest.
func (a *App) complete() error {
	a.Seeds = cmp.Or(a.Seeds, defaultSeeds(testing.Short()))
	a.Brokers = cmp.Or(a.Brokers, 3)
	a.Timeout = cmp.Or(a.Timeout, 10*time.Minute)
	a.StallTimeout = cmp.Or(a.StallTimeout, 10*time.Second)
	a.LongestOutage = cmp.Or(a.LongestOutage, 70*time.Second)
	switch {
	case a.Run == nil:
		return errors.New("the App has no Run function")
	case a.Seeds < 1:
		return fmt.Errorf("cannot run %d seeds; use at least 1", a.Seeds)
	case a.Without&^AllFaults != 0:
		return fmt.Errorf("the set Without (%d) has unknown faults; combine constants such as weirtest.Crashes", a.Without)
	case a.InstanceFaults&^(Kills|CutOffs) != 0:
		return fmt.Errorf("the set InstanceFaults (%d) has unknown faults; use weirtest.Kills and weirtest.CutOffs",
			a.InstanceFaults)
	case a.Timeout < 0 || a.StallTimeout < 0:
		return errors.New("a timeout is negative; leave it out for the default")
	case a.LongestOutage < time.Millisecond || a.LongestOutage > time.Hour:
		return fmt.Errorf("LongestOutage is %v; use from 1ms to 1h, or leave it out for the default", a.LongestOutage)
	case (a.User == "") != (a.Password == ""):
		return errors.New("the App has only one of User and Password; set both, or neither for brokers without a login")
	}
	return checkBrokerCount(a.Brokers)
}

// kinds returns the faults that the App allows.
func (a *App) kinds() (kinds appfault.Kind) {
	for _, option := range []struct {
		isAllowed bool
		kinds     appfault.Kind
	}{
		{a.Without&Crashes == 0, appfault.Crash | appfault.SilentLoss | appfault.Pause | appfault.SlowBroker},
		{a.Without&SpotReleases == 0, appfault.SpotRelease},
		{a.Without&Moves == 0, appfault.Move},
		{a.Without&Moves == 0 && !a.WithoutRebalances, appfault.GroupKinds},
		{a.Without&LostResponses == 0, appfault.LostRequest | appfault.Reset},
		{a.Without&LostResponses == 0, appfault.LostResponse | appfault.HalfResponse | appfault.Cut | appfault.SlowLink},
		{a.Without&StoreOutages == 0, appfault.StoreOutage},
		{a.InstanceFaults&Kills != 0, appfault.KillInstance},
		{a.InstanceFaults&CutOffs != 0, appfault.CutInstance},
	} {
		if option.isAllowed {
			kinds |= option.kinds
		}
	}
	if a.WithoutSilence {
		kinds &^= appfault.SilentLoss | appfault.Pause | appfault.SlowBroker | appfault.Cut | appfault.SlowLink
	}
	return kinds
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
