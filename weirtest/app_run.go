package weirtest

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
	"github.com/weirmq/weir/weirtest/internal/trial"
)

// The sources of the timeline besides the instances.
const (
	testSource    = "test"
	clusterSource = "cluster"
	logSource     = "log"
)

const (
	// abortGrace is the virtual time that deferred calls and cleanup functions get after a fatal failure.
	abortGrace = time.Minute
	// stepsPerHeapCheck keeps the checks cheap beside the work of the steps.
	stepsPerHeapCheck = 64
)

// appEpoch is the date in every run. A bubble begins in 2000, which is before some libraries' own epochs.
var appEpoch = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// appRun is one seed of an App, within its bubble.
type appRun struct {
	app      *App
	spec     trial.Spec
	reporter *trial.Reporter
	t        *runT
	began    time.Time
	cluster  *appcluster.Cluster
	bridge   *bridge.Bridge

	// These belong to the driver.
	faults   *appcluster.Injector // nil during Setup
	requests int                  // during Run
	hasSent  bool

	isRunning, hasFailed, hasReturned atomic.Bool
	endsAt                            atomic.Pointer[time.Time] // after a fatal failure
}

// runTrial runs one seed in this process.
func runTrial(t *testing.T, app *App, spec trial.Spec, reporter *trial.Reporter) {
	r := &appRun{app: app, spec: spec, reporter: reporter}
	defer takeOverProcess(r)()
	defer func() {
		// Client libraries leave idle goroutines behind, and the brokers are not stopped. synctest panics over those.
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
	}()
	synctest.Test(t, func(*testing.T) {
		r.t = newRunT(t, r)
		r.drive()
	})
}

// drive starts the cluster and the test's code, and advances the two until the run is over.
func (r *appRun) drive() {
	time.Sleep(time.Until(appEpoch))
	cfg := appcluster.Config{Seed: r.spec.Seed, Brokers: r.app.Brokers, VolumeWAL: r.app.VolumeWAL, Epoch: appEpoch}
	cfg.Note = func(text string) { r.note(clusterSource, text) }
	if os.Getenv(brokerLogVariable) != "" {
		cfg.Log = lineWriter(func(line string) { r.log("weir", line) })
	}
	r.began = appEpoch
	var err error
	r.cluster, err = appcluster.Start(cfg)
	r.bridge = bridge.New(r.cluster.World)
	r.began = time.Now()
	if err == nil {
		go r.callTest()
	}
	var heap heapWatch
	for steps := 1; err == nil && !r.isOver(); steps++ {
		r.reporter.Progress()
		err = r.bridge.Step()
		if steps%stepsPerHeapCheck == 0 {
			heap.collectIfLarge()
		}
	}
	if err != nil {
		r.fail("weir", fmt.Sprintf("weir itself has failed, which is a bug that its developers want to hear of: %v", err))
	}
	r.reporter.Finish(trial.Summary{Hash: r.cluster.World.Hash(), Virtual: time.Since(r.began), Requests: r.requests})
}

func (r *appRun) isOver() bool {
	endsAt := r.endsAt.Load()
	switch {
	case r.hasReturned.Load():
		return true
	case endsAt != nil:
		return !time.Now().Before(*endsAt)
	case time.Since(r.began) > r.app.Timeout:
		r.fail("timeout", r.explainTimeout())
		return true
	}
	return false
}

func (r *appRun) explainTimeout() string {
	text := fmt.Sprintf("the test has not finished in %v of virtual time. ", r.app.Timeout)
	if !r.hasSent {
		text += "No client has sent anything to the simulated cluster: give each the World's dialer and addresses. "
	}
	return text + "The test waits in:\n" + findGoroutine("weirtest.(*appRun).callTest(")
}

// callTest is the goroutine of Setup and Run.
func (r *appRun) callTest() {
	defer r.hasReturned.Store(true)
	defer r.t.cleanUp()
	isComplete := false
	defer func() {
		if p := recover(); p != nil { // the cleanup functions might otherwise wait, and hide it
			r.fail("panic", fmt.Sprintf("panic: %v\n\n%s", p, debug.Stack()))
		}
		if !isComplete && !r.hasFailed.Load() {
			r.fail("outer", "Setup or Run has called Fatal or Skip on another t than the one that it was given; see the output")
		}
	}()
	w := &World{Machine: r.newMachine(testSource), run: r}
	r.bridge.Call(func() { w.admin = r.bridge.NewClient("weirtest", func(*bridge.Link) {}) })
	if r.app.Setup != nil {
		r.app.Setup(r.t, w)
	}
	r.bridge.Call(r.beginFaults)
	r.isRunning.Store(true)
	r.app.Run(r.t, w)
	r.bridge.Call(r.faults.Stop)
	isComplete = true
}

func (r *appRun) beginFaults() {
	plan := appcluster.Draw(r.spec.Seed, appcluster.Kind(AllFaults&^r.app.Without))
	if r.spec.Faults != nil {
		plan = slices.DeleteFunc(plan, func(f appcluster.Fault) bool { return !slices.Contains(r.spec.Faults, f.Number) })
	}
	r.faults = r.cluster.Inject(plan, func(f appcluster.Fault, text string) {
		source := fmt.Sprint("FAULT ", f.Number)
		r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: source, Text: text, Fault: f.Number})
	})
}

func (r *appRun) newMachine(name string) *Machine {
	m := &Machine{run: r, name: name}
	r.bridge.Call(func() { m.client = r.bridge.NewClient(name, r.countRequest) })
	return m
}

func (r *appRun) countRequest(link *bridge.Link) {
	r.hasSent = true
	if r.faults != nil {
		r.requests++
		r.faults.CountRequest(link)
	}
}

func (r *appRun) note(source, text string) {
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: source, Text: text})
}

func (r *appRun) log(source, text string) {
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: source, Text: text, IsLog: true})
}

func (r *appRun) fail(signature, text string) {
	r.report(trial.Failure{Signature: signature, Text: text})
}

func (r *appRun) report(f trial.Failure) {
	isFirst := !r.hasFailed.Swap(true)
	r.reporter.Fail(f)
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: "FAILURE", Text: f.Text, IsLog: !isFirst})
}

// refuse ends a run in which the application does something that cannot be simulated.
func (r *appRun) refuse(text string) {
	if r.endsAt.Load() == nil {
		r.report(trial.Failure{Signature: "unsupported", Text: text, Unsupported: true})
		r.abort(0)
	}
}

// abort ends the run after some virtual time, unless the test returns first.
func (r *appRun) abort(grace time.Duration) {
	endsAt := time.Now().Add(grace)
	r.endsAt.CompareAndSwap(nil, &endsAt)
	r.t.cancel()
}
