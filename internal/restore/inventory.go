package restore

import (
	"fmt"
	"math"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/bucket"
	"github.com/weirmq/weir/internal/manifest"
	"github.com/weirmq/weir/metadata"
)

// inventory finds out which objects of a snapshot have been deleted since, including those below its manifests.
type inventory struct {
	bucket.Bucket
	unreferenced map[metadata.ObjectID]bool // listed, and not checked yet
	missing      map[metadata.ObjectID]bool
	losses       map[manifestStream]loss
}

type manifestStream struct {
	manifest metadata.ObjectID
	stream   uint64
}

// loss is what a stream lacks in a manifest. Retention and topic deletion both remove a prefix of a stream.
type loss struct {
	below      int64
	checkpoint bool
}

func newInventory(b bucket.Bucket) *inventory {
	return &inventory{
		Bucket: b, unreferenced: map[metadata.ObjectID]bool{}, missing: map[metadata.ObjectID]bool{},
		losses: map[manifestStream]loss{},
	}
}

// check looks for an object and its descendants.
func (v *inventory) check(sc *host.Scope, id metadata.ObjectID, isManifest bool) error {
	key := id.Key(v.Cluster)
	if !v.unreferenced[id] { // the listing may lag
		if found, err := v.Has(sc, key); !found {
			v.missing[id] = true
			return err
		}
	}
	delete(v.unreferenced, id)
	if !isManifest {
		return nil
	}
	m, err := bucket.Read(sc, v.Bucket, key, func(raw []byte) (m manifest.Manifest, err error) {
		if m, err = manifest.Decode(id, raw); err != nil {
			err = fmt.Errorf("%w: %w", bucket.ErrCorrupt, err)
		}
		return m, err
	})
	if bucket.Unusable(err) {
		v.missing[id] = true
		return nil
	} else if err != nil {
		return err
	}
	for _, child := range m.Children {
		if err := v.check(sc, child.ID, child.Manifest); err != nil {
			return err
		}
	}
	for _, x := range m.Extents {
		at := manifestStream{id, x.Stream}
		switch from, checkpoint := v.intact(x.Object, x.Stream); {
		case x.IsCheckpoint() && !checkpoint:
			v.losses[at] = loss{below: v.losses[at].below, checkpoint: true}
		case !x.IsCheckpoint() && from > x.Start:
			v.losses[at] = loss{below: max(v.losses[at].below, min(from, x.End)), checkpoint: v.losses[at].checkpoint}
		}
	}
	return nil
}

// intact implements metadata.Salvage.Intact.
func (v *inventory) intact(id metadata.ObjectID, stream uint64) (from int64, checkpoint bool) {
	if v.missing[id] {
		return math.MaxInt64, false
	}
	l := v.losses[manifestStream{id, stream}]
	return l.below, !l.checkpoint
}
