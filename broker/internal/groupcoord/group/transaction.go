package group

import (
	"slices"

	"github.com/weirmq/weir/internal/invariant"
)

// TxnCommit is a TxnOffsetCommit request whose transaction includes this coordinator partition. Its result is a
// CommitResult. The offsets are pending until an EndTxn.
type TxnCommit struct {
	Commit
	Transaction Transaction
	// Guard is what [Coordinator.Guard] of the same Coordinator returned before the transaction was verified.
	Guard uint64
}

// Marker ends a transaction. It mirrors partition.Marker, which describes the fields.
type Marker struct {
	ProducerID       int64
	ProducerEpoch    int16
	Commit           bool
	CoordinatorEpoch int32
	Ordinal          int64
}

// EndTxn writes a transaction marker. It concerns all groups, so Step ignores the group id.
type EndTxn struct {
	Token  Token
	Marker Marker
}

// EndTxnResult answers EndTxn once the marker is durable.
type EndTxnResult struct{ Kind Kind }

func (EndTxn) event()        {}
func (EndTxnResult) result() {}

// Guard returns a number that changes whenever the coordinator forgets a producer's last marker. A TxnCommit that was
// verified before such a change must be verified again: its transaction may have ended, and no further marker would
// resolve its offsets.
func (c *Coordinator) Guard() uint64 { return c.store.evictions }

// pendingMarker is a marker that is not durable yet.
type pendingMarker struct {
	EndTxn
	id     uint64
	record []byte
}

// stepMarker handles an EndTxn, and the Persisted event for its record. It reports whether ev was either. A marker is
// applied to the store and answered only once it is durable, so pending offsets never become visible through a commit
// that a crash could undo.
func (c *Coordinator) stepMarker(now Now, ev Event, out []Effect) ([]Effect, bool) {
	switch e := ev.(type) {
	case EndTxn:
		if c.room.crowded() {
			return append(out, Reply{e.Token, EndTxnResult{NotAvailable}}), true
		}
		// A marker is written even if the state is full. It is then transient: the store remembers no new producer for it.
		record := encodeMarker(markerRecord{e.Marker, now.Wall, c.room.admit(lastMarkerSize, c.room.limit()) != OK})
		c.lastID++
		c.markers = append(c.markers, pendingMarker{e, c.lastID, record})
		c.room.waiting += lastMarkerSize
		c.room.queued += recordCost
		return append(out, Persist{"", c.lastID, record}), true
	case Persisted:
		if len(c.markers) == 0 || c.markers[0].id != e.ID {
			break
		}
		m := c.markers[0]
		c.markers = c.markers[1:]
		c.room.waiting -= lastMarkerSize
		c.room.queued -= recordCost
		k, _ := c.store.checkMarker(m.Marker)
		if err := c.store.Apply(m.record); err != nil {
			invariant.Fail(invariant.StateMatchesLog, "marker of producer %d: %v", m.Marker.ProducerID, err)
		}
		return append(out, Reply{m.Token, EndTxnResult{k}}), true
	}
	return out, false
}

func commitInTransaction(g *machine, e TxnCommit) {
	kinds, store := make([]Kind, len(e.Offsets)), g.room.store
	refuse := func(k Kind) { g.reply(e.Token, CommitResult{fill(kinds, k)}) }
	if k := validateTxnCommit(g, e); k != OK {
		refuse(k)
		return
	}
	var good []Offset
	more := g.room.founding(g.id) + transactionSize
	limit := g.room.limit() // consumers that have committed before go on when new offsets are refused
	for i, o := range e.Offsets {
		if len(o.Metadata) > g.cfg.MaxMetadata {
			kinds[i] = MetadataTooLarge
			continue
		}
		limit = min(limit, g.room.limitFor(g.id, &o))
		o.Committed = g.now.Wall
		good, more = append(good, o), more+o.size()+pendingOverhead
	}
	record := encodePending(g.id, e.Transaction, good)
	switch k := g.room.admit(more, limit); {
	case len(good) == 0:
		g.reply(e.Token, CommitResult{kinds})
	case len(record) > g.cfg.MaxRecordBytes:
		refuse(RecordTooLarge)
	case k != OK:
		if k == StateFull {
			g.tellFull(limit)
		}
		refuse(k)
	default:
		g.persist(record, more, func() {
			if k := store.checkTransaction(e.Transaction); k != OK { // a marker was ahead of it in the log
				fill(kinds, k)
			}
			g.reply(e.Token, CommitResult{kinds})
		}, func() { refuse(NotCoordinator) })
	}
}

// validateTxnCommit fences the producer, and the member if the request names one (KIP-447).
func validateTxnCommit(g *machine, e TxnCommit) Kind {
	c := g.coord
	ends := func(m pendingMarker) bool {
		return m.Marker.ProducerID == e.Transaction.ProducerID && m.Marker.Ordinal >= e.Transaction.Ordinal
	}
	switch k := c.store.checkTransaction(e.Transaction); {
	case k != OK:
		return k
	// The client must retry if the group is being deleted, too many records wait for the log, the verification is out of
	// date (see Guard), or a marker that ends this transaction is on its way to the log.
	//guard:refuse Guard
	case g.state == Dead, g.room.crowded(), e.Guard != c.Guard(), slices.ContainsFunc(c.markers, ends):
		return NotAvailable
	case isShare(g):
		return NotFound
	// The request names no member, or the group has none to check it against.
	case e.Generation < 0 && (e.MemberID == "" && e.InstanceID == "" || !hasMembers(g)):
		return OK
	case g.streams != nil:
		return g.streams.checkMember(e.Commit)
	case g.consumer != nil:
		return g.consumer.checkCommit(e.Commit)
	}
	m, k := g.find(e.MemberID, e.InstanceID)
	//guard:refuse generation
	if m != nil && e.Generation != g.generation {
		return IllegalGeneration
	}
	return k
}

func hasMembers(g *machine) bool {
	return len(g.members) > 0 || g.consumer != nil && len(g.consumer.members) > 0 || hasStreamsMembers(g)
}
