package backup

import (
	"encoding/hex"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// patience is how long a backup waits for a cluster that cannot be cut or flushed, as during a failover.
	patience   = 5 * time.Minute
	renewEvery = manage.BackupHoldTimeout / 5
	// storeCall bounds a call to either store with its retries.
	storeCall = 2 * time.Minute
)

// Config says what to back up, and where to.
type Config struct {
	Host host.Host
	// Ask sends a request to any broker of the cluster. Several tasks may call it at once.
	Ask func(*host.Scope, manage.Request) (manage.BackupStep, error)
	// Source is the cluster's object store. Neither store needs to retry.
	Source, Target objectstore.Store
	// Reread checks the content of the objects that an earlier backup has confirmed, and not only their sizes.
	Reread   bool
	Progress *Progress // may be nil
}

// Result describes a backup that is complete.
type Result struct {
	Cluster            uuid.UUID
	Time               time.Time // when the command began; the backup has everything that was acknowledged before
	Topics, Partitions int
	Objects, Bytes     int64 // in the backup
	CopiedBytes        int64
	// PruneErr is why older backups, or objects that only those needed, are still in the target.
	PruneErr error
}

// Backup is one run of weir backup.
type Backup struct {
	cfg            Config
	name           string
	source, target bucket.Bucket
}

// New returns a backup that has not begun.
func New(cfg Config) *Backup {
	if cfg.Progress == nil {
		cfg.Progress = &Progress{}
	}
	var name [12]byte
	cfg.Host.Secret(name[:])
	return &Backup{
		cfg: cfg, name: hex.EncodeToString(name[:]),
		source: withRetries(cfg.Host, cfg.Source), target: withRetries(cfg.Host, cfg.Target),
	}
}

func withRetries(h host.Host, store objectstore.Store) bucket.Bucket {
	return bucket.Bucket{Host: h, Store: bucket.WithRetry(h, store, objectstore.Policy{Total: storeCall})}
}

// Take copies the cluster. Call Release afterwards, whatever the outcome. After an error, the earlier backups are as
// they were, and the next one does not copy again what this one has copied.
func (b *Backup) Take(sc *host.Scope) (Result, error) {
	began := b.cfg.Host.Wall()
	err := b.patiently(sc, func() error {
		step, err := b.ask(sc, manage.HoldForBackup)
		b.source.Cluster = step.Cluster
		b.target.Cluster = step.Cluster
		return err
	})
	if err != nil {
		return Result{}, err
	}
	renewals := host.NewGroup(b.cfg.Host, sc)
	renewals.Go("backup.renew", b.renew)
	defer func() {
		renewals.Cancel()
		_ = renewals.Wait() // a renewal that came after Release would begin a new hold
	}()
	if err := b.checkStores(sc); err != nil {
		return Result{}, err
	}
	cut, state, err := b.capture(sc)
	if err != nil {
		return Result{}, err
	}
	return b.store(sc, cut, state, began)
}

// Release ends the hold on the cluster's objects. If it fails, the hold expires.
func (b *Backup) Release(sc *host.Scope) error {
	_, err := b.ask(sc, manage.EndBackup)
	return err
}

func (b *Backup) ask(sc *host.Scope, op manage.Op) (manage.BackupStep, error) {
	step, err := b.cfg.Ask(sc, manage.Request{Op: op, Name: b.name})
	if err == nil && b.source.Cluster != uuid.Nil() && step.Cluster != b.source.Cluster {
		err = manage.Errorf(manage.Invalid, "the brokers belong to different clusters; check --broker")
	}
	return step, err
}

// renew ignores failures: if the hold expires and an object goes, the copy of that object fails.
func (b *Backup) renew(sc *host.Scope) error {
	for b.cfg.Host.Sleep(sc, renewEvery) == nil {
		_, _ = b.ask(sc, manage.HoldForBackup)
	}
	return nil
}

