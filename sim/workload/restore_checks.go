package workload

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	offsetsTopic = "__consumer_offsets"
	// restoredFetchBytes is large, because the drill reads every log and has little else to do.
	restoredFetchBytes = 256 << 10
)

// restoredLog is a partition as a read_uncommitted consumer has read it from the restored cluster.
type restoredLog struct {
	check.Partition
	start, next int64
	values      map[int64]check.Value // by offset
	markers     []check.TxnMarker
	epoch       int32 // the leader epoch of the last batch
}

// checkService checks the restored cluster through the Kafka protocol. It writes only after all reads, so that the
// checkers of the run see no record of the drill.
func (d *restoreDrill) checkService() error {
	if err := d.c.eventually("list the topics", d.checkTopics); err != nil {
		return err
	}
	var logs []*restoredLog
	for _, name := range slices.Sorted(maps.Keys(d.topics)) {
		for p := range d.topics[name].partitions {
			logs = append(logs, &restoredLog{Partition: check.Partition{Topic: name, Index: p}})
		}
	}
	if err := d.onEachLog("read", logs, d.checkRecords); err != nil {
		return err
	}
	if d.isBackup() {
		if err := d.judgeBackup(logs); err != nil {
			return err
		}
	}
	if err := d.checkMessages(logs); err != nil {
		return err
	}
	if err := d.checkGroupOffsets(); err != nil {
		return err
	}
	if err := d.c.eventually("get a producer id", d.checkProducerID); err != nil {
		return err
	}
	if d.stopped {
		if err := d.checkEverythingElse(); err != nil {
			return err
		}
	} else if err := d.checkPartialTransactions(logs); err != nil {
		return err
	}
	if withFeature(importFeature())(d.c.settings) {
		if err := d.c.eventually("promote the restored imports", d.promoteImports); err != nil {
			return err
		}
	}
	return d.onEachLog("write to", logs, d.checkNextOffset)
}

func (d *restoreDrill) onEachLog(
	verb string, logs []*restoredLog, fn func(*actor, *host.Scope, *restoredLog) error,
) error {
	return d.c.eventually(verb+" the restored partitions", func(a *actor, sc *host.Scope) error {
		for ; len(logs) > 0; logs = logs[1:] {
			if err := fn(a, sc, logs[0]); err != nil {
				return fmt.Errorf("%s: %w", logs[0].Partition, err)
			}
		}
		return nil
	})
}

// checkEverythingElse repeats the read-backs of the run, since a restore after a clean stop loses nothing.
func (d *restoreDrill) checkEverythingElse() error {
	logs, err := d.c.readBack()
	if err != nil {
		return err
	}
	if err := sameLogs(d.last.logs, logs, "a restore"); err != nil {
		return err
	}
	if err := d.c.eventually("retry the last batches", d.last.retry); err != nil {
		return err
	}
	if err := d.c.readBackFeatures(); err != nil {
		return err
	}
	return d.checkAllTransactions()
}

// gapAt returns the gap that the restore reported at an offset.
func (d *restoreDrill) gapAt(p check.Partition, offset int64) (node.Gap, bool) {
	for _, g := range d.report.Gaps {
		if g.Topic == p.Topic && g.Partition == p.Index && g.From <= offset && offset < g.To {
			return g, true
		}
	}
	return node.Gap{}, false
}

// readOn reads from log.next to the high watermark.
func (d *restoreDrill) readOn(a *actor, sc *host.Scope, log *restoredLog) error {
	var scanner logScanner
	for {
		from := log.next
		got, err := a.sendFetch(sc, log.Topic, log.Index, from, restoredFetchBytes, 100)
		if err != nil {
			return err
		}
		if got.ErrorCode != 0 {
			return fmt.Errorf("fetch at offset %d: code %d", from, got.ErrorCode)
		}
		if err := scanner.scan(got.RecordBatches, log.add); err != nil {
			d.c.fail(oracleRestore, "fetch from %s at offset %d: %w", log.Partition, from, err)
		}
		if log.next >= got.HighWatermark {
			return nil
		}
		if log.next == from {
			return fmt.Errorf("the fetch at offset %d of %d returned nothing", from, got.HighWatermark)
		}
	}
}

func (log *restoredLog) add(b batch.Batch, records []check.Record) {
	for _, r := range records {
		if r.Offset >= log.next {
			log.values[r.Offset] = r.Value
		}
	}
	if b.Control() {
		log.markers = append(log.markers, check.TxnMarker{Offset: b.BaseOffset(), ProducerID: b.ProducerID()})
	}
	log.next, log.epoch = max(log.next, b.NextOffset()), b.LeaderEpoch()
}

