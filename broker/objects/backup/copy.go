package backup

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/broker/objects/scrub"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
)

const (
	copiesAtOnce = 16
	// copyTries bounds the copies of an object whose bytes change on the way or in the target.
	copyTries = 8
)

// errDamaged is wrapped by the error for an object that has lost records in the store that is copied from.
var errDamaged = errors.New("is missing or corrupt")

// Progress counts the work of a backup or of its restore.
type Progress struct {
	Objects, Bytes atomic.Int64 // that the backup has; 0 until they are known
	DoneBytes      atomic.Int64 // of the objects that are confirmed in the target
	CopiedBytes    atomic.Int64 // of those that had to be copied
	// Waiting says why the cluster cannot be cut or flushed at the moment. It is nil otherwise.
	Waiting atomic.Pointer[string]
}

// copier brings the objects of a state from one store to another.
type copier struct {
	from, to bucket.Bucket
	state    *metadata.State
	progress *Progress
	// confirmed are the objects of the previous backup in the target, with their checksums.
	confirmed map[metadata.ObjectID]uint32
	reread    bool

	// Set by run.
	tree   tree
	listed map[metadata.ObjectID]int64 // the sizes of the cluster's objects that the target had before
}

func (c *copier) run(sc *host.Scope) (err error) {
	c.tree, err = treeOf(sc, c.from, c.state)
	if err != nil {
		return err
	}
	total := int64(0)
	for _, o := range c.tree {
		total += int64(o.Size)
		sum, known := c.confirmed[o.ID]
		if known && sum != o.CRC { // overwriting it would spoil that backup
			return fmt.Errorf("%s has a backup of another copy of this cluster, with other content at %s; back up to "+
				"another place", c.to.Store.Name(), o.ID.Key(c.to.Cluster))
		}
	}
	c.listed = map[metadata.ObjectID]int64{}
	for info, err := range c.to.DataObjects(sc) {
		if err != nil {
			return err
		}
		cluster, id, err := metadata.ParseKey(info.Key)
		if err == nil && cluster == c.to.Cluster {
			c.listed[id] = info.Size
		}
	}
	c.progress.DoneBytes.Store(0)
	c.progress.Bytes.Store(total)
	c.progress.Objects.Store(int64(len(c.tree)))
	return fanout.Each(sc, c.from.Host, len(c.tree), copiesAtOnce, func(sc *host.Scope, i int) error {
		err := c.bring(sc, i)
		if err == nil {
			c.progress.DoneBytes.Add(int64(c.tree[i].Size))
		}
		return err
	})
}

// bring makes sure that the target has the object at position i of the tree.
func (c *copier) bring(sc *host.Scope, i int) error {
	o := c.tree[i].Child
	if c.tree[i].unreadable { // the copy would lack its children, even if the target has the manifest itself
		return c.tolerate(sc, i)
	}
	present, err := c.isPresent(sc, o)
	if present || err != nil {
		return err
	}
	for range copyTries {
		err = c.copy(sc, o)
		if !errors.Is(err, errChecksum) {
			break
		}
		sum, err := storedChecksum(sc, c.from, o)
		if err != nil {
			return err
		}
		if sum != o.CRC { // the source is corrupt, and not only a response
			if err := c.tolerate(sc, i); err != nil {
				return err
			}
			o.CRC = sum
		}
	}
	if errors.Is(err, errAbsent) {
		return c.tolerate(sc, i)
	}
	return err
}

// isPresent reads an object that the target has, unless an earlier backup has confirmed it. It may be from a run that
// was interrupted before that.
func (c *copier) isPresent(sc *host.Scope, o manifest.Child) (bool, error) {
	size, listed := c.listed[o.ID]
	if !listed || size != int64(o.Size) {
		return false, nil
	}
	if _, confirmed := c.confirmed[o.ID]; confirmed && !c.reread {
		return true, nil
	}
	sum, err := storedChecksum(sc, c.to, o)
	if errors.Is(err, errAbsent) {
		return false, nil
	}
	return err == nil && sum == o.CRC, err
}

func (c *copier) copy(sc *host.Scope, o manifest.Child) error {
	body := &objectBody{from: c.from, object: o}
	err := putConfirmed(sc, c.to, o.ID.Key(c.to.Cluster), body)
	if cause := body.failure.Load(); err != nil && cause != nil {
		return *cause // not every store keeps the error of a body
	}
	if err == nil {
		c.progress.CopiedBytes.Add(int64(o.Size))
	}
	return err
}

// tolerate returns nil if the damage of an object is known to the cluster: its loss was accepted, or it had only
// expired records. Such an object would otherwise make every backup fail.
func (c *copier) tolerate(sc *host.Scope, i int) error {
	checker := scrub.New(scrub.Config{Host: c.from.Host, Meta: metadata.Fixed(c.state), Store: c.from.Store})
	harms, err := checker.Harms(sc, c.tree.pathTo(i))
	if harms {
		return fmt.Errorf("object %s in %s %w", c.tree[i].ID.Key(c.from.Cluster), c.from.Store.Name(), errDamaged)
	}
	return err
}

// putConfirmed stores an object and confirms it (rule 119).
func putConfirmed(sc *host.Scope, b bucket.Bucket, key string, body objectstore.Body) (err error) {
	for range copyTries {
		err = confirm.Replace(sc, b.Host.Log(), b.Store, key, body)
		if !errors.Is(err, confirm.ErrAltered) {
			break
		}
	}
	return err
}
