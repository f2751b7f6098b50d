package zoneroute

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// publishEvery also lets brokers that start together make their offers before routes are assigned.
	publishEvery = 500 * time.Millisecond
	// rebalanceEvery spaces the route changes that no failure forces. Frequent ones make librdkafka back off.
	rebalanceEvery = 20 * time.Second
	proposeMax     = 5 * time.Second
)

// publish is the task "zoneroute.publish", which keeps this broker's offer current. On the routing broker with the
// lowest id it also assigns the routes. Each proposal names the version of the entities that it was planned from, so
// metadata rejects one that was planned from an outdated table.
func (r *Router) publish(sc *host.Scope) error {
	rebalanceAt := r.h.Now().Add(rebalanceEvery)
	var planned *table // the last table whose routes were found to need no change
	traffic := load{sampledAt: r.h.Now()}
	for {
		traffic.minRate = r.pace().MinRate
		traffic.sample(r.h.Now(), r.Gateway.OtherZoneBytes)
		light := traffic.isLight(r.h.Now())
		t := r.latest()
		changes := r.offerChanges(t, light)
		rebalance := r.h.Now() >= rebalanceAt
		if len(changes) == 0 && t.members[0].Epoch == r.Member.Epoch && (t != planned || rebalance) {
			changes = routeChanges(t, rebalance)
			if len(changes) == 0 {
				planned = t
			}
		}
		if rebalance {
			rebalanceAt = r.h.Now().Add(rebalanceEvery)
		}
		if len(changes) > 0 && r.Member.HoldsLease() {
			r.propose(sc, &metadatapb.AlterEntities{Version: t.version, Entities: changes})
		}
		if r.h.Sleep(sc, publishEvery) != nil {
			return nil
		}
	}
}

// offerChanges returns the change that brings this broker's offer up to date. An empty result implies that this broker
// is a member of t, so t.members is not empty.
func (r *Router) offerChanges(t *table, light bool) []*metadatapb.Entity {
	o := offer{
		Listener: r.listener.Name, Security: describeSecurity(r.listener.Security),
		FirstPort: int32(r.cfg.FirstPort), Ports: int32(r.cfg.Ports), Light: light,
	}
	r.mu.Lock()
	o.Declined = slices.Sorted(maps.Keys(r.declined))
	r.mu.Unlock()
	if self := t.byEpoch[r.Member.Epoch]; self != nil && self.Light == light && slices.Equal(self.Declined, o.Declined) {
		return nil
	}
	return []*metadatapb.Entity{newEntity(offerPrefix, r.Member.Epoch, o)}
}

func routeChanges(t *table, rebalance bool) (changes []*metadatapb.Entity) {
	routes := plan(t, rebalance)
	for _, target := range t.members {
		if !slices.Equal(routes[target], target.routes) {
			changes = append(changes, newEntity(routesPrefix, target.Epoch, routes[target]))
		}
	}
	for _, name := range t.obsolete {
		changes = append(changes, metadata.NewEntity(entityKind, name, nil))
	}
	return changes
}

// propose makes one attempt. The next round starts from whatever the metadata then shows.
func (r *Router) propose(sc *host.Scope, change *metadatapb.AlterEntities) {
	sc, cancel := sc.Child(r.h.Now().Add(proposeMax))
	defer cancel()
	result, err := r.Member.Meta.Propose(sc, metadata.NewCommand(change))
	if err != nil {
		probe.Hit(probe.ZonePublishFailed)
	}
	refusal := result.GetRefusal()
	if refusal != metadatapb.Refusal_REFUSAL_NONE && refusal != metadatapb.Refusal_REFUSAL_CONFIG_VERSION {
		r.h.Log().Warn("the controller refused a change of zone routes", "reason", result.GetDetail())
		err = errors.New(result.GetDetail())
	}
	failing.ZoneRoutes.Report(r.h.Log(), err)
}
