package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// config is the node's, as the settings say.
func (r *run) config(h host.Host) node.Config { return r.WithStores(h, r.configAt(h, nodeAddr)) }

func (r *run) configAt(h host.Host, listen string) node.Config {
	n := &r.settings.Node
	return r.Secure(node.Config{
		NodeID: 1, Listen: listen, AutoCreate: true, Store: r.store(h),
		Memory: n.Memory, SlabBytes: n.SlabBytes, WALCapacity: n.WALCapacity, MetaBytes: n.MetaBytesAfter(r.restarts),
		GroupInitialDelay: n.GroupInitialDelay, StorePut: n.StorePut, StoreCall: n.StoreCall,
		Merge: n.Merge, Diskless: r.isDiskless(), SettingValues: n.SettingValues(),
		ScrubRate: n.ScrubRate, ScrubPeriod: n.ScrubPeriod,
		Collect: broker.Collect{
			Every: n.CollectEvery, Grace: n.CollectGrace, Sweep: n.CollectSweep, First: n.CollectFirst,
		},
		UploadAge: n.UploadAge, UploadBytes: n.UploadBytes, ObjectBytes: n.ObjectBytes,
		ObjectWAL: n.ObjectWAL, WALLinger: n.WALLinger(), WALCommit: n.WALCommit,
	})
}

// Boot starts the node on its machine, as the server's command does. It is its supervisor too: a node that ended
// after a fault that must end it is started again.
func (r *run) Boot() {
	r.crash.booted()
	r.bootedAt = r.w.Now()
	r.extent.noteStart(r.bootedAt)
	r.usurped, r.stopping = 0, false
	NoteBoot(&r.Crowd, r.m)
	if r.settings.Tiny {
		r.count(fault.TinySettings)
	}
	r.m.Boot(func(h host.Host, sc *host.Scope) {
		r.lookAtTails()
		if r.mistakes.StartWrongly(sc, h, r.config) {
			r.m.KillWith(sim.KeepUnsynced)
			return
		}
		err := r.serve(h, sc)
		if err == nil || sc.Err() != nil || r.stopping { // it was stopped, or its machine died
			return
		}
		if !r.storeRefused(err) && !r.diskFailed() && !r.damaged && !r.diskless.rivalled() {
			r.fail(oracleEnded, "the node exited without a fault that explains it: %w", err)
			return
		}
		r.ended = r.w.Now()
		r.ends = append(r.ends, fmt.Sprintf("%.3f s: %v", r.ended.Sub(0).Seconds(), err))
		r.m.KillWith(sim.KeepUnsynced) // the process exits; onKill starts it again
	})
}

// storeRefused reports whether a start failed because a fault made the store deny access, or respond wrongly.
func (r *run) storeRefused(err error) bool {
	denied := errors.Is(err, objectstore.ErrDenied) && r.faultLog.Has(faultlog.Store, nodeMachine, r.bootedAt)
	lied := objectstore.Definite(err) && r.faultLog.Has(faultlog.StoreLie, nodeMachine, r.bootedAt)
	return r.node == nil && (denied || lied)
}

// diskFailed reports whether a disk of the running process has had a fault that may end it.
func (r *run) diskFailed() bool {
	return r.faultLog.Has(faultlog.DiskError, nodeMachine, faultlog.Ongoing)
}

func (r *run) serve(h host.Host, sc *host.Scope) error {
	if !r.settings.Node.FileStore { // a configured store is tested, as by the server's command
		if err := objectstore.AwaitProbe(sc, h, r.w.Store(h), func(error) {}); err != nil {
			return err
		}
	}
	r.strand()
	n, err := node.Start(sc, h, r.config(h))
	if err != nil {
		return err
	}
	r.node, r.ahead = n, false
	NoteServing(&r.Crowd, r.m, n)
	if r.restarts > 0 {
		r.history.Recoveries = append(r.history.Recoveries, int64(r.w.Now()))
	}
	r.planStop(h, sc, n)
	err = n.Failed(sc)
	r.diskless.checkFenced(n)
	return err
}

// stopTakes bounds an orderly stop: a supervisor kills a process that takes longer.
const stopTakes = 20 * time.Second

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
		r.stopping = true // what it could not put in time ends its log
		limit, cancel := sc.Child(h.Now().Add(stopTakes))
		NoteStopping(&r.Crowd)
		err := n.Stop(limit)
		cancel()
		if err != nil {
			r.ends = append(r.ends, "stop: "+err.Error())
		}
		r.m.KillWith(sim.KeepUnsynced) // the process exits; onKill starts it again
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
	// What a crash kept of unsynced writes is as durable from now on as what was synced.
	v := m.Volume(walVolume)
	for _, path := range v.Files() {
		if b, ok := v.LendDurable(path); ok {
			r.durable.scanFile(b, r.w.Now())
		}
	}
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

// serving yields the node's broker while it would confirm that it holds its WAL (rule 28).
func (r *run) serving(yield func(string, *broker.Broker) bool) {
	if r.node != nil && r.usurped == 0 && !r.diskless.rivalled() && r.node.Broker().Log().Err() == nil {
		yield(nodeMachine, r.node.Broker())
	}
}
