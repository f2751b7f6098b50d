package objectwal

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

const (
	// lateObjectsMax is how many objects the walk may find past its listing before it takes the writer for alive.
	lateObjectsMax = 2
	// The distances from the walk at which a tombstone is tried, each twice the one before.
	overtakeMin, overtakeMax = 4, 4096
)

// overtakeWriter stops a fenced writer that is still writing, by a tombstone ahead of it (rule 20). Otherwise a writer
// that starts a PUT before the last one has ended would win every race for the first gap, until its lease runs out. The
// walk goes on meanwhile, and ends at the first gap as always. evidence is the end of what is known to be acknowledged.
func (w *walk) overtakeWriter(evidence uint64) {
	// With zonal stores, a key that the bucket lacks may have been acknowledged.
	if w.overtaking || w.zonal != nil || w.ahead.window == 0 || w.at < w.ahead.listedEnd+lateObjectsMax {
		return
	}
	w.overtaking = true
	from := max(w.at, evidence)
	var tombstones [][]byte // encoded now, because the walk moves on
	for distance := uint64(overtakeMin); distance <= overtakeMax; distance *= 2 {
		tombstones = append(tombstones, w.tombstone(from+distance))
	}
	own := w.l.hedgedClient() // only one task may put with a client
	w.ahead.tasks.Go("objectwal.overtake", func(sc *host.Scope) error {
		for i, tombstone := range tombstones {
			err := own.put(sc, Key(own.log, from+overtakeMin<<i), tombstone, func() error { return nil })
			if err == nil {
				probe.Hit(probe.ObjectWALOvertaken)
			}
			if !errors.Is(err, objectstore.ErrExists) {
				break // after a failure, the walk still ends when the writer's lease does
			}
		}
		return nil
	})
}
