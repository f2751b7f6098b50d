package scale

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
)

const (
	callTimeout = 30 * time.Second // for one provider call or command
	logEvery    = 5 * time.Minute  // for a provider that keeps failing
	maxEvents   = 100
)

// Leader is this node's controller.
type Leader interface {
	Leads() (leads bool, term uint64)
	// ProposeIn proposes in the given term or not at all.
	ProposeIn(sc *host.Scope, cmd *metadatapb.Command, term uint64) (*metadatapb.Result, error)
	// ReadIndex confirms the leadership with a quorum, so that a Read after it is linearizable.
	ReadIndex(sc *host.Scope) (uint64, error)
	Read(fn func(*metadata.State))
}

// Scaler runs the autoscaler on one controller.
//
// Run starts two tasks, which share the planner under mu: observe feeds it load views, and act asks it for a plan and
// calls the fleet provider. The provider knows nothing of Raft terms, and a plan can be out of date by the time that it
// runs. So before each action, perform confirms the leadership with a quorum and checks the action against current
// metadata. It skips, for example, the termination of an instance that a recovery has come to need.
type Scaler struct {
	h      host.Host
	leader Leader
	loads  load.Source
	cfg    Config

	retries retries

	mu       host.Mutex
	observed host.Cond
	fresh    bool // the planner has a view that no plan has used
	term     uint64
	planner  *Planner
	status   Status
	logged   host.Time // when a provider failure was last logged
}

// New returns a scaler. cfg.Provider must be set.
func New(h host.Host, leader Leader, loads load.Source, cfg Config) *Scaler {
	cfg.fill()
	s := &Scaler{h: h, leader: leader, loads: loads, cfg: cfg, retries: retries{h: h, lead: cfg.Lead}}
	s.mu.Init(h)
	s.observed.Init(h, &s.mu)
	return s
}

// Status returns the scaler's state.
func (s *Scaler) Status() Status {
	leads, term := s.leader.Leads()
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	status.Enabled, status.Events = true, append([]Event{}, status.Events...)
	switch {
	case !leads:
		status.Summary, status.Error = "standing by: only the controller leader scales", ""
	case term != s.term:
		status.Summary, status.Error = "waiting for load measurements", ""
	}
	return status
}

// Run scales the fleet whenever this controller leads, until sc ends. Load is observed in a task of its own, so a slow
// provider leaves no gap in the history.
func (s *Scaler) Run(sc *host.Scope) error {
	g := host.NewGroup(s.h, sc)
	g.Go("scale.observe", s.observe)
	g.Go("scale.act", s.act)
	return g.Wait()
}

func (s *Scaler) observe(sc *host.Scope) error {
	for after := host.Time(0); ; {
		view, term, err := s.loads.Next(sc, after)
		if err != nil {
			return err
		}
		after = view.At
		s.locked(func() {
			if s.planner == nil || term != s.term {
				s.planner, s.term = NewPlanner(s.cfg), term
				s.status.Summary, s.status.Error = "waiting for the fleet provider", ""
			}
			s.planner.Observe(view)
			s.fresh = true
			s.observed.Signal()
		})
	}
}

func (s *Scaler) locked(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *Scaler) act(sc *host.Scope) error {
	retry := providerBackoff(s.cfg.Lead)
	for {
		term, err := s.awaitView(sc)
		if err != nil {
			return err
		}
		if !s.leads(term) {
			continue
		}
		err = s.round(sc, term)
		if sc.Err() != nil {
			return sc.Err()
		}
		if err == nil {
			retry.Reset()
		} else if err := retry.Wait(sc, s.h); err != nil {
			return err
		}
	}
}

func (s *Scaler) awaitView(sc *host.Scope) (term uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.fresh {
		if err := s.observed.Wait(sc, 0); err != nil {
			return 0, err
		}
	}
	s.fresh = false
	return s.term, nil
}

func (s *Scaler) leads(term uint64) bool {
	leads, now := s.leader.Leads()
	return leads && now == term
}

// round makes one plan, carries it out and reports the outcome. It fails only if the provider describes no pool at all.
func (s *Scaler) round(sc *host.Scope, term uint64) error {
	task := failing.Autoscaler.Every(s.cfg.Lead / 2)
	describing, cancel := sc.Child(longtimer.FleetCall.Deadline(s.h, callTimeout))
	pools, err := s.cfg.Provider.Describe(describing)
	cancel()
	if err != nil {
		err = fmt.Errorf("describe the fleet: %w", err)
		task.Report(s.h.Log(), err)
		s.report(sc, err)
		return err
	}
	var unreadable error
	for _, pool := range pools {
		if pool.Error != "" {
			key := fleet.Key{Zone: pool.Zone, Market: pool.Market}
			unreadable = errors.Join(unreadable, fmt.Errorf("describe the %s: %s", key, pool.Error))
		}
	}
	plan := s.decide(term, pools)
	s.carryOut(sc, term, plan)
	task.Report(s.h.Log(), errors.Join(unreadable, plan.Blocked))
	s.report(sc, errors.Join(append(s.retries.errors(), unreadable)...))
	return nil
}

