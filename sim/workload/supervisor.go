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
	"github.com/weirmq/weir/sim/simnode"
)

// StopTimeout bounds an orderly stop: a supervisor kills a process that takes longer.
const StopTimeout = 20 * time.Second

// ErrStoreRefused wraps the error of a store that denies access, or responds wrongly, when a node tests it.
var ErrStoreRefused = errors.New("the store failed its test")

var errWrongStart = errors.New("the node was started against another bucket")

// Supervisor runs the processes of one node, standalone or in a cluster, and fails the run if one exits without a
// cause. It kills the machine after an exit. Its topology decides when that boots again.
type Supervisor struct {
	Server
	Crowd    *Crowd
	Mistakes *Mistakes
	// TestsStore is set if the node has a configured store, which the server's command tests first.
	TestsStore bool
	// MayExit reports whether the topology has a cause for an exit. A failed disk always is one.
	MayExit func(error) bool

	BootedAt host.Time // of the latest process
	// Ending is set once the end of that process is known, so that its exit needs no other cause.
	Ending bool

	serving *node.Node // the latest process that has served
}

// Launch starts a process. p.OnServing is required, and the supervisor supplies p.OnFailure.
func (s *Supervisor) Launch(p simnode.Program) {
	c := s.Crowd
	s.BootedAt = c.w.Now()
	s.Ending = false
	NoteBoot(c, s.Machine)
	if c.settings.Tiny {
		c.count(fault.TinySettings)
	}
	supervised := p
	supervised.Before = func(h host.Host, sc *host.Scope) error {
		if p.Before != nil {
			if err := p.Before(h, sc); err != nil {
				return err
			}
		}
		return s.prepare(h, sc)
	}
	supervised.OnServing = func(h host.Host, sc *host.Scope, n *node.Node) {
		c.faultLog.End(faultlog.Down, s.Machine.Name(), c.w.Now())
		s.serving = n
		c.zonal.Serving(s.Machine, n)
		p.OnServing(h, sc, n)
	}
	supervised.OnFailure = s.judgeExit
	supervised.Launch(s.Machine)
}

// prepare makes the operator's mistake, if one is due, and tests the store.
func (s *Supervisor) prepare(h host.Host, sc *host.Scope) error {
	if s.Mistakes.StartWrongly(sc, h, s.Config) {
		s.Machine.KillWith(sim.KeepUnsynced)
		return errWrongStart
	}
	if !s.TestsStore {
		return nil
	}
	if err := objectstore.AwaitProbe(sc, h, s.Crowd.w.Store(h), func(error) {}); err != nil {
		return fmt.Errorf("%w: %w", ErrStoreRefused, err)
	}
	return nil
}

func (s *Supervisor) judgeExit(err error) {
	if s.Ending {
		return
	}
	s.Ending = true
	if !s.DiskFailed() && !s.MayExit(err) {
		s.Crowd.fail(oracleEnded, "%s exited without a fault that explains it: %w", s.Machine.Name(), err)
		return
	}
	s.Crowd.exitedAt = s.Crowd.w.Now()
	s.NoteEnd(err)
	s.Machine.KillWith(sim.KeepUnsynced)
}

// DiskFailed reports whether a disk of the running process has had a fault that may end it.
func (s *Supervisor) DiskFailed() bool {
	return s.Crowd.faultLog.Has(faultlog.DiskError, s.Machine.Name(), faultlog.Ongoing)
}

// NoteEnd adds the error with which a process has ended to Result.Ends.
func (s *Supervisor) NoteEnd(err error) {
	c := s.Crowd
	c.ends = append(c.ends, fmt.Sprintf("%.3f s: %s: %v", c.w.Now().Sub(0).Seconds(), s.Machine.Name(), err))
}

// Ends returns the errors with which processes have ended so far.
func (c *Crowd) Ends() []string { return c.ends }

// StopWithin calls stop, which ends the node in order, from a task of its machine. It reports whether the process has
// outlived that. The caller then kills the machine.
func (s *Supervisor) StopWithin(sc *host.Scope, timeout time.Duration, stop func(*host.Scope) error) (alive bool) {
	s.Ending = true
	h := s.Machine.Host()
	limit, cancel := sc.Child(h.Now().Add(timeout))
	s.Crowd.faultLog.Begin(faultlog.Down, "stop", s.Machine.Name(), s.Crowd.w.Now())
	err := s.Stop(limit, stop)
	cancel()
	// sc does not tell whether the process has died, because it may end with the task that started the node.
	if s.Machine.Host() != h {
		return false
	}
	if err != nil {
		s.NoteEnd(fmt.Errorf("stop: %w", err))
	}
	return true
}

// Config returns what the configurations of all nodes of a run have in common, after so many restarts.
func (n *NodeSettings) Config(restarts int) node.Config {
	return node.Config{
		AutoCreate: true,
		Memory:     n.Memory, SlabBytes: n.SlabBytes, WALCapacity: n.WALCapacity, MetaBytes: n.MetaBytesAfter(restarts),
		GroupInitialDelay: n.GroupInitialDelay, StorePut: n.StorePut, StoreCall: n.StoreCall,
		Merge: n.Merge, SettingValues: n.SettingValues(), ScrubRate: n.ScrubRate, ScrubPeriod: n.ScrubPeriod,
		Collect: broker.Collect{
			Every: n.CollectEvery, Grace: n.CollectGrace, Sweep: n.CollectSweep, First: n.CollectFirst,
		},
		UploadAge: n.UploadAge, UploadBytes: n.UploadBytes, ObjectBytes: n.ObjectBytes,
		WALLinger: n.WALLinger(), WALCommit: n.WALCommit,
	}
}
