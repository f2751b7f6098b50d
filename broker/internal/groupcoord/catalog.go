package groupcoord

import "github.com/weirmq/weir/broker/internal/groupcoord/group"

// currentCatalog returns the topics that consumers can be assigned. Its cost is that of the changes since the last
// call.
func (gs *Groups) currentCatalog() *group.Catalog {
	gs.catalogMu.Lock()
	defer gs.catalogMu.Unlock()
	changed, gone, all := gs.topics.TakeChanges()
	topics := make([]group.Topic, 0, len(changed))
	for _, t := range changed {
		if t.Deleting {
			gone = append(gone, t.Name)
		} else {
			topics = append(topics, group.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions))})
		}
	}
	if all {
		gs.catalog = group.NewCatalog(topics, gs.catalog)
	} else {
		gs.catalog = gs.catalog.With(topics, gone)
	}
	return gs.catalog
}

// useCurrentTopics updates the coordinator's catalog, under the runtime's mutex. A standalone server loads its
// coordinators before it publishes any topic, so reads and timers cannot rely on an earlier request for that.
func (g *groupPart) useCurrentTopics() { g.coord.SetCatalog(g.gs.currentCatalog()) }
