package cost

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/wal"
)

// How package objectwal paces objects that are not full: eight per PUT duration, but at least 2 ms apart.
const (
	walPartialPuts = 8
	walMinSpacing  = 2 * time.Millisecond
)

// DefaultWALPutTime is the assumed duration of a small PUT, as on S3 Standard.
const DefaultWALPutTime = 30 * time.Millisecond

// walPutRate returns the PUTs per second of one object WAL that receives byteRate in batches which arrive at random,
// gap seconds apart on average. The budget is in PUTs per second, and infinite if there is none. An object of
// fullBytes does not wait for it.
func walPutRate(
	policy wal.CommitPolicy, budget float64, fullBytes int, putTime time.Duration, byteRate, gap float64,
) float64 {
	interval := gap + policy.Delay.Seconds()
	if policy.Bytes > 0 {
		interval = min(interval, float64(policy.Bytes)/byteRate)
	}
	spacing := max(putTime/walPartialPuts, walMinSpacing).Seconds()
	if policy.Rate > 0 {
		spacing = max(spacing, 1/float64(policy.Rate))
	}
	// If nothing arrives during the spacing, the next PUT waits for a batch.
	interval = max(interval, spacing+gap*math.Exp(-spacing/gap))
	unlimited := max(1/interval, byteRate/float64(max(walObjectBytes, policy.Bytes)))
	return max(min(unlimited, budget), byteRate/float64(max(fullBytes, policy.Bytes)))
}

// defaultWALBudget returns the PUTs per second that a policy allows without --wal-budget.
func defaultWALBudget(policy wal.CommitPolicy, linger time.Duration) float64 {
	if policy.Adaptive {
		return 1 / linger.Seconds()
	}
	return math.Inf(1)
}

// EffectiveWALBudget returns the PUTs per second that an object WAL may make, which is infinite without a budget.
func (d Deployment) EffectiveWALBudget() float64 {
	return cmp.Or(d.WALBudget, defaultWALBudget(d.WALCommit, d.WALLinger))
}

// WALPolicyCost is what the object WALs of a cluster cost under one commit policy.
type WALPolicyCost struct {
	Policy string `json:"policy"` // as for --wal-commit
	// Current marks the policy in use. In a measurement its PUTs are counted, and those of the others are estimated.
	Current       bool    `json:"current"`
	PutsPerSecond float64 `json:"puts_per_second"`
	Amount        float64 `json:"amount"` // of the PUTs and their DELETEs, for the period of the report
}

func (p Prices) walPolicyCost(policy string, putsPerSecond, hours float64) WALPolicyCost {
	return WALPolicyCost{
		Policy: policy, PutsPerSecond: putsPerSecond, Amount: putsPerSecond * 3600 * hours * (p.Put + p.Delete) / 1000,
	}
}

// comparedWALPolicies returns the default policy and examples of the others, by rising cost.
func comparedWALPolicies() []wal.CommitPolicy {
	return []wal.CommitPolicy{{Adaptive: true}, {Rate: 25}, {Delay: 10 * time.Millisecond}, {}}
}

// EstimateWALPolicies returns one day's cost of the object WALs of d under its own commit policy and under others. It
// returns nil for a volume WAL, whose bill no policy changes.
func EstimateWALPolicies(w Workload, d Deployment, p Prices) []WALPolicyCost {
	if !d.ObjectWAL {
		return nil
	}
	current, policies := d.WALCommit, comparedWALPolicies()
	if !slices.Contains(policies, current) {
		policies = append(policies, current)
	}
	budget := d.WALBudget
	var costs []WALPolicyCost
	for _, policy := range policies {
		d.WALCommit = policy
		d.WALBudget = 0 // the other rows show each policy with its own default
		if policy == current {
			d.WALBudget = budget
		}
		c := estimateWALs(w, d, p)
		costs = append(costs, WALPolicyCost{
			Policy: policy.String(), Current: policy == current,
			PutsPerSecond: c.BucketPutsPerSecond + c.ZonalPutsPerSecond, Amount: c.WAL,
		})
	}
	return costs
}

// WALReading is the settings and counters of a node's object WAL. The counters begin at zero in each broker epoch.
type WALReading struct {
	Policy  string        `json:"policy"`
	Linger  time.Duration `json:"linger_ns"`   // the budget allows one PUT per Linger; 0 without a budget
	PutTime time.Duration `json:"put_time_ns"` // the mean so far
	Puts    uint64        `json:"puts"`        // with retries and hedges
	Batches uint64        `json:"batches"`
	Bytes   uint64        `json:"bytes"`
}

// WALMeter adds up the PUTs of object WALs, and those that other policies would have made of the same batches. The zero
// value is ready to use.
type WALMeter struct {
	last      map[int32]walSample
	measured  map[string]float64 // PUTs, by the policy that made them
	estimated map[wal.CommitPolicy]float64
}

type walSample struct {
	WALReading
	run uint64
	at  time.Duration
}

// Add records a sample, as Meter.Add does.
func (m *WALMeter) Add(at time.Duration, s Sample) {
	if m.last == nil {
		m.last, m.measured, m.estimated = map[int32]walSample{}, map[string]float64{}, map[wal.CommitPolicy]float64{}
	}
	for _, n := range s.Nodes {
		if n.Reading == nil || n.Reading.WAL == nil {
			continue
		}
		now := walSample{*n.Reading.WAL, n.Reading.Run, at}
		if before, known := m.last[n.Node]; known {
			m.addInterval(before, now)
		}
		m.last[n.Node] = now
	}
}

func (m *WALMeter) addInterval(before, now walSample) {
	if before.run != now.run || now.Puts < before.Puts || now.Batches < before.Batches || now.Bytes < before.Bytes {
		before.WALReading = WALReading{}
	}
	m.measured[now.Policy] += float64(now.Puts - before.Puts)
	seconds, batches := (now.at - before.at).Seconds(), float64(now.Batches-before.Batches)
	if seconds <= 0 || batches == 0 {
		return
	}
	linger, byteRate := now.Linger, float64(now.Bytes-before.Bytes)/seconds
	if linger <= 0 {
		linger = DefaultDeployment().WALLinger
	}
	for _, policy := range comparedWALPolicies() {
		budget := defaultWALBudget(policy, linger)
		m.estimated[policy] += seconds * walPutRate(policy, budget, walObjectBytes, now.PutTime, byteRate, seconds/batches)
	}
}

// Result returns the cost per hour of each policy over a measurement of so many seconds, or nil if no node had an
// object WAL. If the nodes differ in their policies, each row with Current covers only the nodes that use its policy.
func (m *WALMeter) Result(p Prices, seconds float64) []WALPolicyCost {
	if len(m.measured) == 0 || seconds <= 0 {
		return nil
	}
	var costs []WALPolicyCost
	for _, policy := range slices.Sorted(maps.Keys(m.measured)) {
		c := p.walPolicyCost(policy, m.measured[policy]/seconds, 1)
		c.Current = true
		costs = append(costs, c)
	}
	for _, policy := range comparedWALPolicies() {
		if _, used := m.measured[policy.String()]; !used || len(m.measured) > 1 {
			costs = append(costs, p.walPolicyCost(policy.String(), m.estimated[policy]/seconds, 1))
		}
	}
	return costs
}
