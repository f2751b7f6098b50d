package scale

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/load"
)

// maxUnmeasured bounds the launches that rest on a guess at an instance's capacity.
const maxUnmeasured = 3

// sizing is how many fleet brokers the load needs.
type sizing struct {
	serving []*member // the last to be drained first
	want    int       // launch up to this many
	keep    int       // drain down to this many; at least want
	reason  string    // for want
}

func (p *Planner) size(nodes []Node) sizing {
	serving, held := p.servingByValue()
	pack := p.packing(serving, nodes)
	f, limit := p.demand.forecast, p.cfg.Max
	s := sizing{serving: serving, want: pack.size(f.ahead, limit)}
	switch {
	case len(p.demand.samples) == 0:
		s.reason = "the load is not known yet"
	case f.saturated:
		s.reason = fmt.Sprintf("brokers are saturated at %s in and out", rate(f.now))
	case f.ahead > f.now:
		s.reason = fmt.Sprintf("traffic is %s in and out, rising to %s within %s", rate(f.now), rate(f.ahead), p.cfg.Lead)
	default:
		s.reason = fmt.Sprintf("traffic is %s in and out", rate(f.now))
	}
	if p.model.Capacity == 0 && s.want > maxUnmeasured {
		s.want = maxUnmeasured
	}
	switch {
	case s.want > limit:
		s.want, s.reason = limit, s.reason+", more than the maximum size can carry at the target utilisation"
	case s.want < p.cfg.Min:
		s.want, s.reason = p.cfg.Min, "the minimum size"
	}
	s.keep = max(s.want, held, min(limit, pack.size(f.keep, limit)))
	if len(pack.outside) == 0 {
		s.keep = max(s.keep, 1)
	}
	return s
}

// servingByValue returns the serving members: first those that are held, which it counts, then spot before on-demand,
// then those with more partitions, which would cost more moves.
func (p *Planner) servingByValue() (serving []*member, _ int) {
	held, partitions := map[int32]int{}, map[int32]int{}
	for i := range p.view.Partitions {
		partitions[p.view.Partitions[i].Broker]++
	}
	serving = p.roster.in(active)
	for _, m := range serving {
		if m.held {
			held[m.node.ID] = 1
		}
	}
	slices.SortFunc(serving, func(a, b *member) int {
		x, y := a.node.ID, b.node.ID
		return cmp.Or(held[y]-held[x], cmp.Compare(b.market, a.market), partitions[y]-partitions[x], cmp.Compare(x, y))
	})
	return serving, len(held)
}

// packing divides the available brokers into the fleet and the rest, and learns what a fleet broker can carry.
func (p *Planner) packing(serving []*member, nodes []Node) *packing {
	pack := &packing{target: p.cfg.Target, partitions: p.demand.partitions}
	instances := map[int32]string{}
	for _, n := range nodes {
		instances[n.ID] = n.Instance
	}
	for _, b := range p.view.Brokers {
		// A silent broker whose instance is not listed has been reclaimed, and waits to be fenced.
		instance, assigned := instances[b.ID]
		if b.Available && !b.Draining && (!assigned || b.Reported && !p.roster.listed[instance]) {
			pack.outside = append(pack.outside, b)
		}
	}
	for _, m := range serving {
		pack.fleet = append(pack.fleet, m.broker)
	}
	byCapacity := func(a, b load.Broker) int { return cmp.Compare(a.Capacity, b.Capacity) }
	reported := func(list []load.Broker) []load.Broker {
		return slices.DeleteFunc(slices.Clone(list), func(b load.Broker) bool { return b.Capacity <= 0 })
	}
	if known := reported(pack.fleet); len(known) > 0 {
		p.model = slices.MinFunc(known, byCapacity)
	}
	pack.model = cmp.Or(p.model, load.Broker{Capacity: load.DefaultCapacity})
	if known := reported(pack.outside); p.model.Capacity == 0 && len(known) > 0 {
		pack.model = slices.MaxFunc(known, byCapacity)
		pack.model.Capacity *= 1.1 // an instance may be larger, so try one for a partition that overloads these brokers
	}
	for _, list := range [][]load.Broker{pack.outside, pack.fleet} {
		for i := range list {
			list[i].Capacity = cmp.Or(list[i].Capacity, pack.model.Capacity)
		}
	}
	return pack
}
