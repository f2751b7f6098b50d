package workload

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/fault"
)

// WorkOutages counts long outages of the object store or the controller quorum that a run rode out.
const WorkOutages = "long outages"

// OracleOutage is broken by a node that misreports a long outage, or whose epoch ends in one.
const OracleOutage = "online:Outage"

// OutageSettings describe an outage that all nodes share. It begins under load, among the other faults, and goes on
// for Length after those have ended, so that nothing else can explain what the nodes do then.
type OutageSettings struct {
	Length time.Duration `json:"length_ns"`        // 0: there is none
	Quorum bool          `json:"quorum,omitempty"` // the controllers cannot reach each other; otherwise the store is down
}

const (
	// outageSettles is how long the effects of the other faults may show, such as a fence or a restart.
	outageSettles = 30 * time.Second
	// outageAftermath is how long after an outage its end may still cost a broker its epoch.
	outageAftermath = 10 * time.Second
)

// DrawOutage gives one in so many runs an outage. Most last 70 to 90 seconds, which is beyond the stall limit of an
// object WAL; the rest, which are costly, last ten minutes.
func (s *Settings) DrawOutage(rng *rand.Rand, oneIn int) {
	if rng.IntN(oneIn) > 0 || s.corruptsOnlyCopy() || s.Node.FileStore || s.SmallWorld != nil {
		return
	}
	s.Outage.Length = 70*time.Second + time.Duration(rng.Int64N(int64(20*time.Second)))
	if rng.IntN(12) == 0 {
		s.Outage.Length = 10 * time.Minute
	}
}

// OutageChecker is a Topology that checks its nodes in an outage.
type OutageChecker interface {
	// OutageSettled is called once the outage is the only fault, and returns the check for after its aftermath.
	OutageSettled() (after func() error)
	// CheckOutage is called just before the outage ends.
	CheckOutage() error
}

// injectOutage begins the outage now.
func (r *Runner) injectOutage() {
	s, w := r.crowd.settings, r.crowd.w
	step := fault.Step{At: w.Now() + 1, Nth: 1, Target: storeSide, Kind: fault.StoreOutage, For: s.Outage.Length}
	if !s.Outage.Quorum {
		w.Inject(step)
		return
	}
	for i, a := range s.Cluster.Nodes {
		for _, b := range s.Cluster.Nodes[:i] {
			if a.Controller && b.Controller {
				step.Kind, step.Target = fault.Partition, a.Name+">"+b.Name
				w.Inject(step)
			}
		}
	}
}

// planOutage begins the outage in the last fifth of the safety phase. A recorded plan has that step, but its replay
// needs the same timers to repeat the trace.
func (r *Runner) planOutage() {
	s := r.crowd.settings
	if s.Outage.Length == 0 {
		return
	}
	r.crowd.w.After(r.crowd.Began().Add(s.Duration*4/5)-r.crowd.w.Now(), func() {
		if !r.replay {
			r.injectOutage()
		}
	})
}

// outlastOutage renews the outage, which healing has ended, and runs until it is over.
func (r *Runner) outlastOutage() error {
	c := r.crowd
	checker, ok := r.topology.(OutageChecker)
	if c.settings.Outage.Length == 0 || !ok {
		return nil
	}
	aims := c.aimer.pending
	c.aimer.pending = nil
	defer func() { c.aimer.pending = aims }()
	r.injectOutage()
	end := c.w.Now().Add(c.settings.Outage.Length)
	if err := c.w.RunUntil(c.w.Now().Add(outageSettles)); err != nil {
		return err
	}
	after := checker.OutageSettled()
	if err := c.w.RunUntil(end); err != nil {
		return err
	}
	if err := checker.CheckOutage(); err != nil {
		return err
	}
	if err := c.w.RunUntil(end.Add(outageAftermath)); err != nil {
		return err
	}
	r.outages++
	return after()
}

func (o OutageSettings) validate(s *Settings) error {
	if o.Length != 0 && (o.Length < outageSettles || o.Length > 15*time.Minute) || o.Quorum && s.Cluster == nil {
		return errors.New("outage: length_ns must be 30 seconds to 15 minutes, and quorum needs a cluster")
	}
	return nil
}

// OutageSettled implements OutageChecker. The exit oracle is all that a standalone server needs.
func (r *run) OutageSettled() func() error { return func() error { return nil } }

// CheckOutage implements OutageChecker.
func (r *run) CheckOutage() error {
	if r.node == nil || r.supervisor.Ending || r.supervisor.DiskFailed() {
		return nil
	}
	cause, notices := r.settings.Node.WALStore.OutageCause()
	if report := r.node.Health(); !report.Live || notices && !report.Has(cause) {
		return blame(OracleOutage, "in an outage of the store the server reports %+v", report)
	}
	return nil
}
