package objectwal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

// run is the commit task: it seals batches and has them put, and acknowledges in order what is stored.
func (l *Log) run(sc *host.Scope) {
	defer l.done[0].Complete(struct{}{}, nil)
	p := l.commitP
	for {
		l.launch(sc)
		b, when, err := l.next()
		if b != nil {
			err = l.settle(sc, b)
		}
		switch {
		case err != nil && sc.Err() != nil:
			l.finish(dead(sc.Err()))
			return
		case err != nil:
			l.die(err)
			return
		case b != nil:
			continue
		}
		if l.drained() {
			if err := l.bury(sc); err != nil {
				l.die(err)
			} else {
				l.finish(wal.ErrClosed)
			}
			return
		}
		if err := p.Park(sc, when); err != nil && sc.Err() != nil {
			l.finish(dead(sc.Err()))
			return
		}
	}
}

// dead is why a log takes no appends any more.
func dead(cause error) error { return fmt.Errorf("%w: %w", wal.ErrDead, cause) }

// launch seals what is due and has it put.
func (l *Log) launch(sc *host.Scope) {
	for b, durable := l.take(); b != nil; b, durable = l.take() {
		b.seal(l.id, l.chain, durable)
		l.chain = b.head.crc
		l.h.Go(sc, "objectwal.put", func(sc *host.Scope) { l.put(sc, b) })
	}
}

// take moves the next batch that is due into flight, and returns it and what is durable.
func (l *Log) take() (*batch, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil || l.isPipelineFull() {
		return nil, 0
	}
	now := l.h.Now()
	l.readBudget(now)
	if l.pending == nil {
		if due, possible := l.due(); !possible || now < due {
			l.noteDelay(now)
			return nil, 0
		}
		l.detach()
	}
	b := l.pending
	l.pending = nil
	b.began = now
	l.stats.BudgetWait += l.pacer.start(b, now, l.planZonal(b))
	if b.delayed {
		l.stats.Delayed++
		l.stats.DelayTime += now.Sub(b.since)
	}
	b.slab.Hold(wal.HolderLog) // the put's
	l.flight = append(l.flight, b)
	l.putting++
	l.wake()
	return b, l.durable
}

// due returns when the fill batch is to be put. That is not possible while it is empty or must wait for a PUT to
// finish. Called with l.mu held.
func (l *Log) due() (at host.Time, possible bool) {
	b := l.fill
	if len(b.entries) == 0 || l.isPipelineFull() {
		return 0, false
	}
	if l.closing || l.isFull() {
		return b.since, true
	}
	at, _ = l.pacer.due(b)
	if slowed := l.pacer.nextWhenUsed(int(b.sequence-l.trim), l.cfg.Objects); slowed > at {
		probe.Hit(probe.ObjectWALSlowedWhenFilling)
		at = slowed
	}
	if l.putting > 0 {
		at = max(at, l.pacer.nextSlot())
	}
	return at, l.putting < partialPuts
}

// readBudget gives the pacer the budget in force. Called with l.mu held.
func (l *Log) readBudget(now host.Time) {
	var putsPerSecond float64
	if l.cfg.Budget != nil {
		putsPerSecond = l.cfg.Budget()
	}
	l.pacer.setBudget(putsPerSecond, now)
}

// noteDelay marks the fill batch if the policy, and not the pipeline, makes it wait. Called with l.mu held.
func (l *Log) noteDelay(now host.Time) {
	b := l.fill
	if len(b.entries) == 0 || b.delayed {
		return
	}
	if due, rule := l.pacer.due(b); now < due {
		b.delayed = true
		probe.Hit(rule)
	}
}

// next returns the oldest batch in flight if it is stored; else when the next one is to be put, 0 if none waits for
// its time; or what the log is to die of.
func (l *Log) next() (*batch, host.Time, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.flight) > 0 && l.flight[0].stored:
		return l.flight[0], 0, nil
	case l.failure != nil:
		return nil, 0, l.failure
	}
	if due, possible := l.due(); possible {
		return nil, due, nil
	}
	return nil, 0, nil
}

