package zonal

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

const (
	// A PUT is hedged after hedgeFactor times the average zonal PUT. Hedges are billed, and this keeps them to the slowest
	// few percent. hedgeMin keeps scheduling noise from causing them. After hedgeMax even the bucket is faster.
	hedgeFactor = 3
	hedgeMin    = 10 * time.Millisecond
	hedgeMax    = 200 * time.Millisecond
	// firstHedge applies until a PUT has succeeded. The first ones also open connections and sessions.
	firstHedge = 50 * time.Millisecond
	// putRetryMin is long enough for a bucket that works to make the retry of a failed zonal PUT unnecessary.
	putRetryMin = 100 * time.Millisecond
)

// errOtherBytes is the failure of a store whose key holds neither the writer's object nor a tombstone.
var errOtherBytes = errors.New("the key holds other bytes")

// Plan is the decision to send one object to the zonal stores.
type Plan struct {
	Tokens float64 // what the object costs of the request budget

	stores []*Store // in the order of preference
	term   uint64
}

// Plan returns nil if an object of the given size belongs in the bucket: it is too large, the Writer is suspended, or
// fewer than two stores work. It does not block.
func (w *Writer) Plan(size int) *Plan {
	limits := w.limits().orDefault()
	now := w.h.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	usable := slices.DeleteFunc(byPreference(w.stores, now), func(s *Store) bool { return s.rank(now) == rankUnusable })
	if size > limits.MaxObjectBytes || len(usable) < copies {
		return nil
	}
	return &Plan{Tokens: limits.tokens(size), stores: usable, term: w.term}
}

// Put returns nil once the object is durable (rule 107). It returns wal.ErrFenced if it meets a tombstone in any store.
// Other errors are the bucket's or the scope's, because the bucket makes up for whatever else goes wrong.
func (w *Writer) Put(sc *host.Scope, plan *Plan, sequence uint64, object []byte) error {
	sc, cancel := sc.Child(0)
	defer cancel() // ends the PUTs that have lost
	p := &put{
		w: w, plan: plan, sequence: sequence, placement: placement{stores: len(plan.stores)}, began: map[target]host.Time{},
		object: bytes.Clone(object), // a PUT that has lost may still read it when the WAL has reused its buffer
	}
	p.outcomes.Init(w.h, 2*len(plan.stores)+1) // a failure and a success of each store, and the bucket
	return p.run(sc)
}

// put is one call of Writer.Put. Each request has its own task, which only reports to outcomes.
type put struct {
	w         *Writer
	plan      *Plan
	sequence  uint64
	object    []byte
	placement placement
	began     map[target]host.Time
	outcomes  host.Queue[outcome]
	hedgeAt   host.Time
	hedges    uint64
}

// outcome is the result of sending the object to one target.
type outcome struct {
	target target
	err    error
}

func (p *put) run(sc *host.Scope) error {
	p.send(sc, p.placement.start())
	for {
		got, err := p.await(sc)
		switch {
		case sc.Err() != nil:
			return sc.Err()
		case errors.Is(err, host.ErrTimeout):
			probe.Hit(probe.ZonalHedged)
			p.hedges++
			p.send(sc, p.placement.extend())
		case err != nil:
			return err
		case got.err == nil:
			p.confirm(got.target)
		case got.target == toBucket || errors.Is(got.err, wal.ErrFenced):
			return got.err
		default:
			p.send(sc, p.placement.extend())
		}
		if !p.placement.durable() {
			continue
		}
		if p.finish() {
			return nil
		}
		p.send(sc, p.placement.revoke())
	}
}

// await returns the next outcome, or host.ErrTimeout when it is time for a hedge.
func (p *put) await(sc *host.Scope) (outcome, error) {
	if p.placement.exhausted() {
		return p.outcomes.Pop(sc)
	}
	return popUntil(sc, &p.outcomes, p.hedgeAt)
}

// popUntil returns the next element of a queue, or host.ErrTimeout. until may be 0.
func popUntil[T any](sc *host.Scope, queue *host.Queue[T], until host.Time) (T, error) {
	wait, cancel := sc.Child(until)
	defer cancel()
	return queue.Pop(wait)
}

