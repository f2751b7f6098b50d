package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/probe"
)

// MaxOpenTransactions bounds the open transactions of a partition. Their producers do not expire.
const MaxOpenTransactions = 4096

var (
	// ErrTransactionRetry means that a transaction cannot be opened now, but may be if the batch is sent again.
	ErrTransactionRetry = errors.New("the partition cannot open the transaction now")
	// ErrInDoubt means that a transaction's marker may have been lost. It takes no more records, and no commit that may
	// belong to a later transaction. It wraps ErrTransaction.
	ErrInDoubt = fmt.Errorf("%w: the producer's transaction was open when offsets were lost; abort it", ErrTransaction)
)

// Permit is the coordinator's consent to open a transaction. The zero value permits nothing.
type Permit struct {
	Granted bool
	Ordinal int64 // of the transaction's marker
	Since   int64 // the log end offset before the coordinator was asked
	// FromZero says that the producer begins every transaction with sequence 0, as in transaction version 2.
	FromZero bool
	// FollowsMarker says that the previous transaction's marker was written here, and that a new coordinator would send it
	// again (rule 121).
	FollowsMarker bool
}

// NeedsPermit reports whether b would open a transaction.
func (l *Log) NeedsPermit(b batch.Batch) bool {
	if !b.Transactional() || b.Control() {
		return false
	}
	p := l.state.producers.get(b.ProducerID())
	if p == nil || b.ProducerEpoch() > p.epoch { // the previous transaction's marker may still be on its way
		return true
	}
	_, duplicate := p.find(b)
	return !duplicate && p.txnFirst == noOffset && b.ProducerEpoch() == p.epoch
}

// checkTransaction decides whether a data batch that is no duplicate fits its producer's transaction. p may be nil.
func (l *Log) checkTransaction(p *producer, b batch.Batch, permit Permit) error {
	t, open := &l.state.producers, p != nil && p.txnFirst != noOffset
	switch {
	case open && p.inDoubt:
		return ErrInDoubt
	case open && (!b.Transactional() || b.ProducerEpoch() != p.epoch):
		return fmt.Errorf("%w: another transaction is open since offset %d", ErrTransaction, p.txnFirst)
	case open || !b.Transactional():
		return nil
	case !permit.Granted || p != nil && p.marker >= permit.Ordinal:
		return ErrTransaction
	case p.unknown() && permit.FromZero && b.BaseSequence() != 0:
		return fmt.Errorf("%w: the transaction begins with sequence %d", ErrOutOfOrderSequence, b.BaseSequence())
	case t.forgotten >= permit.Since:
		return fmt.Errorf("%w: a producer that may have had its marker has expired meanwhile", ErrTransactionRetry)
	case len(t.open) >= t.openLimit:
		return fmt.Errorf("%w: it has %d open transactions, which is the limit", ErrTransactionRetry, len(t.open))
	}
	if _, needed := l.Fence(b, permit); needed {
		return fmt.Errorf("%w: the producer's last marker may have expired", ErrTransactionRetry)
	}
	return nil
}

// checkMarker decides about a control batch that would be placed as d says.
func (l *Log) checkMarker(b batch.Batch, d Decision) (Decision, error) {
	m, ok := decodeMarker(b)
	if !ok {
		return d, fmt.Errorf("append marker for producer %d: %w", b.ProducerID(), batch.ErrControl)
	}
	var err error
	switch p := l.state.producers.get(m.ProducerID); {
	case p == nil && m.Ordinal == OperatorOrdinal: // nothing is open, and the id may be mistyped
		d.Duplicate, d.Base, d.End = true, noOffset, 0
	case p == nil:
	case m.Ordinal != OperatorOrdinal && m.Ordinal <= p.marker:
		d.Duplicate, d.Base, d.End = true, p.last, p.last+1 // the original is at or below it
	//guard:refuse ProducerEpoch
	case m.ProducerEpoch < p.epoch, m.Ordinal == OperatorOrdinal && m.ProducerEpoch != p.epoch:
		probe.Hit(probe.PartitionOldEpoch)
		err = fmt.Errorf("epoch %d, last was %d: %w", m.ProducerEpoch, p.epoch, ErrProducerEpoch)
	//guard:refuse CoordinatorEpoch
	case m.CoordinatorEpoch < p.coordinator:
		err = fmt.Errorf("coordinator epoch %d, last was %d: %w", m.CoordinatorEpoch, p.coordinator, ErrCoordinatorFenced)
	case m.Commit && p.inDoubt && m.Ordinal != p.nextOrdinal():
		err = ErrInDoubt
	}
	if err != nil {
		return d, fmt.Errorf("append marker for producer %d: %w", m.ProducerID, err)
	}
	return d, nil
}

