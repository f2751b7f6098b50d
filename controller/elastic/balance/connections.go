package balance

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/weirmq/weir/controller/elastic/load"
)

// This file plans how to move connections off overloaded brokers. Only movable connections can go: those of protocols
// other than Kafka, whose clients can use any broker. In a round, one broker ends some of them.

// Ending a connection has effects that its client sees, and the client decides where it connects next. So connections
// move in rounds that begin small, and grow only if the clients turn up elsewhere. Spans are in polls.
const (
	overloadPolls = 6 // before the first round; longer than delaySaturated, so that partitions move first
	settlePolls   = 2 // after a round, for its clients to connect again
	// Each overload that rounds have ended doubles the wait of overloadPolls, up to so many times, in case the load only
	// passes from broker to broker.
	doublingsMax = 6
	// A round ends between firstShare and shareMax of a broker's movable connections.
	firstShare, shareMax = 0.05, 0.2
	// The pause after a round without effect is futilePolls, and doubles each time. After futileMax such rounds a broker
	// is left alone until another broker joins, or until it has had no overload for forgetPolls.
	futilePolls, futileMax, forgetPolls = 8, 4, 720
)

// connectionPlanner decides which brokers end connections during one leadership. It does no I/O, and one task owns it.
// It orders no more connections ended than the other brokers have room for, and gives up on a broker whose clients keep
// coming back, so that it does not disconnect clients for nothing.
type connectionPlanner struct {
	target  float64
	brokers map[member]*rounds
}

// rounds is what has been tried for one broker.
type rounds struct {
	overloaded, calm int     // polls in a row
	wait             int     // polls until the next step
	share            float64 // of its movable connections, to end in the next round
	futile           int     // rounds without effect, less those with an effect
	relieved         bool    // connections were ended in the present overload
	barren           bool    // the last round found no connection that may end
	doublings        int     // how often its wait of overloadPolls has doubled

	ended  int                    // connections ended in the last round; 0 once its effect is judged
	before map[int32]load.Clients // every broker's connections when that round began
}

// order is a round for one broker.
type order struct {
	broker int32
	relief load.Relief
	rounds *rounds
}

// standing is the load of a broker that has listeners for movable connections.
type standing struct {
	*load.Broker
	clients load.Clients
	// low and high are the lower and the higher of its smoothed and its recent egress. To err on the side of moving less,
	// its overload is judged by low, and its room by high.
	low, high float64
}

// room is the traffic and the connections that the brokers below the target can take in total. heaviest is the most
// traffic that a single one of them can take.
type room struct{ traffic, heaviest, connections float64 }

func newConnectionPlanner(target float64) *connectionPlanner {
	return &connectionPlanner{target: cmp.Or(target, 0.8)}
}

// decide takes each view in turn. Before the next call, the caller must set rounds.ended of every order. notes are for
// operators.
func (p *connectionPlanner) decide(view *load.Cluster) (orders []order, notes []string) {
	p.noteMembers(view)
	if view.Recovering { // clients are catching up
		return nil, nil
	}
	brokers := standings(view)
	free := p.room(brokers)
	for _, b := range brokers {
		r := p.brokers[member{b.ID, b.Epoch}]
		r.wait = max(0, r.wait-1)
		r.relieved = r.relieved || r.ended > 0 && r.overloaded > 0
		if r.wait == 0 && r.ended > 0 {
			r.judge(b.ID, brokers)
		}
		note := "is sending clients to other brokers"
		if r.barren {
			note = "keeps its clients, because no connection can both help and end without losing or repeating messages"
		}
		switch {
		case !p.overloaded(b, r):
			continue
		case r.futile >= futileMax:
			note = "its clients do not move to other brokers; put a load balancer in front of all brokers"
		case r.wait > 0:
		case free.connections < 1:
			note = "no other broker has room for its clients"
		default:
			orders = append(orders, order{b.ID, p.relief(b, r.share, &free), r})
			r.wait, r.before = settlePolls, view.Clients
		}
		notes = append(notes, fmt.Sprintf("broker %d is overloaded, and %s", b.ID, note))
	}
	return orders, notes
}

// noteMembers forgets the brokers that are gone. When a broker joins, each broker that the planner had given up on gets
// one more round.
func (p *connectionPlanner) noteMembers(view *load.Cluster) {
	joined := slices.ContainsFunc(view.Brokers, func(b load.Broker) bool {
		return p.brokers[member{b.ID, b.Epoch}] == nil
	})
	known := make(map[member]*rounds, len(view.Brokers))
	for _, b := range view.Brokers {
		r := cmp.Or(p.brokers[member{b.ID, b.Epoch}], &rounds{share: firstShare})
		if joined && !r.relieved {
			r.doublings = 0
		}
		if joined && r.futile >= futileMax {
			r.futile, r.wait = futileMax-1, futilePolls // a load balancer takes a while to find it
		}
		known[member{b.ID, b.Epoch}] = r
	}
	p.brokers = known
}

