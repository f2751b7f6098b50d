package admin

import (
	"cmp"
	"fmt"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// partitionLimit returns why the tenant of a topic cannot have so many more partitions, as far as this broker knows.
// Otherwise it returns the limit that the controllers have to check, or nil. If more is 0, it does not compare the
// tenant's partitions with the limit.
func (a *Admin) partitionLimit(topic string, more int32) (limit *metadatapb.PartitionLimit, err error) {
	if tenant.Of(topic) == "" {
		return nil, nil
	}
	a.meta.Read(func(s *metadata.State) {
		switch t := tenant.Owner(s.Entities(), topic); {
		case t == nil:
		case t.Deleted:
			err = replica.Explain(replica.ErrPolicy,
				fmt.Sprintf("tenant %s was deleted, so its prefix takes no new partitions; choose another name", t.Name))
		case t.Limits[tenant.Partitions] > 0:
			limit = &metadatapb.PartitionLimit{
				Prefix: string(t.Namespace), Max: t.Limits[tenant.Partitions],
				Refusal: t.Refusal(tenant.Partitions, "partitions", "delete unused topics or queues"),
			}
			if more > 0 && metadata.PartitionsUnder(s, limit.GetPrefix())+int64(more) > limit.GetMax() {
				err = replica.Explain(replica.ErrPolicy, limit.GetRefusal())
			}
		}
	})
	return limit, err
}

// checkTenant is partitionLimit for a new topic. It refuses only after catching up, because another broker may just
// have deleted a topic, raised the limit, or created this very topic.
func (a *Admin) checkTenant(sc *host.Scope, want *TopicSpec) error {
	if _, err := a.partitionLimit(want.Name, want.Partitions); err == nil {
		return nil
	}
	if a.topics.CatchUp(sc) != nil {
		return replica.Explain(replica.ErrTimeout, "waiting for controller quorum to count the tenant's partitions")
	}
	_, err := a.partitionLimit(want.Name, want.Partitions)
	return cmp.Or(a.checkNameFree(want.Name, metadata.HasExactName(want.Queue)), err)
}

// isOfDeletedTenant reports whether a name is that of an internal topic whose tenant was deleted.
func (a *Admin) isOfDeletedTenant(name string) (deleted bool) {
	if spec, _ := a.topics.Reserved(name); spec.Tenant != "" {
		a.meta.Read(func(s *metadata.State) {
			t := tenant.Owner(s.Entities(), spec.Tenant.Add(name))
			deleted = t != nil && t.Deleted
		})
	}
	return deleted
}
