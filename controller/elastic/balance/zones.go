package balance

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/controller/elastic/load"
)

// plan returns a better placement, what each of its brokers stands to gain, and whether it stopped at stepsMax.
//
// A move to another zone rebalances the consumer groups that read within their zone, and sends records that are pending
// upload across zones. So each zone is balanced by itself. A partition leaves its zone only to return to the broker
// that it is pinned to, to take a coordinator to a fixed broker, to spread its topic evenly over the zones, or because
// its zone has no room.
func plan(view *load.Cluster, brokers []*load.Broker, target float64) (_ *model, _ []need, truncated bool) {
	all, zones := view.All(), byZone(brokers)
	if len(zones) < 2 {
		m := newModel(view, all, brokers, target)
		truncated = m.search()
		return m, m.needs(), truncated
	}
	c := &crossing{model: &model{limit: demand{saturation: target}}}
	for zone, list := range zones {
		m := newModel(view, all, list, target)
		truncated = m.search() || truncated
		c.gains = append(c.gains, m.needs()...)
		for _, b := range m.brokers {
			b.index, b.rack = len(c.brokers), zone
			c.brokers = append(c.brokers, b)
		}
		c.zones, c.partitions = append(c.zones, m.brokers), append(c.partitions, m.partitions...)
	}
	c.steps = c.restorePins() + c.seatCoordinators()
	for _, b := range c.brokers {
		c.overflow(b)
	}
	c.restoreSpread()
	c.judge()
	return c.model, c.gains, truncated || c.steps >= stepsMax
}

// byZone groups brokers by rack. It returns nil if one of them has none.
func byZone(brokers []*load.Broker) (zones [][]*load.Broker) {
	for _, b := range brokers {
		if b.Rack == "" {
			return nil
		}
		at := slices.IndexFunc(zones, func(zone []*load.Broker) bool { return zone[0].Rack == b.Rack })
		if at < 0 {
			at, zones = len(zones), append(zones, nil)
		}
		zones[at] = append(zones[at], b)
	}
	return zones
}

// crossing plans the moves between zones, in the union of their models. It judges room by egress alone, as the
// autoscaler does.
type crossing struct {
	*model
	zones [][]*broker
	gains []need // by broker
	steps int
}

// utilisation returns b's egress over its capacity, if it sent more bytes per second in addition.
func (b *broker) utilisation(more float64) float64 { return (b.demand[saturation] + more) / b.Capacity }

// leastUtilised returns the broker that would have the lowest utilisation with p.
func leastUtilised(brokers []*broker, p *partition) *broker {
	return slices.MinFunc(brokers, func(a, b *broker) int {
		return cmp.Compare(a.utilisation(a.egressOf(p)), b.utilisation(b.egressOf(p)))
	})
}

// overflow moves partitions to other zones until a broker is down to the target utilisation. It acts only if balancing
// the zone has left the broker more than halfway from the target to its capacity. That gap gives the zone time to grow,
// and keeps partitions from returning at once.
func (c *crossing) overflow(from *broker) {
	target := c.limit[saturation]
	gap := (1 - target) / 2
	if from.utilisation(0) <= target+gap {
		return
	}
	for ; from.utilisation(0) > target && c.steps < stepsMax; c.steps++ {
		ceiling := max(target, from.utilisation(0)-gap)
		if !c.overflowOne(from, ceiling) {
			return
		}
	}
}

// overflowOne moves one partition to a broker of another zone that stays within the utilisation ceiling, and reports
// whether it did. The least utilised broker comes first, but with less capacity or an object WAL it may have no room.
func (c *crossing) overflowOne(from *broker, ceiling float64) bool {
	for _, to := range c.sortedBy(func(b *broker) float64 { return b.demand[saturation] }) {
		if to.rack == from.rack {
			continue
		}
		if p := bestOverflow(from, to, ceiling); p != nil {
			c.move(p, to, causeOverflow)
			return true
		}
	}
	return false
}

// bestOverflow returns the partition whose move leaves the two brokers with the lowest peak, or nil if too little fits.
func bestOverflow(from, to *broker, ceiling float64) (best *partition) {
	var bestPeak, relief float64
	for _, p := range from.movable {
		sent := p.demand[saturation]
		filled := to.utilisation(to.egressOf(p))
		if sent == 0 || filled > ceiling {
			continue
		}
		relief += sent
		if peak := max(from.utilisation(-sent), filled); best == nil || peak < bestPeak {
			best, bestPeak = p, peak
		}
	}
	if relief < tolerance*from.Capacity { // the quiet neighbours of one very busy partition are not worth moving
		return nil
	}
	return best
}

// restoreSpread gives each zone its share of every topic, as far as its brokers stay within the target.
func (c *crossing) restoreSpread() {
	placed := make([]load.Placed, len(c.partitions))
	for i, p := range c.partitions {
		placed[i] = load.Placed{Partition: p.Partition, Zone: p.broker.rack, Free: p.free}
	}
	load.Spread(placed, len(c.zones), func(i, zone int) bool {
		if c.steps >= stepsMax {
			return false
		}
		to := c.seat(c.partitions[i], c.zones[zone])
		if to == nil {
			return false
		}
		c.move(c.partitions[i], to, causeSpread)
		c.steps++
		return true
	})
}

// seat returns the broker of a zone that should take p, or nil if none has room.
func (c *crossing) seat(p *partition, zone []*broker) *broker {
	sent := zone[0].egressOf(p)
	ceiling := c.limit[saturation]
	if sent == 0 {
		// An idle partition needs no room, so it may go to a broker above the target. But it stays out of a zone that
		// overflows, where rack-aware producers would fill it and it would be moved out again.
		ceiling += (1 - ceiling) / 2
	}
	fits := func(b *broker) bool { return b.utilisation(b.egressOf(p)) <= ceiling }
	to := slices.MinFunc(zone, func(a, b *broker) int {
		return cmp.Compare(float64(a.count+1)/a.Capacity, float64(b.count+1)/b.Capacity)
	})
	if sent > idleLevel*to.Capacity || !fits(to) {
		to = leastUtilised(zone, p)
	}
	if !fits(to) {
		return nil
	}
	return to
}

// judge adds the needs for the moves between zones. It books each on a zone's first broker: the Planner waits until the
// same broker has had a need for several polls, and the brokers of those moves can differ from poll to poll.
func (c *crossing) judge() {
	for _, p := range c.partitions {
		if p.broker.rack == p.origin.rack {
			continue
		}
		zone, level := p.origin.rack, needUrgent
		if p.cause == causeSpread {
			zone, level = p.broker.rack, needNormal
		}
		first := c.zones[zone][0].index
		c.gains[first] = max(c.gains[first], level)
	}
}
