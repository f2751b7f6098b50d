package workload

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/fsck"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim"
)

const (
	oracleRestore  = "online:Restore"
	faultyRestores = 3 // attempts under faults and kills, before one without
)

// restoreDrill restores a copy of the bucket in a world of its own, and compares the result with what clients had
// been told when the copy was taken.
type restoreDrill struct {
	plan    *Plan
	keys    []string
	objects [][]byte
	acked   []ackedBatch
	history *check.History // complete by the time the drill runs

	w      *sim.World
	m      *sim.Machine
	report node.Restored
}

func newRestoreDrill(c *Crowd, ledger *Ledger) *restoreDrill {
	d := &restoreDrill{plan: c.plan, keys: c.w.Objects(), history: &c.history}
	d.acked = slices.DeleteFunc(slices.Clone(ledger.acked), func(b ackedBatch) bool {
		return b.partition.Topic != topicName
	})
	for _, key := range d.keys {
		b, _ := c.w.Object(key)
		d.objects = append(d.objects, b)
	}
	return d
}

// run restores, starts a standalone server, and audits it. stopped says that the cluster had stopped cleanly.
func (d *restoreDrill) run(stopped bool) (err error) {
	const often, rarely = 30_000, 5_000
	seed := stream(d.plan.Seed, "restore world", 0).Uint64() // the run's own seed would repeat its UUIDs
	d.w = sim.New(sim.Config{Seed: seed, Limit: host.Time(time.Hour), Faults: sim.Faults{
		StoreThrottle: often, StoreError: often, StoreAppliedError: often, StoreOwnExists: often, PartialList: often,
		BodyFlipped: often, StoreTruncated: often, DeleteLost: often, WriteError: rarely, SyncError: rarely,
		DirError: rarely, Crash: rarely, TornSector: sim.Always / 2, LostWrites: sim.Always / 2,
	}})
	defer func() { err = errors.Join(err, d.w.Close()) }()
	d.m = d.w.Machine(nodeMachine)
	for i, key := range d.keys {
		d.w.PutObject(key, d.objects[i])
	}
	if err := d.restore(); errors.Is(err, node.ErrNoSnapshot) && !stopped {
		return nil // the store had been unavailable since the first start
	} else if err != nil {
		return blame(oracleRestore, "%w", err)
	}
	if stopped && d.plan.Settings.Cluster == nil && (!d.report.Clean || len(d.report.Gaps) > 0) {
		return blame(oracleRestore, "a clean stop was restored with %+v", d.report)
	}
	if report := d.check(fsck.Options{Crashed: true}); !report.OK() {
		return blame(oracleRestore, "fsck before the first start: %w", report.Err())
	}
	if hasTopic, err := d.serve(stopped); err != nil || !hasTopic && !stopped {
		return err
	}
	return d.audit(stopped)
}

func (d *restoreDrill) config(h host.Host) node.Config {
	return (&run{Crowd: Crowd{w: d.w, settings: &d.plan.Settings}}).config(h)
}

func (d *restoreDrill) restore() (err error) {
	defer d.w.Calm()
	for attempt := 0; ; attempt++ {
		if attempt == faultyRestores {
			d.w.Calm()
		}
		err = d.w.Do(d.m, func(h host.Host, sc *host.Scope) (err error) {
			d.report, err = node.Restore(sc, h, d.config(h), metadata.UUID{})
			return err
		})
		d.m.Kill()
		switch {
		case errors.Is(err, node.ErrNotEmpty): // the last attempt died before it could report
			d.m.Wipe(metaVolume)
		case err == nil || attempt >= faultyRestores:
			return err
		}
	}
}

// serve starts the restored server, has every partition and the group coordinator take a write, and stops it.
func (d *restoreDrill) serve(stopped bool) (hasTopic bool, err error) {
	var n *node.Node
	err = d.w.Do(d.m, func(h host.Host, sc *host.Scope) (err error) {
		n, err = node.Start(sc, h, d.config(h))
		return err
	})
	if err != nil {
		return false, blame(oracleRestore, "the restored server does not start: %w", err)
	}
	n.Metadata().Read(func(s *metadata.State) { _, hasTopic = s.TopicByName(topicName) })
	if !hasTopic {
		return false, nil
	}
	clients := NewCrowd(d.plan)
	clients.w, clients.damaged = d.w, true // the drill does not track when values become durable
	clients.acked = func(op *check.Op) {
		if op.Topic == topicName && slices.ContainsFunc(d.acked, func(b ackedBatch) bool {
			return b.partition.Index == op.Index && b.offset+int64(len(b.values)) > op.Offset
		}) {
			clients.fail(oracleRestore, "offset %d of partition %d was reused", op.Offset, op.Index)
		}
	}
	if err := clients.progress(); err != nil {
		return true, err
	}
	if err := clients.checkRestoredTransactions(d.history, stopped && len(d.report.Gaps) == 0); err != nil {
		return true, err
	}
	return true, d.w.Do(d.m, func(_ host.Host, sc *host.Scope) error { return n.Stop(sc) })
}

func (d *restoreDrill) check(o fsck.Options) *fsck.Report {
	o.Node = diskImage{d.m.Volume(nodeVolume)}
	return fsck.Check(diskImage{d.m.Volume(metaVolume)}, diskImage{d.m.Volume(walVolume)}, bucketImage{d.w}, o)
}

// audit demands a clean fsck, and every acknowledged record at its offset unless the restore reported it as missing.
// A record that had been uploaded must not be missing.
func (d *restoreDrill) audit(stopped bool) error {
	type position struct {
		partition int32
		offset    int64
	}
	found := map[position]check.Value{}
	var reader batchReader
	report := d.check(fsck.Options{Stopped: true, Batch: func(b fsck.Batch) {
		if b.Topic == topicName {
			records, _ := reader.readOne(b.Data) // what it cannot read is not found
			for _, r := range records {
				found[position{b.Partition, r.Offset}] = r.Value
			}
		}
	}})
	if !report.OK() {
		return blame(oracleRestore, "fsck: %w", report.Err())
	}
	uploaded := d.uploadedValues()
	for _, b := range d.acked {
		log := report.Stream(topicName, b.partition.Index)
		for i, want := range b.values {
			at := b.offset + int64(i)
			got, ok := found[position{b.partition.Index, at}]
			excused := log != nil && at < log.LogStart || !stopped && !uploaded[want] && d.reportsMissing(b.partition.Index, at)
			if ok && got != want || !ok && !excused {
				return blame(oracleRestore, "%s was acknowledged at offset %d of partition %d, which now has %s; %+v",
					want, at, b.partition.Index, got, d.report)
			}
		}
	}
	return nil
}

func (d *restoreDrill) reportsMissing(partition int32, offset int64) bool {
	return slices.ContainsFunc(d.report.Gaps, func(g node.Gap) bool {
		return g.Topic == topicName && g.Partition == partition && g.From <= offset && offset < g.To
	})
}

func (d *restoreDrill) uploadedValues() map[check.Value]bool {
	values := map[check.Value]bool{}
	for i, key := range d.keys {
		if _, _, err := metadata.ParseKey(key); err == nil {
			for v := range tokens(d.objects[i]) {
				values[v] = true
			}
		}
	}
	return values
}
