package workload

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

// From restore_at_ns on, an operator runs weir backup a few times under the run's faults, and interrupts some of those
// runs. The target is then restored in a world of its own. The specification judges the restored cluster as one read
// that was requested when the last complete backup began, and answered when the operator stopped. It has no excuse: no
// acknowledged record may be missing, no transaction partial, and no record present without those acknowledged before.

// WorkBackupRestores counts the backups that were restored and judged.
const WorkBackupRestores = "restores of a backup"

const (
	oracleBackup  = "online:Backup"
	backupMachine = "backup"
	backupID      = 103
	// backupPatience is far more than the faults of a run last, so only a backup that cannot end uses it up.
	backupPatience = 20 * time.Minute
)

// backupOperator runs the backups of one run, in one task.
type backupOperator struct {
	m      *Mistakes
	rng    *rand.Rand
	h      host.Host
	target *backupTarget
	begun  []*backup.Backup
	judged *bucketCopy // nil until the operator has stopped
}

func (m *Mistakes) startBackups() {
	if m.c.settings.corruptsOnlyCopy() { // weir backup rightly refuses a cluster that has lost records
		return
	}
	o := &backupOperator{m: m, rng: stream(m.c.plan.Seed, "backup", 0)}
	m.c.backups = o
	m.c.w.Machine(backupMachine).Boot(func(h host.Host, sc *host.Scope) {
		o.h = h
		o.target = &backupTarget{h: h, rng: o.rng, objects: map[string][]byte{}}
		if err := o.run(sc); err != nil && sc.Err() == nil {
			m.c.fail(oracleBackup, "%w", err)
		}
	})
}

// awaitBackups waits until the operator has stopped, and so holds no object.
func (c *Crowd) awaitBackups() error {
	if c.backups == nil {
		return nil
	}
	o := c.backups
	if err := c.w.Run(func() bool { return o.judged != nil }); err != nil {
		return err
	}
	// A request that the faults have held up may have begun a hold again after its release.
	return c.w.Do(c.w.Machine(backupMachine), func(h host.Host, sc *host.Scope) error {
		err := h.Sleep(sc, retryTransit)
		for _, b := range o.begun {
			err = cmp.Or(err, o.release(sc, b))
		}
		return err
	})
}

// restoreTarget restores what the operator's backups have left in the target.
func (m *Mistakes) restoreTarget() error {
	if m.c.backups == nil {
		return nil
	}
	return newRestoreDrill(m.c, m.c.backups.judged, m.last, stream(m.c.plan.Seed, "restore", 1)).run()
}

func (o *backupOperator) run(sc *host.Scope) error {
	var begun *bucketCopy
	for range pick(o.rng, 1, 1, 2, 3) {
		if err := o.interruptSometimes(sc); err != nil {
			return err
		}
		begun = o.m.copyRunningBucket()
		if err := o.backUp(sc, backupPatience); err != nil {
			return err
		}
		if err := o.h.Sleep(sc, between(o.rng, time.Millisecond, time.Second)); err != nil {
			return err
		}
	}
	if err := o.interruptSometimes(sc); err != nil {
		return err
	}
	// What was acknowledged at the beginning is required, unless a client has allowed its removal by the end.
	b := o.m.copyRunningBucket()
	b.begun = begun.at
	b.acked = begun.acked
	b.streams = begun.streams
	b.objects = maps.Clone(o.target.objects)
	b.messages = slices.DeleteFunc(b.messages, func(m StoredMessage) bool {
		return !slices.ContainsFunc(begun.messages, func(before StoredMessage) bool { return before.Value == m.Value })
	})
	o.judged = b
	return nil
}

func (o *backupOperator) interruptSometimes(sc *host.Scope) error {
	if o.rng.IntN(3) > 0 {
		return nil
	}
	err := o.backUp(sc, between(o.rng, time.Millisecond, time.Second))
	if errors.Is(err, host.ErrTimeout) {
		return nil
	}
	return err
}