// patiently repeats attempt until it succeeds, a broker refuses it for good, or patience has run out.
func (b *Backup) patiently(sc *host.Scope, attempt func() error) error {
	h := b.cfg.Host
	until := h.Now().Add(patience)
	retry := backoff.Exponential{Min: 100 * time.Millisecond, Max: 5 * time.Second}
	defer b.cfg.Progress.Waiting.Store(nil)
	for {
		err := attempt()
		refusal, refused := errors.AsType[*manage.Error](err)
		if err == nil || sc.Err() != nil || refused && refusal.Code != manage.Unavailable {
			return err
		}
		if h.Now() >= until {
			return fmt.Errorf("gave up after %s: %w", patience, err)
		}
		b.cfg.Progress.Waiting.Store(new(err.Error()))
		if err := retry.Wait(sc, h); err != nil {
			return err
		}
	}
}

// checkStores runs before the cut, so that a wrong flag costs the cluster nothing.
func (b *Backup) checkStores(sc *host.Scope) error {
	id := metadata.KafkaID(b.source.Cluster)
	_, err := b.source.Marker(sc)
	if errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("%s is not the object store of cluster %s; name the server's store with its --config, "+
			"--objstore-config or --data", b.source.Store.Name(), id)
	} else if err != nil && !bucket.Unusable(err) {
		return err
	}
	// Pruning such a target would delete the objects of a cluster.
	_, err = b.target.Marker(sc)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	} else if err != nil && !bucket.Unusable(err) {
		return err
	}
	return fmt.Errorf("%s is the object store of cluster %s or of a copy of it; back up to another place",
		b.target.Store.Name(), id)
}

// capture returns the metadata of a cut, and the state of the backup that is made from it.
func (b *Backup) capture(sc *host.Scope) (cut, state *metadata.State, _ error) {
	var ends []manage.RangeEnd
	err := b.patiently(sc, func() (err error) {
		if cut == nil {
			cut, ends, err = b.snapshot(sc, manage.CutForBackup)
			if err != nil {
				return err
			}
		}
		a := newAssembly(b.source, cut, ends)
		later := cut
		if a.awaitsUploads(later) {
			later, _, err = b.snapshot(sc, manage.FlushForBackup)
			if err != nil {
				return err
			}
		}
		if a.awaitsUploads(later) {
			return errors.New("a WAL has not been uploaded yet")
		}
		state, err = a.build(sc, later)
		if err != nil {
			cut = nil // records of this cut were never durable, or were deleted before their upload
		}
		return err
	})
	return cut, state, err
}

func (b *Backup) snapshot(sc *host.Scope, op manage.Op) (*metadata.State, []manage.RangeEnd, error) {
	step, err := b.ask(sc, op)
	if err != nil {
		return nil, nil, err
	}
	state, err := readState(sc, b.source, step.Snapshot)
	if errors.Is(err, metadata.ErrNewer) {
		err = manage.Errorf(manage.Invalid, "%v; use the cluster's release of weir", err)
	}
	return state, step.Ends, err
}

// store copies the objects of state, then stores state itself, and then prunes the target.
func (b *Backup) store(sc *host.Scope, cut, state *metadata.State, began time.Time) (Result, error) {
	own := entryOf(state, began)
	earlier, err := listEntries(sc, b.target, own)
	if err != nil {
		return Result{}, err
	}
	previous, confirmed, err := newestIntact(sc, b.target, earlier)
	if err != nil {
		return Result{}, err
	}
	c := &copier{from: b.source, to: b.target, state: state, progress: b.cfg.Progress}
	c.confirmed = confirmed
	c.reread = b.cfg.Reread
	if err := c.run(sc); err != nil {
		return Result{}, err
	}
	// A later backup that has ended meanwhile may have pruned objects of this one.
	if _, err := listEntries(sc, b.target, own); err != nil {
		return Result{}, err
	}
	if err := putConfirmed(sc, b.target, own.key(b.target.Cluster), objectstore.BytesBody(state.Snapshot())); err != nil {
		return Result{}, err
	}
	p := b.cfg.Progress
	r := Result{
		Cluster: b.source.Cluster, Time: began, Objects: p.Objects.Load(), Bytes: p.Bytes.Load(),
		CopiedBytes: p.CopiedBytes.Load(), Partitions: metadata.LivePartitions(state),
	}
	for _, t := range state.Topics() {
		if !t.Deleting {
			r.Topics++
		}
	}
	r.PruneErr = c.prune(sc, cut, earlier, previous)
	return r, nil
}
