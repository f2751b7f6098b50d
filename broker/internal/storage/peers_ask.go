package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// owedPatience is for how long a read of another broker's pending uploads sends requests.
	owedPatience = time.Second
	owedPause    = 20 * time.Millisecond // before who did not answer is asked again
	stateWait    = 2 * time.Second       // for the answer to a StateAt

	// owedSlow is how long a read may take before it is given up for the store.
	owedSlow = 200 * time.Millisecond

	statePauseMin = 20 * time.Millisecond // between attempts to have a state
	statePauseMax = time.Second
)

// readOwedBy implements stream.Config.Owed for the engine by, which has looked in its own WAL: it asks the holder of
// the WAL that owes an offset, and nobody else.
func (ps *peers) readOwedBy(sc *host.Scope, q stream.OwedRead, by *stream.Engine) ([]stream.OwedEntry, error) {
	until := ps.h.Now().Add(owedPatience)
	for {
		o := ps.owingAt(q.ID, q.From)
		switch {
		case !o.known:
			return nil, stream.ErrGone
		case o.lost != nil:
			return nil, o.lost
		case !o.found, o.r.End == metadata.Open, ps.held.engineOf(o.r.WAL) == by:
			return nil, stream.ErrNoObject
		case o.committed && q.From >= o.logStart:
			return nil, nil
		case o.committed:
			return nil, stream.ErrNoObject // below the log start offset, and gone
		}
		entries, again, err := ps.askOwed(sc, q, &o, until)
		if err != nil || len(entries) > 0 {
			return entries, err
		}
		if ps.owingAt(q.ID, q.From).committed { // even if the holder has used up the patience
			continue
		}
		if err := ps.pause(sc, again, until); err != nil {
			return nil, err
		}
	}
}

// untilUploaded returns a scope that ends if a read is slow, and the store has its records by then. Without it, a
// consumer would wait out peerReadTimeout. Asking the holder again is no remedy, because the request would queue on the
// same connection.
func (ps *peers) untilUploaded(sc *host.Scope, q stream.OwedRead) (*host.Scope, func()) {
	sc, cancel := sc.Child(0)
	pending := func() bool { return !ps.owingAt(q.ID, q.From).committed }
	ps.h.Go(sc, "broker.owed.watch", func(sc *host.Scope) {
		if ps.h.Sleep(sc, owedSlow) == nil && waitWhile(sc, ps.meta, pending) == nil {
			cancel()
		}
	})
	return sc, cancel
}

// pause waits for metadata above an index, or if that is 0 for a moment. ErrNotNow when until comes first.
func (ps *peers) pause(sc *host.Scope, above uint64, until host.Time) (err error) {
	if above > 0 {
		_, err = ps.meta.Wait(sc, above, until)
	} else if err = ps.h.Sleep(sc, owedPause); err == nil && ps.h.Now() >= until {
		err = host.ErrTimeout
	}
	if errors.Is(err, host.ErrTimeout) && sc.Err() == nil {
		probe.Hit(probe.BrokerOwedNotNow)
		return stream.ErrNotNow
	}
	return err
}

// askOwed asks the holder of a WAL once. Without entries it says above which index of metadata to look again; 0 is
// soon.
func (ps *peers) askOwed(
	sc *host.Scope, q stream.OwedRead, o *owing, until host.Time,
) (entries []stream.OwedEntry, again uint64, err error) {
	ask := peer.ReadOwed{Stream: uint64(q.ID), LeaderEpoch: o.r.LeaderEpoch, WAL: o.r.WAL, From: q.From,
		Limit: min(q.Limit, o.r.End), MaxBytes: min(q.MaxBytes, peer.ReadMax)}
	var p []byte
	switch {
	case ps.held.engineOf(o.r.WAL) != nil: // held here for a broker that is gone
		p, err = ps.owed(sc, ask)
	case o.address == "":
		return nil, o.index, nil // nobody holds it
	default:
		call, cancel := ps.untilUploaded(sc, q)
		defer cancel()
		p, err = ps.reads.do(call, holderEpoch{o.wal.Holder, o.wal.HolderEpoch}, until, func() ([]byte, error) {
			return ps.member.Pool().Call(call, o.address, peer.MethodReadOwed, ask.Encode(), peerReadTimeout)
		})
	}
	switch {
	case err == nil:
	case sc.Err() != nil:
		return nil, 0, sc.Err()
	case peer.Refused(err, peer.CodeLost):
		return nil, 0, &stream.HoleError{ID: q.ID, Epoch: stream.Epoch(o.r.LeaderEpoch), From: q.From, To: stream.Unknown,
			Why: fmt.Sprintf("broker %d, which holds WAL %s: %v", o.wal.Holder, o.r.WAL, err)}
	case peer.Refused(err, peer.CodeNotHolder), peer.Refused(err, peer.CodeFull):
		return nil, o.index, nil
	default:
		probe.Hit(probe.BrokerOwedUnanswered)
		return nil, 0, nil
	}
	answer, err := peer.DecodeOwed(p, ask)
	if err != nil {
		return nil, 0, fmt.Errorf("read pending uploads of WAL %s from broker %d: %w", o.r.WAL, o.wal.Holder, err)
	}
	if answer.GoneAt > o.index {
		return nil, answer.GoneAt - 1, nil
	}
	entries = make([]stream.OwedEntry, len(answer.Entries))
	for i := range answer.Entries {
		entries[i] = stream.OwedEntry(answer.Entries[i])
	}
	return entries, 0, nil
}

