package txnrestore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/objects/restore"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

const (
	concurrentLoads = 32
	objectBytes     = 64 << 20
)

// ender is one call of End.
type ender struct {
	*restore.Logs
	restore.Ending
	logs    []*streamLog // by stream
	engine  *stream.Engine
	history *history
}

// End implements restore.EndFunc.
func End(sc *host.Scope, logs *restore.Logs) (restore.Ending, error) {
	e := &ender{Logs: logs, logs: listLogs(logs.State), history: newHistory()}
	hasLog := slices.ContainsFunc(e.logs, func(l *streamLog) bool { return l.kind == transactionLog })
	if !hasLog && !logs.PartitionsLost { // there has never been a transaction
		return restore.Ending{}, nil
	}
	e.engine = storage.NewOfflineEngine(logs.Host, stream.Config{Owed: e.readPending}, logs.Store, logs.State)
	if err := e.load(sc); err != nil {
		return restore.Ending{}, err
	}
	if cuts := e.findCuts(); len(cuts) > 0 {
		return restore.Ending{Cuts: cuts}, nil
	}
	if err := e.findMarkers(sc); err != nil {
		return restore.Ending{}, err
	}
	p := e.history.plan(e.Consistent, e.PartitionsLost)
	e.Transactions = p.Transactions
	err := e.write(sc, p)
	return e.Ending, err
}

// findCuts returns where the records in object WALs must end, so that no commit exposes aborted records.
func (e *ender) findCuts() (cuts []restore.Cut) {
	for _, l := range e.logs {
		i := slices.IndexFunc(l.unidentified, func(offset int64) bool { return e.IsPending(l.stream, offset) })
		if i >= 0 {
			cuts = append(cuts, restore.Cut{Stream: l.stream, Partition: l.name, Offset: l.unidentified[i]})
		}
	}
	return cuts
}

// listLogs returns the streams that take part in transactions.
func listLogs(s *metadata.State) (logs []*streamLog) {
	for _, t := range s.StoredTopics() {
		kind := recordLog
		switch internal := replica.IsInternal(t.Name, t.ID); {
		case internal && t.Name == txn.LogTopic:
			kind = transactionLog
		case internal && t.Name == replica.OffsetsTopic:
			kind = offsetsLog
		case internal || t.Deleting && !t.Keep:
			continue
		}
		for _, id := range t.Streams {
			p, _ := s.PartitionOf(id)
			l := &streamLog{
				kind: kind, stream: stream.ID(id), epoch: p.LeaderEpoch, start: p.LogStart, end: p.End,
				gaps: replica.GapsOf(s, id), kept: s.KeptMarkers(t.ID, p.Partition),
			}
			l.participant = participant{
				id: txn.Partition{Topic: t.ID, Index: p.Partition}, name: fmt.Sprintf("%s-%d", t.Name, p.Partition),
				offsets: kind == offsetsLog,
			}
			if n := len(l.gaps); n > 0 && l.gaps[n-1].To >= l.end {
				l.end, l.truncated = l.gaps[n-1].To, true
			}
			logs = append(logs, l)
		}
	}
	slices.SortFunc(logs, func(a, b *streamLog) int { return cmp.Compare(a.stream, b.stream) })
	return logs
}

// readPending implements stream.Config.Owed, which supplies the entries that were not uploaded. To rebuild the state of
// a record partition, the header of a data batch is enough.
func (e *ender) readPending(sc *host.Scope, q stream.OwedRead) ([]stream.OwedEntry, error) {
	i, _ := slices.BinarySearchFunc(e.logs, q.ID, func(l *streamLog, id stream.ID) int {
		return cmp.Compare(l.stream, id)
	})
	return e.ReadPending(sc, q, func(head []byte) bool {
		return e.logs[i].kind != recordLog || batch.Batch(head).Control()
	})
}

