package broker

import (
	"slices"

	"github.com/weirmq/weir/broker/tenant"
)

// LimitUse returns the largest share in use of the limits that hold for each broker and that more brokers would
// relieve. A client that such a limit holds back adds no load, so the balancer needs this figure to keep the leaders
// spread. Call it after Start.
func (b *Broker) LimitUse() float64 {
	var producers float64
	limit := b.counters.ProducerStateLimit.Load()
	if limit > 0 {
		producers = float64(b.counters.ProducerStateBytes.Load()) / float64(limit)
	}
	return max(producers, b.gateway.ConnectionUse(), b.gateway.Access.Quotas.Use(), b.server.FetchSessionUse(),
		b.shares.SessionUse(), b.tenantGroupUse())
}

// tenantGroupUse returns the largest share that a tenant uses of its limit of groups. As at the limit itself, Kafka's
// groups are counted apart from those of queues.
func (b *Broker) tenantGroupUse() (use float64) {
	tenants := b.gateway.Access.Tenants.Table().Tenants
	if !slices.ContainsFunc(tenants, func(t *tenant.Tenant) bool { return t.Limits[tenant.Groups] > 0 }) {
		return 0
	}
	ofKafka := map[tenant.Namespace]int64{}
	ids, _ := b.groups.IDs("") // it fails while a coordinator loads, when the balancer decides nothing
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		ofKafka[tenant.Of(id)]++
	}
	ofQueues := map[tenant.Namespace]int64{}
	for id := range b.delivery.Queues().AllPositions {
		topic := b.topics.ByID(id.Topic)
		if topic != nil && id.Name != "" {
			ofQueues[tenant.Of(topic.Name)]++
		}
	}
	for _, t := range tenants {
		limit := t.Limits[tenant.Groups]
		if limit > 0 {
			use = max(use, float64(max(ofKafka[t.Namespace], ofQueues[t.Namespace]))/float64(limit))
		}
	}
	return use
}
