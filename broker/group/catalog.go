package group

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/broker/internal/assignor"
)

// Topic is a topic that consumers can subscribe to.
type Topic struct {
	Name       string
	ID         [16]byte
	Partitions int32
}

// Catalog is an immutable list of topics, which coordinators may share.
type Catalog struct {
	topics []Topic // by name
	names  map[[16]byte]string
}

// NewCatalog returns a catalog of topics, which are sorted by name. If previous has the same topics it is returned
// instead, so that groups do not recompute their assignments.
func NewCatalog(topics []Topic, previous *Catalog) *Catalog {
	if previous != nil && slices.Equal(previous.topics, topics) {
		return previous
	}
	c := &Catalog{topics: topics, names: make(map[[16]byte]string, len(topics))}
	for _, t := range topics {
		c.names[t.ID] = t.Name
	}
	return c
}

// SetCatalog tells the coordinator which topics exist. A consumer group reacts at its next heartbeat.
func (c *Coordinator) SetCatalog(topics *Catalog) { c.catalog = topics }

func (c *Catalog) find(name string) (Topic, bool) {
	i, ok := slices.BinarySearchFunc(c.topics, name, func(t Topic, name string) int { return cmp.Compare(t.Name, name) })
	if !ok {
		return Topic{}, false
	}
	return c.topics[i], true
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
		topics[i].Topic = c.names[topics[i].TopicID]
	}
	return slices.DeleteFunc(topics, func(t TopicPartitions) bool { return t.Topic == "" })
}