func standings(view *load.Cluster) (list []standing) {
	smoothed, recent := map[int32]load.Rates{}, map[int32]load.Rates{}
	for i := range view.Partitions {
		p := &view.Partitions[i]
		smoothed[p.Broker] = smoothed[p.Broker].Add(p.Rates)
		recent[p.Broker] = recent[p.Broker].Add(p.Recent)
	}
	for i := range view.Brokers {
		b := &view.Brokers[i]
		if c := view.Clients[b.ID]; b.Available && b.Reported && !b.Draining && c.Limit > 0 {
			x, y := b.Egress(smoothed[b.ID])+c.Egress, b.Egress(recent[b.ID])+c.Recent
			list = append(list, standing{b, c, min(x, y), max(x, y)})
		}
	}
	return list
}

func (p *connectionPlanner) room(brokers []standing) (free room) {
	for _, b := range brokers {
		traffic := p.target*b.Capacity - b.high
		connections := p.target*float64(b.clients.Limit) - float64(b.clients.Connections)
		if traffic > 0 && connections >= 1 && !b.Stalled && !b.Backlogged {
			free = room{free.traffic + traffic, max(free.heaviest, traffic), free.connections + connections}
		}
	}
	return free
}

// above returns the egress and the connections by which b exceeds a utilisation. Each is 0 if movable connections
// have too small a part in it to matter.
func (b standing) above(level float64) (traffic, connections float64) {
	c := b.clients
	if c.Movable > 0 && min(c.Egress, c.Recent, c.In+c.Out) >= worthwhile*b.Capacity {
		traffic = max(0, b.low-level*b.Capacity)
	}
	if float64(c.Movable) >= worthwhile*float64(c.Limit) {
		connections = max(0, float64(c.Connections)-level*float64(c.Limit))
	}
	return traffic, connections
}

// overloaded counts a poll in r, and reports whether b has been overloaded for long enough to start rounds. An overload
// begins halfway between the target and the capacity. Once it has lasted that long, it ends only at the target.
func (p *connectionPlanner) overloaded(b standing, r *rounds) bool {
	level := (1 + p.target) / 2
	patience := overloadPolls << r.doublings
	if r.overloaded >= patience {
		level = p.target
	}
	if traffic, connections := b.above(level); traffic > 0 || connections > 0 {
		r.overloaded++
		r.calm = 0
		return r.overloaded >= patience
	}
	if r.relieved {
		r.doublings = min(r.doublings+1, doublingsMax)
	}
	r.overloaded, r.relieved = 0, false
	r.calm++
	if r.calm == forgetPolls {
		r.futile, r.doublings, r.share = 0, 0, firstShare
	}
	return false
}

// relief sizes a round, and takes it out of the free room.
func (p *connectionPlanner) relief(b standing, share float64, free *room) load.Relief {
	traffic, connections := b.above(p.target)
	most := share * float64(b.clients.Movable)
	if connections > 0 {
		most, traffic = min(most, connections), 0
	}
	r := load.Relief{
		Epoch: b.Epoch, Connections: int(min(math.Ceil(most), free.connections)), Heaviest: free.heaviest,
		Traffic: min(traffic, free.traffic, share*(b.clients.In+b.clients.Out)),
	}
	free.connections -= float64(r.Connections)
	free.traffic -= r.Traffic
	if free.traffic <= 0 {
		*free = room{}
	}
	return r
}

// judge decides whether the clients of the last round turned up at other brokers, and sets the next round's size or
// pause. The others must have gained a quarter of the ended connections. Their mean gain must also exceed this broker's
// by that much, because growth that all brokers share proves nothing.
func (r *rounds) judge(broker int32, brokers []standing) {
	var own, others float64
	for _, b := range brokers {
		gained := float64(b.clients.Movable - r.before[b.ID].Movable)
		if b.ID == broker {
			own = gained
		} else {
			others += gained
		}
	}
	if enough := float64(r.ended) / 4; others >= enough && others/float64(len(brokers)-1)-own >= enough {
		r.share, r.futile = min(2*r.share, shareMax), max(0, r.futile-1)
	} else {
		r.share, r.wait = firstShare, futilePolls<<r.futile
		r.futile++
	}
	r.ended = 0
}
