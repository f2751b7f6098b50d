package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	oracleCompaction = "liveness:Compaction"
	// compactionTakes allows for a backoff that has doubled with every failure during the faults.
	compactionTakes = 3 * settleTime
)

// fetch reads at read_committed from an offset, or from the log start offset if that is higher. It also returns the
// high watermark.
func (k *keyedRun) fetch(
	a *actor, sc *host.Scope, partition int32, from int64, maxBytes int32,
) (read check.KeyedRead, end int64, ok bool) {
	p := keyedPartition(partition)
	fetched, ok := a.fetchAtReadCommitted(sc, p, from, maxBytes, 0, k.checkContent)
	if ok {
		k.checkLastRecord(&fetched)
	}
	clocks := k.c.brokerClockError(0)
	return check.KeyedRead{
		Partition: p, Call: fetched.Call, Return: fetched.Return, From: fetched.From, To: fetched.To,
		Records: fetched.Records, LogStart: fetched.logStart,
		ClockError: int64(clocks.Ahead + clocks.Behind + time.Millisecond),
	}, fetched.HighWatermark, ok
}

// checkLastRecord requires that compaction has not removed the record at the end of the log.
func (k *keyedRun) checkLastRecord(read *committedFetch) {
	last, n := read.HighWatermark-1, len(read.Records)
	if read.To <= last || len(read.batches) == 0 || n > 0 && read.Records[n-1].Offset == last {
		return
	}
	if k.c.history.MayBeStale(read.Call, read.Return) || k.lost(read.Partition, last) {
		return
	}
	for _, w := range k.history.Writes {
		if w.Partition == read.Partition && w.Offset >= 0 && w.Offset+int64(len(w.Records))-1 == last {
			k.c.fail(oracleAnswer, "%s ends at offset %d, whose record has been removed", read.Partition, last)
		}
	}
}

func (k *keyedRun) lost(p check.Partition, offset int64) bool {
	return k.c.lostOffsets != nil && k.c.lostOffsets(p, offset)
}

// checkContent requires that compaction has changed nothing of a record.
func (k *keyedRun) checkContent(b batch.Batch, rec *kmsg.Record) {
	want, known := k.sent[tokenOf(rec)]
	got := sentRecord{check.KeyedRecord{Key: string(rec.Key), Value: want.Value, Tombstone: rec.Value == nil},
		b.BaseTimestamp() + rec.TimestampDelta64, len(rec.Value)}
	if known && got != want {
		k.c.fail(oracleAnswer, "the batch at offset %d has %+v, which was produced as %+v", b.BaseOffset(), got, want)
	}
}

// scan reads a whole partition. It fails while a transaction is open there.
func (k *keyedRun) scan(a *actor, sc *host.Scope, partition int32) (reads []check.KeyedRead, err error) {
	a.wire.leaderRetries = 1
	for at := int64(0); ; {
		read, end, ok := k.fetch(a, sc, partition, at, readBackBytes)
		if !ok || read.To == read.From && read.To < end {
			return nil, fmt.Errorf("the fetch at offset %d failed or returned nothing below offset %d", at, end)
		}
		read.Last = read.To >= end
		reads = append(reads, read)
		if read.Last {
			return reads, nil
		}
		at = read.To
	}
}

// settle requires that everything which compaction and retention may remove soon leaves.
func (k *keyedRun) settle() error {
	if k.history == nil {
		return nil
	}
	if err := k.writeSteadily(); err != nil {
		return err
	}
	deadline := k.c.w.Now() + compactionTakes
	for partition, attempt := int32(0), 0; partition < keyedPartitions; attempt++ {
		var left string
		err := k.c.eventually("read "+keyedTopic, func(a *actor, sc *host.Scope) error {
			// A request to turn compaction off can still be on its way.
			if k.toggled && attempt%30 == 0 && !k.setCompaction(a, sc, true) {
				return errors.New("cleanup.policy was not altered")
			}
			reads, err := k.scan(a, sc, partition)
			k.history.Reads = append(k.history.Reads, reads...)
			left = k.leftOver(reads)
			return err
		})
		switch {
		case err != nil:
			return err
		case left == "":
			partition++
			continue
		case k.c.w.Now() > deadline:
			return blame(oracleCompaction, "%v after healing, %s", compactionTakes.Sub(0), left)
		}
		if err := k.c.w.RunUntil(k.c.w.Now().Add(time.Second / 2)); err != nil {
			return err
		}
	}
	return nil
}

// writeSteadily writes and reads one partition for longer than delete.retention.ms. Writers that faults have held up
// catch up in one burst, and tombstones of one age would never show a young one that expires with an old one.
func (k *keyedRun) writeSteadily() error {
	const cleaningsTake = 2 * time.Second
	if k.deleteRetention <= cleaningsTake || k.deleteRetention > time.Minute {
		return nil
	}
	return k.c.eventually("write to "+keyedTopic, func(a *actor, sc *host.Scope) error {
		for until := k.c.w.Now().Add(k.deleteRetention + cleaningsTake); k.c.w.Now() < until; {
			k.write(a, sc, &Op{Pick: uint64(len(k.history.Writes)), Batches: []Batch{{Records: make([]int, 8)}}})
			reads, err := k.scan(a, sc, 0)
			for _, read := range reads {
				read.Last = false // more records follow
				k.history.Reads = append(k.history.Reads, read)
			}
			if err != nil {
				return err
			}
			if err := a.h.Sleep(sc, time.Second); err != nil {
				return err
			}
		}
		return nil
	})
}

// leftOver describes a record of a scan that should soon be removed, or returns "".
func (k *keyedRun) leftOver(reads []check.KeyedRead) string {
	const waitedFor = 3 * time.Second // longer limits would cost too much simulated time
	seen := map[string]bool{}
	for _, read := range reads {
		for _, got := range read.Records {
			sent, why := k.sent[got.Value], ""
			endsLog := read.Last && got.Offset == read.To-1 || k.lost(read.Partition, got.Offset+1)
			switch {
			case seen[sent.Key]:
				why = "has the key of an earlier one"
			case sent.Tombstone && k.deleteRetention < waitedFor && !endsLog:
				why = "is an expired tombstone"
			case k.deletes && k.retention > 0 && k.retention <= waitedFor:
				why = "has expired"
			}
			if why != "" {
				return fmt.Sprintf("the record at offset %d of %s %s", got.Offset, read.Partition, why)
			}
			seen[sent.Key] = true
		}
	}
	return ""
}

func (k *keyedRun) readBack() error {
	if k.history == nil {
		return nil
	}
	for partition := range int32(keyedPartitions) {
		err := k.c.eventually("read "+keyedTopic, func(a *actor, sc *host.Scope) error {
			reads, err := k.scan(a, sc, partition)
			for _, read := range reads {
				read.Final = true
				k.history.Reads = append(k.history.Reads, read)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
