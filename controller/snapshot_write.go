package controller

import (
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// snapshotWriter appends one snapshot to the Raft log in chunks, and then trims the log. It trims only after the last
// chunk is durable, because until then a restart needs the previous snapshot and the entries after it. Only the raft
// task uses it, so chunks and batches of entries have a defined order.
type snapshotWriter struct {
	disk *disklog
	st   *storage
	next chunk  // header of the next chunk
	rest []byte // not appended yet
	size int    // the most bytes of the snapshot in one chunk

	first    *draft                 // the first record, nil before it is appended
	inFlight *host.Future[struct{}] // completes when everything appended is durable
}

func newSnapshotWriter(d *disklog, st *storage, s chunk) (*snapshotWriter, error) {
	if int64(len(s.data)) > largestSnapshot(d.capacity) {
		return nil, fmt.Errorf("%w: %d bytes in a log of %d: restart every controller with a larger --metadata-size",
			ErrFull, len(s.data), d.capacity)
	}
	s.total, s.offset = uint64(len(s.data)), 0
	w := &snapshotWriter{disk: d, st: st, next: s, rest: s.data, size: min(chunkBytes, d.log.MaxEntry()-1024)}
	if host.Buggify(d.h, "controller.snapshot.small-chunks") {
		w.size = min(w.size, len(s.data)/3+1)
	}
	return w, nil
}

func (w *snapshotWriter) started() bool { return w.first != nil }

// step appends the next chunk if the previous one is durable, so that a batch of entries never queues behind more
// than one chunk. It calls wake when it can make progress again, and reports whether the snapshot is complete.
func (w *snapshotWriter) step(sc *host.Scope, wake func()) (done bool, err error) {
	if w.inFlight != nil {
		if !w.inFlight.Done() {
			return false, nil
		}
		if err := w.wait(sc); err != nil {
			return false, err
		}
		if len(w.rest) == 0 {
			w.commit()
			return true, nil
		}
	}
	return false, w.appendChunk(sc, wake)
}

// finish appends all remaining chunks and waits until the snapshot is complete.
func (w *snapshotWriter) finish(sc *host.Scope) error {
	for !w.started() || len(w.rest) > 0 {
		if err := w.appendChunk(sc, nil); err != nil {
			return err
		}
	}
	if err := w.wait(sc); err != nil {
		return err
	}
	w.commit()
	return nil
}

func (w *snapshotWriter) wait(sc *host.Scope) error {
	if _, err := w.inFlight.Wait(sc, 0); err != nil {
		return fmt.Errorf("sync the raft log: %w", err)
	}
	return nil
}

func (w *snapshotWriter) appendChunk(sc *host.Scope, wake func()) (err error) {
	d := w.disk
	var drafts []*draft
	if !w.started() && len(w.next.roll) > 0 {
		drafts = append(drafts, d.stateRecord(encodeRoll(w.next.index, w.next.roll)))
	}
	n := min(w.size, len(w.rest))
	w.next.data, w.rest = w.rest[:n], w.rest[n:]
	drafts = append(drafts, d.stateRecord(encodeChunk(&w.next)))
	w.next.offset += uint64(n)
	if len(w.rest) == 0 {
		drafts = append(drafts, d.batch(nil)) // the trim may remove every earlier copy of the hard state
	}
	if !w.started() {
		w.first = drafts[0]
	}
	w.inFlight, err = d.append(sc, drafts, wake)
	return err
}

// commit trims the log below the snapshot, which is durable. The most recent entries it covers stay in memory, so
// that a member or broker that is slightly behind does not need the snapshot.
func (w *snapshotWriter) commit() {
	d := w.disk
	if w.next.total > uint64(w.size) {
		probe.Hit(probe.ControllerSnapshotInParts)
	}
	d.snapAt, d.snapIndex, d.snapBytes = w.first.place, w.next.index, int64(w.next.total)
	d.snapshots.Add(1)
	w.st.compactKeepingTail(w.next.index, wal.Position(d.every/2))
	d.trim(w.st, d.snapAt)
}
