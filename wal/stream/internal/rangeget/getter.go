package rangeget

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/objectstore"
)

const (
	// MaxBytes is the size up to which callers merge ranges. A larger GET works too.
	MaxBytes = 8 << 20
	// MaxConcurrent bounds the GETs in flight, hedges included.
	MaxConcurrent = 48

	// queueTimeout keeps the queue from growing for as long as the store is down.
	queueTimeout = 2 * time.Minute
)

// Priority says whether a GET may use all of the capacity, and whether it is hedged.
type Priority uint8

const (
	// Demand is for bytes that a caller is blocked on.
	Demand Priority = iota
	// Prefetch leaves a fifth of the capacity to Demand and to hedges.
	Prefetch
	// Background is Demand without hedging, for work that no client waits for.
	Background
)

// Range is a part of an object.
type Range struct {
	Key            string
	Offset, Length int64
}

// Stats counts requests, hedges included.
type Stats struct{ Gets, Bytes, Hedges, HedgeWins atomic.Uint64 }

// Getter reads byte ranges of the objects in one store, for any number of concurrent tasks. It bounds the memory and
// the number of the GETs in flight, and keeps a part of both for Demand, so that read-ahead cannot starve a read on
// which a client is blocked.
//
// When a GET is slow, the Getter sends a second one for the same bytes (a hedge) and uses the first response, so that
// one slow request does not set a consumer's latency. At most one response is accepted, and Get returns only after all
// its attempts have ended.
type Getter struct {
	Stats Stats

	h     host.Host
	store objectstore.Store

	// Both semaphores count buffer bytes. A minimum cost per GET makes them bound concurrency as well.
	all, prefetch    host.Semaphore
	minCost, maxCost int64
	hedges           hedgePolicy
}

// New returns a Getter whose buffers take at most memory bytes, or those of one GET if that is more.
func New(h host.Host, store objectstore.Store, memory int64) *Getter {
	g := &Getter{h: h, store: store, minCost: memory / MaxConcurrent, maxCost: memory * 4 / 5}
	g.all.Init(h, memory)
	g.prefetch.Init(h, g.maxCost)
	g.hedges.mu.Init(h)
	return g
}

// Receive consumes one response, or returns the error from reading body. Retries and hedges call it again, also
// concurrently, so it must publish its result only in accept. A Get that succeeds calls exactly one of the accept
// functions. accept must not block.
type Receive func(body io.Reader) (accept func(), err error)

// Get reads r.
func (g *Getter) Get(sc *host.Scope, r Range, priority Priority, receive Receive) error {
	cost := g.cost(r)
	if priority == Prefetch {
		if err := g.acquire(sc, &g.prefetch, cost); err != nil {
			return err
		}
		defer g.prefetch.Release(cost)
	}
	if err := g.acquire(sc, &g.all, cost); err != nil {
		return err
	}
	defer g.all.Release(cost)

	began, delay := g.h.Now(), g.hedges.delay(r.Length)
	race := host.NewGroup(g.h, sc)
	var won atomic.Bool
	// finish accepts the first complete response and cancels the other attempts.
	finish := func(accept func()) bool {
		if !won.CompareAndSwap(false, true) {
			return false
		}
		race.Cancel()
		g.hedges.observe(r.Length, min(g.h.Now().Sub(began), 2*delay)) // an outage says nothing of normal latency
		accept()
		return true
	}
	if priority != Background {
		race.Go("stream.hedge", func(sc *host.Scope) error {
			g.hedge(sc, r, delay, receive, finish)
			return nil
		})
	}
	_, err := g.attempt(race.Scope(), r, receive, finish)
	race.Cancel()
	if killed := race.Wait(); killed != nil || won.Load() {
		return killed
	}
	return err
}

// hedge repeats a slow GET beside the original until sc ends. A hedge is cancelled when the next one is due, and that
// interval doubles up to a limit. Only the original GET reports errors.
func (g *Getter) hedge(sc *host.Scope, r Range, delay time.Duration, receive Receive, finish func(func()) bool) {
	interval := backoff.Exponential{Min: delay, Max: max(delay, hedgeIntervalMax)}
	next := g.h.Now().Add(interval.Next())
	for g.h.Sleep(sc, max(next.Sub(g.h.Now()), 0)) == nil && sc.Err() == nil {
		next = g.h.Now().Add(interval.Next())
		if !g.all.TryAcquire(g.cost(r)) {
			continue
		}
		if g.hedges.allow(g.h.Now()) {
			g.Stats.Hedges.Add(1)
			bounded, cancel := sc.Child(next)
			if won, _ := g.attempt(bounded, r, receive, finish); won {
				g.Stats.HedgeWins.Add(1)
			}
			cancel()
		}
		g.all.Release(g.cost(r))
	}
}

func (g *Getter) attempt(sc *host.Scope, r Range, receive Receive, finish func(func()) bool) (won bool, err error) {
	g.Stats.Gets.Add(1)
	g.Stats.Bytes.Add(uint64(r.Length))
	var accept func()
	err = objectstore.StreamRange(sc, g.store, r.Key, r.Offset, r.Length, func(body io.Reader) (err error) {
		accept, err = receive(body)
		return err
	})
	return err == nil && finish(accept), err
}

func (g *Getter) cost(r Range) int64 { return min(max(r.Length, g.minCost), g.maxCost) }

func (g *Getter) acquire(sc *host.Scope, s *host.Semaphore, cost int64) error {
	if longtimer.ReadQueue.InjectExpiry(g.h) {
		return fmt.Errorf("wait for earlier GETs to finish: %w", host.ErrTimeout)
	}
	queued, cancel := sc.Child(longtimer.ReadQueue.Deadline(g.h, queueTimeout))
	defer cancel()
	if err := s.Acquire(queued, cost); err != nil {
		return fmt.Errorf("wait for earlier GETs to finish: %w", err)
	}
	return nil
}
