package zonalstores

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/objectwal"
)

// Buckets returns the stores that are not dead, for fsck.
func (z *Stores) Buckets() (buckets []fsck.Bucket) {
	if z == nil {
		return nil
	}
	for _, s := range z.all {
		if !s.dead {
			buckets = append(buckets, image{z, s})
		}
	}
	return buckets
}

type image struct {
	z     *Stores
	store *store
}

func (i image) List() (list []fsck.Object, _ error) {
	for _, key := range i.z.keys(i.store) {
		bytes, _ := i.z.w.Object(key)
		list = append(list, fsck.Object{Key: strings.TrimPrefix(key, i.store.prefix()), Size: int64(len(bytes))})
	}
	return list, nil
}

func (i image) Get(key string) ([]byte, error) {
	if bytes, ok := i.z.w.Object(i.store.prefix() + key); ok {
		return bytes, nil
	}
	return nil, fmt.Errorf("%w: %s", fsck.ErrMissing, key)
}

// Backup is the state of the stores at the instant of a copy of the world's objects. The zero value has no stores.
type Backup struct {
	set    Settings
	all    []store
	zone   []int             // indexes of all
	copies map[string][]byte // the intact WAL objects in the configured stores, by their key in the bucket

	unmarked int // configured stores that nobody has used yet, or that have lost their markers
}

// Backup returns the present state.
func (z *Stores) Backup() Backup {
	if z == nil {
		return Backup{}
	}
	b := Backup{set: z.set, copies: map[string][]byte{}}
	for _, s := range z.all {
		b.all = append(b.all, store{index: s.index, zone: s.zone, dead: s.dead})
	}
	for _, s := range z.zone {
		b.zone = append(b.zone, s.index)
		if s.marker == "" {
			b.unmarked++
		}
		for _, o := range z.walObjects(s) {
			if !o.tombstone && !s.dead && !z.corrupted[o.key] {
				b.copies[objectwal.Key(o.wal, o.sequence)], _ = z.w.Object(o.key)
			}
		}
	}
	return b
}

// AllMarked reports whether every configured store has its marker. Without the newest snapshot, a restore cannot tell a
// store that was never used from one that was emptied, and may rightly refuse to go on.
func (b Backup) AllMarked() bool { return b.unmarked == 0 }

// AsOneBucket returns what a restore can find: the bucket's objects, and the zonal ones at the keys that it lacks.
func (b Backup) AsOneBucket(objects map[string][]byte) map[string][]byte {
	merged := map[string][]byte{}
	maps.Copy(merged, b.copies)
	for _, key := range slices.DeleteFunc(slices.Sorted(maps.Keys(objects)), Owns) {
		merged[key] = objects[key]
	}
	return merged
}

// In returns the stores of a world that has the copied objects. They have no faults, but a dead one stays dead.
func (b Backup) In(w *sim.World) *Stores {
	z := New(w, b.set)
	if z == nil {
		return nil
	}
	z.all = nil
	for _, s := range b.all {
		z.all = append(z.all, &s)
	}
	for zone, index := range b.zone {
		z.zone[zone] = z.all[index]
	}
	z.Heal()
	return z
}
