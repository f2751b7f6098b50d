package txnrestore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/objects/restore"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// scanBytesMax is about how far back a partition is searched for markers.
const scanBytesMax = 16 << 20

type logKind uint8

const (
	recordLog logKind = iota
	offsetsLog
	transactionLog
)

// streamLog is one stream and, once it is loaded, its state.
type streamLog struct {
	participant
	kind       logKind
	stream     stream.ID
	epoch      int32 // of its last range
	start, end int64 // end is past a gap at the end
	gaps       []replica.Gap
	unreadable error
	// fromOpening says that the state is built on an opening state. The restore must then store it as a checkpoint.
	// A recovery need not upload the opening state of a range without records, and the brokers would start from an
	// older state, in which other transactions are open.
	fromOpening bool
	// unidentified has the offsets of the batches for which joinsTransactions holds.
	unidentified []int64

	// Of a participant. The state is kept only if it has open transactions, or with fromOpening.
	markers []partition.LastMarker
	open    []partition.OpenTransaction
	records *partition.State
	groups  *group.Store
	kept    []*metadatapb.KeptMarker
	missed  []partition.Marker // those of kept that end a transaction
	// Of a partition of the transaction log.
	coordinator *txn.Store
	runs        [][]txn.Entry // its records since the log start offset, cut at gaps
}

// newestState returns the state from which the restored brokers will start, or nil for an empty stream, and the offset
// of that state. Normally it is the newest checkpoint. If a gap follows the checkpoint, it prefers the state that a
// later leader wrote to an object WAL when it opened the partition, because that state knows of transactions that no
// checkpoint or record shows.
func (l *streamLog) newestState(sc *host.Scope, e *stream.Engine, logs *restore.Logs) ([]byte, int64, error) {
	checkpoint, at, err := e.Checkpoint(sc, l.stream)
	if err != nil && !errors.Is(err, stream.ErrNoObject) {
		return nil, 0, err
	}
	i := slices.IndexFunc(l.gaps, func(gap replica.Gap) bool { return gap.To > at })
	if i < 0 {
		return checkpoint, at, nil
	}
	opening, openedAt, err := logs.OpeningState(sc, l.stream, max(at, l.gaps[i].From))
	if errors.Is(err, stream.ErrNoObject) {
		return checkpoint, at, nil
	}
	l.fromOpening = true
	return opening, openedAt, err
}

// load rebuilds the state at the end of the stream.
func (l *streamLog) load(sc *host.Scope, e *stream.Engine, logs *restore.Logs) error {
	state, at, err := l.newestState(sc, e, logs)
	if err != nil {
		return err
	}
	l.noteGaps(at)
	switch l.kind {
	case transactionLog:
		return l.loadCoordinator(sc, e, state, at)
	case offsetsLog:
		return l.loadGroups(sc, e, state, at)
	default:
		return l.loadRecords(sc, e, state, at)
	}
}

// noteGaps sets holed if a gap lies before the checkpoint or the last record.
func (l *streamLog) noteGaps(checkpoint int64) {
	known := l.end
	for _, gap := range slices.Backward(l.gaps) {
		if gap.To >= known {
			known = gap.From
		}
	}
	known = max(known, checkpoint)
	l.holed = slices.ContainsFunc(l.gaps, func(gap replica.Gap) bool { return gap.From < known && gap.To > l.start })
}

func (l *streamLog) loadRecords(sc *host.Scope, e *stream.Engine, snapshot []byte, at int64) (err error) {
	state := partition.NewState()
	if snapshot != nil {
		if state, err = partition.Restore(snapshot); err != nil {
			return err
		}
	}
	err = e.ReplayFrom(sc, l.stream, at, l.end, func(base int64, _ uint32, data []byte) error {
		if len(l.gaps) > 0 && joinsTransactions(state, data) {
			l.unidentified = append(l.unidentified, base)
		}
		return state.Apply(data)
	})
	l.markers, l.open = state.LastMarkers(), state.OpenTransactions()
	if len(l.open) > 0 || l.fromOpening {
		l.records = state
	}
	return err
}

// joinsTransactions reports whether b could make records that were open before a gap commit with a later transaction,
// although the gap may have held their abort (rule 61). A later commit marker would, and so would a batch of a later
// epoch, by which the planner identifies the open transaction.
func joinsTransactions(state *partition.State, b batch.Batch) bool {
	if !b.Transactional() {
		return false
	}
	followsGap := b.BaseOffset() > state.End()
	for _, t := range state.OpenTransactions() {
		if t.Abort.ProducerID != b.ProducerID() || !t.InDoubt && !followsGap {
			continue
		}
		if m, isMarker := partition.DecodeMarker(b); isMarker {
			return m.Commit && m.Ordinal != t.Abort.Ordinal
		}
		return b.ProducerEpoch() != t.Abort.ProducerEpoch
	}
	return false
}

