package restore

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
	"github.com/weirmq/weir/wal/zonal"
)

const (
	// skippedEpochs is how far the restore's broker epoch jumps past the highest one in the bucket. The lost cluster may
	// have issued further epochs to brokers that registered and never reached the store.
	skippedEpochs = 1000
	saveTimeout   = 2 * time.Minute
)

// ErrNoSnapshot is returned when the bucket has nothing to restore from.
var ErrNoSnapshot = errors.New("no metadata snapshot to restore from")

// Result is a rebuilt state and how it came about.
type Result struct {
	State    *metadata.State
	Snapshot string   // the key of the snapshot that the restore started from
	Clean    bool     // every broker had stopped by the time of the snapshot, and none started later
	Objects  int      // how many data objects were read that the snapshot does not refer to
	Warnings []string // for the operator
	Whole    bool     // after an unclean stop, the object WALs had every acknowledged record that was not uploaded
	Transactions
	// BackupTime is when the backup was taken that the restore started from, if it did. The caller of RunBackup sets it.
	BackupTime time.Time
}

// run is one restore, in the task that calls Run. Its steps have a fixed order (rule 51). It claims a broker epoch
// before it lists the bucket, so that a cluster that is still running stops and old data directories are refused. It
// stores the rebuilt state before returning it, so that a second restore cannot hand out the same epochs and offsets
// again.
type run struct {
	bucket.Bucket
	Result
	base  *metadata.State  // the snapshot
	found metadata.Salvage // what the bucket holds besides the snapshot; the steps fill it in
	// ranEpoch is the highest epoch with which a broker is known to have run.
	ranEpoch int64
	// abandoned has the epochs of earlier restores that failed before they stored their snapshot.
	abandoned map[int64]bool
	listing   listing
	ofBackup  bool // base is a backup (rule 124), which needs neither WALs nor later objects
	damaged   bool // a snapshot, an object or a part of a WAL is missing or corrupt
	end       EndFunc
	wals      []*objectwal.Log          // the object WALs that were read; Run closes them
	pending   map[rangeID]*pendingRange // what those WALs hold of each range

	walStores *bucket.WALStores
	sources   map[uuid.UUID]objectstore.Store // the stores to read WALs from, by WAL store id; zero is the data store

	zonal  map[uuid.UUID][]*zonal.Store // by WAL
	oldest map[uuid.UUID][]wal.Found    // by WAL, its oldestEntries
}

// Run restores the cluster of stores.Data for the node with the given disk. From then on earlier data directories are
// refused.
func Run(sc *host.Scope, stores *bucket.WALStores, disk uuid.UUID, end EndFunc) (Result, error) {
	r := newRun(stores.Data, disk, end)
	r.walStores = stores
	return r.finish(sc, r.load, r.findWALStores, r.findZonalStores, r.fence, r.warnIfRepeated, r.salvage, r.findEnds)
}

// RunBackup is Run for the state of a backup whose objects have been copied to b. The original cluster may have gone
// on, so offsets and epochs jump as after a crash.
func RunBackup(sc *host.Scope, b bucket.Bucket, backup *metadata.State, disk uuid.UUID, end EndFunc) (Result, error) {
	r := newRun(b, disk, end)
	r.base = backup
	r.ofBackup = true
	return r.finish(sc, r.fence, r.salvage)
}

func newRun(b bucket.Bucket, disk uuid.UUID, end EndFunc) *run {
	r := &run{
		Bucket: b, found: metadata.Salvage{Disk: disk}, end: end,
		abandoned: map[int64]bool{}, pending: map[rangeID]*pendingRange{},
	}
	b.Host.Secret(r.found.Nonce[:])
	r.found.Nonce = metadata.VerifiedNonce(b.Cluster, r.found.Nonce)
	return r
}

// finish takes the steps that find out what there is, and then rebuilds the metadata and stores it.
func (r *run) finish(sc *host.Scope, steps ...func(*host.Scope) error) (_ Result, err error) {
	defer func() {
		for _, log := range r.wals {
			err = errors.Join(err, log.Close(sc))
		}
	}()
	for _, step := range steps {
		if err := step(sc); err != nil {
			return Result{}, err
		}
	}
	r.Whole = !r.Clean && !r.ofBackup && r.walsAreWhole()
	r.found.Whole, r.found.Epoch = r.Whole, max(r.found.Epoch, r.ranEpoch)+skippedEpochs
	// The claim comes before the objects that end transactions, whose keys have its epoch.
	for _, step := range []func(*host.Scope) error{r.rebuild, r.claim, r.endTransactions} {
		if err := step(sc); err != nil {
			return Result{}, err
		}
	}
	r.logLosses()
	return r.Result, r.Save(sc, r.State, saveTimeout)
}

// logLosses logs what may be missing. Once the snapshot is stored, a repeated restore starts from it and cannot find
// these losses again, so the operator would never learn of them if this restore failed before it returned.
func (r *run) logLosses() {
	log := r.Host.Log()
	if !r.Clean && !r.ofBackup {
		log.Warn("the cluster did not stop cleanly, so its last changes may be missing", "object_wals_whole", r.Whole)
	}
	for _, warning := range r.Warnings {
		log.Warn("the restore may be incomplete", "reason", warning)
	}
	if r.Committed+r.Aborted > 0 {
		log.Info("the restore ended unfinished transactions", "committed", r.Committed, "aborted", r.Aborted)
	}
	for _, p := range r.Partial {
		log.Warn("committed transactions may be partial", "transactional_id", p.TransactionalID,
			"producer", p.ProducerID, "count", p.Count, "partitions", p.Partitions)
	}
}

