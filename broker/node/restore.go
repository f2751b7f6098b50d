package node

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/broker/objects/restore"
	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

var (
	// ErrNotEmpty is returned by Restore for a data directory that has metadata or a WAL.
	ErrNotEmpty = errors.New("the data directory is not empty; keep it, and restore into a new one only if the " +
		"server cannot start from it")
	// ErrNoSnapshot is returned by Restore when the object store has nothing to restore from.
	ErrNoSnapshot = restore.ErrNoSnapshot
	// ErrSeveralClusters is returned by Restore when it has to be told which cluster to restore.
	ErrSeveralClusters = errors.New("the object store holds several clusters; choose one with --cluster-id")
	// ErrMayBeRunning is returned by Restore, with Config.RequireStopped, for a cluster that is not known to have stopped.
	// Nothing was changed.
	ErrMayBeRunning = errors.New("cannot tell whether the cluster is still running")
)

// Restored reports the outcome of Restore.
type Restored struct {
	Cluster    uuid.UUID
	Snapshot   string // the key of the snapshot that it started from
	Clean      bool   // the cluster had stopped when the snapshot was taken
	Topics     int
	Partitions int
	Objects    int   // data objects recovered that were written after the snapshot
	Gaps       []Gap // including those of earlier restores
	Warnings   []string
	// Whole says that the cluster had crashed, but its object WALs had every record that was not uploaded.
	Whole        bool
	Transactions RestoredTransactions
	// BackupTime is when the backup was taken, if the restore is from Config.Backup.
	BackupTime time.Time
}

// RestoredTransactions is how Restore has ended the unfinished transactions.
type RestoredTransactions = restore.Transactions

// PartialTransactions is a producer's committed transactions of which consumers may get only a part.
type PartialTransactions = restore.Partial

// Gap is a run of offsets that a restore skipped. Records that were acknowledged there are missing.
type Gap struct {
	Topic     string
	Partition int32
	From, To  int64 // To is exclusive
}

// Restore rebuilds a cluster from the object store into an empty data directory, which then starts as a standalone
// server or as the first node of a cluster. A zero cluster selects the only one in the store. The cluster's earlier
// data directories are refused afterwards. After an error Restore can be repeated.
func Restore(sc *host.Scope, h host.Host, cfg Config, cluster uuid.UUID) (_ Restored, err error) {
	n := &Node{h: h, cfg: cfg, cluster: cluster}
	err = n.claim(sc)
	if n.lock != nil {
		defer func() { err = errors.Join(err, n.lock.Close()) }()
	}
	for _, step := range []func(*host.Scope) error{n.requireEmpty, n.openStore} {
		if err == nil {
			err = step(sc)
		}
	}
	if err != nil {
		return Restored{}, err
	}
	id := Identity{Node: cfg.NodeID}
	h.Secret(id.Disk[:])
	rebuild := rebuildFromBucket
	if cfg.Backup != nil {
		rebuild = rebuildFromBackup
	}
	result, err := rebuild(sc, n, id.Disk)
	if err != nil {
		return Restored{}, err
	}
	id.Cluster = n.cluster
	// Write the identity before the log. After a crash in between, a server refuses an identity that has no log, whereas
	// with neither of them it would found a new cluster.
	if err := storeIdentity(n.node, id); err != nil {
		return Restored{}, err
	}
	meta := controller.Config{Volume: volumeMeta, LogBytes: cfg.MetaBytes, SlabBytes: min(cfg.SlabBytes, 1<<20)}
	if err := controller.Seed(sc, h, meta, id.Disk, result.State); err != nil {
		return Restored{}, fmt.Errorf("write the metadata log: %w", err)
	}
	return summarize(result), nil
}

func rebuildFromBucket(sc *host.Scope, n *Node, disk uuid.UUID) (restore.Result, error) {
	if err := n.selectCluster(sc); err != nil {
		return restore.Result{}, err
	}
	n.wals.SetData(n.bucket())
	// This check comes first, so that the operator waits for the ping only once, after confirming.
	if err := requireStopped(sc, n); err != nil {
		return restore.Result{}, err
	}
	if err := refuseRunning(sc, n); err != nil {
		return restore.Result{}, err
	}
	return restore.Run(sc, &n.wals.WALStores, disk, broker.EndTransactions)
}