// stateFor returns the state that the range of a partition begins with (rule 26): what was handed over, what the holder
// of the range before it knows, or checkpoint and replay. It is of exactly start. In a cluster it waits for those who
// have what it takes, until sc ends.
func (ps *peers) stateFor(
	sc *host.Scope, id stream.ID, epoch int32, start int64, turns *StateLimiter,
) ([]byte, error) {
	retry := backoff.Exponential{Min: statePauseMin, Max: statePauseMax}
	for {
		state, err := ps.stateNow(sc, id, epoch, start, turns)
		if !retryable(err) || sc.Err() != nil {
			return state, err
		}
		probe.Hit(probe.BrokerStateWaits)
		if err := retry.Wait(sc, ps.h); err != nil {
			return nil, err
		}
	}
}

// stateNow is one attempt. What is at hand is not looked for, and what another broker knows waits for no store.
func (ps *peers) stateNow(
	sc *host.Scope, id stream.ID, epoch int32, start int64, turns *StateLimiter,
) ([]byte, error) {
	last, address, ok := ps.rangeBefore(id, epoch)
	if !ok && (start == 0 || epoch == 0) { // a new partition
		return ps.storage.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
	}
	if ok && last.End == start {
		if state := ps.handovers.takeState(id, last.LeaderEpoch, start); state != nil {
			probe.Hit(probe.BrokerStateHandedOver)
			return state, nil
		}
		if address != "" && !whole(last) && ps.held.engineOf(last.WAL) == nil {
			q := peer.StateAt{Stream: uint64(id), LeaderEpoch: last.LeaderEpoch, End: start, WAL: last.WAL}
			if state, err := ps.askState(sc, address, q, &turns.peers); err == nil {
				return state, nil
			} else if sc.Err() != nil {
				return nil, err
			}
		}
		if ps.volumeHas(id, last) {
			if state, err := ps.findSoon(sc, id, epoch, start, &turns.peers); err == nil || sc.Err() != nil {
				return state, err
			}
		}
	}
	if err := ps.awaitTurn(sc, &turns.store); err != nil {
		return nil, err
	}
	defer turns.store.Release(1)
	return ps.findState(sc, id, epoch, start)
}

// findSoon is findState for as long as an answer of another broker may take.
func (ps *peers) findSoon(
	sc *host.Scope, id stream.ID, epoch int32, start int64, turns *host.Semaphore,
) ([]byte, error) {
	wait, cancel := sc.Child(ps.h.Now().Add(stateWait))
	defer cancel()
	if err := turns.Acquire(wait, 1); err != nil {
		return nil, err
	}
	defer turns.Release(1)
	return ps.findState(wait, id, epoch, start)
}

// volumeHas reports whether a volume that this broker holds has the state at the end of a range, and all it takes.
func (ps *peers) volumeHas(id stream.ID, r metadata.Range) bool {
	var w metadata.WAL
	ps.meta.Read(func(s *metadata.State) { w, _ = s.WAL(r.WAL) })
	e := ps.held.engineOf(r.WAL)
	return e != nil && !w.OfObjects() && e.HasState(id, stream.Epoch(r.LeaderEpoch), r.End)
}

