package journal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	readAheadMax = 64 // records that a replay reads in parallel

	// A listing can lag and the writer can prune during a replay, so a missing object is believed only after this long.
	replayTries = 20
	replayPause = 500 * time.Millisecond
)

// ErrDamaged is returned when a snapshot or record that the journal needs is missing or corrupt.
var ErrDamaged = errors.New("the metadata journal in the object store is incomplete")

// errPruned means that records which a replay needed may have been deleted. It counts as a missing object.
var errPruned = fmt.Errorf("the records after the snapshot were pruned: %w", objectstore.ErrNotFound)

// replay is one attempt to rebuild the metadata from the newest intact snapshot and the records after it. It belongs to
// one task. A running server may delete those records meanwhile, which would look like the end of the journal, so the
// result counts only if the segment at which the replay began is still not marked as pruned afterwards.
type replay struct {
	b     bucket.Bucket
	head  Head
	state *metadata.State
	base  uint64 // the sequence of the snapshot that it started from
	next  uint64 // of the first record that state lacks
}

// replayThen replays the journal to its end and calls finish. It starts over if records were pruned meanwhile.
func replayThen(sc *host.Scope, b bucket.Bucket, head Head, finish func(*replay) error) (*replay, error) {
	for try := 1; ; try++ {
		r := &replay{b: b, head: head}
		err := r.run(sc, finish)
		if !bucket.Unusable(err) {
			return r, err
		}
		if try == replayTries {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if err := b.Host.Sleep(sc, replayPause); err != nil {
			return nil, err
		}
	}
}

func (r *replay) run(sc *host.Scope, finish func(*replay) error) error {
	if err := r.loadSnapshot(sc); err != nil {
		return err
	}
	if err := r.readToEnd(sc); err != nil {
		return err
	}
	if err := finish(r); err != nil {
		return err
	}
	// Segments are marked in ascending order, so this check covers every key that the replay read or wrote.
	if pruned, err := r.b.Has(sc, r.head.key(prunedDir, r.head.segmentOf(r.base))); err != nil || !pruned {
		return err
	}
	return errPruned
}

// loadSnapshot reads the newest intact snapshot.
func (r *replay) loadSnapshot(sc *host.Scope) error {
	sequences, err := r.listSnapshots(sc)
	if err != nil {
		return err
	}
	if len(sequences) == 0 { // the listing may lag behind a new journal
		sequences = []uint64{0}
	}
	var newest error
	for _, r.base = range slices.Backward(sequences) {
		r.next = r.base
		r.state, err = bucket.Read(sc, r.b, r.head.key(snapshotsDir, r.base), decodeSnapshot)
		if !bucket.Unusable(err) {
			return err
		}
		if errors.Is(err, metadata.ErrNewer) {
			return fmt.Errorf("read %s: %w", r.head.key(snapshotsDir, r.base), metadata.ErrNewer)
		}
		newest = cmp.Or(newest, err)
	}
	return newest
}

// decodeSnapshot reports a newer version as corruption too, so that it is read again: no checksum covers the version.
func decodeSnapshot(raw []byte) (*metadata.State, error) {
	s, err := metadata.Restore(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", bucket.ErrCorrupt, err)
	}
	return s, nil
}

// readToEnd applies records up to the first missing one, which must be the end.
func (r *replay) readToEnd(sc *host.Scope) error {
	for {
		readAhead := min(readAheadMax, int(r.head.SegmentRecords))
		applied, err := r.readBatch(sc, readAhead)
		if err != nil {
			return err
		}
		if applied == readAhead {
			continue
		}
		later, err := objectstore.List(sc, r.b.Store, r.head.dir(recordsDir), r.head.key(recordsDir, r.next), 1)
		if err != nil || len(later) == 0 {
			return err
		}
		if err := r.readNext(sc); err != nil { // a running server has just written it, or it is lost
			return err
		}
	}
}

// readBatch applies up to readAhead records and returns how many.
func (r *replay) readBatch(sc *host.Scope, readAhead int) (int, error) {
	records := make([]*record, readAhead)
	err := fanout.Each(sc, r.b.Host, readAhead, readAhead, func(sc *host.Scope, i int) error {
		rec, err := readRecord(sc, r.b, r.head, r.next+uint64(i))
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil
		}
		records[i] = &rec
		return err
	})
	if err != nil {
		return 0, err
	}
	for i, rec := range records {
		if rec == nil {
			return i, nil
		}
		if err := r.apply(*rec); err != nil {
			return 0, err
		}
	}
	return readAhead, nil
}

// readNext applies the next record, which must exist.
func (r *replay) readNext(sc *host.Scope) error {
	rec, err := readRecord(sc, r.b, r.head, r.next)
	if err != nil {
		return err
	}
	return r.apply(rec)
}

func (r *replay) apply(rec record) error {
	if err := rec.applyTo(r.state); err != nil {
		return fmt.Errorf("apply %s: %w", r.head.key(recordsDir, r.next), err)
	}
	r.next++
	return nil
}

func readRecord(sc *host.Scope, b bucket.Bucket, head Head, sequence uint64) (record, error) {
	return bucket.Read(sc, b, head.key(recordsDir, sequence), func(raw []byte) (record, error) {
		rec, err := decodeRecord(raw)
		if err == nil && rec.Sequence != sequence {
			err = fmt.Errorf("%w: it holds record %d", bucket.ErrCorrupt, rec.Sequence)
		}
		return rec, err
	})
}

// list returns the numbers that end the keys in dir, ascending. It may leave out those below first.
func list(sc *host.Scope, b bucket.Bucket, head Head, dir string, first uint64) ([]uint64, error) {
	floor := ""
	if first > 0 {
		floor = head.key(dir, first-1)
	}
	objects, err := b.ListFrom(sc, head.dir(dir), floor)
	return numbersOf(objects, head.dir(dir)), err
}

func numbersOf(objects []objectstore.Info, dir string) (numbers []uint64) {
	for _, info := range objects {
		n, err := strconv.ParseUint(strings.TrimPrefix(info.Key, dir), 16, 64)
		if err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// listSnapshots returns the sequences of the snapshots, ascending. If the deleted ones make that slow, it begins after
// the pruned segments, in which no snapshot is of use.
func (r *replay) listSnapshots(sc *host.Scope) ([]uint64, error) {
	dir := r.head.dir(snapshotsDir)
	objects, whole, err := r.b.Glance(sc, dir, objectstore.LargePage)
	if err != nil || whole {
		return numbersOf(objects, dir), err
	}
	segments, err := prunedSegments(sc, r.b, r.head)
	if err != nil {
		return nil, err
	}
	return list(sc, r.b, r.head, snapshotsDir, segments*uint64(r.head.SegmentRecords))
}

// prunedSegments counts the segments that are marked as pruned. They are the first ones, so a search finds the last.
func prunedSegments(sc *host.Scope, b bucket.Bucket, head Head) (count uint64, _ error) {
	for step, growing := uint64(1), true; step > 0; {
		marked, err := b.Has(sc, head.key(prunedDir, count+step-1))
		if err != nil {
			return 0, err
		}
		if marked {
			count += step
		}
		growing = growing && marked
		if growing {
			step *= 2
		} else {
			step /= 2
		}
	}
	return count, nil
}