// rebuildFromBackup changes nothing in the backup or in any store of the original cluster, which may be running.
func rebuildFromBackup(sc *host.Scope, n *Node, disk uuid.UUID) (restore.Result, error) {
	fetched, err := backup.Fetch(sc, n.cfg.Backup, n.bucket(), n.cfg.BackupProgress)
	if err != nil {
		return restore.Result{}, err
	}
	n.cluster, _ = fetched.State.Cluster()
	result, err := restore.RunBackup(sc, n.bucket(), fetched.State, disk, broker.EndTransactions)
	result.Snapshot = fetched.Key
	result.BackupTime = fetched.Time
	result.Warnings = append(fetched.Warnings, result.Warnings...)
	return result, err
}

// requireStopped covers the clusters that run and answer no ping: those without a controller leader, those that cannot
// reach a store, and older releases. A restore would cost them the records in their WAL volumes.
func requireStopped(sc *host.Scope, n *Node) error {
	if !n.cfg.RequireStopped || n.cfg.Store == nil { // the lock on the data directory covers the embedded store
		return nil
	}
	brokers, err := n.bucket().NotKnownStopped(sc)
	if err != nil {
		return err
	}
	if len(n.wals.All())+len(n.wals.Zonal.Current()) > 0 {
		brokers = append(brokers, "any broker that uses the WAL store or the zonal stores with another copy of the bucket")
	}
	if len(brokers) == 0 {
		return nil
	}
	return fmt.Errorf("%w, and a restore would stop it and lose the records that it has not uploaded. The bucket shows "+
		"no clean stop of:\n  %s\nCheck on their machines that every node has stopped, and that nothing starts one again. "+
		"To replace only one node, join it with a new --data instead. Otherwise repeat the command with --confirm-stopped",
		ErrMayBeRunning, strings.Join(brokers, "\n  "))
}

func (n *Node) requireEmpty(sc *host.Scope) error {
	for _, name := range []string{volumeMeta, volumeWAL} {
		vol, err := n.h.Disk().Volume(sc, name)
		if err != nil {
			return err
		}
		files, err := vol.List("")
		if err != nil {
			return err
		}
		for _, f := range files {
			if owner(f.Name) != "" {
				return fmt.Errorf("%w (found %s/%s)", ErrNotEmpty, name, f.Name)
			}
		}
	}
	return nil
}

func (n *Node) selectCluster(sc *host.Scope) error {
	if n.cluster != uuid.Nil() {
		return nil
	}
	b := n.bucket()
	ids, err := bucket.Clusters(sc, b.Store)
	switch {
	case err != nil:
		return err
	case len(ids) == 0:
		return fmt.Errorf("%w in %s; check --objstore-config, or name the target of weir backup with --from",
			ErrNoSnapshot, b.Store.Name())
	case len(ids) == 1:
		n.cluster = ids[0]
		return nil
	}
	var list strings.Builder
	for _, b.Cluster = range ids {
		m, err := b.Marker(sc)
		about := fmt.Sprintf("last changed %s", time.UnixMilli(m.WallMs).UTC().Format(time.RFC3339))
		var s *metadata.State
		if err == nil {
			s, err = b.Snapshot(sc, m.Snapshot)
		}
		if err == nil {
			about += fmt.Sprintf(", %d topics", len(s.Topics()))
		} else {
			about = err.Error()
		}
		list.WriteString("\n  " + metadata.KafkaID(b.Cluster) + "  " + about)
	}
	return fmt.Errorf("%w:%s", ErrSeveralClusters, &list)
}

func summarize(r restore.Result) Restored {
	out := Restored{
		Snapshot: r.Snapshot, Clean: r.Clean, Objects: r.Objects, Warnings: r.Warnings, Whole: r.Whole,
		Transactions: r.Transactions, BackupTime: r.BackupTime,
	}
	out.Cluster, _ = r.State.Cluster()
	for _, t := range r.State.Topics() {
		out.Topics++
		for _, id := range t.Streams {
			out.Partitions++
			st, _ := r.State.Outline(id)
			for _, h := range st.Holes {
				if h.Operator == metadata.RestoreOperator {
					out.Gaps = append(out.Gaps, Gap{Topic: t.Name, Partition: st.Partition, From: h.From, To: h.To})
				}
			}
		}
	}
	return out
}
