package scale

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/load"
)

// maxUnmeasured bounds the launches that rest on a guess at an instance's capacity.
const maxUnmeasured = 3

// sizing is how many fleet brokers the load needs.
type sizing struct {
	serving members // the last to be drained first
	want    int     // launch up to this many
	keep    int     // drain down to this many; at least want
	reason  string  // for want
	wanted  float64 // the traffic that want is for
	kept    float64 // the traffic that keep is for
}

// size sizes the whole fleet for the largest of four needs: the forecast traffic with its headroom, a backlog, the loss
// of a broker, and the number of connections. It then applies the minimum and Config.Max.
func (p *Planner) size(serving members, pack *packing) sizing {
	f, limit := p.demand.forecast, p.cfg.Max
	// While producers are far behind and instances are starting, do not boost the traffic as if it were unknown. Those
	// instances were launched for the load that timestamps showed before records began to expire, and may be enough.
	f.capped = f.capped && (!p.demand.offered.farBehind() || len(p.roster.in(starting)) == 0)
	launch, keep := f.traffic(pack.model.Capacity * p.cfg.Target)
	s := sizing{serving: serving, want: p.cfg.Headroom.size(pack, launch, limit), wanted: launch, kept: keep}
	s.reason = p.describe(f, launch)
	catchUp, catchingUp := p.sizeForBacklog(pack)
	if catchUp > s.want {
		s.reason += fmt.Sprintf(", plus %d to clear the backlog", catchUp-s.want)
		s.want = catchUp
	}
	if surviving := p.sizeForLoss(pack, launch); surviving > s.want {
		s.want = surviving
		s.reason += ", which the other brokers must carry if one is lost"
	}
	connecting, connected, open := p.sizeForConnections(pack)
	if connecting > s.want {
		s.want, s.reason = connecting, fmt.Sprintf("%d connections are open besides Kafka's", open)
	}
	if p.model.Capacity == 0 && s.want > maxUnmeasured+p.cfg.Headroom.Brokers {
		s.want = maxUnmeasured + p.cfg.Headroom.Brokers
	}
	switch least, why := p.minimum(); {
	case s.want > limit:
		s.want, s.reason = limit, s.reason+", more than the maximum size can carry at the target utilisation"
	case s.want < least:
		s.want, s.reason = least, why
	}
	// A drain must leave enough brokers for each of the four needs, but no need justifies more than the maximum size.
	forTraffic := p.cfg.Headroom.size(pack, keep, limit)
	needed := max(forTraffic, catchingUp, p.sizeForLoss(pack, keep), connected)
	allowed := min(needed, limit)
	// Brokers that must not be drained stay even above the maximum. Draining below want would only cause new launches.
	s.keep = max(allowed, serving.held(), s.want)
	if len(pack.outside) == 0 {
		s.keep = max(s.keep, 1)
	}
	return s
}

// describe says why launch is the traffic to launch brokers for.
func (p *Planner) describe(f forecast, launch float64) (reason string) {
	switch {
	case len(p.demand.samples) == 0:
		reason = "the load is not known yet"
	case f.capped:
		reason = fmt.Sprintf("brokers are saturated at %s in and out", rate(f.now))
	case f.behind >= time.Second:
		reason = fmt.Sprintf("producers are %s behind, and clients offer %s in and out", f.behind.Round(time.Second),
			rate(f.now))
	case launch > f.now:
		reason = fmt.Sprintf("traffic is %s in and out, rising to %s within %s", rate(f.now), rate(launch), p.cfg.Lead)
	default:
		reason = fmt.Sprintf("traffic is %s in and out", rate(f.now))
	}
	if p.cfg.Headroom != (Headroom{}) {
		reason += ", with a headroom of " + p.cfg.Headroom.String()
	}
	return reason
}

// minimum returns the fewest instances to run now, and why. A scheduled size counts one lead time early, so that its
// brokers serve when its window opens.
func (p *Planner) minimum() (size int, reason string) {
	if w := p.cfg.Schedule.largest(p.view.Wall, p.cfg.Lead); w.size > p.cfg.Min {
		return min(w.size, p.cfg.Max), fmt.Sprintf("the scheduled minimum %s (%s)", w.text, p.cfg.Schedule.zone)
	}
	return p.cfg.Min, "the minimum size"
}

// servingByValue returns the serving members, the last to be drained first: those that must not be drained, then spot
// before on-demand, then those with more connections to end, then those with more partitions to move.
func (p *Planner) servingByValue() (serving members) {
	held, partitions := map[int32]int{}, p.view.Led()
	serving = p.roster.in(active)
	for _, m := range serving {
		if m.held {
			held[m.node.ID] = 1
		}
	}
	slices.SortFunc(serving, func(a, b *member) int {
		x, y := a.node.ID, b.node.ID
		return cmp.Or(held[y]-held[x], cmp.Compare(b.market, a.market),
			p.view.Clients[y].Movable-p.view.Clients[x].Movable, partitions[y]-partitions[x], cmp.Compare(x, y))
	})
	return serving
}

// packing divides the available brokers into the fleet and the rest, and learns what a fleet broker can carry.
func (p *Planner) packing(serving []*member, nodes []Node) *packing {
	pack := &packing{target: p.cfg.Target, partitions: p.demand.partitions}
	instances := map[int32]string{}
	for _, n := range nodes {
		instances[n.ID] = n.Instance
	}
	for _, b := range p.view.Brokers {
		// A broker is outside the fleet if it has no instance, or if it still reports although no pool lists its instance. An
		// unlisted broker that is silent has been reclaimed by the provider, and only waits to be fenced.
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
		// While the fleet changes its kind of WAL, the next instance is like the last one.
		newest := slices.MaxFunc(known, func(a, b load.Broker) int { return cmp.Compare(a.Epoch, b.Epoch) })
		p.model.ObjectWAL = newest.ObjectWAL
		p.model.ZonalShare = newest.ZonalShare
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