// checkRecords reads a partition from its log start offset, and judges it.
func (d *restoreDrill) checkRecords(a *actor, sc *host.Scope, log *restoredLog) error {
	start, ok := a.listOffset(sc, log.Partition, earliestTime, 0)
	if !ok {
		return errors.New("no log start offset")
	}
	*log = restoredLog{Partition: log.Partition, start: start, next: start, values: map[int64]check.Value{}}
	if err := d.readOn(a, sc, log); err != nil {
		return err
	}
	if err := d.judgeRecords(log); err != nil {
		d.c.fail(oracleRestore, "%w; %+v", err, d.report)
	}
	return nil
}

// ackedIn returns the batches that were acknowledged in a partition. After a crash, the snapshot may have an earlier
// topic of the same name, and then there are none.
func (d *restoreDrill) ackedIn(p check.Partition) []ackedBatch {
	if t, _ := d.snapshot.TopicByName(p.Topic); !d.stopped && t.Streams[p.Index] != d.streams[p] {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.acked), func(b ackedBatch) bool { return b.partition != p })
}

// judgeRecords requires every acknowledged record at its offset. One may be missing if a client had allowed its
// removal, or if it is not restorable after a crash and the restore reported its offset.
func (d *restoreDrill) judgeRecords(log *restoredLog) error {
	for _, b := range d.ackedIn(log.Partition) {
		for i, want := range b.values {
			at := b.offset + int64(i)
			_, reported := d.gapAt(log.Partition, at)
			switch got := log.values[at]; {
			case got == want && reported:
				return fmt.Errorf("%s is at offset %d of %s, which was reported as a gap", want, at, log.Partition)
			case got == want:
				d.c.exercised.Add(WorkRestoredRecords, 1)
			case d.removed.allow(log.Partition, at, want):
			case got != 0 || d.isComplete() || d.isRestorable(log, at, want) || !reported:
				return fmt.Errorf("%s was acknowledged at offset %d of %s (in the bucket: %t), which now has %s; the log "+
					"starts at %d", want, at, log.Partition, d.stored.values[want], got, log.start)
			case d.report.Whole && d.lostNew:
				return fmt.Errorf("%s is missing at offset %d of %s, but the WALs were called whole", want, at, log.Partition)
			}
		}
	}
	t, _ := d.snapshot.TopicByName(log.Topic)
	if int(log.Index) >= len(t.Streams) {
		return fmt.Errorf("the newest snapshot lacks %s", log.Partition)
	}
	saved, _ := d.snapshot.Outline(t.Streams[log.Index])
	for at := log.start; at < saved.LogStart; at++ {
		if v := log.values[at]; v != 0 {
			return fmt.Errorf("%s is back at offset %d of %s, which started at %d", v, at, log.Partition, saved.LogStart)
		}
	}
	return nil
}

// isRestorable reports whether the backup has a record where a restore must take it from. That is any data object, and
// an object WAL up to a cut. A restore may cut a partition only after a gap and with a transaction open, whose abort
// the gap may have held (docs/reference/limits.md). It then ends that transaction with a marker past the cut.
func (d *restoreDrill) isRestorable(log *restoredLog, offset int64, v check.Value) bool {
	cut, warned := d.reportedCut(log.Partition)
	followsGap := slices.ContainsFunc(d.report.Gaps, func(g node.Gap) bool {
		return g.Topic == log.Topic && g.Partition == log.Index && g.From < cut
	})
	wasOpen := slices.ContainsFunc(log.markers, func(m check.TxnMarker) bool { return m.Offset > offset })
	isCutOff := warned && offset >= cut && followsGap && wasOpen
	return d.stored.values[v] && (d.stored.uploaded[v] || !isCutOff)
}

// reportedCut returns the offset at which the restore has warned that it ended a partition.
func (d *restoreDrill) reportedCut(p check.Partition) (offset int64, warned bool) {
	format := fmt.Sprintf("%s-%d is restored only below offset %%d", p.Topic, p.Index)
	for _, warning := range d.report.Warnings {
		if _, err := fmt.Sscanf(warning, format, &offset); err == nil {
			return offset, true
		}
	}
	return 0, false
}

// checkNextOffset writes a record. It must get a new offset and leader epoch, and reach the consumer of log.
func (d *restoreDrill) checkNextOffset(a *actor, sc *host.Scope, log *restoredLog) error {
	v, offset := produceToken(a, sc, log.Partition)
	if offset < 0 {
		return errNotAcknowledged
	}
	for _, b := range d.ackedIn(log.Partition) {
		end := b.offset + int64(len(b.values))
		deletedTopic := log.Topic == adminTopic && d.removed.values[b.values[0]]
		if offset < end && !deletedTopic {
			d.c.fail(oracleRestore, "offset %d of %s was reused: records were acknowledged up to %d", offset, b.partition, end)
		}
	}
	if d.stopped && d.topics[log.Topic].limitsRetention() {
		return nil // the broker may delete what follows the consumer's position
	}
	if err := d.readOn(a, sc, log); err != nil {
		return err
	}
	if log.values[offset] != v {
		d.c.fail(oracleRestore, "%s was acknowledged at offset %d of %s after the restore, but a consumer got %s", v, offset,
			log.Partition, log.values[offset])
	}
	d.checkLeaderEpoch(log)
	return nil
}

