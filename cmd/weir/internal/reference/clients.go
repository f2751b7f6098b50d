package reference

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// Kafka's defaults.
const (
	fetchBytes          = 50 * mib        // fetch.max.bytes
	partitionFetchBytes = mib             // max.partition.fetch.bytes
	metadataMaxAge      = 5 * time.Minute // metadata.max.age.ms
	heartbeatInterval   = 5 * time.Second // group.consumer.heartbeat.interval.ms
)

func (r *run) consumersOf(subscription int) []*consumer {
	scale := r.cluster.scale
	return newConsumers(r.o.consumers(), r.o.partitions(), consumer{
		maxBytes: int32(scale.down(fetchBytes)), partitionMaxBytes: int32(max(batchBytes, scale.down(partitionFetchBytes))),
		deliver: func(p int32, f fetch, records []check.Record) { r.history.consume(subscription, p, f, records) },
	})
}

// shareRouter puts all clients on the run's router.
func (r *run) shareRouter(h host.Host) {
	var clients []client
	for _, p := range r.producers {
		clients = append(clients, p)
	}
	for subscription := range r.o.Workload.Subscriptions {
		for _, c := range r.consumersOf(subscription) {
			clients = append(clients, c)
		}
	}
	r.router = newRouter(h, r.cluster.bootstrap, r.o.partitions(), clients, r.w.Fail)
	for i, p := range r.producers {
		p.router, p.slot = r.router, i
	}
}

// startTunedClients gives each client a zone and a router of its own. The run's router only watches the leaders.
func (r *run) startTunedClients(h host.Host, sc *host.Scope) {
	r.router = newRouter(h, r.cluster.bootstrap, r.o.partitions(), nil, r.w.Fail)
	r.router.maxAge = heartbeatInterval
	start := func(c client, from origin) *router {
		own := newRouter(h, r.cluster.bootstrap, r.o.partitions(), []client{c}, r.w.Fail)
		own.origin, own.maxAge = from, metadataMaxAge
		h.Go(sc, "router", own.run)
		return own
	}
	network := r.cluster.network
	for i, p := range r.producers {
		p.router = start(p, network.client("producer", r.o.zoneOf(i), &network.crossed.Producers))
	}
	for subscription := range r.o.Workload.Subscriptions {
		var members []member
		for i, c := range r.consumersOf(subscription) {
			from := network.client("consumer", r.o.zoneOf(subscription+i), &network.crossed.Consumers)
			members = append(members, member{c, start(c, from)})
		}
		if r.o.Affinity {
			g := newGroup(members, r.o.partitions())
			h.Go(sc, "group", func(sc *host.Scope) {
				for h.Sleep(sc, heartbeatInterval) == nil {
					g.assign(r.router.leaders, h.Now())
				}
			})
		}
	}
}