func (l *streamLog) loadGroups(sc *host.Scope, e *stream.Engine, snapshot []byte, at int64) (err error) {
	store := group.NewStore()
	if snapshot != nil {
		if store, err = group.Restore(snapshot); err != nil {
			return err
		}
	}
	err = e.ReplayFrom(sc, l.stream, at, l.end, func(_ int64, _ uint32, data []byte) error { return store.Apply(data) })
	for _, m := range store.LastMarkers() {
		l.markers = append(l.markers, partition.LastMarker(m))
	}
	for _, m := range store.AbortMarkers() {
		l.open = append(l.open, partition.OpenTransaction{Abort: partition.Marker(m)})
	}
	if len(l.open) > 0 || l.fromOpening {
		l.groups = store
	}
	return err
}

func (l *streamLog) loadCoordinator(sc *host.Scope, e *stream.Engine, snapshot []byte, at int64) (err error) {
	if l.coordinator, err = txn.Restore(snapshot); err != nil {
		return err
	}
	next := int64(-1)
	return e.ReplayFrom(sc, l.stream, min(l.start, at), l.end, func(base int64, _ uint32, data []byte) error {
		record, err := txn.DecodeRecord(data)
		if err != nil {
			return err
		}
		if base != next {
			l.runs = append(l.runs, nil)
		}
		next = base + 1
		l.runs[len(l.runs)-1] = append(l.runs[len(l.runs)-1], record)
		if base < at {
			return nil
		}
		return l.coordinator.Apply(data)
	})
}

// findMarkers returns the markers of the producers in from, starting at the ordinal that from gives for each. It reads
// a growing part of the log's end, until it has seen an earlier marker of each producer, or has read the whole log or
// scanBytesMax.
func (l *streamLog) findMarkers(sc *host.Scope, e *stream.Engine, from map[int64]int64) ([]seenMarker, error) {
	for offsets := int64(64); ; offsets *= 4 {
		start := l.lastOffsets(offsets)
		scan := markerScan{from: from, passed: map[int64]bool{}, epochs: map[int64]int16{}}
		err := e.ReplayFrom(sc, l.stream, start, l.end, func(_ int64, _ uint32, data []byte) error {
			scan.add(l.kind, data)
			return nil
		})
		if err != nil && !errors.Is(err, stream.ErrNotNow) { // which only says that it has read compacted records
			return nil, fmt.Errorf("read the markers of %s: %w", l.name, err)
		}
		if len(scan.passed) == len(from) || start == l.start || scan.bytes >= scanBytesMax {
			return scan.found, nil
		}
	}
}

// lastOffsets returns where the last n offsets of the log begin, not counting the offsets in gaps.
func (l *streamLog) lastOffsets(n int64) int64 {
	at := l.end
	for i := len(l.gaps) - 1; i >= 0 && at-l.gaps[i].To < n; i-- {
		n -= at - l.gaps[i].To
		at = l.gaps[i].From
	}
	return max(at-n, l.start)
}

type markerScan struct {
	from   map[int64]int64 // by producer: the lowest ordinal of interest
	passed map[int64]bool  // producers with an earlier marker
	epochs map[int64]int16 // by producer: of its records since its last marker
	found  []seenMarker
	bytes  int
}

func (s *markerScan) add(kind logKind, data []byte) {
	s.bytes += len(data)
	if kind == offsetsLog {
		if m, atMs, ok := group.DecodeMarker(data); ok {
			s.addMarker(partition.Marker(m), atMs)
		}
		return
	}
	b := batch.Batch(data)
	if m, ok := partition.DecodeMarker(b); ok {
		s.addMarker(m, b.MaxTimestamp())
	} else if b.Transactional() && !b.Control() {
		s.epochs[b.ProducerID()] = b.ProducerEpoch()
	}
}

func (s *markerScan) addMarker(m partition.Marker, atMs int64) {
	epoch, hasData := s.epochs[m.ProducerID]
	if !hasData {
		epoch = -1
	}
	delete(s.epochs, m.ProducerID)
	switch from, wanted := s.from[m.ProducerID]; {
	case !wanted || m.CoordinatorEpoch < 0 || m.Ordinal == partition.OperatorOrdinal: // no coordinator's decision
	case m.Ordinal < from:
		s.passed[m.ProducerID] = true
	default:
		s.found = append(s.found, seenMarker{m, epoch, atMs})
	}
}
