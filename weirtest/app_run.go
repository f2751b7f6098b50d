package weirtest

import (
	"fmt"
	"runtime/debug"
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
	admin    *bridge.Client // for CreateTopic and the faults of groups; its requests set off no faults
	recorder *pageRecorder
	// authority is nil without TLS.
	authority *certificateAuthority

	// These belong to the driver.
	faults    *appcluster.Injector // nil during Setup
	summary   trial.Summary
	deadline  time.Time
	hasFired  bool // a fault has happened
	instances []*Instance
	// refusedLogin is the last that a broker has reported.
	refusedLogin string

	machines machineList

	isRunning, hasFailed, hasReturned atomic.Bool
	endsAt                            atomic.Pointer[time.Time] // after a fatal failure
}

// runTrial runs one seed in this process.
func runTrial(t *testing.T, app *App, spec trial.Spec, reporter *trial.Reporter) {
	r := &appRun{app: app, spec: spec, reporter: reporter}
	defer takeOverProcess(r)()
	defer func() {
		// Client libraries leave idle goroutines behind, and synctest panics over those.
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
	err := r.startCluster()
	r.recorder = newPageRecorder(r)
	if err == nil {
		go r.callTest(r.newMachine(testSource))
	}
	var heap heapWatch
	for steps := 1; err == nil && !r.isOver(); steps++ {
		r.reporter.Progress()
		r.recorder.look()
		err = r.bridge.Step()
		if steps%stepsPerHeapCheck == 0 {
			heap.collectIfLarge()
		}
	}
	if err != nil {
		r.fail("weir", fmt.Sprintf("weir itself has failed, which is a bug that its developers want to hear of: %v", err))
	}
	r.summary.Hash = r.cluster.World.Hash()
	r.summary.Virtual = time.Since(r.began)
	r.summary.Page = r.recorder.draw()
	r.reporter.Finish(r.summary)
	// A check for leaked goroutines in TestMain would otherwise find the brokers' tasks.
	_ = r.cluster.World.Close() // it returns the failure that has been reported
}

func (r *appRun) startCluster() (err error) {
	cfg := appcluster.Config{
		Seed: r.spec.Seed, Brokers: r.app.Brokers, VolumeWAL: r.app.VolumeWAL, Epoch: appEpoch,
		User: r.app.User, Password: r.app.Password, Refused: r.noteRefusedLogin,
		Note: func(text string) { r.note(clusterSource, text) },
		// Logging shifts the runtime's random numbers. If a run logged only on request, its failure could vanish then.
		Log: lineWriter(r.logForBroker),
	}
	r.began = appEpoch
	r.cluster, err = appcluster.Start(cfg)
	r.bridge = bridge.New(r.cluster.World)
	r.bridge.Resolve = r.cluster.Resolve
	r.began = time.Now()
	r.deadline = r.began.Add(r.app.Timeout)
	if err == nil && r.app.TLS {
		r.authority, err = newCertificateAuthority()
	}
	return err
}

func (r *appRun) isOver() bool {
	// An assertion on the enclosing test ends only its own goroutine, and the run would go on to a timeout.
	if !r.hasFailed.Load() && r.t.TB.Failed() {
		r.fail(trial.OuterSignature, "an assertion on the enclosing test has failed")
		r.abort(abortGrace)
	}
	endsAt := r.endsAt.Load()
	switch {
	case r.hasReturned.Load():
		return true
	case endsAt != nil:
		return !time.Now().Before(*endsAt)
	case !time.Now().After(r.deadline):
		return false
	case r.hasFired && !r.faults.IsStopped():
		// The faults may be all that has kept a correct application from finishing.
		r.note(clusterSource, fmt.Sprintf("no further fault happens, because the Timeout of %v has passed", r.app.Timeout))
		r.summary.HasOutlastedFaults = true
		r.endFaults()
		return false
	}
	r.fail("timeout", r.explainTimeout())
	return true
}

// callTest is the goroutine of Setup and Run.
func (r *appRun) callTest(m *Machine) {
	m.adoptGoroutine()
	defer r.hasReturned.Store(true)
	defer r.t.cleanUp()
	isComplete := false
	defer func() {
		if p := recover(); p != nil { // the cleanup functions might otherwise wait, and hide it
			r.fail("panic", fmt.Sprintf("panic: %v\n\n%s", p, debug.Stack()))
		}
		if !isComplete && !r.hasFailed.Load() {
			r.fail(trial.OuterSignature, "Setup or Run has called Fatal or Skip on another t than the one that it was given")
		}
	}()
	w := &World{Machine: m, run: r}
	r.bridge.Call(func() { r.admin = r.bridge.NewClient("weirtest", nil) })
	if r.app.Setup != nil {
		r.app.Setup(r.t, w)
	}
	r.bridge.Call(r.beginFaults)
	r.isRunning.Store(true)
	r.app.Run(r.t, w)
	r.bridge.Call(r.endFaults)
	isComplete = true
}

func (r *appRun) note(source, text string) {
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: source, Text: text})
}

func (r *appRun) log(source, text string) {
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: source, Text: text, IsLog: true})
}

func (r *appRun) logForBroker(line string) {
	r.reporter.Note(trial.Entry{At: time.Since(r.began), Source: "weir", Text: line, IsLog: true, IsBrokerLog: true})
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