// drained reports whether Close was called and nothing is left to put.
func (l *Log) drained() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closing && l.failure == nil && len(l.flight) == 0 && l.pending == nil && len(l.fill.entries) == 0
}

// settle acknowledges b, the oldest in flight, which is stored: the put that won is the fence, then the lease (rule 6).
func (l *Log) settle(sc *host.Scope, b *batch) error {
	if l.cfg.Lease != nil {
		//guard:refuse err
		if _, err := l.cfg.Lease(sc); err != nil {
			return fmt.Errorf("%w (%s): %w", wal.ErrLease, l.Name(), err)
		}
	}
	l.advance(b)
	if l.cfg.Hint != nil {
		l.cfg.Hint(Position(b.sequence + 1))
	}
	if l.cfg.Committed != nil {
		l.cfg.Committed(b.began, b.size)
	}
	b.tell(nil)
	b.slab.Release(wal.HolderLog)
	l.wake() // a cache may let go of the slab now
	return nil
}

// advance moves the durable end behind b.
func (l *Log) advance(b *batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !invariant.Holds(b.sequence == l.durable && b.stored, invariant.AckOrder) {
		invariant.Fail(invariant.AckOrder, "sequence %d of %s is acknowledged behind %d", b.sequence, l.id.WAL, l.durable)
	}
	l.flight = append(l.flight[:0], l.flight[1:]...)
	l.durable = b.sequence + 1
	l.objects = append(l.objects, object{length: b.head.length, place: b.head.place, sums: b.sums, crc: b.head.crc})
	l.stats.Frames++
	l.stats.Bytes += uint64(b.size)
}

// put is the task that has b stored, or finds out why it never will be.
func (l *Log) put(sc *host.Scope, b *batch) {
	slab := b.slab
	err := l.win(sc, b)
	l.landed(b, err)
	slab.Release(wal.HolderLog)
}

func (l *Log) landed(b *batch, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b.stored = err == nil
	l.putting--
	if b.stored {
		l.pacer.stored(l.h.Now().Sub(b.began))
	}
	if b.stored && len(l.flight) > 0 && !l.flight[0].stored {
		probe.Hit(probe.ObjectWALStoredOutOfOrder)
	}
	if err != nil && l.failure == nil {
		l.failure = err
	}
	l.poke(l.commitP)
}

// win puts b until the store has it, by this attempt or by an earlier one. All attempts carry the same bytes (rule 19).
func (l *Log) win(sc *host.Scope, b *batch) error {
	if b.plan != nil {
		return l.cfg.Zonal.Put(sc, b.plan, b.sequence, b.bytes())
	}
	c := l.hedgedClient()
	key, p, first := Key(l.id.WAL, b.sequence), b.bytes(), b.sum
	attempt := 0
	check := func() error {
		attempt++
		l.count()
		sum := crc32.Checksum(p, castagnoli)
		if !invariant.Holds(sum == first, invariant.SequenceImmutable) {
			invariant.Fail(invariant.SequenceImmutable, "attempt %d of sequence %d of %s has checksum %08x, the first had %08x",
				attempt, b.sequence, l.id.WAL, sum, first)
		}
		return nil
	}
	for {
		err := c.putSealed(sc, key, sealedBody{objectstore.BytesBody(p), first}, check)
		if err != objectstore.ErrExists {
			return err
		}
		stored, err := c.judge(sc, b.sequence, p)
		if stored || err != nil {
			return err
		}
	}
}

func (l *Log) count() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attempts++
}

func (l *Log) client() *client {
	return &client{h: l.h, store: l.store, bound: l.cfg.Attempt, log: l.id.WAL}
}

// hedgedClient is for commits, fence checks and recovery, which clients wait for.
func (l *Log) hedgedClient() *client {
	c := l.client()
	c.store = l.hedged
	return c
}