func (p *put) send(sc *host.Scope, targets []target) {
	h := p.w.h
	for _, t := range targets {
		p.began[t] = h.Now()
		h.Go(sc, "zonal.put", func(sc *host.Scope) { p.putTo(sc, t) })
	}
	p.hedgeAt = h.Now().Add(p.w.hedgeDelay())
}

// putTo reports the outcome of sending the object to a target. After a zonal store's first failure, it goes on trying
// that store, because the bucket that is to stand in for it may be down.
func (p *put) putTo(sc *host.Scope, t target) {
	if t == toBucket {
		p.outcomes.TryPush(outcome{t, p.w.toBucket(sc, p.sequence, p.object)})
		return
	}
	pause := backoff.Exponential{Min: putRetryMin, Max: retryMax}
	for first := true; ; first = false {
		err := within(sc, p.w.h, requestTimeout, func(sc *host.Scope) error { return p.putZonal(sc, p.plan.stores[t]) })
		final := err == nil || errors.Is(err, wal.ErrFenced)
		if final || first {
			p.outcomes.TryPush(outcome{t, err})
		}
		if final || pause.Wait(sc, p.w.h) != nil {
			return
		}
	}
}

// putZonal makes one attempt. If the key exists, only the object's own bytes there are a confirmation (rule 19).
func (p *put) putZonal(sc *host.Scope, store *Store) error {
	key := p.w.format.Key(p.sequence)
	err := store.Objects.PutIfAbsent(sc, key, objectstore.BytesBody(p.object))
	if !errors.Is(err, objectstore.ErrExists) {
		return err
	}
	found, err := readWhole(sc, store.Objects, key)
	switch {
	case err != nil:
		return err
	case bytes.Equal(found, p.object):
		return nil
	//guard:refuse Tombstone
	case p.w.format.Classify(p.sequence, found) == Tombstone:
		return fmt.Errorf("%w: %s has a tombstone in the zonal store %s", wal.ErrFenced, key, store.Name)
	}
	return errOtherBytes
}

func (p *put) confirm(t target) {
	p.placement.confirm(t)
	if t != toBucket {
		p.plan.stores[t].Health.succeeded()
		p.w.notePutTime(p.w.h.Now().Sub(p.began[t]))
	}
}

// finish records where the object is. It returns false, and records nothing, if the object depends on zonal stores and
// the Writer has been suspended since the plan: the evacuation would not know of the object.
func (p *put) finish() bool {
	w := p.w
	r := &record{size: len(p.object), crc: checksum(p.object), inBucket: p.placement.inBucket()}
	w.mu.Lock()
	defer w.mu.Unlock()
	//guard:refuse term
	if !r.inBucket && p.plan.term != w.term {
		return false
	}
	for _, t := range p.placement.sent {
		if t == toBucket {
			continue
		}
		r.stores = append(r.stores, p.plan.stores[t])
		// A hedge that merely lost to the first two PUTs has not had its time yet.
		overtaken := r.inBucket || t < slices.Max(p.placement.confirmed)
		if overtaken && !slices.Contains(p.placement.confirmed, t) {
			p.plan.stores[t].Health.missed(p.began[t], w.h.Now())
		}
	}
	w.records[p.sequence] = r
	w.stats.Hedges += p.hedges
	if r.inBucket {
		probe.Hit(probe.ZonalFellBack)
		w.stats.Fallbacks++
	} else {
		probe.Hit(probe.ZonalCommitted)
		w.stats.Commits++
		w.stats.Bytes += uint64(r.size)
	}
	return true
}

func (w *Writer) hedgeDelay() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.putTime == 0 {
		return firstHedge
	}
	return min(max(hedgeFactor*w.putTime, hedgeMin), hedgeMax)
}

// notePutTime adds a PUT to the moving average. A sample counts as at most twice the average, because one stalled PUT
// says little about the next.
func (w *Writer) notePutTime(took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.putTime == 0 {
		w.putTime = took
	}
	w.putTime += (min(took, 2*w.putTime) - w.putTime) / 8
}
