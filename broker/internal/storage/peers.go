package storage

import (
	"errors"
	"uuid"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/wal/stream"
)

// peers exchanges partition states and records that are pending upload with other brokers.
type peers struct {
	h         host.Host
	member    *session.Member
	meta      metadata.Service
	storage   *Storage
	held      *heldWALs
	handovers *Handovers
	reads     *readLimiter
}

// Handlers that run at a time. Each may hold an entry, which is 16 MiB at most.
const (
	// stateAtTasks are many: after a failover thousands of partitions are asked for, and each may take a read of the
	// store. Their states are short of 1 MiB, those of the few coordinator partitions alone may be as long as an entry.
	stateAtTasks  = 64
	readOwedTasks = 16
)

// owing is what metadata says of the range that holds an offset.
type owing struct {
	index     uint64 // of metadata
	logStart  int64
	r         metadata.Range
	wal       metadata.WAL
	address   string // of the WAL's holder, "" if nobody can be asked
	known     bool   // the stream exists
	found     bool   // the range does
	lost      *stream.HoleError
	committed bool // objects hold the offset
}

// owingAt looks up who owes an offset of a stream.
func (ps *peers) owingAt(id stream.ID, at int64) (o owing) {
	ps.meta.Read(func(s *metadata.State) {
		o.index, _ = s.Index()
		st, known := s.Stream(uint64(id))
		if o.known = known; !known {
			return
		}
		o.logStart = st.LogStart
		for i := range st.Ranges {
			if r := st.Ranges[i]; r.Start <= at && (r.End == metadata.Open || at < r.End) {
				o.found, o.r, o.committed = true, r, at < r.Committed
			}
		}
		for _, h := range st.Holes {
			if h.From <= at && (h.To == metadata.Open || at < h.To) && !h.Accepted {
				o.lost = &stream.HoleError{ID: id, Epoch: stream.Epoch(h.LeaderEpoch), From: h.From, To: h.To, Why: h.Why}
			}
		}
		if o.found {
			o.wal, o.address = holderOf(s, o.r.WAL)
		}
	})
	return o
}

// holderOf returns a WAL and where its holder can be asked.
func holderOf(s *metadata.State, id uuid.UUID) (w metadata.WAL, address string) {
	w, _ = s.WAL(id)
	if !w.Held {
		return w, ""
	}
	if h, known := s.Broker(w.Holder); known && h.Live && h.Epoch == w.HolderEpoch {
		address = h.Address
	}
	return w, address
}

// serveReadOwed answers a broker that reads what a WAL of this one owes (rule 27). It looks nowhere else.
func (ps *peers) serveReadOwed(sc *host.Scope, _ *rpc.Peer, p []byte) ([]byte, error) {
	if err := ps.storage.CheckReady(); err != nil {
		return nil, err
	}
	q, err := peer.DecodeReadOwed(p)
	if err != nil {
		return nil, peer.Refuse(peer.CodeInvalid, "%v", err)
	}
	return ps.owed(sc, q)
}

// owed is the encoded answer to q.
func (ps *peers) owed(sc *host.Scope, q peer.ReadOwed) ([]byte, error) {
	id := stream.ID(q.Stream)
	gone := func() ([]byte, bool) {
		o := ps.owingAt(id, q.From)
		if !o.known || o.committed || o.found && o.r.LeaderEpoch == q.LeaderEpoch && q.From < o.logStart {
			probe.Hit(probe.BrokerOwedGone)
			return peer.Owed{GoneAt: max(o.index, 1)}.Encode(), true
		}
		return nil, false
	}
	e := ps.held.engineOf(q.WAL)
	if e == nil {
		if p, ok := gone(); ok { // it was this broker's once, and was let go of when nothing was owed any more
			return p, nil
		}
		return nil, peer.Refuse(peer.CodeNotHolder, "this broker does not hold WAL %s", uuid.UUID(q.WAL))
	}
	if o := ps.owingAt(id, q.From); o.committed || !o.known {
		p, _ := gone()
		return p, nil
	}
	rd, entries, err := e.ReadOwed(sc, id, stream.Epoch(q.LeaderEpoch), q.From, q.Limit, q.MaxBytes, peer.EntriesMax)
	switch {
	case errors.Is(err, stream.ErrNotNow):
		return nil, peer.Refuse(peer.CodeFull, "the batch at offset %d is too large to send; wait for its upload", q.From)
	case errors.Is(err, stream.ErrNotSealed):
		return nil, peer.Refuse(peer.CodeNotSealed, "%v", err)
	case errors.Is(err, stream.ErrHole), errors.Is(err, stream.ErrDamaged):
		return nil, peer.Refuse(peer.CodeLost, "%v", err)
	case err != nil:
		return nil, err
	}
	defer rd.Release()
	if len(entries) == 0 {
		if p, ok := gone(); ok {
			return p, nil
		}
		return nil, peer.Refuse(peer.CodeLost, "WAL %s no longer has offset %d of stream %d, and no object contains it",
			uuid.UUID(q.WAL), q.From, q.Stream)
	}
	out := peer.Owed{Entries: make([]peer.Entry, len(entries))}
	for i := range entries {
		out.Entries[i] = peer.Entry(entries[i])
	}
	return out.Encode(), nil
}

// serveStateAt answers who is to open the range behind one that a WAL of this broker holds.
func (ps *peers) serveStateAt(sc *host.Scope, _ *rpc.Peer, p []byte) ([]byte, error) {
	if err := ps.storage.CheckReady(); err != nil {
		return nil, err
	}
	q, err := peer.DecodeStateAt(p)
	if err != nil {
		return nil, peer.Refuse(peer.CodeInvalid, "%v", err)
	}
	e := ps.held.engineOf(q.WAL)
	if e == nil {
		return nil, peer.Refuse(peer.CodeNotHolder, "this broker does not hold WAL %s", uuid.UUID(q.WAL))
	}
	//guard:refuse closedAt
	if !ps.closedAt(q) {
		return nil, peer.Refuse(peer.CodeNotSealed, "stream %d epoch %d is not sealed at %d on this broker",
			q.Stream, q.LeaderEpoch, q.End)
	}
	state, err := e.StateAt(sc, stream.ID(q.Stream), stream.Epoch(q.LeaderEpoch), q.End)
	if errors.Is(err, stream.ErrHole) || errors.Is(err, stream.ErrDamaged) {
		return nil, peer.Refuse(peer.CodeLost, "%v", err)
	}
	if err != nil {
		return nil, err
	}
	if len(state) > peer.EntryMax {
		return nil, peer.Refuse(peer.CodeFull, "the state has %d bytes; replay it from a checkpoint", len(state))
	}
	probe.Hit(probe.BrokerStateAsked)
	return peer.EncodeState(state), nil
}

// closedAt reports whether the range that q names was closed where q says.
func (ps *peers) closedAt(q peer.StateAt) (yes bool) {
	ps.meta.Read(func(s *metadata.State) {
		st, _ := s.Stream(q.Stream)
		for _, r := range st.Ranges {
			yes = yes || r.LeaderEpoch == q.LeaderEpoch && r.WAL == q.WAL && r.End == q.End
		}
	})
	return yes
}
