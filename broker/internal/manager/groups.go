package manager

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/host"
)

func (c *call) groups(sc *host.Scope) manage.Page[manage.ListedGroup] {
	pager := manage.NewPager[manage.ListedGroup](&c.Request)
	return pager.Page(gather(sc, c, pager.Merge)...)
}

func (c *call) localGroups() manage.Page[manage.ListedGroup] {
	pager, rights := manage.NewPager[manage.ListedGroup](&c.Request), c.client.Permissions()
	all := rights.May(acl.Describe, acl.Cluster, acl.ClusterName) // as for Kafka's groups
	for _, stored := range slices.Compact(slices.Sorted(c.m.deps.QueueGroups.Local)) {
		if c.client.Namespace.Owns(stored) && (all || rights.May(acl.Describe, acl.Group, stored)) {
			name := c.client.Namespace.Strip(stored)
			pager.Add(manage.ListedGroup{Name: name, Broker: c.m.deps.Member.NodeID}, name)
		}
	}
	return pager.Page()
}

func (c *call) describeGroup(sc *host.Scope) (g manage.RocketMQGroup, _ error) {
	if err := c.client.Authorize("DescribeGroup", acl.Describe, acl.Group, c.client.Namespace.Add(c.Name)); err != nil {
		return g, err
	}
	warnings := gather(sc, c, func(part manage.RocketMQGroup) {
		g.Members = append(g.Members, part.Members...)
		g.Progress = append(g.Progress, part.Progress...)
	})
	if len(warnings) > 0 {
		return g, manage.Errorf(manage.Unavailable, "%s", strings.Join(warnings, "; "))
	}
	slices.SortFunc(g.Progress, func(a, b manage.Progress) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return g, nil
}

func (c *call) localGroup(sc *host.Scope) (g manage.RocketMQGroup, _ error) {
	deps, name := &c.m.deps, c.client.Namespace.Add(c.Name)
	g.Members = deps.RemotingMembers(name)
	for _, p := range deps.QueueGroups.LocalPositions(name) {
		t := deps.Topics.ByID(p.Topic)
		if t == nil || !c.client.Permissions().May(acl.Describe, acl.Topic, t.Name) {
			continue
		}
		start, end, err := deps.Forwarder.Offsets(sc, forward.Partition{Topic: t.ID, Index: p.Partition})
		if err != nil {
			return g, err
		}
		g.Progress = append(g.Progress, manage.Progress{
			Topic: c.client.Namespace.Strip(t.Name), Partition: p.Partition, Start: max(p.Floor, start), End: end,
			Lag: p.In(deps.Topics).Lag(end),
		})
	}
	return g, nil
}