// applyMarker records a control batch that is in the log.
func (s *State) applyMarker(b batch.Batch) {
	m, ok := decodeMarker(b)
	if !ok {
		return
	}
	t, offset := &s.producers, b.BaseOffset()
	s.aborts.pageOut(m.page, offset)
	p := t.touch(b)
	if p.epoch != m.ProducerEpoch {
		p.epoch, p.batches = m.ProducerEpoch, p.batches[:0]
	}
	if m.Ordinal != OperatorOrdinal { // a mistyped epoch must not fence the coordinator
		p.marker, p.coordinator = m.Ordinal, max(m.CoordinatorEpoch, -1)
	}
	if i, open := slices.BinarySearch(t.open, p.txnFirst); open {
		t.open = slices.Delete(t.open, i, i+1)
		if !m.Commit {
			s.aborts.add(0, AbortSpan{p.id, p.txnFirst, offset})
		}
	}
	p.txnFirst, p.inDoubt = noOffset, false
}

// doubtOpen notes that offsets were lost. If they held the abort of a transaction that is open here, the producer's
// next commit would make its records visible.
func (t *producers) doubtOpen() {
	for p := t.oldest; p != nil && len(t.open) > 0; p = p.newer {
		p.inDoubt = p.txnFirst != noOffset
	}
}

// nextOrdinal is the lowest ordinal that the producer's open transaction can have.
func (p *producer) nextOrdinal() int64 { return max(p.marker+1, 1) }

// OpenTransaction is a transaction that has no marker yet.
type OpenTransaction struct {
	// Abort would end it. It has the lowest ordinal that the transaction can have, so it never ends a later one.
	Abort   Marker
	InDoubt bool  // offsets were lost while it was open
	First   int64 // the offset of its first record, on a record partition
}

// OpenTransactions lists the open transactions, the one that was written to last first.
func (s *State) OpenTransactions() (list []OpenTransaction) {
	for p := s.producers.newest; p != nil && len(list) < len(s.producers.open); p = p.older {
		if p.txnFirst != noOffset {
			abort := Marker{ProducerID: p.id, ProducerEpoch: p.epoch, CoordinatorEpoch: p.coordinator, Ordinal: p.nextOrdinal()}
			list = append(list, OpenTransaction{abort, p.inDoubt, p.txnFirst})
		}
	}
	return list
}

// LastMarker is what a partition remembers of a producer's last marker.
type LastMarker struct {
	ProducerID    int64
	ProducerEpoch int16 // the producer's latest
	Ordinal       int64
	Timestamp     int64 // of the producer's last write, in Unix milliseconds
}

// LastMarkers lists the producers that have had a marker, the one that wrote longest ago first.
func (s *State) LastMarkers() (list []LastMarker) {
	for p := range s.producers.list(s.end) {
		if p.marker >= 0 {
			list = append(list, LastMarker{p.id, p.epoch, p.marker, p.lastTimestamp()})
		}
	}
	return list
}

// HasMarkers reports whether LastMarkers lists any.
func (s *State) HasMarkers() bool {
	for p := range s.producers.list(s.end) {
		if p.marker >= 0 {
			return true
		}
	}
	return false
}

// LastStable is the first offset of the oldest open transaction, or End if there is none.
func (s *State) LastStable() int64 {
	if open := s.producers.open; len(open) > 0 {
		return open[0]
	}
	return s.end
}

// Aborts returns the index of aborted transactions as of now.
func (s *State) Aborts() AbortIndex { return s.aborts }

// ending is a transaction whose marker is not durable yet.
type ending struct{ first, end int64 }

// stabilize moves the last stable offset after the high watermark has moved.
func (l *Log) stabilize() {
	l.stable = min(l.hw, l.state.LastStable())
	l.ending = slices.DeleteFunc(l.ending, func(e ending) bool { return e.end <= l.hw })
	for _, e := range l.ending {
		l.stable = min(l.stable, e.first)
	}
}