// awaitTurn takes a turn. ErrNotNow if none is free for long: another broker may have the state by then.
func (ps *peers) awaitTurn(sc *host.Scope, turns *host.Semaphore) error {
	wait, cancel := sc.Child(ps.h.Now().Add(stateWait))
	defer cancel()
	err := turns.Acquire(wait, 1)
	if err != nil && sc.Err() == nil {
		return stream.ErrNotNow
	}
	return err
}

// whole reports whether objects have all of a range and the state at its end.
func whole(r metadata.Range) bool { return r.Frontier >= r.End && r.CheckpointAt == r.End }

// findState has a state from the WAL of the range before, if it is held here, or by a replay. Both may need the store.
func (ps *peers) findState(sc *host.Scope, id stream.ID, epoch int32, start int64) ([]byte, error) {
	last, _, ok := ps.rangeBefore(id, epoch)
	if !ok || last.End != start { // the first range, or behind a gap
		state, err := ps.storage.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
		if errors.Is(err, stream.ErrHole) { // this broker had the hole, and has not looked since the loss was accepted
			ps.storage.quarantine.acceptLosses()
			state, err = ps.storage.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
		}
		return state, err
	}
	if ps.held.engineOf(last.WAL) == ps.storage.Engine {
		return ps.storage.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
	}
	if e := ps.held.engineOf(last.WAL); e != nil && !whole(last) {
		state, err := e.StateAt(sc, id, stream.Epoch(last.LeaderEpoch), start)
		if err != nil && ps.held.engineOf(last.WAL) != e { // let go of meanwhile: objects have it, or another holder does
			return nil, stream.ErrNotNow
		}
		return state, err
	}
	probe.Hit(probe.BrokerStateReplayed)
	return ps.storage.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
}

func (ps *peers) askState(sc *host.Scope, address string, q peer.StateAt, turns *host.Semaphore) ([]byte, error) {
	if err := turns.Acquire(sc, 1); err != nil {
		return nil, err
	}
	defer turns.Release(1)
	p, err := ps.member.Pool().Call(sc, address, peer.MethodStateAt, q.Encode(), backoff.Slow)
	if errors.Is(err, rpc.ErrUnknown) { // one lost request must not cost a replay of the partition's log
		p, err = ps.member.Pool().Call(sc, address, peer.MethodStateAt, q.Encode(), stateWait)
	}
	if err != nil {
		return nil, fmt.Errorf("ask %s for the state of stream %d at offset %d: %w", address, q.Stream, q.End, err)
	}
	return peer.DecodeState(p)
}

// rangeBefore returns the range before the one of an epoch, and where the holder of its WAL can be asked.
func (ps *peers) rangeBefore(id stream.ID, epoch int32) (r metadata.Range, address string, ok bool) {
	ps.meta.Read(func(s *metadata.State) {
		st, _ := s.Stream(uint64(id))
		for i := 1; i < len(st.Ranges); i++ {
			if st.Ranges[i].LeaderEpoch == epoch {
				r, ok = st.Ranges[i-1], true
				_, address = holderOf(s, r.WAL)
			}
		}
	})
	return r, address, ok
}

// retryable reports whether who asks another broker may have an answer later. So may who asks the store, or reads a
// volume that is not its own: a broker that ended because of that would leave its partitions to the next one, which
// would fare no better. What a volume fails to read for long is damage.
func retryable(err error) bool {
	var s *rpc.Status
	// A volume that was detached under its recoverer fails without host.ErrIO, and the next attempt attaches it again.
	volumeFails := errors.Is(err, host.ErrIO) || errors.Is(err, wal.ErrUnavailable)
	if errors.Is(err, stream.ErrStore) || volumeFails && !Unreadable(err) {
		return true
	}
	return errors.Is(err, stream.ErrNotNow) || errors.As(err, &s) || errors.Is(err, rpc.ErrUnknown) ||
		errors.Is(err, rpc.ErrUnreachable)
}

// StateLimiter are turns to look for a state.
type StateLimiter struct {
	peers host.Semaphore // each answers within stateWait, or does not; a volume has as long
	store host.Semaphore // which may take minutes
}

// Init allows so many concurrent lookups from other brokers and from the store.
func (t *StateLimiter) Init(h host.Host, peers, store int64) {
	t.peers.Init(h, peers)
	t.store.Init(h, store)
}