// checkLeaderEpoch compares the epoch of the last batch with those that clients had seen. A cluster that crashed may
// have gone on without reaching its bucket, so the rest of the run counts too.
func (d *restoreDrill) checkLeaderEpoch(log *restoredLog) {
	for i := range d.c.history.Ops {
		op := &d.c.history.Ops[i]
		seen := op.Kind == check.ListEnd && op.Partition == log.Partition && (op.Return <= int64(d.at) || !d.report.Clean)
		if seen && op.LeaderEpoch >= log.epoch {
			d.c.fail(oracleRestore, "leader epoch %d of %s was reused: a client had seen %d", log.epoch, log.Partition,
				op.LeaderEpoch)
		}
	}
}

// checkProducerID requires an id above all that the original cluster handed out, before the backup or after it.
func (d *restoreDrill) checkProducerID(a *actor, sc *host.Scope) error {
	x := a.call(sc, &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}, retriesMax)
	if !a.succeeded(x) {
		return fmt.Errorf("code %d", x.code)
	}
	const idempotentBit = 1 << 48 // both kinds of producers share the counter in the other bits
	id := x.resp.(*kmsg.InitProducerIDResponse).ProducerID &^ idempotentBit
	highest := int64(-1)
	for used := range d.c.producerIDs {
		highest = max(highest, used&^idempotentBit)
	}
	if id <= highest {
		d.c.fail(oracleRestore, "producer ids continue at %d, but %d was handed out before", id, highest)
	}
	return nil
}

// checkGroupOffsets reads and judges every offset that a group may have committed in the judged topic.
func (d *restoreDrill) checkGroupOffsets() error {
	if _, restored := d.topics[topicName]; !restored {
		return nil
	}
	commits := map[check.GroupPartition][]*check.Op{}
	var order []check.GroupPartition
	add := func(op *check.Op) {
		if op.Kind != check.Commit || op.Topic != topicName {
			return
		}
		p := check.GroupPartition{Group: op.Group, Partition: op.Partition}
		if commits[p] == nil {
			order = append(order, p)
		}
		commits[p] = append(commits[p], op)
	}
	for i := range d.c.history.Ops {
		add(&d.c.history.Ops[i])
	}
	add(&d.last.commit)
	return d.c.eventually("read the restored offsets", func(a *actor, sc *host.Scope) error {
		for ; len(order) > 0; order = order[1:] {
			p := order[0]
			got, err := a.sendFetchCommitted(sc, p.Group, p.Partition)
			if err != nil {
				a.findCoordinator(sc) // creates the offsets topic, if the snapshot was older
				return err
			}
			if err := d.judgeGroupOffset(commits[p], got); err != nil {
				d.c.fail(oracleRestore, "group %s has offset %d in %s: %w; %+v", p.Group, got, p.Partition, err, d.report)
			}
		}
		return nil
	})
}

// judgeGroupOffset requires an offset that was committed before the backup, and not replaced by a commit that the
// restore must have: after a clean stop any acknowledged one, and after a crash one that is also in the bucket.
func (d *restoreDrill) judgeGroupOffset(commits []*check.Op, got int64) error {
	replacedAfter := int64(-1)
	if got >= 0 {
		i := slices.IndexFunc(commits, func(op *check.Op) bool { return op.Offset == got })
		if i < 0 || commits[i].Outcome == check.Failed || commits[i].Call > int64(d.at) {
			return errors.New("it had not been committed")
		}
		replacedAfter = commits[i].Return
		d.c.exercised.Add(WorkRestoredOffsets, 1)
	}
	// A lost checkpoint takes the commits before it along, since the log was trimmed to it.
	for _, op := range commits {
		if restorable, seen := d.stored.commits[op.Offset]; seen && !restorable && !d.lostNew {
			replacedAfter = max(replacedAfter, op.Return)
		}
	}
	_, hasLog := d.snapshot.TopicByName(offsetsTopic)
	for _, op := range commits {
		kept := op.Outcome == check.OK && op.Return <= d.requiredBy() &&
			(d.isComplete() || hasLog && d.stored.commits[op.Offset])
		if kept && op.Call > replacedAfter {
			return fmt.Errorf("offset %d was committed later", op.Offset)
		}
	}
	return nil
}
