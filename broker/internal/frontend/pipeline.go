package frontend

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/transfer"
)

// fairMultiple limits a pipeline to this many times the request memory that it leaves free for other pipelines.
const fairMultiple = 7

// Pipeline accounts for the RequestMemory of a connection that sends further requests before it has its responses.
//
// No count limits such requests, because a count that suits a disk throttles a client on an object store. Memory
// limits them, and two rules keep one connection from taking all of it. A pipeline grows only while it leaves a share
// to the others, so busy connections converge on equal parts. And no pipeline grows into the last eighth, which stays
// for connections that have nothing in progress, even while the WAL is stalled and no memory comes back.
//
// The connection's reader calls AwaitRoom and Acquire. Any task may call Release, also under the locks of the WAL.
type Pipeline struct {
	// WritingSince is the host.Time at which the write in progress began, and 0 between writes. The front end sets it.
	WritingSince atomic.Int64
	// The front end also sets these, for Gateway.EndCrowdingWaits.
	JoiningSince atomic.Int64 // a host.Time; 0 unless the next response waits for a rebalance, or for memory
	Polling      atomic.Bool  // the next response waits for records
	WakePoll     func()       // makes a long poll call Conn.MustEndPoll again; set before Polling

	charged atomic.Int64
	waiting atomic.Bool // the reader is in AwaitRoom

	mu       host.Mutex // orders the reader's wait with Release
	released host.Cond
}

func (p *Pipeline) init(h host.Host) {
	p.mu.Init(h)
	p.released.Init(h, &p.mu)
}

// Empty reports whether the connection holds no request memory.
func (p *Pipeline) Empty() bool { return p.charged.Load() == 0 }

// HasRoom reports whether the connection may ask m for a further charge.
func (p *Pipeline) HasRoom(m *RequestMemory, charge int64) bool {
	held := p.charged.Load()
	return held == 0 || held <= fairMultiple*(m.freeForPipelines()-charge)
}

// AwaitRoom waits until HasRoom, which is at the latest when the connection's own requests have ended. It fails only
// if sc ends. Call it before the request's body is read, so that the wait holds no other memory.
func (p *Pipeline) AwaitRoom(sc *host.Scope, m *RequestMemory, charge int64) error {
	if p.HasRoom(m, charge) {
		return nil
	}
	probe.Hit(probe.BrokerAnswersFull)
	waiters := &m.root().waiting
	waiters.Add(1)
	defer waiters.Add(-1)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting.Store(true) // before the test, so that either the test sees a release or Release sees the flag
	defer p.waiting.Store(false)
	for !p.HasRoom(m, charge) {
		if err := p.released.Wait(sc, 0); err != nil {
			return err
		}
	}
	return nil
}

// Acquire is RequestMemory.Acquire on the connection's account.
func (p *Pipeline) Acquire(sc *host.Scope, m *RequestMemory, charge int64) error {
	if err := m.Acquire(sc, charge); err != nil {
		return err
	}
	p.charged.Add(charge)
	return nil
}

// Release gives back what Acquire has taken, or a part of it.
func (p *Pipeline) Release(m *RequestMemory, charge int64) {
	if charge == 0 {
		return
	}
	m.Release(charge)
	held := p.charged.Add(-charge)
	invariant.Check(held >= 0, invariant.Contract, "a connection releases more request memory than it holds")
	if p.waiting.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.released.Signal()
	}
}

// EvictBlockedPipelines closes the connections that go on sending requests but read no responses, if others wait for
// the memory of those requests.
func (g *Gateway) EvictBlockedPipelines() {
	const chargedMin = 64 << 10 // above the requests of a consumer that is only slow
	waiters := g.Memory.waiting.Load()
	if waiters == 0 {
		return
	}
	for _, c := range g.openConns() {
		p := &c.Pipeline
		if waiters == 1 && p.waiting.Load() {
			continue // it holds up only itself
		}
		since := host.Time(p.WritingSince.Load())
		if since != 0 && g.h.Now().Sub(since) >= transfer.Patience && p.charged.Load() >= chargedMin {
			g.h.Go(c.Scope, "broker.evict", func(*host.Scope) { c.evict() })
		}
	}
}
