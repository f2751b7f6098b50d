package workload

import (
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
)

// A client waits for one operation at a time, so faults and slow commits put it behind its schedule. If the faults
// ended on schedule, it would do most of its work in a healthy system.

// The operations of a run, by whether the faults had ended.
const (
	workOpsUnderFaults = "operations under faults"
	workOpsHealed      = "operations after healing"
)

const (
	// overtimeRounds is how often the scheduled faults can repeat.
	overtimeRounds = 2
	// overtimePercent of the operations end the overtime. The rest show how the same clients fare after healing.
	overtimePercent = 85
)

// DrawOvertime lets the faults go on while clients are behind, and repeats the scheduled ones that end by themselves.
// It follows every other draw. A run with an outage gets none, because the outage is its overtime.
func (s *Settings) DrawOvertime() {
	if s.Outage.Length > 0 {
		return
	}
	s.Overtime = overtimeRounds * s.Duration
	s.Nemesis = repeated(s.Nemesis, s.Duration, func(step *fault.Step, later time.Duration) bool {
		step.At += host.Time(later)
		return step.Kind != fault.ClockStep
	})
	if c := s.Cluster; c != nil {
		c.Strikes = repeated(c.Strikes, s.Duration, func(x *Strike, later time.Duration) bool {
			x.At += later
			return x.Kind == StrikeKill && !x.ForEver() || x.Kind == StrikeZombie || x.Kind == StrikeMove
		})
	}
}

// repeated appends, for each round, the copies that postpone has accepted.
func repeated[T any](list []T, round time.Duration, postpone func(*T, time.Duration) bool) []T {
	all := slices.Clone(list)
	for i := range time.Duration(overtimeRounds) {
		for _, x := range list {
			if postpone(&x, (i+1)*round) {
				all = append(all, x)
			}
		}
	}
	return all
}

// workOvertime runs until the clients have done most of their work.
func workOvertime(c *Crowd) error {
	s := c.settings
	if s.Overtime == 0 {
		return nil
	}
	for until := c.began.Add(s.Duration + s.Overtime); c.w.Now() < until && !c.damaged; {
		done, least := operationsOf(c)
		if !Working(c) || done >= least*overtimePercent/100 {
			break
		}
		if err := c.w.RunUntil(c.w.Now().Add(100 * time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// operationsOf returns how many operations the clients have done, and how many are enough. Only a focused seed counts
// those of its features.
func operationsOf(c *Crowd) (done, least int) {
	if c.settings.Core { // it would learn little from the operations that are left when its faults end
		return c.ops, 0
	}
	if c.settings.SmallWorld != nil {
		return c.ops, min(opsLeast, len(c.plan.Ops)*9/10)
	}
	return c.ops - c.featureOps, min(opsLeast, len(c.plan.Ops))
}

// Working reports whether a client at the core has operations left.
func Working(c *Crowd) bool { return c.running > 0 && !c.over }

// produceOn has a producer repeat its operations until enough batches are acknowledged. They can all fail while the
// broker is down.
func produceOn(sc *host.Scope, a *actor) {
	c := a.c
	if a.role != RoleProducer || len(a.ops) == 0 || c.plan.isShort() {
		return
	}
	for i := 0; c.produced < producedLeast && !c.over && !c.damaged && a.h.Sleep(sc, 50*time.Millisecond) == nil; i++ {
		a.do(sc, a.ops[i%len(a.ops)])
	}
}