// judge looks what is at a key that was found taken: our own bytes (stored), a tombstone (ErrFenced), or what nobody
// may have put there (a DamageError). Neither = it was not there any more, or not yet to be seen: the put is repeated.
func (c *client) judge(sc *host.Scope, sequence uint64, own []byte) (stored bool, err error) {
	for n := 1; ; n++ {
		h, err := c.header(sc, sequence)
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			return false, nil
		case sc.Err() != nil:
			return false, sc.Err()
		case errors.Is(err, objectstore.ErrTerminal):
			return false, err
		case err == nil && h.tombstone() && h.crc == binary.LittleEndian.Uint32(own[headerSize-4:]):
			return true, nil // it is what was put
		//guard:refuse tombstone
		case err == nil && h.tombstone():
			return false, fmt.Errorf("%w: %s has a tombstone of broker %d, epoch %d", wal.ErrFenced,
				Key(c.log, sequence), h.broker, h.epoch)
		}
		same, err := c.holds(sc, sequence, own)
		if same || err != nil {
			return same, err
		}
		if n == readTries {
			return false, c.damageError(sequence, 0, "the next key already holds a different object that is not a tombstone")
		}
		if err := c.h.Sleep(sc, firstPause); err != nil {
			return false, err
		}
	}
}

// holds reports whether the object of a sequence has exactly the bytes of own.
func (c *client) holds(sc *host.Scope, sequence uint64, own []byte) (bool, error) {
	piece := make([]byte, min(readPiece, len(own)))
	for off := 0; off < len(own); off += len(piece) {
		piece = piece[:min(len(piece), len(own)-off)]
		err := c.get(sc, Key(c.log, sequence), off, piece)
		switch {
		case errors.Is(err, objectstore.ErrNotFound), errors.Is(err, objectstore.ErrRange):
			return false, nil
		case err != nil:
			return false, err
		case !bytes.Equal(piece, own[off:off+len(piece)]):
			return false, nil
		}
	}
	return true, nil
}

// bury ends the log with a tombstone of its own: whoever recovers it stops there, and knows that nothing is missing.
func (l *Log) bury(sc *host.Scope) error {
	sequence := sequenceOf(l.Durable())
	c := l.hedgedClient()
	var b [headerSize]byte
	h := header{wal: l.id.WAL, sequence: sequence, epoch: l.id.BrokerEpoch, generation: l.id.Generation,
		broker: l.id.Broker, durable: sequence, flags: flagTombstone | flagClean, length: headerSize, place: headerSize,
		chain: l.chain}
	h.encode(b[:])
	for {
		err := c.put(sc, Key(l.id.WAL, sequence), b[:], func() error { return nil })
		if err != objectstore.ErrExists {
			return err
		}
		stored, err := c.judge(sc, sequence, b[:])
		if stored || err != nil {
			return err
		}
	}
}

// die ends the log after its first error: nothing is put any more, and what is in flight hears that its outcome is
// not known.
func (l *Log) die(cause error) {
	err := dead(cause)
	l.h.Log().Error("object WAL failed", "log", l.Name(), "durable", sequenceOf(l.Durable()), "error", cause)
	l.finish(err)
	if l.cfg.Dead != nil {
		l.cfg.Dead(err)
	}
}

// finish marks the log ended and tells the drafts that nothing will be heard of any more, oldest first.
func (l *Log) finish(err error) {
	for _, b := range l.strand(err) {
		b.tell(err)
		if b.slab != nil {
			b.slab.Release(wal.HolderLog)
		}
	}
}

func (l *Log) strand(err error) []*batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
	left := l.flight
	if l.pending != nil {
		left = append(left, l.pending)
	}
	left = append(left, l.fill)
	l.flight, l.pending = nil, nil
	l.fill = &batch{sequence: l.fill.sequence, end: headerSize}
	p := l.commitP
	l.commitP = nil
	//guard:stays Release it only saves the allocation of the next parker
	p.Release()
	l.poke(l.deleteP)
	for i := range l.lines {
		l.lines[i].WakeAll()
	}
	return left
}
