package balance

import (
	"math"
	"slices"

	"github.com/weirmq/weir/controller/elastic/load"
)

// partitionsPerPoll is how many partitions a poll may model on average while the brokers' loads stay as they are.
const partitionsPerPoll = 4096

// verdict remembers a view of the load that needed no move. While later views differ little from it, the Planner skips
// modelling every partition again.
type verdict struct {
	state   string // empty if there is no verdict
	idle    uint64 // the view's Shape if all its partitions were idle, and otherwise 0
	brokers []load.Broker
	totals  map[int32]*total // nil for a cluster that is modelled at every poll
	polls   int              // how many later polls it has covered
}

// total is what one broker leads.
type total struct {
	partitions int
	irregular  int // moving, or away from their pin
	rates      load.Rates
}

func newVerdict(view *load.Cluster, state string) verdict {
	v := verdict{state: state, idle: idleShape(view), brokers: view.Brokers}
	if view.Count() > partitionsPerPoll {
		v.totals = totalsOf(view)
	}
	return v
}

func idleShape(view *load.Cluster) uint64 {
	if len(view.Partitions) > 0 {
		return 0
	}
	return view.Shape
}

func totalsOf(view *load.Cluster) map[int32]*total {
	totals := map[int32]*total{}
	for _, b := range view.Brokers {
		totals[b.ID] = &total{partitions: view.Idle[b.ID], rates: load.Rates{Out: view.Clients[b.ID].Egress}}
	}
	for i := range view.Partitions {
		p := &view.Partitions[i]
		t := totals[p.Broker]
		if t == nil {
			continue
		}
		t.partitions++
		t.rates = t.rates.Add(p.Rates)
		if p.Moving || p.Pinned && p.PinnedTo != p.Broker {
			t.irregular++
		}
	}
	return totals
}

// covers reports whether the verdict stands for a later view.
func (v *verdict) covers(view *load.Cluster) bool {
	switch {
	case v.state == "" || view.Recovering || !slices.Equal(view.Brokers, v.brokers):
		return false
	case v.idle != 0 && v.idle == idleShape(view):
		return true
	case v.totals == nil:
		return false
	}
	v.polls++
	if v.polls*partitionsPerPoll >= view.Count() {
		return false
	}
	totals := totalsOf(view)
	return !slices.ContainsFunc(view.Brokers, func(b load.Broker) bool { return !totals[b.ID].near(v.totals[b.ID], &b) })
}

// near reports whether two totals of b differ by less than a move would be worth.
func (t *total) near(o *total, b *load.Broker) bool {
	within := func(x, y, floor float64) bool { return math.Abs(x-y) <= max(floor, tolerance*y) }
	bytes := idleLevel * b.Capacity
	return t.irregular == o.irregular && within(float64(t.partitions), float64(o.partitions), 0) &&
		within(t.rates.In, o.rates.In, bytes) && within(t.rates.Out, o.rates.Out, bytes) &&
		within(t.rates.Requests, o.rates.Requests, idleLevel*requestCapacity)
}
