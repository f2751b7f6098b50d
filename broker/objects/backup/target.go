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

const (
	prefix      = "backups/"
	entryFormat = "%016x-%016x-%d"
)

// entry names the snapshot of one backup in the target.
type entry struct {
	bucket.SnapshotID
	wallMs int64
}

func entryOf(s *metadata.State, began time.Time) entry {
	index, _ := s.Index()
	return entry{bucket.SnapshotID{Epoch: s.Progress().Epoch, Index: index}, began.UnixMilli()}
}

func (e entry) key(cluster uuid.UUID) string {
	return prefix + cluster.String() + "/" + fmt.Sprintf(entryFormat, e.Epoch, e.Index, e.wallMs)
}

func (e entry) time() time.Time { return time.UnixMilli(e.wallMs).UTC() }

// listAll returns the backups in a store by cluster, oldest first.
func listAll(sc *host.Scope, b bucket.Bucket) (map[uuid.UUID][]entry, error) {
	all := map[uuid.UUID][]entry{}
	for info, err := range b.List(sc, prefix, "") {
		if err != nil {
			return nil, err
		}
		dir, name, _ := strings.Cut(strings.TrimPrefix(info.Key, prefix), "/")
		cluster, err := uuid.Parse(dir)
		var e entry
		if err == nil {
			_, err = fmt.Sscanf(name, entryFormat, &e.Epoch, &e.Index, &e.wallMs)
		}
		if err == nil && e.key(cluster) == info.Key {
			all[cluster] = append(all[cluster], e)
		}
	}
	return all, nil
}

// listEntries returns the backups of b's cluster, and fails unless all are older than own.
func listEntries(sc *host.Scope, b bucket.Bucket, own entry) ([]entry, error) {
	all, err := listAll(sc, b)
	for _, e := range all[b.Cluster] {
		if e.Compare(own.SnapshotID) > 0 {
			return nil, fmt.Errorf("%s has a backup of a later state of this cluster, from %s. Either another weir backup "+
				"has just ended, or a restored copy of the cluster backs up there too; then give each its own place",
				b.Store.Name(), e.time().Format(time.RFC3339))
		}
	}
	return all[b.Cluster], err
}

func readState(sc *host.Scope, b bucket.Bucket, key string) (*metadata.State, error) {
	var newer bool
	s, err := bucket.Read(sc, b, key, func(raw []byte) (*metadata.State, error) {
		s, err := metadata.Restore(raw)
		newer = errors.Is(err, metadata.ErrNewer) // no checksum covers the version, so it is read again too
		if err != nil {
			return nil, fmt.Errorf("%w: %w", bucket.ErrCorrupt, err)
		}
		if cluster, _ := s.Cluster(); cluster != b.Cluster {
			return nil, fmt.Errorf("%w: it is of another cluster", bucket.ErrCorrupt)
		}
		return s, nil
	})
	if newer && errors.Is(err, bucket.ErrCorrupt) {
		return nil, fmt.Errorf("read %s: %w", key, metadata.ErrNewer)
	}
	return s, err
}

// newestIntact returns the newest backup whose snapshot can be read, with the checksums of its objects. The entry is
// zero if there is none.
func newestIntact(sc *host.Scope, b bucket.Bucket, entries []entry) (entry, map[metadata.ObjectID]uint32, error) {
	for _, e := range slices.Backward(entries) {
		state, err := readState(sc, b, e.key(b.Cluster))
		if bucket.Unusable(err) {
			continue
		} else if err != nil {
			return entry{}, nil, err
		}
		t, err := treeOf(sc, b, state)
		sums := make(map[metadata.ObjectID]uint32, len(t))
		for _, o := range t {
			if !o.unreadable {
				sums[o.ID] = o.CRC
			}
		}
		return e, sums, err
	}
	return entry{}, nil, nil
}

// prune deletes the backups before the previous one, and then the objects that neither that nor the new one needs. An
// object whose commit the cut does not know stays, because a later backup that is running may have copied it.
func (c *copier) prune(sc *host.Scope, cut *metadata.State, earlier []entry, previous entry) error {
	for _, e := range earlier {
		if e == previous {
			continue
		}
		if err := c.to.Store.Delete(sc, e.key(c.to.Cluster)); err != nil {
			return err
		}
	}
	for _, o := range c.tree {
		delete(c.listed, o.ID)
	}
	var keys []string
	for _, id := range slices.SortedFunc(maps.Keys(c.listed), metadata.ObjectID.Compare) {
		if _, needed := c.confirmed[id]; !needed && cut.Settled(id) {
			keys = append(keys, id.Key(c.to.Cluster))
		}
	}
	return cmp.Or(objectstore.DeleteAll(sc, c.to.Host, c.to.Store, keys)...)
}