// warnIfRepeated warns if an earlier restore stored the snapshot, and no broker has run since. Such a snapshot looks
// like that of a clean stop, so without the warning this restore would report that nothing is missing.
func (r *run) warnIfRepeated(sc *host.Scope) error {
	if r.ranEpoch != 0 {
		return nil
	}
	claim, err := r.Claim(sc, r.base.Progress().Epoch)
	if err != nil && !bucket.Unusable(err) {
		return err
	}
	if claim.Restore {
		// The bucket is not damaged, so this does not use warnf.
		r.Warnings = append(r.Warnings, "an earlier restore stored this snapshot; only that restore's output says "+
			"whether the cluster had stopped cleanly, and has all the warnings")
		r.repeatCutWarnings()
	}
	return nil
}

func (r *run) rebuild(*host.Scope) (err error) {
	if r.State, err = r.base.Rebuild(r.found); err != nil {
		return fmt.Errorf("rebuild the metadata from %s: %w", r.Result.Snapshot, err)
	}
	return nil
}

// warnf warns of something that the bucket should have and does not. It also sets r.damaged.
func (r *run) warnf(format string, args ...any) {
	r.Warnings, r.damaged = append(r.Warnings, fmt.Sprintf(format, args...)), true
}

// load reads the cluster's marker, which records how far the cluster had got, and the newest intact snapshot. It sets
// Clean provisionally, if it skipped no newer snapshot; findEnds checks the other conditions.
func (r *run) load(sc *host.Scope) error {
	marker, err := r.Marker(sc)
	if err != nil && !bucket.Unusable(err) {
		return err
	}
	r.found.Progress = marker.Progress
	ids, _, err := r.Snapshots(sc)
	if err != nil {
		return err
	}
	// The listing may lag behind the marker. Index 0 means that the marker names no snapshot.
	if marker.Snapshot.Index != 0 && !slices.Contains(ids, marker.Snapshot) {
		ids = append(ids, marker.Snapshot)
		slices.SortFunc(ids, bucket.SnapshotID.Compare)
	}
	for _, id := range slices.Backward(ids) {
		if r.base, err = r.Bucket.Snapshot(sc, id); !bucket.Unusable(err) {
			r.Result.Snapshot, r.Clean = r.SnapshotKey(id), len(r.Warnings) == 0
			return err
		}
		r.warnf("skipped a snapshot: %v", err)
	}
	return errors.Join(fmt.Errorf("%w: %s has no intact snapshot of cluster %s; check --objstore-config and --cluster-id",
		ErrNoSnapshot, r.Store.Name(), metadata.KafkaID(r.Cluster)), err)
}

// fence claims the first free broker epoch, which also stops a cluster that is still running. From the claims that are
// newer than the snapshot, it learns which epochs brokers have run with and which belong to failed restores.
func (r *run) fence(sc *host.Scope) error {
	r.found.Epoch = r.base.Progress().Epoch
	epochs, err := r.ClaimsAfter(sc, r.found.Epoch)
	if err != nil {
		return err
	}
	for _, epoch := range epochs {
		c, err := r.Claim(sc, epoch)
		if err != nil && !bucket.Unusable(err) {
			return err
		}
		r.found.Epoch = epoch
		if c.Restore {
			r.abandoned[epoch] = true
		} else {
			r.ranEpoch = epoch
			clear(r.abandoned) // a broker ran after those restores, so their objects may be in use
		}
	}
	r.found.Epoch = max(r.found.Epoch, r.found.Progress.Epoch) + 1
	return r.claim(sc)
}

// claim reserves r.found.Epoch for this restore with a conditional write.
func (r *run) claim(sc *host.Scope) error {
	err := r.PutClaim(sc, r.found.Epoch, bucket.Claim{Nonce: r.found.Nonce.String(), Restore: true})
	if errors.Is(err, bucket.ErrStale) {
		return fmt.Errorf("a broker or another restore claimed epoch %d meanwhile; stop it and run weir restore again",
			r.found.Epoch)
	}
	return err
}

// findEnds decides whether the cluster had stopped cleanly by the time of the snapshot, and if so where its streams
// end. That takes a stop record from every live broker, and no sign in the bucket that the cluster went on afterwards.
func (r *run) findEnds(sc *host.Scope) error {
	s := r.base
	index, _ := s.Index()
	r.Clean = r.Clean && r.ranEpoch <= s.Progress().Epoch
	// The metadata records a snapshot only after it is stored, so the marker's Backup may be ahead of the snapshot without
	// any other change.
	reported := r.found.Progress
	reported.Backup = 0
	r.Clean = r.Clean && !s.Behind(reported)
	stops := map[int32]bucket.Stop{}
	for _, b := range s.Brokers() {
		if b.Deregistered { // a fenced broker may have a record: sessions can expire while the controllers stop
			continue
		}
		stop, err := r.Stop(sc, b.Epoch)
		if err != nil && !bucket.Unusable(err) {
			return err
		}
		if err == nil && stop.Index <= index { // the snapshot has every change of topics or owners that the broker saw
			stops[b.ID] = stop
		} else if b.Live {
			r.Clean = false
		}
	}
	if !r.Clean {
		return nil
	}
	r.found.Ends = map[uint64]int64{}
	for _, t := range s.StoredTopics() {
		for _, id := range t.Streams {
			p, _ := s.PartitionOf(id)
			w, _ := s.WAL(p.WAL)
			stop, stopped := stops[w.Broker]
			end, opened := stop.Ends[id]
			switch {
			case p.End != metadata.Open:
				r.found.Ends[id] = p.End
			case opened:
				r.found.Ends[id] = end
			case stopped && p.Owned && !p.Holed: // assigned to a broker that stopped before it opened the partition
				r.found.Ends[id] = p.Start
			}
		}
	}
	return nil
}