// load reads every state into the history. A corrupt object must not prevent the restore, so its partition is left to
// the brokers, which end its transactions once an operator has accepted the loss.
func (e *ender) load(sc *host.Scope) error {
	err := fanout.Each(sc, e.Host, len(e.logs), concurrentLoads, func(sc *host.Scope, i int) error {
		l := e.logs[i]
		err := l.load(sc, e.engine, e.Logs)
		if storage.Unreadable(err) {
			l.unreadable = err
		} else if err != nil {
			return fmt.Errorf("read %s: %w", l.name, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, l := range e.logs {
		switch {
		case l.unreadable != nil:
			e.Consistent = false
			e.Warnings = append(e.Warnings, fmt.Sprintf("the transactions of %s are not ended: %v", l.name, l.unreadable))
			l.truncated = true
			e.history.addParticipant(&l.participant, nil, nil)
		case l.kind == transactionLog:
			e.history.holed = e.history.holed || len(l.gaps) > 0 && l.gaps[0].To < l.end
			for _, run := range l.runs {
				e.history.addLog(run)
			}
			for _, entry := range l.coordinator.Entries() {
				e.history.addEntry(entry)
			}
		default:
			l.skipKeptOrdinals()
			if e.Consistent || !l.truncated {
				l.takeKeptMarkers()
			}
			e.history.addParticipant(&l.participant, l.markers, l.open)
		}
	}
	e.history.markForgotten(e.Consistent)
	return nil
}

// findMarkers reads the decisions that the transaction log has lost from the partitions that got their markers.
func (e *ender) findMarkers(sc *host.Scope) error {
	ahead, found := e.history.aheadOfCoordinators(), make([][]seenMarker, len(e.logs))
	err := fanout.Each(sc, e.Host, len(e.logs), concurrentLoads, func(sc *host.Scope, i int) (err error) {
		if l := e.logs[i]; ahead[l.id] != nil {
			found[i], err = l.findMarkers(sc, e.engine, ahead[l.id])
		}
		if storage.Unreadable(err) { // those transactions are reported
			return nil
		}
		return err
	})
	for i, markers := range found {
		for _, m := range markers {
			e.history.addMarker(e.logs[i].id, m)
		}
		e.history.addKeptDecisions(e.logs[i])
	}
	return err
}

// write stores what the plan appends to each stream.
func (e *ender) write(sc *host.Scope, p *plan) error {
	now := txn.Now{Time: e.Host.Now(), Wall: e.Host.Wall().UnixMilli()}
	var tails []stream.Tail
	size, object := 0, e.FirstObject
	for i, l := range e.logs {
		tail, err := l.tail(p, now)
		if err != nil {
			return fmt.Errorf("write to %s: %w", l.name, err)
		}
		if len(tail.Entries) > 0 || l.fromOpening && tail.State != nil {
			tails, size = append(tails, tail), size+len(tail.State)
		}
		if size >= objectBytes || len(tails) > 0 && i == len(e.logs)-1 {
			if err := e.put(sc, object, tails); err != nil {
				return err
			}
			tails, size = nil, 0
			object.Seq++
		}
	}
	return nil
}

func (e *ender) put(sc *host.Scope, id metadata.ObjectID, tails []stream.Tail) error {
	w := stream.Rewriter{
		Host: e.Host, Store: e.Store, Writer: storage.WriterID(e.Cluster, id.Broker, id.Epoch),
		NextKey: func() (uint64, string) { return id.Seq, id.Key(e.Cluster) },
	}
	stored, runs, err := w.PutTails(sc, tails)
	for _, r := range runs {
		e.Appended = append(e.Appended, metadata.Piece{Stream: uint64(r.ID), Checkpoint: true,
			Start: r.Start, End: r.End, LeaderEpoch: int32(r.Epoch), MaxTimestamp: r.MaxTimestamp,
			Object: id, Size: uint64(stored.Size), CRC: stored.CRC})
	}
	return err
}

// tail returns what the plan appends to l, as a range of the next leader epoch. It may have no entries.
func (l *streamLog) tail(p *plan, now txn.Now) (t stream.Tail, err error) {
	t = stream.Tail{ID: l.stream, Epoch: stream.Epoch(l.epoch + 1), Start: l.end, Timestamp: now.Wall}
	switch markers := slices.Concat(l.missed, p.markers[l.id]); {
	case l.unreadable != nil:
	case l.kind == transactionLog:
		l.endEntries(&t, p, now)
	case len(markers) == 0 && !l.fromOpening:
	case l.kind == offsetsLog:
		err = l.endOffsets(&t, markers)
	default:
		err = l.endRecords(&t, markers)
	}
	return t, err
}

// endEntries completes the decided transactions, and interrupts the producers that cannot simply go on.
func (l *streamLog) endEntries(t *stream.Tail, p *plan, now txn.Now) {
	m := txn.NewMachine(now, l.coordinator, stream.MaxState)
	for _, e := range l.coordinator.Entries() {
		if l.truncated || e.Status == txn.Ongoing || p.rolledBack[e.Producer.ID] {
			m.Interrupt(now, e.ID)
		} else if e.Status.Decided() {
			m.Complete(now, e.ID, e.Ordinal)
			m.RecordCompletion(now, e.ID)
		}
	}
	for _, r := range m.TakeRecords() {
		t.Entries = append(t.Entries, r.Data)
	}
	t.State = l.coordinator.Snapshot()
}

func (l *streamLog) endOffsets(t *stream.Tail, markers []partition.Marker) error {
	for _, m := range markers {
		record := group.EncodeMarker(group.Marker(m), t.Timestamp)
		if err := l.groups.Apply(record); err != nil {
			return err
		}
		t.Entries = append(t.Entries, record)
	}
	t.State = l.groups.Snapshot()
	return nil
}

// endRecords appends markers to a record partition. It applies them as a replay does and not as a leader does, because
// a leader would treat a transaction that began before a gap as in doubt.
func (l *streamLog) endRecords(t *stream.Tail, markers []partition.Marker) error {
	if len(markers) == 0 { // no marker takes the state over a gap at the end
		if err := l.records.SkipTo(t.Start); err != nil {
			return err
		}
	}
	for i, m := range markers {
		b, err := l.records.MarkerBatch(m, t.Timestamp)
		if err != nil {
			return err
		}
		b.SetBaseOffset(t.Start + int64(i))
		b.SetLeaderEpoch(int32(t.Epoch))
		if err := l.records.Apply(b); err != nil {
			return err
		}
		t.Entries = append(t.Entries, b)
	}
	t.State = l.records.Snapshot()
	return nil
}
