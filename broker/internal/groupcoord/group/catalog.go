package group

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/google/btree"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// Topic is a topic that consumers can subscribe to.
type Topic struct {
	Name       string
	ID         [16]byte
	Partitions int32
}

// Catalog is an immutable set of topics, which coordinators may share. The zero value is empty.
type Catalog struct {
	byName, byID *btree.BTreeG[Topic] // share their nodes with the catalogs that this one was derived from
	sorted       atomic.Pointer[[]Topic]
}

// catalogDegree keeps the nodes small, because a change copies one at each level.
const catalogDegree = 8

// NewCatalog returns a catalog of topics, which are sorted by name. If previous has the same topics it is returned
// instead, so that groups do not recompute their assignments.
func NewCatalog(topics []Topic, previous *Catalog) *Catalog {
	if previous != nil && slices.Equal(previous.topics(), topics) {
		return previous
	}
	return (&Catalog{}).With(topics, nil)
}

// With returns a catalog without the topics named in gone, and with topics, which replace any of the same name. It
// returns c if that changes nothing. The cost is logarithmic in the size of c. Calls on one catalog must not overlap.
func (c *Catalog) With(topics []Topic, gone []string) *Catalog {
	next := c
	remove := func(name string) {
		if next == c {
			next = c.clone()
		}
		if old, existed := next.byName.Delete(Topic{Name: name}); existed {
			next.byID.Delete(old)
		}
	}
	for _, name := range gone {
		if _, exists := c.find(name); exists {
			remove(name)
		}
	}
	for _, t := range topics {
		if old, _ := c.find(t.Name); old != t {
			remove(t.Name)
			next.byName.ReplaceOrInsert(t)
			next.byID.ReplaceOrInsert(t)
		}
	}
	return next
}

func (c *Catalog) clone() *Catalog {
	if c.byName != nil {
		return &Catalog{byName: c.byName.Clone(), byID: c.byID.Clone()}
	}
	return &Catalog{
		byName: btree.NewG(catalogDegree, func(a, b Topic) bool { return a.Name < b.Name }),
		byID:   btree.NewG(catalogDegree, func(a, b Topic) bool { return bytes.Compare(a.ID[:], b.ID[:]) < 0 }),
	}
}

// SetCatalog tells the coordinator which topics exist. A consumer group reacts at its next heartbeat.
func (c *Coordinator) SetCatalog(topics *Catalog) { c.catalog = topics }

// topics lists the topics by name. The list is built on first use, because that visits every topic and most groups
// never need it.
func (c *Catalog) topics() []Topic {
	if sorted := c.sorted.Load(); sorted != nil {
		return *sorted
	}
	if c.byName == nil {
		return nil
	}
	list := make([]Topic, 0, c.byName.Len())
	c.byName.Ascend(func(t Topic) bool {
		list = append(list, t)
		return true
	})
	c.sorted.Store(&list)
	return list
}

func (c *Catalog) find(name string) (Topic, bool) {
	if c.byName == nil {
		return Topic{}, false
	}
	return c.byName.Get(Topic{Name: name})
}

// nameOf returns "" for an unknown topic.
func (c *Catalog) nameOf(id [16]byte) string {
	if c.byID == nil {
		return ""
	}
	t, _ := c.byID.Get(Topic{ID: id})
	return t.Name
}

// resolve converts partitions that are named by topic name. It omits those of unknown topics.
func (c *Catalog) resolve(parts []Part) partitionSet {
	set := partitionSet{}
	for _, p := range parts {
		if t, ok := c.find(p.Topic); ok {
			set = append(set, assignor.Partition{Topic: t.ID, Index: p.Partition})
		}
	}
	return set.normalized()
}

// named groups a set by topic. It omits deleted topics.
func (c *Catalog) named(set partitionSet) []TopicPartitions {
	topics := set.byTopic()
	for i := range topics {
		topics[i].Topic = c.nameOf(topics[i].TopicID)
	}
	return slices.DeleteFunc(topics, func(t TopicPartitions) bool { return t.Topic == "" })
}
