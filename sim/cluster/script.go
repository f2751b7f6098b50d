package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

const (
	scriptPoll   = 10 * time.Millisecond
	scriptResend = time.Second      // between two requests for the same move
	scriptNotice = 30 * time.Second // from a termination notice to the end of the machine
)

// Script controls a run step by step. Each method advances the world until its effect is complete, and returns the
// world's failure if a checker finds one meanwhile. Brokers are identified by their node ids, which must exist.
type Script struct {
	*workload.ScriptClient
	r *run
}

// RunScript is Run with script as its safety phase; the settings default to Plain. Script starts once every node
// serves. With a single controller the run uses no process-wide state, so it may run beside other goroutines.
func RunScript(o workload.Options, script func(*Script) error) *workload.Result {
	r := newRun(o, o.Plan(func(uint64) workload.Settings { return Plain() }), false)
	if len(names(r.set.Cluster, func(n *workload.ClusterNode) bool { return n.Controller })) == 1 {
		r.w.ShareProcess()
	}
	r.runner.SetScript(func(client *workload.ScriptClient) error {
		s := &Script{client, r}
		for _, n := range r.nodes {
			if err := s.awaitServing(n); err != nil {
				return err
			}
		}
		if err := script(s); err != nil {
			return err
		}
		if !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.Broker && !n.gone }) {
			brokersOf(r.nodes)[0].revive() // to read the logs back
		}
		return nil
	})
	return r.whole()
}

// World returns the simulated world, for its clock and its faults.
func (s *Script) World() *sim.World { return s.r.w }

// Kill crashes a broker's machine, unless it is stopped. The seed decides which unsynced writes survive.
func (s *Script) Kill(broker int32) error {
	n := s.node(broker)
	if err := s.await("the restart of "+n.Name, func() bool { return n.gone || n.m.Alive() }); err != nil || n.gone {
		return err
	}
	n.planned, n.back = true, 0
	n.m.KillWith(sim.Seeded)
	return s.r.w.Err()
}

// Restart kills a broker if it runs, starts it and waits until it serves.
func (s *Script) Restart(broker int32) error {
	if err := s.Kill(broker); err != nil {
		return err
	}
	s.node(broker).revive()
	return s.awaitServing(s.node(broker))
}

func (n *node) revive() {
	n.gone = false
	n.r.counts.Gone--
	n.r.restarts++
	n.boot()
}

// Notice sends a broker a termination notice and waits until it has drained, or until its machine is gone.
func (s *Script) Notice(broker int32) error {
	n := s.node(broker)
	if err := s.awaitServing(n); err != nil {
		return err
	}
	s.r.counts.Notices++
	up := n.up
	n.leave(scriptNotice, 0)
	if err := s.await("the drain of "+n.Name, func() bool { return n.up != up }); err != nil {
		return err
	}
	return s.Kill(broker) // a fault may have ended it during the drain, after which it would restart
}

// Move reassigns a partition of workload.Topic and waits until the broker leads it.
func (s *Script) Move(partition, broker int32) error {
	if err := s.awaitServing(s.node(broker)); err != nil {
		return err
	}
	w, accepted, resend := s.r.w, false, host.Time(0)
	s.r.counts.Moves++
	return s.await("the reassignment", func() bool {
		if leader, ok := s.leader(partition); ok && accepted && leader == broker {
			return true
		}
		if w.Now() >= resend {
			resend = w.Now().Add(scriptResend)
			s.r.crowd.Reassign(partition, broker, func() { accepted = true })
		}
		return false
	})
}

// Leader waits until a serving broker leads a partition of workload.Topic and returns it.
func (s *Script) Leader(partition int32) (broker int32, err error) {
	err = s.await("a leader", func() (ok bool) {
		broker, ok = s.leader(partition)
		return ok
	})
	return broker, err
}

func (s *Script) leader(partition int32) (broker int32, ok bool) {
	s.r.newest(func(state *metadata.State) {
		t, _ := state.TopicByName(workload.Topic)
		p, known := state.Partition(t.ID, partition)
		broker, ok = p.Owner, known && p.Owned && s.node(p.Owner).up != nil
	})
	return broker, ok
}

// Inject schedules a fault, whose time counts from now, and returns the step as World.Unfired would list it. The
// volume "cluster" of a broker means the volume of its current WAL.
func (s *Script) Inject(step fault.Step) fault.Step {
	step.At = s.r.w.Now().Add(max(1, step.At.Sub(0)))
	if name, ok := strings.CutSuffix(step.Target, ":"+strings.TrimSuffix(sim.Shared, "/")); ok {
		s.r.newest(func(state *metadata.State) {
			for _, w := range state.WALs() {
				if w.State == metadatapb.WalState_WAL_STATE_OPEN && s.node(w.Broker).Name == name {
					step.Target = name + ":" + sim.Shared + w.Volume.String()
				}
			}
		})
	}
	s.r.w.Inject(step)
	return step
}

func (s *Script) node(id int32) *node {
	return s.r.nodes[slices.IndexFunc(s.r.nodes, func(n *node) bool { return n.ID == id })]
}

func (s *Script) awaitServing(n *node) error {
	if n.gone {
		return fmt.Errorf("broker %d is not running", n.ID)
	}
	return s.await("the start of "+n.Name, func() bool { return n.up != nil })
}

func (s *Script) await(what string, done func() bool) error {
	w := s.r.w
	for until := w.Now().Add(workload.ScriptTimeout); !done(); {
		if w.Now() >= until {
			return fmt.Errorf("timed out after %v waiting for %s\n%s", workload.ScriptTimeout, what, s.r.state())
		}
		if err := w.RunUntil(w.Now().Add(scriptPoll)); err != nil {
			return err
		}
	}
	return nil
}
