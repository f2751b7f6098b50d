package backup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Fetched is a backup whose objects have been copied into the store of a new cluster.
type Fetched struct {
	State    *metadata.State
	Key      string // of its snapshot
	Time     time.Time
	Warnings []string
}

// Fetch copies the newest intact backup in from into another store. If to.Cluster is zero, from must have the backups
// of only one cluster. After an error it can be repeated, and then copies only what is missing. progress may be nil.
func Fetch(sc *host.Scope, from objectstore.Store, to bucket.Bucket, progress *Progress) (f Fetched, _ error) {
	source := withRetries(to.Host, from)
	all, err := listAll(sc, source)
	if err != nil {
		return f, err
	}
	source.Cluster, err = selectCluster(all, to.Cluster, from.Name())
	if err != nil {
		return f, err
	}
	to.Cluster = source.Cluster
	if err := checkUnused(sc, to); err != nil {
		return f, err
	}
	for _, e := range slices.Backward(all[source.Cluster]) {
		f.Key = e.key(source.Cluster)
		f.Time = e.time()
		f.State, err = readState(sc, source, f.Key)
		if err == nil {
			err = (&copier{from: source, to: to, state: f.State, progress: cmp.Or(progress, &Progress{})}).run(sc)
		}
		if !bucket.Unusable(err) && !errors.Is(err, errDamaged) {
			return f, err
		}
		f.Warnings = append(f.Warnings, fmt.Sprintf("skipped the backup of %s: %v", f.Time.Format(time.RFC3339), err))
	}
	return f, fmt.Errorf("%s has no intact backup: %s", from.Name(), strings.Join(f.Warnings, "; "))
}

func selectCluster(all map[uuid.UUID][]entry, wanted uuid.UUID, store string) (uuid.UUID, error) {
	clusters := slices.SortedFunc(maps.Keys(all), uuid.UUID.Compare)
	switch {
	case len(clusters) == 0:
		return wanted, fmt.Errorf("%s has no complete backup; --from takes what weir backup was given. If it is a plain "+
			"copy of a cluster's bucket, pass it as --objstore-config instead", store)
	case all[wanted] != nil:
		return wanted, nil
	case len(clusters) == 1 && wanted == uuid.Nil():
		return clusters[0], nil
	}
	var list strings.Builder
	for _, id := range clusters {
		newest := all[id][len(all[id])-1]
		fmt.Fprintf(&list, "\n  %s  backed up at %s", metadata.KafkaID(id), newest.time().Format(time.RFC3339))
	}
	return wanted, fmt.Errorf("choose one of the clusters in %s with --cluster-id:%s", store, &list)
}

// checkUnused refuses a store in which a broker of the cluster has run, because the restored cluster would stop that
// broker and delete its newer objects. It also refuses the store of the backups, which that cluster would spoil.
func checkUnused(sc *host.Scope, b bucket.Bucket) error {
	const remedy = "restore into an empty bucket or prefix, or leave out --objstore-config to use a new directory"
	all, err := listAll(sc, b)
	if err != nil {
		return err
	}
	if all[b.Cluster] != nil {
		return fmt.Errorf("%s holds the backups, which a cluster on it would spoil; %s", b.Store.Name(), remedy)
	}
	epochs, err := b.ClaimsAfter(sc, 0)
	if err != nil {
		return err
	}
	for _, epoch := range epochs {
		claim, err := b.Claim(sc, epoch)
		if err != nil && !bucket.Unusable(err) {
			return err
		}
		if err == nil && !claim.Restore {
			return fmt.Errorf("cluster %s has run on %s, and a restore would delete what it has stored since the backup; %s",
				metadata.KafkaID(b.Cluster), b.Store.Name(), remedy)
		}
	}
	return nil
}
