package scrub

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// extentsMax keeps a RecordLoss about as small as the largest commit. The rest is found once these are settled.
	extentsMax = 20_000
	// searchCacheBytes is for the manifest pages of one search.
	searchCacheBytes = 1 << 20
)

// locate returns the Loss that the object would be if all of it were unreadable, for check to narrow down. The Loss has
// no extents if no stream needs the object.
func (s *Scrubber) locate(sc *host.Scope, id metadata.ObjectID, hints []metadata.Extent) (metadata.Loss, error) {
	reader := manifest.NewReader(s.cfg.Host, s.cfg.Store, s.cluster(), searchCacheBytes)
	path, err := s.pathTo(sc, reader, id, hints)
	var live []metadata.Extent
	if len(path) > 0 {
		s.cfg.Meta.Read(func(state *metadata.State) { live = state.ExtentsIn(path[0].ID) })
		live, err = reader.Descend(sc, path, live)
	}
	if errors.Is(err, manifest.ErrCorrupt) { // a manifest above it is the one that is lost, or was replaced
		return metadata.Loss{}, nil
	}
	if err != nil || len(live) == 0 {
		return metadata.Loss{}, err
	}
	last := path[len(path)-1]
	return withExtents(metadata.Loss{Object: id, Root: path[0].ID, Size: last.Size, Manifest: last.Manifest}, live), nil
}

// pathTo returns the objects from a root (an object that streams refer to directly) through its manifests down to id,
// or nil if no hint leads there. A hint is an extent that the object is known to hold.
func (s *Scrubber) pathTo(
	sc *host.Scope, reader *manifest.Reader, id metadata.ObjectID, hints []metadata.Extent,
) (path []manifest.Child, err error) {
	s.cfg.Meta.Read(func(state *metadata.State) {
		if root, live := state.Root(id); live {
			path = []manifest.Child{manifest.ChildOf(root)}
		}
	})
	if path != nil {
		return path, nil
	}
	return findPath(sc, reader, id, hints, s.rootsOf)
}

// rootsOf returns the live parts of a stream's references, each with its root.
func (s *Scrubber) rootsOf(stream uint64) (roots []manifest.Placement) {
	s.cfg.Meta.Read(func(state *metadata.State) {
		extents, logStart := state.AppendExtents(nil, stream)
		for _, x := range extents {
			if !x.IsCheckpoint() {
				x.Start = max(x.Start, logStart)
			}
			if root, found := state.Root(x.Object); found {
				roots = append(roots, manifest.Placement{Extent: x, Child: manifest.ChildOf(root)})
			}
		}
	})
	return roots
}

// check reads the extents of l, and returns l with only the unreadable ones.
func (s *Scrubber) check(sc *host.Scope, l metadata.Loss) (metadata.Loss, error) {
	read := s.checkData
	if l.Manifest {
		read = s.checkManifest
	}
	unreadable, missing, err := read(sc, l, extentsOf(l))
	if err == nil && len(unreadable) > 0 && !missing { // a bad link can corrupt several responses in a row
		unreadable, missing, err = read(sc, l, unreadable)
	}
	l.Missing = missing
	l = withExtents(l, unreadable)
	l.Extents = l.Extents[:min(len(l.Extents), extentsMax)]
	return l, err
}

func (s *Scrubber) checkManifest(
	sc *host.Scope, l metadata.Loss, extents []metadata.Extent,
) (unreadable []metadata.Extent, missing bool, err error) {
	reader := manifest.NewReader(s.cfg.Host, s.cfg.Store, s.cluster(), 0)
	m, err := reader.LoadFor(sc, manifest.Child{ID: l.Object, Size: l.Size}, extents)
	if !errors.Is(err, manifest.ErrCorrupt) {
		return nil, false, err
	}
	return manifest.Subtract(extents, m.Extents), errors.Is(err, objectstore.ErrNotFound), nil
}

func (s *Scrubber) checkData(
	sc *host.Scope, l metadata.Loss, extents []metadata.Extent,
) (unreadable []metadata.Extent, missing bool, err error) {
	w := stream.Rewriter{Host: s.cfg.Host, Store: s.cfg.Store}
	runs, missing, err := w.Verify(sc, runsOf(l.Object.Key(s.cluster()), l.Size, extents))
	for _, r := range runs {
		x := metadata.Extent{Stream: uint64(r.ID), LeaderEpoch: int32(r.Epoch), Start: r.Start, End: r.End}
		if n := len(unreadable); n > 0 && continues(unreadable[n-1], x) {
			unreadable[n-1].End = x.End
		} else {
			unreadable = append(unreadable, x)
		}
	}
	return unreadable, missing, err
}

func runsOf(key string, size uint64, extents []metadata.Extent) []stream.Run {
	runs := make([]stream.Run, len(extents))
	for i, x := range extents {
		runs[i] = stream.Run{ID: stream.ID(x.Stream),
			Key: key, Size: int64(size), Epoch: stream.Epoch(x.LeaderEpoch), Start: x.Start, End: x.End}
	}
	return runs
}

func continues(x, next metadata.Extent) bool {
	return x.Stream == next.Stream && x.LeaderEpoch == next.LeaderEpoch && x.End == next.Start &&
		!x.IsCheckpoint() && !next.IsCheckpoint()
}

func extentsOf(l metadata.Loss) []metadata.Extent {
	extents := make([]metadata.Extent, len(l.Extents))
	for i, x := range l.Extents {
		extents[i] = x.Extent
	}
	return extents
}

func withExtents(l metadata.Loss, extents []metadata.Extent) metadata.Loss {
	l.Extents = nil
	for _, x := range extents {
		place := metadata.Extent{Stream: x.Stream, LeaderEpoch: x.LeaderEpoch, Start: x.Start, End: x.End}
		l.Extents = append(l.Extents, metadata.LostExtent{Extent: place})
	}
	slices.SortStableFunc(l.Extents, func(a, b metadata.LostExtent) int {
		return cmp.Or(metadata.CompareLost(a, b), cmp.Compare(a.Start, b.Start))
	})
	return l
}

// Harms reports whether the damage of an object makes any record of the metadata unreadable. It does not if those
// records have expired, or an operator has accepted their loss. path leads from a root through manifests to the object.
func (s *Scrubber) Harms(sc *host.Scope, path []manifest.Child) (bool, error) {
	var live []metadata.Extent
	s.cfg.Meta.Read(func(state *metadata.State) { live = state.ExtentsIn(path[0].ID) })
	live, err := manifest.NewReader(s.cfg.Host, s.cfg.Store, s.cluster(), searchCacheBytes).Descend(sc, path, live)
	if err != nil || len(live) == 0 {
		return false, err
	}
	last := path[len(path)-1]
	l, err := s.check(sc, withExtents(metadata.Loss{Object: last.ID, Size: last.Size, Manifest: last.Manifest}, live))
	return len(l.Extents) > 0, err
}
