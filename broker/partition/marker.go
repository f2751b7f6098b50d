package partition

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/batch"
)

// ErrCoordinatorFenced means that a newer transaction coordinator has written a marker for the producer.
var ErrCoordinatorFenced = errors.New("transaction coordinator is fenced by a newer one")

// Marker ends a producer's transaction on one partition.
type Marker struct {
	ProducerID int64
	// ProducerEpoch is the epoch that the producer has after the marker: the transaction's own, or the next one.
	ProducerEpoch int16
	Commit        bool
	// CoordinatorEpoch is the leader epoch of the coordinator's partition.
	CoordinatorEpoch int32
	// Ordinal numbers the transactions of a producer id. A marker whose ordinal is not above the last one applied is a
	// duplicate: it succeeds once the original is durable, and never ends a later transaction. It is -1 in an
	// operator's abort, which ends whatever transaction is open and leaves the last ordinal unchanged.
	Ordinal int64
}

// OperatorOrdinal is the Ordinal of an operator's abort.
const OperatorOrdinal = -1

// The layout of a marker is drawn in docs/internals/format/partition-state.md.
const (
	controlAbort  = 0
	controlCommit = 1

	markerKeySize   = 2 + 2
	markerValueSize = 2 + 4 + 8
)

// markerRecord is the content of a control batch.
type markerRecord struct {
	Marker
	page abortPage // empty in most
}

// MarkerBatch returns the control batch for m, stamped with now (Unix milliseconds), for Check and Append. An abort
// also carries a page of the abort index if one is due.
func (l *Log) MarkerBatch(m Marker, now int64) (batch.Batch, error) {
	return l.state.MarkerBatch(m, now)
}

// MarkerBatch is Log.MarkerBatch for a log that has no leader.
func (s *State) MarkerBatch(m Marker, now int64) (batch.Batch, error) {
	if m.ProducerID < 0 || m.ProducerEpoch < 0 || m.Ordinal < OperatorOrdinal || m.Ordinal == OperatorOrdinal && m.Commit {
		return nil, fmt.Errorf("write marker %+v: %w", m, batch.ErrProducer)
	}
	be := binary.BigEndian
	key := []byte{0, 0, 0, controlCommit}
	value := be.AppendUint64(be.AppendUint32([]byte{0, 0}, uint32(m.CoordinatorEpoch)), uint64(m.Ordinal))
	if !m.Commit {
		key[3], value = controlAbort, s.aborts.due(s.pageSize).encode(value)
	}
	return batch.Build(batch.Options{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, BaseSequence: -1, Transactional: true, Control: true,
	}, batch.Record{Timestamp: now, Key: key, Value: value})
}

// DecodeMarker returns the marker in a batch, and reports whether there is one.
func DecodeMarker(b batch.Batch) (Marker, bool) {
	m, ok := decodeMarker(b)
	return m.Marker, ok
}

// decodeMarker reports false for anything but a control batch that MarkerBatch wrote, such as one that compaction has
// emptied.
func decodeMarker(b batch.Batch) (m markerRecord, ok bool) {
	key, value, ok := b.ControlRecord()
	if !ok || b.ProducerID() < 0 || b.ProducerEpoch() < 0 || len(key) != markerKeySize || len(value) < markerValueSize {
		return m, false
	}
	be := binary.BigEndian
	m.Marker = Marker{
		ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), Commit: be.Uint32(key) == controlCommit,
		CoordinatorEpoch: int32(be.Uint32(value[2:])), Ordinal: int64(be.Uint64(value[6:])),
	}
	m.page, ok = decodeAbortPage(value[markerValueSize:])
	return m, ok && be.Uint32(key) <= controlCommit && m.Ordinal >= OperatorOrdinal
}

// noCoordinator is the CoordinatorEpoch of a fence.
const noCoordinator = -1

// Fence returns the marker that must precede b, if b would open a transaction of a producer that may have expired, or
// whose last marker a loss has taken. It ends nothing, and restores the producer's ordinal, so that a duplicate of an
// earlier marker stays a duplicate.
func (l *Log) Fence(b batch.Batch, permit Permit) (m Marker, needed bool) {
	m = Marker{
		ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), CoordinatorEpoch: noCoordinator,
		Ordinal: permit.Ordinal - 1,
	}
	t := &l.state.producers
	p := t.get(m.ProducerID)
	if p != nil {
		m.CoordinatorEpoch = max(p.coordinator, noCoordinator)
	}
	isMarkerLost := permit.FollowsMarker && (p == nil || p.marker < m.Ordinal && p.txnFirst == noOffset)
	mayHaveExpired := m.ProducerID <= t.expired.markedID || t.count() >= MaxProducers
	unmarked := p == nil || p.marker < 0 && p.txnFirst == noOffset
	return m, permit.Granted && permit.Ordinal > 1 && (isMarkerLost || mayHaveExpired && unmarked)
}
