package scrub

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// findPath returns the first path to id that a hint leads to, or nil.
//
// A hint can end at a lost manifest that has taken over its part of the object. If that ended the search, the loss of
// the other parts would stay hidden for as long as the manifest's.
func findPath(
	sc *host.Scope, reader *manifest.Reader, id metadata.ObjectID, hints []metadata.Extent,
	rootsOf func(stream uint64) []manifest.Placement,
) (path []manifest.Child, err error) {
	s := search{reader: reader, id: id, damaged: map[metadata.ObjectID]bool{}}
	for i := 0; i < len(hints) && path == nil && err == nil; i++ {
		path, err = s.follow(sc, rootsOf(hints[i].Stream), hints[i])
	}
	return path, err
}

// search looks for one object below manifests.
type search struct {
	reader *manifest.Reader
	id     metadata.ObjectID
	// damaged are the manifests that are missing or corrupt. Finding that out takes a second, and thousands of hints can
	// lead to the same one.
	damaged map[metadata.ObjectID]bool
}

// follow follows a hint from the given placements, and returns a path that ends at the object. It tries every part of
// the hint, because a trim or a compaction can have taken any other part away from the object.
func (s search) follow(
	sc *host.Scope, placements []manifest.Placement, hint metadata.Extent,
) ([]manifest.Child, error) {
	var failure error
	for _, p := range placements {
		part, found := overlap(p.Extent, hint)
		if found && p.Child.ID == s.id {
			return []manifest.Child{p.Child}, nil
		}
		if !found || !p.Child.Manifest || s.damaged[p.Child.ID] {
			continue
		}
		below, err := s.reader.Stream(sc, p.Child, hint.Stream)
		if errors.Is(err, manifest.ErrCorrupt) {
			s.damaged[p.Child.ID] = true
			continue
		}
		var path []manifest.Child
		if err == nil {
			path, err = s.follow(sc, below, part)
		}
		if path != nil {
			return slices.Insert(path, 0, p.Child), nil
		}
		failure = cmp.Or(failure, err) // another part may still lead to the object
	}
	return nil, failure
}

// overlap returns the part of a hint that x holds.
func overlap(x, hint metadata.Extent) (part metadata.Extent, found bool) {
	if hint.IsCheckpoint() {
		return hint, x.IsCheckpoint() && x.Start == hint.Start && x.LeaderEpoch == hint.LeaderEpoch
	}
	hint.Start = max(hint.Start, x.Start)
	hint.End = min(hint.End, x.End)
	return hint, hint.Start < hint.End
}
