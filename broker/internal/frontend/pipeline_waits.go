package frontend

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// crowdedPollMax is how long the largest long polls last while they hold too much request memory. Ending them at once
// would make their clients spin.
const crowdedPollMax = time.Second

// EndCrowdingWaits frees the request memory that clients keep by asking for long waits. A long poll can last minutes,
// and so can a join of a group whose rebalance does not end. Call it about once a second.
func (g *Gateway) EndCrowdingWaits() {
	waiters := g.Memory.waiting.Load()
	var polling, joining []*Conn
	for _, c := range g.openConns() {
		switch p := &c.Pipeline; {
		case p.Polling.Load():
			polling = append(polling, c)
		case waiters == 0, waiters == 1 && p.waiting.Load(): // it holds up nobody else
		case g.hasStalled(&p.JoiningSince):
			joining = append(joining, c)
		}
	}
	// A poll can end early without harm. A join cannot, so it gets more room, and its connection is closed.
	crowding, chargedMin := heaviest(polling, g.Memory.size/4)
	if len(crowding) > 0 || waiters == 0 { // polls that wait in line for memory are not counted yet
		g.crowdingPollBytes.Store(chargedMin)
	}
	for _, c := range crowding {
		c.Pipeline.WakePoll()
	}
	crowding, _ = heaviest(joining, g.Memory.size/2)
	for _, c := range crowding {
		g.h.Go(c.Scope, "broker.evict", func(*host.Scope) { c.evict() })
	}
}

func (g *Gateway) hasStalled(since *atomic.Int64) bool {
	at := host.Time(since.Load())
	return at != 0 && g.h.Now().Sub(at) >= transfer.Patience
}

// heaviest returns the connections with the largest charges, without which the others hold at most budget bytes, and
// the smallest charge among those returned. It returns nil and 0 if all fit. It overwrites conns.
func heaviest(conns []*Conn, budget int64) (_ []*Conn, chargedMin int64) {
	charges := make([]int64, len(conns))
	for i, c := range conns {
		charges[i] = c.Pipeline.charged.Load()
	}
	slices.Sort(charges)
	for _, charge := range charges {
		budget -= charge
		if budget < 0 {
			return slices.DeleteFunc(conns, func(c *Conn) bool { return c.Pipeline.charged.Load() < charge }), charge
		}
	}
	return nil, 0
}

// MustEndPoll reports whether a long poll that began at some time has to respond now, to give its request memory back.
func (c *Conn) MustEndPoll(began host.Time) bool {
	g := c.gateway
	crowdingBytes := g.crowdingPollBytes.Load()
	if crowdingBytes == 0 || c.Pipeline.charged.Load() < crowdingBytes {
		return false
	}
	return g.Memory.waiting.Load() > 0 || g.h.Now().Sub(began) >= crowdedPollMax
}
