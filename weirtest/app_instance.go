package weirtest

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
)

// ErrKilled is the cause, as context.Cause returns it, with which the context of a killed instance ends. It wraps
// context.Canceled. The context of an instance that is stopped has no other cause than that.
var ErrKilled = fmt.Errorf("weirtest: the instance was killed (%w)", context.Canceled)

// Start runs main in a new goroutine, as one instance of the application with a machine of its own. main must connect
// with the dialer of that machine, and return when ctx ends. An instance that still runs when Run returns is stopped.
// The name is for the timeline, and is the host name at which other machines reach the instance's listeners.
//
// If App.InstanceFaults has Kills, a seed may kill the instance and call main again, with a new context and machine.
// An assertion that fails in the killed call itself is ignored, and so is a panic. Goroutines that it has started must
// check [Machine.IsKilled] before they assert anything.
func (w *World) Start(name string, main func(ctx context.Context, m *Machine)) *Instance {
	in := &Instance{run: w.run, name: name, main: main}
	in.start(func() { w.run.instances = append(w.run.instances, in) })
	w.run.t.Cleanup(in.stopAtEnd)
	return in
}

// Instance controls a process of the application that [World.Start] has started. If a seed has killed that process, it
// controls the successor.
type Instance struct {
	run  *appRun
	name string
	main func(ctx context.Context, m *Machine)

	current atomic.Pointer[appProcess]
	// The test has asked for these.
	isEnded, isCutOff atomic.Bool
}

// appProcess is one call of an instance's function.
type appProcess struct {
	machine  *Machine
	cancel   context.CancelCauseFunc
	returned chan struct{}
}

// start begins a process, unless the test has ended the instance. The driver calls onStart either way.
func (in *Instance) start(onStart func()) {
	ctx, cancel := context.WithCancelCause(in.run.t.Context())
	p := &appProcess{cancel: cancel, returned: make(chan struct{})}
	in.run.bridge.Call(func() {
		defer onStart()
		if in.isEnded.Load() {
			return
		}
		p.machine = in.run.newMachine(in.name)
		p.machine.note("starts")
		if in.isCutOff.Load() {
			in.run.cluster.Isolate(p.machine.client.MachineName())
		}
		in.current.Store(p)
	})
	if p.machine != nil {
		go p.run(ctx, in.main)
	}
}

func (p *appProcess) run(ctx context.Context, main func(ctx context.Context, m *Machine)) {
	defer close(p.returned)
	defer func() {
		if p.machine.isKilledBySeed.Load() {
			_ = recover() // a real process would have been gone before it met the error that it panics over
		}
	}()
	p.machine.adoptGoroutine()
	main(ctx, p.machine)
}

// kill resets the connections first, so that the end of the context cannot make the process say goodbye.
func (p *appProcess) kill() {
	p.machine.isKilled.Store(true)
	p.machine.client.Kill()
	p.cancel(ErrKilled)
}

func (p *appProcess) isRunning() bool {
	select {
	case <-p.returned:
		return false
	default:
		return !p.machine.IsKilled()
	}
}

// exposedInstances returns the instances that a seed's fault may hit now.
func (r *appRun) exposedInstances() (list []appcluster.Instance) {
	for _, in := range r.instances {
		if p := in.current.Load(); p.isRunning() && !in.isEnded.Load() {
			list = append(list, appcluster.Instance{Client: p.machine.client, Crash: in.crash})
		}
	}
	return list
}

// crash is a seed's kill. Only the driver may call it.
func (in *Instance) crash(absence time.Duration, onRestart func()) {
	p := in.current.Load()
	p.machine.isKilledBySeed.Store(true)
	p.machine.isKilled.Store(true)
	in.run.cluster.World.After(0, p.kill) // the caller may be a task of the very machine that is killed
	time.AfterFunc(absence, func() { in.start(onRestart) })
}

// Stop ends the instance's context, as a graceful shutdown does, and waits until its function has returned.
func (in *Instance) Stop() {
	in.run.note(in.name, "is told to stop")
	if p := in.end(); !p.machine.isKilledBySeed.Load() {
		<-p.returned
	}
}

// stopAtEnd waits for an instance unless it has no way to say goodbye to its brokers, which it might try for ever.
func (in *Instance) stopAtEnd() {
	if p := in.end(); !p.machine.IsKilled() && !in.isCutOff.Load() {
		<-p.returned
	}
}

func (in *Instance) end() *appProcess {
	in.isEnded.Store(true)
	p := in.current.Load()
	p.cancel(nil)
	return p
}

// Kill crashes the instance, which does not start again. Its connections reset, it cannot connect again, and then its
// context ends with the cause [ErrKilled].
//
// Go cannot end a goroutine from outside, so the instance goes on to its graceful shutdown. A fake that it writes to
// must ask [Machine.IsKilled], or it will keep what a real process would have lost.
func (in *Instance) Kill() {
	in.isEnded.Store(true)
	p := in.current.Load()
	p.machine.isKilled.Store(true)
	in.run.bridge.Call(func() {
		p.machine.note("is killed")
		p.kill()
	})
}

// CutOff drops every packet between the instance and the brokers, without telling either side. The instance keeps
// running, as one does whose network has failed, until it is stopped or reconnected.
func (in *Instance) CutOff() {
	in.run.bridge.Call(func() {
		if m := in.current.Load().machine; !in.isCutOff.Swap(true) {
			m.note("is cut off from the brokers")
			in.run.cluster.Isolate(m.client.MachineName())
		}
	})
}

// Reconnect ends CutOff. What was sent meanwhile arrives, unless its connection has timed out.
func (in *Instance) Reconnect() {
	in.run.t.Helper()
	if m := in.current.Load().machine; m.IsKilled() && !m.isKilledBySeed.Load() {
		in.run.t.Fatalf("weirtest: Reconnect: %s was killed; start another instance", in.name)
	}
	in.run.bridge.Call(func() {
		if m := in.current.Load().machine; in.isCutOff.Swap(false) {
			m.note("is connected again")
			in.run.cluster.Reconnect(m.client.MachineName())
		}
	})
}
