package controller

import (
	"fmt"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// chunkBytes is how much of a snapshot one record carries at most.
const chunkBytes = 256 << 10

// disklog is the log on its WAL. Only the raft task writes it.
type disklog struct {
	h        host.Host
	log      *wal.Log
	capacity int64
	every    int64 // SnapshotBytes

	hard      hardState     // as last written
	snapAt    wal.Position  // where the newest snapshot begins, or the log if there is none
	snapBytes int64         // its size
	snapIndex uint64        // the last entry it includes
	states    int64         // records in streamState, a base for the next
	snapshots atomic.Uint64 // taken since Open
}

type hardState struct{ term, vote, commit uint64 }

// draft is a record on its way into the WAL.
type draft struct {
	stream  wal.StreamID
	base    int64
	count   uint32
	payload []byte
	place   wal.Position
	done    *host.Future[struct{}] // of the last record of a write, nil in the others
	wake    func()                 // called after done, or nil
}

// Size implements wal.Draft.
func (d *draft) Size() int { return len(d.payload) }

// Place implements wal.Draft.
func (d *draft) Place(dst []byte, at wal.Extent) (wal.Entry, error) {
	copy(dst, d.payload)
	d.place = at.Frame
	return wal.Entry{Stream: d.stream, Kind: wal.KindData, Base: d.base, Count: d.count}, nil
}

// Durable implements wal.Draft. Records become durable in order, so the last one speaks for all.
func (d *draft) Durable(err error) {
	if d.done != nil {
		d.done.Complete(struct{}{}, err)
	}
	if d.wake != nil {
		d.wake()
	}
}

// append appends records without waiting for their sync, which completes the future and calls wake unless it is nil.
func (d *disklog) append(sc *host.Scope, drafts []*draft, wake func()) (*host.Future[struct{}], error) {
	last := drafts[len(drafts)-1]
	last.done, last.wake = &host.Future[struct{}]{}, wake
	last.done.Init(d.h)
	for _, x := range drafts {
		if err := d.log.AppendReserved(sc, 0, x); err != nil {
			return nil, fmt.Errorf("append to the raft log: %w", err)
		}
	}
	return last.done, nil
}

// write appends records and waits until they are durable. They share a frame if they fit.
func (d *disklog) write(sc *host.Scope, drafts []*draft) error {
	done, err := d.append(sc, drafts, nil)
	if err != nil {
		return err
	}
	if _, err := done.Wait(sc, 0); err != nil {
		return fmt.Errorf("sync the raft log: %w", err)
	}
	return nil
}

// maxEntry is the most data that one Raft entry may have.
func (d *disklog) maxEntry() int { return d.log.MaxEntry() - batchHeader - entryHeader }

// save makes entries and a hard state durable, in one sync, and tells storage where they are. A hard state
// that differs in its commit index alone is not worth a sync: the next record carries it.
func (d *disklog) save(sc *host.Scope, st *storage, entries []*raftpb.Entry, hard *raftpb.HardState) error {
	next := d.hard
	if hard != nil {
		next = hardState{hard.GetTerm(), hard.GetVote(), hard.GetCommit()}
	}
	if len(entries) == 0 && next.term == d.hard.term && next.vote == d.hard.vote {
		d.hard = next
		return nil
	}
	d.hard = next
	var drafts []*draft
	var parts [][]*raftpb.Entry
	for first := true; first || len(entries) > 0; first = false {
		n, size := 0, batchHeader
		for n < len(entries) && (n == 0 || size+entrySize(entries[n]) <= d.log.MaxEntry()) {
			size += entrySize(entries[n])
			n++
		}
		drafts = append(drafts, d.batch(entries[:n]))
		parts = append(parts, entries[:n])
		entries = entries[n:]
		if len(entries) > 0 {
			probe.Hit(probe.ControllerBatchSplit)
		}
	}
	if err := d.write(sc, drafts); err != nil {
		return err
	}
	for i, part := range parts {
		if err := st.append(part, drafts[i].place); err != nil {
			return err
		}
	}
	return nil
}

func (d *disklog) batch(entries []*raftpb.Entry) *draft {
	b := &batch{term: d.hard.term, vote: d.hard.vote, commit: d.hard.commit, entries: entries}
	if len(entries) == 0 {
		return d.stateRecord(encodeBatch(b))
	}
	b.first = entries[0].GetIndex()
	return &draft{
		stream: streamEntries, base: int64(b.first), count: uint32(len(entries)), payload: encodeBatch(b),
	}
}

// saveConf makes a membership durable.
func (d *disklog) saveConf(sc *host.Scope, applied uint64, conf *raftpb.ConfState) error {
	return d.write(sc, []*draft{d.stateRecord(encodeConf(applied, conf))})
}

// stateRecord returns the next record of streamState.
func (d *disklog) stateRecord(payload []byte) *draft {
	d.states++
	return &draft{stream: streamState, base: d.states, count: 1, payload: payload}
}

// occupied is how many bytes of the ring are not trimmed.
func (d *disklog) occupied() int64 { return int64(d.log.End() - d.log.Trimmed()) }

// fits reports whether the ring holds so many bytes, with a margin for framing and one more turn's entries.
func (d *disklog) fits(bytes int64) bool { return bytes < d.capacity*7/8 }

// due reports whether the log has grown enough for a snapshot, which would have size bytes. It leaves a sixteenth of
// the ring for the entries that arrive while the snapshot is encoded and written.
func (d *disklog) due(size int64) bool {
	if host.Buggify(d.h, "controller.snapshot.now") {
		return true
	}
	return d.hasGrownBy(2*d.snapBytes) || !d.fits(d.occupied()+size+d.capacity/16)
}

// hasGrownBy reports whether the entries after the last snapshot take that many bytes, and at least d.every.
func (d *disklog) hasGrownBy(bytes int64) bool {
	return int64(d.log.End()-d.snapAt) >= max(d.every, bytes)
}

// saveSnapshot makes a snapshot durable, then lets go of the log below it. Entries behind it that are in
// the log before it are kept.
func (d *disklog) saveSnapshot(sc *host.Scope, st *storage, s chunk) error {
	w, err := newSnapshotWriter(d, st, s)
	if err != nil {
		return err
	}
	return w.finish(sc)
}

// trim lets go of the log below a snapshot that begins at from, but not of entries behind it that lie before it.
func (d *disklog) trim(st *storage, from wal.Position) {
	if later := st.places[d.snapIndex-st.base:]; len(later) > 0 {
		probe.Hit(probe.ControllerEntriesBehind)
		from = min(from, later[0])
	}
	d.log.Trim(from)
}
