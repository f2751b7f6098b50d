package workload

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// A restore has no direct sign that the newest uploads are lost. A bucket from the middle of a run seldom tests that,
// because its failed uploads and merged objects already make the restore cautious. So this drill builds such a bucket.

const (
	// crashAgainRecords is enough for a broker to upload the states of its idle partitions, and then trim its WAL.
	crashAgainRecords = 80
	crashAgainPause   = 50 * time.Millisecond
)

// crashAgain follows the restore of a standalone server with an object WAL after a clean stop. That server takes more
// records and crashes, the store loses the newest uploads, and the bucket is restored once more.
func (d *restoreDrill) crashAgain() error {
	if !d.stopped || d.roles != nil || !d.c.settings.Node.ObjectWAL || d.c.zonal != nil {
		return nil
	}
	w := d.c.w
	next := &restoreDrill{
		bucketCopy: &bucketCopy{streams: d.streams}, c: d.c, seed: d.seed + 1, original: w, topics: d.topics,
		delayed: map[check.Value]bool{}, uploadsOnly: true,
	}
	logs := []*restoredLog{{Partition: check.Partition{Topic: Topic}}}
	w.Machine(nodeMachine).Kill()
	if err := next.start(); err != nil {
		return err
	}
	if err := next.onEachLog("fill", logs, next.writeSlowly); err != nil {
		return err
	}
	next.at = w.Now()
	next.objects = copyBucket(w)
	if !next.loseUnnoticeably() {
		return nil // a snapshot has overtaken the uploads
	}
	return next.restoreLogs(logs)
}

func (d *restoreDrill) writeSlowly(a *actor, sc *host.Scope, log *restoredLog) error {
	for len(d.acked) < crashAgainRecords {
		if err := a.h.Sleep(sc, crashAgainPause); err != nil {
			return err
		}
		v, offset := produceToken(a, sc, log.Partition)
		if offset < 0 {
			return errNotAcknowledged
		}
		d.acked = append(d.acked, ackedBatch{partition: log.Partition, offset: offset, values: []check.Value{v}})
	}
	return nil
}

// restoreLogs is run for a backup that knows only the records of some logs.
func (d *restoreDrill) restoreLogs(logs []*restoredLog) (err error) {
	d.snapshot = newestSnapshot(d.objects)
	d.stored = d.scan(d.snapshot, d.c.topicID)
	leave := d.enter()
	defer func() { err = cmp.Or(err, leave()) }()
	for _, step := range []func() error{d.restore, d.start} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := d.onEachLog("read", logs, d.checkRecords); err != nil {
		return err
	}
	return d.onEachLog("write to", logs, d.checkNextOffset)
}

var errNotAcknowledged = errors.New("the record was not acknowledged")

// produceToken writes one record with a key of its own. The offset is negative if that has failed.
func produceToken(a *actor, sc *host.Scope, p check.Partition) (v check.Value, offset int64) {
	v = a.nextValue()
	token := appendToken(nil, v, 0)
	record := batch.Record{Key: token, Value: token, Timestamp: a.h.Wall().UnixMilli()}
	return v, a.produceOnce(sc, p, []check.Value{v}, []batch.Record{record})
}
