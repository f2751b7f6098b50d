package manifest

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// In returns the extents that lie in one object.
func In(extents []metadata.Extent, id metadata.ObjectID) (list []metadata.Extent) {
	for _, x := range extents {
		if x.Object == id {
			list = append(list, x)
		}
	}
	return list
}

// Subtract returns, in order, the parts of extents that others do not cover.
func Subtract(extents, others []metadata.Extent) (rest []metadata.Extent) {
	if len(others) == 0 {
		return extents
	}
	byStream := map[uint64][]metadata.Extent{}
	for _, y := range slices.SortedStableFunc(slices.Values(others), compareStarts) {
		byStream[y.Stream] = append(byStream[y.Stream], y)
	}
	for _, x := range extents {
		rest = appendUncovered(rest, x, byStream[x.Stream])
	}
	return rest
}

// Intersect returns, in order, the parts of extents that others cover.
func Intersect(extents, others []metadata.Extent) []metadata.Extent {
	return Subtract(extents, Subtract(extents, others))
}

func compareStarts(a, b metadata.Extent) int { return cmp.Compare(a.Start, b.Start) }

// appendUncovered appends the parts of x that others do not cover. others belong to x's stream and are sorted by
// offset.
func appendUncovered(rest []metadata.Extent, x metadata.Extent, others []metadata.Extent) []metadata.Extent {
	if x.IsCheckpoint() {
		if slices.ContainsFunc(others, func(y metadata.Extent) bool {
			return y.IsCheckpoint() && y.Start == x.Start && y.LeaderEpoch == x.LeaderEpoch
		}) {
			return rest
		}
		return append(rest, x)
	}
	at := x.Start
	for _, y := range others {
		if y.IsCheckpoint() || y.End <= at || y.Start >= x.End {
			continue
		}
		if y.Start > at {
			rest = append(rest, partOf(x, at, y.Start))
		}
		at = y.End
	}
	if at < x.End {
		rest = append(rest, partOf(x, at, x.End))
	}
	return rest
}

// partOf gives a part of x its share of the bytes, as if all records had one size.
func partOf(x metadata.Extent, start, end int64) metadata.Extent {
	if end-start < x.End-x.Start {
		x.Bytes = uint64(float64(x.Bytes) * float64(end-start) / float64(x.End-x.Start))
	}
	x.Start, x.End = start, end
	return x
}

// LoadFor is Load for a caller that needs only the given extents: it tolerates corrupt pages that list none of them.
// With ErrCorrupt it returns the content of the intact pages.
func (r *Reader) LoadFor(sc *host.Scope, m Child, needed []metadata.Extent) (content Manifest, err error) {
	_, err = r.read(sc, m.ID, 0, m.Size, func(p []byte) error {
		h, err := decodeHeader(m.ID, p, m.Size)
		if err != nil {
			return err
		}
		got, err := h.decodePages(p)
		if len(got.Extents) >= len(content.Extents) { // the attempt that was least disturbed in transit
			content = got
		}
		return err
	})
	if errors.Is(err, ErrCorrupt) && len(content.Children) > 0 && len(Subtract(needed, content.Extents)) == 0 {
		return content, nil
	}
	return content, err
}

// Descend returns the live extents of the last object of a path, in which each object is a child of the one before.
// live has the live extents of the first object.
func (r *Reader) Descend(sc *host.Scope, path []Child, live []metadata.Extent) ([]metadata.Extent, error) {
	for ; len(path) > 1 && len(live) > 0; path = path[1:] {
		m, err := r.LoadFor(sc, path[0], live)
		if err != nil {
			return nil, err
		}
		live = Intersect(In(m.Extents, path[1].ID), live)
	}
	return live, nil
}