// carryOut takes the actions of a plan, except for those whose calls have failed too recently.
func (s *Scaler) carryOut(sc *host.Scope, term uint64, plan Plan) {
	s.retries.keepPlanned(plan.Actions)
	spare := plan.Spare // negative once pools that failed to shrink may take the fleet above Config.Max
	// A call may take its whole timeout to fail, so its pool gets no other in this round.
	failed := map[fleet.Key]bool{}
	for _, a := range plan.Actions {
		if a.Kind == Resize && a.To > a.From && spare < 0 {
			cut := min(-spare, a.To-a.From)
			spare += cut
			a.To -= cut
			if a.To == a.From {
				continue
			}
		}
		var done bool
		var err error
		if s.retries.due(a) && (a.Kind != Terminate || !failed[a.pool()]) {
			done, err = s.perform(sc, term, a)
		}
		if err != nil {
			failed[a.pool()] = true
			s.retries.note(a, err)
		}
		if done {
			s.retries.note(a, nil)
			s.record(a)
		} else if a.Kind == Resize && a.To < a.From {
			spare -= a.From - a.To // those launches may still happen
		}
	}
}

func (s *Scaler) decide(term uint64, pools []fleet.Pool) Plan {
	var nodes []Node
	s.leader.Read(func(state *metadata.State) { nodes = Nodes(state) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if term != s.term {
		return Plan{}
	}
	plan := s.planner.Decide(s.h.Now(), pools, nodes)
	s.status.Summary = plan.Summary
	return plan
}

// perform takes one action, unless the leadership or the reason for it has ended. Errors are the provider's; a command
// that fails is decided again by the next plan.
func (s *Scaler) perform(sc *host.Scope, term uint64, a Action) (done bool, err error) {
	sc, cancel := sc.Child(longtimer.FleetCall.Deadline(s.h, callTimeout))
	defer cancel()
	// The provider knows nothing of terms, so confirm the leadership before each call.
	if _, err := s.leader.ReadIndex(sc); err != nil || !s.leads(term) {
		return false, nil
	}
	valid := false
	s.leader.Read(func(state *metadata.State) { valid = stillValid(a, state) })
	if !valid {
		probe.Hit(probe.ScaleOvertaken)
		return false, nil
	}
	window.Enter(s.h, window.ScaleConfirmed)
	switch a.Kind {
	case Resize:
		err = fleet.Resize(sc, s.cfg.Provider, a.pool(), a.To)
	case Terminate:
		err = s.cfg.Provider.Terminate(sc, a.Instance)
	case Drain:
		return s.propose(sc, term, metadata.NewCommand(&metadatapb.Drain{Broker: a.Node.ID, Epoch: a.Node.Epoch})), nil
	case Release:
		return s.propose(sc, term, metadata.NewCommand(&metadatapb.ReleaseNodeId{Id: a.Node.ID, Nonce: a.Node.Nonce[:]})), nil
	}
	return err == nil, err
}

// stillValid checks an action against metadata that is newer than its plan. A drain needs another broker that can take
// the partitions. A termination must not interrupt a WAL recovery, and the instance must have no node that is live or
// has an unrecovered WAL, other than the planned node in its planned state.
func stillValid(a Action, s *metadata.State) bool {
	if a.Node.Live && neededForRecovery(s, a.Node.ID) {
		return false
	}
	switch a.Kind {
	case Drain:
		return slices.ContainsFunc(s.Seats(), func(x metadata.Seat) bool { return x.Broker != a.Node.ID })
	case Terminate:
		recovers := slices.ContainsFunc(s.HeldBy(a.Node.ID, a.Node.Epoch), func(w metadata.WAL) bool { return !w.Resumed })
		return !recovers && !slices.ContainsFunc(Nodes(s), func(n Node) bool {
			return n.Instance == a.Instance && (n.Live || n.Unrecovered) && n != a.Node
		})
	}
	return true
}

func (s *Scaler) propose(sc *host.Scope, term uint64, cmd *metadatapb.Command) bool {
	result, err := s.leader.ProposeIn(sc, cmd, term)
	return err == nil && result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE
}

// record logs an action that was taken, and keeps it for Status.
func (s *Scaler) record(a Action) {
	probe.Hit([]*probe.Point{probe.ScaleResized, probe.ScaleDrained, probe.ScaleTerminated, probe.ScaleReleased}[a.Kind])
	event := Event{Time: s.h.Wall(), Action: a.String(), Reason: a.Reason}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Kind == Terminate {
		s.planner.Terminated(a.Instance)
	}
	events := s.status.Events
	if n := len(events); n > 0 && events[n-1].Action == event.Action && event.Time.Sub(events[n-1].Time) < s.cfg.Lead {
		return // repeated because of a stale pool
	}
	s.status.Events = append(events[max(0, len(events)+1-maxEvents):], event)
	s.h.Log().Info("autoscaler: "+event.Action, "reason", a.Reason)
}

// report shows the outcome of a round in Status, and logs failures at a bounded rate.
func (s *Scaler) report(sc *host.Scope, err error) {
	if sc.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.status.Error = ""
		return
	}
	probe.Hit(probe.ScaleProviderFailed)
	s.status.Error = err.Error()
	if now := s.h.Now(); s.logged == 0 || now.Sub(s.logged) >= logEvery {
		s.logged = now
		s.h.Log().Warn("fleet provider call failed; the autoscaler retries with backoff and brokers keep serving",
			"error", err)
	}
}
