package backup

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

const (
	readsAtOnce = 32 // of manifests and indexes
	noParent    = -1
)

// tree is the objects that some roots stand for: those roots, and everything below their manifests.
type tree []node

type node struct {
	manifest.Child
	parent     int  // its position in the tree
	unreadable bool // it is a manifest that is missing or corrupt, so its children are unknown
}

// pathTo returns the objects from a root down to the one at position i.
func (t tree) pathTo(i int) (path []manifest.Child) {
	for ; i != noParent; i = t[i].parent {
		path = append(path, t[i].Child)
	}
	slices.Reverse(path)
	return path
}

// rootsOf returns the live objects that the metadata refers to directly.
func rootsOf(s *metadata.State) (roots []manifest.Child) {
	for _, id := range s.Objects() {
		root, _ := s.Root(id)
		roots = append(roots, manifest.ChildOf(root))
	}
	return roots
}

// treeOf returns every object that a state needs.
func treeOf(sc *host.Scope, b bucket.Bucket, s *metadata.State) (tree, error) {
	return walk(sc, b, rootsOf(s), func(metadata.ObjectID) bool { return false })
}

// walk reads the manifests level by level. It leaves out each object that skip selects, with all below it.
func walk(sc *host.Scope, b bucket.Bucket, roots []manifest.Child, skip func(metadata.ObjectID) bool) (tree, error) {
	var t tree
	add := func(children []manifest.Child, parent int) {
		for _, child := range children {
			if !skip(child.ID) {
				t = append(t, node{Child: child, parent: parent})
			}
		}
	}
	add(roots, noParent)
	reader := manifest.NewReader(b.Host, b.Store, b.Cluster, 0)
	for first := 0; first < len(t); {
		level := t[first:]
		children := make([][]manifest.Child, len(level))
		err := fanout.Each(sc, b.Host, len(level), readsAtOnce, func(sc *host.Scope, i int) (err error) {
			if !level[i].Manifest {
				return nil
			}
			children[i], err = reader.Children(sc, level[i].Child)
			level[i].unreadable = errors.Is(err, manifest.ErrCorrupt)
			if level[i].unreadable {
				return nil
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		for i := range level {
			add(children[i], first+i)
		}
		first += len(level)
	}
	return t, nil
}
