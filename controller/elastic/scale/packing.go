package scale

import (
	"slices"
	"sort"

	"github.com/weirmq/weir/controller/elastic/load"
)

// packing tells how many fleet brokers a set of partitions needs.
type packing struct {
	target     float64       // Config.Target
	model      load.Broker   // what a new instance's broker is like
	outside    []load.Broker // available brokers that the autoscaler does not manage
	fleet      []load.Broker // available fleet brokers, the last to be drained first
	partitions []load.Partition
}

// size returns the fewest fleet brokers, up to limit, that keep every broker within the target when the partitions'
// traffic is scaled to the given total. Brokers beyond p.fleet are new ones. It returns limit+1 if none suffice.
func (p *packing) size(traffic float64, limit int) int { return p.sizeWithout(0, traffic, limit) }

// sizeAfterLoss is like size, but for a cluster that has lost its largest broker and uses all capacity of the others.
func (p *packing) sizeAfterLoss(traffic float64, limit int) int {
	full := *p
	full.target = 1
	full.partitions = slices.Clone(p.partitions)
	for i := range full.partitions {
		full.partitions[i].Pinned = false // a failover moves pinned partitions too
	}
	return full.sizeWithout(1, traffic, limit)
}

// sizeWithout is size if the lost brokers with the most room carry nothing.
func (p *packing) sizeWithout(lost int, traffic float64, limit int) int {
	brokers := slices.Concat(p.outside, p.fleet)
	weights, rooms := p.weigh(traffic, brokers)
	room := p.model.Capacity * p.target
	for len(rooms) < len(p.outside)+limit {
		rooms = append(rooms, room)
	}
	// Placing tiny partitions one by one would cost time and change nothing.
	tiny, _ := slices.BinarySearch(weights, room/200)
	rest := 0.0
	for _, w := range weights[:tiny] {
		rest += w
	}
	return sort.Search(limit+1, func(n int) bool {
		ascending := slices.Sorted(slices.Values(rooms[:len(p.outside)+n]))
		return fits(ascending[:max(0, len(ascending)-lost)], weights[tiny:], rest, room)
	})
}

// total returns the sum of the partitions' traffic.
func (p *packing) total() (total load.Rates) {
	for i := range p.partitions {
		total = total.Add(p.partitions[i].Rates)
	}
	return total
}

// trafficOf converts the model broker's egress to the traffic, in plus out, that causes it, at the partitions' present
// mix of reads and writes.
func (p *packing) trafficOf(egress float64) float64 {
	total := p.total()
	if total.In+total.Out <= 0 {
		return egress
	}
	return egress * (total.In + total.Out) / p.model.Egress(total)
}

// weigh scales the partitions to the given total traffic. It returns the egress of each partition that is free to move,
// ascending, and the egress that each broker has left within the target after its pinned partitions. Egress depends on
// a broker's kind of WAL, so both are converted to what the model broker would send.
func (p *packing) weigh(traffic float64, brokers []load.Broker) (weights, rooms []float64) {
	total := p.total()
	rooms = make([]float64, len(brokers))
	if total.In+total.Out <= 0 {
		return nil, rooms
	}
	index := map[int32]int{}
	for i := range brokers {
		b := &brokers[i]
		index[b.ID], rooms[i] = i, b.Capacity*p.target*p.model.Egress(total)/b.Egress(total)
	}
	for i := range p.partitions {
		x := &p.partitions[i]
		weight := p.model.Egress(x.Rates) * traffic / (total.In + total.Out)
		if at, available := index[x.PinnedTo]; x.Pinned && available {
			rooms[at] = max(0, rooms[at]-weight)
		} else {
			weights = append(weights, weight)
		}
	}
	slices.Sort(weights)
	return weights, rooms
}

// fits reports whether brokers with the given rooms can take partitions of the given weights. Both ascend. It puts the
// heaviest partition on the broker with the most room, and so on, as a balancer would. rest is further load that can be
// split freely, and whole is the room of a new broker. A partition heavier than whole takes one broker for itself: more
// brokers would not help it. fits overwrites rooms.
func fits(rooms, weights []float64, rest, whole float64) bool {
	if len(rooms) == 0 {
		return false
	}
	slack := whole * 1e-9 // rounding
	for _, w := range slices.Backward(weights) {
		most := rooms[len(rooms)-1]
		if most+slack < min(w, whole) {
			return false
		}
		left := max(0, most-w)
		at, _ := slices.BinarySearch(rooms[:len(rooms)-1], left)
		rooms = slices.Insert(rooms[:len(rooms)-1], at, left)
	}
	for _, room := range rooms {
		rest -= room
	}
	return rest <= slack
}