// backUp runs the command until it succeeds or the time is up. It may fail only because a store or the cluster has
// been unavailable for minutes.
func (o *backupOperator) backUp(sc *host.Scope, limit time.Duration) error {
	limited, cancel := sc.Child(o.h.Now().Add(limit))
	defer cancel()
	for {
		source := o.m.servers[0].Config(o.h).Store
		b := backup.New(backup.Config{Host: o.h, Ask: o.ask, Source: source, Target: o.target})
		o.begun = append(o.begun, b)
		_, err := b.Take(limited)
		interrupted := limited.Err()
		if err := o.release(sc, b); err != nil {
			return err
		}
		switch {
		case err == nil:
			return nil
		case interrupted != nil:
			return fmt.Errorf("no backup has ended in %s: %w: %w", limit, interrupted, err)
		case !errors.Is(err, objectstore.ErrGaveUp) && !errors.Is(err, objectstore.ErrDenied):
			return fmt.Errorf("a backup has failed: %w", err)
		}
		if err := o.h.Sleep(sc, time.Second); err != nil {
			return err
		}
	}
}

// release insists, because the run does not last until a hold expires.
func (o *backupOperator) release(sc *host.Scope, b *backup.Backup) error {
	for until := o.h.Now().Add(backupPatience); ; {
		err := b.Release(sc)
		if err == nil {
			return nil
		}
		if o.h.Now() > until {
			return fmt.Errorf("a backup cannot release its hold: %w", err)
		}
		if err := o.h.Sleep(sc, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func (o *backupOperator) ask(sc *host.Scope, r manage.Request) (manage.BackupStep, error) {
	a := o.m.c.newActor(o.h, backupID)
	defer a.wire.drop()
	a.wire.timeout = patientTimeout
	return askManager[manage.BackupStep](sc, a, r)
}

// askManager sends a request of weir's own commands.
func askManager[T any](sc *host.Scope, a *actor, r manage.Request) (none T, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(manage.Tag, r.Encode())
	resp, err := a.wire.do(sc, req)
	if err != nil {
		return none, err
	}
	var body []byte
	resp.(*kmsg.DescribeClusterResponse).UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == manage.Tag {
			body = value
		}
	})
	return manage.DecodeResponse[T](body)
}

// isBackup reports whether the objects are the target of weir backup, and not a copy of the bucket.
func (b *bucketCopy) isBackup() bool { return b.begun != 0 }

// newestBackup returns the state of the newest backup among the objects, or nil.
func newestBackup(objects map[string][]byte) *metadata.State {
	keys := matchingKeys(objects, func(key string, _ []byte) bool { return strings.HasPrefix(key, "backups/") })
	if len(keys) == 0 {
		return nil
	}
	s, _ := metadata.Restore(objects[keys[len(keys)-1]])
	return s
}

// judgeBackup applies the rules that hold only for a backup to the restored logs.
func (d *restoreDrill) judgeBackup(logs []*restoredLog) error {
	if len(d.report.Transactions.Partial)+len(d.report.Warnings) > 0 {
		return blame(oracleBackup, "a backup was restored with %+v", d.report)
	}
	restored := map[check.Partition]*restoredLog{}
	for _, log := range logs {
		restored[log.Partition] = log
	}
	for _, b := range d.acked {
		if len(b.values) == 0 {
			continue
		}
		required := isCataloged(b.partition.Topic) && !d.removed.allow(b.partition, b.offset, b.values[0])
		if required && restored[b.partition] == nil {
			return blame(oracleBackup, "%s was acknowledged in %s, which the backup lacks", b.values[0], b.partition)
		}
	}
	var moment spec.Moment
	for i := range d.c.history.Ops {
		op := &d.c.history.Ops[i]
		log := restored[op.Partition]
		acknowledged := op.Kind == check.Produce && op.Outcome == check.OK && op.Offset != UnknownOffset
		if !acknowledged || len(op.Values) == 0 || log == nil {
			continue
		}
		if log.values[op.Offset] == op.Values[0] {
			moment.Has(spec.Value(op.Values[0]), op.Call)
		} else if !d.removed.allow(op.Partition, op.Offset, op.Values[0]) {
			moment.Lacks(spec.Value(op.Values[0]), op.Return)
		}
	}
	if v := moment.Between(int64(d.begun), int64(d.at)); v != nil {
		return blame(oracleBackup, "%v", v)
	}
	return nil
}
