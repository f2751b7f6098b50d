package workload

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/commandsite"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// CallFaults says which internal calls get faults, in a run that is no replay.
type CallFaults struct {
	OneSiteIn int `json:"one_site_in"` // the seed and a site's name decide whether it is among them
	Percent   int `json:"percent"`     // of the calls at those sites
}

// DrawCallFaults gives faults of internal calls to three runs of four.
func (s *Settings) DrawCallFaults(seed uint64) {
	rng := stream(seed, "internal calls", 0)
	if rng.IntN(4) > 0 && !s.corruptsOnlyCopy() {
		s.CallFaults = CallFaults{OneSiteIn: pick(rng, 3, 5, 8), Percent: pick(rng, 25, 50, 75)}
	}
}

func (f CallFaults) validate() error {
	if f != (CallFaults{}) && (f.OneSiteIn < 1 || f.Percent < 1 || f.Percent > 100) {
		return errors.New("call_faults: one_site_in must be at least 1, and percent between 1 and 100")
	}
	return nil
}

// CallCounts says how often the call at a site was made, and how often it had each outcome by injection.
type CallCounts struct {
	Calls  int `json:"calls"`
	Failed int `json:"failed,omitempty"`
	Slow   int `json:"slow,omitempty"`
	Late   int `json:"late,omitempty"`
}

// InternalCalls holds the counts by site.
type InternalCalls map[string]CallCounts

// Merge adds the counts of other.
func (c InternalCalls) Merge(other InternalCalls) {
	for _, site := range slices.Sorted(maps.Keys(other)) {
		c.add(site, other[site])
	}
}

func (c InternalCalls) add(site string, n CallCounts) {
	sum := c[site]
	c[site] = CallCounts{sum.Calls + n.Calls, sum.Failed + n.Failed, sum.Slow + n.Slow, sum.Late + n.Late}
}

// NeverFailed is a site that lacks an outcome.
type NeverFailed struct {
	Site     string   `json:"site"`
	Calls    int      `json:"calls"`
	Outcomes []string `json:"outcomes"` // of "failed", "slow" and "late", those that it never had
}

// NeverFailed lists the sites that lack an outcome, also those that were never called, and says how many sites exist.
func (c InternalCalls) NeverFailed() (list []NeverFailed, sites int) {
	all := slices.Concat(callsite.All(), commandsite.Sites())
	slices.Sort(all)
	for _, site := range all {
		counts := c[string(site)]
		var outcomes []string
		if counts.Failed == 0 {
			outcomes = append(outcomes, "failed")
		}
		if counts.Slow == 0 {
			outcomes = append(outcomes, "slow")
		}
		if counts.Late == 0 && site.CanBeLate() {
			outcomes = append(outcomes, "late")
		}
		if outcomes != nil {
			list = append(list, NeverFailed{string(site), counts.Calls, outcomes})
		}
	}
	return list, len(all)
}

// A busy site must leave the clients time to work. Each fault costs its site callFaultCost and twice its delay, and a
// site may be callFaultCredit in debt, so that several attempts in a row can fail.
const (
	callFaultCost   = 400 * time.Millisecond
	callFaultCredit = 3 * time.Second
)

// callFailer injects the faults of internal calls, and counts the calls.
type callFailer struct {
	c        *Crowd
	settings CallFaults // zero in a replay, and after healing
	sites    map[string]*failingSite
	holds    map[string]callHold // by machine
	counts   InternalCalls
}

type failingSite struct {
	rng       *rand.Rand
	enabled   bool
	paidOffAt host.Time
}

// watch adds its hooks to those of cfg.
func (f *callFailer) watch(c *Crowd, cfg *sim.Config, replay bool) {
	*f = callFailer{c: c, sites: map[string]*failingSite{}, holds: map[string]callHold{}, counts: InternalCalls{}}
	if !replay {
		f.settings = c.settings.CallFaults
	}
	onCall, onFault := cfg.OnInternalCall, cfg.OnFault
	cfg.OnInternalCall = func(m *sim.Machine, site string) {
		f.counts.add(site, CallCounts{Calls: 1})
		if site == string(callsite.TxnEnroll) {
			c.countEnrollment()
		}
		if !f.holdCall(m.Name(), site) {
			f.inject(site)
		}
		if onCall != nil {
			onCall(m, site)
		}
	}
	cfg.OnFault = func(s fault.Step) {
		switch s.Kind {
		case fault.CallFailed:
			f.counts.add(s.Target, CallCounts{Failed: 1})
		case fault.CallSlow:
			f.counts.add(s.Target, CallCounts{Slow: 1})
		case fault.CallLate:
			f.counts.add(s.Target, CallCounts{Late: 1})
		}
		if onFault != nil {
			onFault(s)
		}
	}
}

func (f *callFailer) inject(name string) {
	if f.settings.OneSiteIn == 0 || f.c.isCalm() {
		return
	}
	site, now := f.sites[name], f.c.w.Now()
	if site == nil {
		rng := stream(f.c.plan.Seed, "internal call "+name, 0)
		site = &failingSite{rng: rng, enabled: rng.IntN(f.settings.OneSiteIn) == 0}
		f.sites[name] = site
	}
	if !site.enabled || site.paidOffAt > now.Add(callFaultCredit) || site.rng.IntN(100) >= f.settings.Percent {
		return
	}
	step := fault.Step{At: now, Nth: 1, Target: name, Arg: site.rng.Uint64()}
	step.Kind = pick(site.rng, fault.CallFailed, fault.CallFailed, fault.CallSlow, fault.CallLate, fault.CallLate)
	if step.Kind == fault.CallLate && !callsite.Site(name).CanBeLate() {
		step.Kind = fault.CallFailed
	}
	if step.Kind != fault.CallFailed {
		step.For = between(site.rng, pick(site.rng, 5*time.Millisecond, 200*time.Millisecond), step.Kind.Info().Longest)
	}
	site.paidOffAt = max(site.paidOffAt, now).Add(callFaultCost + 2*step.For)
	f.c.w.Inject(step)
}
