package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/simnode"
)

// config is the node's, as the settings say.
func (r *run) config(h host.Host) node.Config { return r.WithStores(h, r.configAt(h, nodeAddr)) }

func (r *run) configAt(h host.Host, listen string) node.Config {
	cfg := r.settings.Node.Config(r.restarts)
	cfg.NodeID = 1
	cfg.Listen = listen
	cfg.Store = r.store(h)
	cfg.Diskless = r.isDiskless()
	cfg.ObjectWAL = r.settings.Node.ObjectWAL
	return r.Secure(cfg)
}

// Boot starts the node on its machine. After an exit, onKill starts it again.
func (r *run) Boot() {
	r.crash.booted()
	r.extent.noteStart(r.w.Now())
	r.usurped = 0
	var started *node.Node
	r.supervisor.Launch(simnode.Program{
		Before: func(host.Host, *host.Scope) error {
			r.lookAtTails()
			return nil
		},
		Config: func(h host.Host) node.Config {
			r.strand()
			return r.config(h)
		},
		OnServing: func(h host.Host, sc *host.Scope, n *node.Node) {
			started = n
			r.onServing(h, sc, n)
		},
		OnEnd: func(error) {
			if started != nil {
				r.diskless.checkFenced(started)
			}
		},
	})
}

// mayExit reports whether corruption, a second server or a fault of the store during its start explains an exit.
func (r *run) mayExit(err error) bool {
	return r.storeRefused(err) || r.damaged || r.diskless.rivalled()
}

// storeRefused reports whether a start failed because a fault made the store deny access, or respond wrongly.
func (r *run) storeRefused(err error) bool {
	denied := errors.Is(err, objectstore.ErrDenied) && r.faultLog.Has(faultlog.Store, nodeMachine, r.supervisor.BootedAt)
	lied := objectstore.Definite(err) && r.faultLog.Has(faultlog.StoreLie, nodeMachine, r.supervisor.BootedAt)
	return r.node == nil && (denied || lied)
}

func (r *run) onServing(h host.Host, sc *host.Scope, n *node.Node) {
	r.node = n
	r.ahead = false
	if r.restarts > 0 {
		r.history.Recoveries = append(r.history.Recoveries, int64(r.w.Now()))
	}
	r.planStop(h, sc, n)
}

// planStop plans the next orderly stop, if one is to come.
func (r *run) planStop(h host.Host, sc *host.Scope, n *node.Node) {
	next := time.Duration(0)
	for _, at := range r.settings.Crash.Stops {
		if at -= r.w.Now().Sub(0); at > 0 && (next == 0 || at < next) {
			next = at
		}
	}
	if next == 0 {
		return
	}
	h.Go(sc, "supervisor.stop", func(sc *host.Scope) {
		if h.Sleep(sc, next) != nil || r.closing || r.manual {
			return
		}
		if r.supervisor.StopWithin(sc, StopTimeout, n.Stop) {
			r.m.KillWith(sim.KeepUnsynced) // the process exits; onKill starts it again
		}
	})
}

// retire forgets the node of the incarnation that ended, and counts what it had to wait for.
func (r *run) retire() {
	if r.node != nil && r.node.Broker().Log().Stats().Waits > 0 {
		r.count(fault.Backpressure)
	}
	r.node = nil
}

// onKill notes what a crash left and starts the node again a little later.
func (r *run) onKill(m *sim.Machine) {
	if m != r.m {
		return
	}
	r.retire()
	r.killedAt = r.w.Now()
	if r.closing {
		return
	}
	r.KeptOn(m.Volume(walVolume))
	r.audits.audit("after a crash", false)
	if r.manual {
		return
	}
	r.damageRing()
	r.diskless.loseDirectory()
	r.restarts++
	rng := r.w.Rand(fmt.Sprintf("restart-%d", r.restarts))
	r.w.After(host.Time(rng.Int64N(int64(300*time.Millisecond))), func() {
		if !r.m.Alive() && !r.closing {
			r.Boot()
		}
	})
}

// brokers yields the node's broker while that is up.
func (r *run) brokers(yield func(RunningBroker) bool) {
	if r.node != nil {
		holdsWAL := r.usurped == 0 && !r.diskless.rivalled() && r.node.Broker().Log().Err() == nil
		yield(RunningBroker{Broker: r.node.Broker(), Machine: nodeMachine, Confirms: holdsWAL})
	}
}
