package coordinator

import (
	"github.com/weirmq/weir/broker/group"
	"github.com/weirmq/weir/broker/internal/replica"
)

// cachedCatalog is a catalog with the list that it was built from.
type cachedCatalog struct {
	source  []*replica.Topic
	catalog *group.Catalog
}

// refreshCatalog brings gs.cached up to date with the topics that consumers can be assigned. Topics.All returns the
// same slice until a topic changes.
func (gs *Groups) refreshCatalog() {
	for {
		cached := gs.cached.Load() // before the topics are read, so that the catalog never goes back in time
		all := gs.topics.All()
		if len(all) == len(cached.source) && (len(all) == 0 || &all[0] == &cached.source[0]) {
			return
		}
		topics := make([]group.Topic, 0, len(all))
		for _, t := range all {
			if !t.Deleting {
				topics = append(topics, group.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions))})
			}
		}
		if gs.cached.CompareAndSwap(cached, &cachedCatalog{all, group.NewCatalog(topics, cached.catalog)}) {
			return
		}
	}
}

// useCurrentTopics updates the coordinator's catalog; g.mu is held. A standalone server loads its coordinators before
// it publishes any topic, so reads and timers cannot rely on an earlier request for that.
func (g *groupPart) useCurrentTopics() {
	g.gs.refreshCatalog()
	g.coord.SetCatalog(g.gs.cached.Load().catalog)
}
