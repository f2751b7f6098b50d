package collector

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/manifest"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
)

const manifestConcurrency = 32

// deleteDescendants deletes everything below manifest m. A manifest goes only after its children, so an interrupted
// call can be repeated. What a corrupt manifest owned is left to the sweep.
func (c *Collector) deleteDescendants(sc *host.Scope, cluster metadata.UUID, m manifest.Child) error {
	probe.Hit(probe.CollectorTree)
	children, err := manifest.NewReader(c.h, c.store, cluster, 0).Children(sc, m)
	if errors.Is(err, manifest.ErrCorrupt) {
		return nil
	} else if err != nil {
		return err
	}
	_, err = c.deleteTrees(sc, cluster, children)
	return err
}

// deleteTrees deletes objects with their descendants. It returns those that are gone and the first error.
func (c *Collector) deleteTrees(
	sc *host.Scope, cluster metadata.UUID, objects []manifest.Child,
) (deleted []metadata.ObjectID, first error) {
	var ids []metadata.ObjectID
	var keys []string
	for _, o := range objects {
		if o.Manifest {
			if err := c.deleteDescendants(sc, cluster, o); errors.Is(err, ErrOver) {
				return nil, err
			} else if err != nil {
				first = cmp.Or(first, err)
				continue
			}
		}
		ids, keys = append(ids, o.ID), append(keys, o.ID.Key(cluster))
	}
	gone, err := c.deleteKeys(sc, keys)
	for _, i := range gone {
		deleted = append(deleted, ids[i])
	}
	return deleted, cmp.Or(err, first)
}

// idSet is a set of object ids. Sequences are dense, so it takes about a byte per member.
type idSet map[metadata.ObjectID]uint64

func idSlot(id metadata.ObjectID) (word metadata.ObjectID, bit uint64) {
	return metadata.ObjectID{Broker: id.Broker, Epoch: id.Epoch, Seq: id.Seq / 64}, 1 << (id.Seq % 64)
}

func (s idSet) add(id metadata.ObjectID) {
	word, bit := idSlot(id)
	s[word] |= bit
}

func (s idSet) has(id metadata.ObjectID) bool {
	word, bit := idSlot(id)
	return s[word]&bit != 0
}

// census is one state of metadata together with every descendant of its manifests.
type census struct {
	state       *metadata.State // nil if there is no manifest, or one could not be read
	descendants idSet
}

// garbage reports whether id was garbage when the census was taken. If so it still is.
func (n census) garbage(id metadata.ObjectID) bool {
	return n.state != nil && n.state.Untracked(id) && !n.descendants.has(id)
}

func (c *Collector) takeCensus(sc *host.Scope) (census, error) {
	n := census{descendants: idSet{}}
	var roots []metadata.Root
	c.books.Read(func(s *metadata.State) {
		if roots = s.Manifests(); len(roots) > 0 {
			n.state = s.Clone()
		}
	})
	var live, destroyed []manifest.Child
	for _, r := range roots {
		if r.Streams > 0 {
			live = append(live, manifest.ChildOf(r))
		} else {
			destroyed = append(destroyed, manifest.ChildOf(r))
		}
	}
	if err := cmp.Or(c.addDescendants(sc, n, live, false), c.addDescendants(sc, n, destroyed, true)); err != nil {
		return census{}, err
	}
	return n, nil
}

// addDescendants walks the trees below manifests. Those that are destroyed may be partly deleted already.
func (c *Collector) addDescendants(sc *host.Scope, n census, manifests []manifest.Child, destroyed bool) error {
	for batch := range slices.Chunk(manifests, 8*manifestConcurrency) {
		cluster, _ := n.state.Cluster()
		reader, children := manifest.NewReader(c.h, c.store, cluster, 0), make([][]manifest.Child, len(batch))
		err := fanout.Each(sc, c.h, len(batch), manifestConcurrency, func(sc *host.Scope, i int) (err error) {
			if children[i], err = reader.Children(sc, batch[i]); destroyed && errors.Is(err, manifest.ErrCorrupt) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
		var nested []manifest.Child
		for _, child := range slices.Concat(children...) {
			if n.descendants.add(child.ID); child.Manifest {
				nested = append(nested, child)
			}
		}
		if err := c.addDescendants(sc, n, nested, destroyed); err != nil {
			return err
		}
	}
	return nil
}
