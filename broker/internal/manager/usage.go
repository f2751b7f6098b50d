package manager

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
)

type usagePart struct {
	Connections int64           `json:"connections"`
	Groups      int64           `json:"groups"`
	Pending     int64           `json:"pending"` // bytes that only its WAL has
	Month       []manage.Amount `json:"month"`   // from one broker, for all
}

func (c *call) usage(sc *host.Scope) (none manage.Usage, _ error) {
	if c.Tenant == "" {
		return none, manage.Errorf(manage.Invalid, "this user belongs to no tenant; name one")
	}
	denial := c.client.CheckStanding()
	if c.client.Namespace == "" {
		denial = cmp.Or(denial, c.client.Authorize("DescribeUsage", acl.DescribeConfigs, acl.Cluster, acl.ClusterName))
	}
	if denial != nil {
		return none, denial
	}
	tenants := &c.m.deps.Gateway.Access.Tenants
	t := tenants.Current().Find(c.Tenant)
	if t == nil {
		return none, manage.Errorf(manage.NotFound, "tenant %.100q does not exist; see weir tenant list", c.Tenant)
	}
	held := tenants.Usage(t.Namespace)
	var all usagePart
	warnings := gather(sc, c, func(part usagePart) {
		all.Connections = max(all.Connections, part.Connections)
		all.Groups = max(all.Groups, part.Groups)
		all.Pending += part.Pending
		if part.Month != nil {
			all.Month = part.Month
		}
	})
	if all.Month == nil {
		all.Month = monthRows(nil)
	}
	limit := func(l tenant.Limit) *int64 {
		if t.Limits[l] == 0 {
			return nil
		}
		return &t.Limits[l]
	}
	stored := held.Uploaded + all.Pending
	return manage.Usage{Tenant: t.Name, Warnings: warnings, Rows: append([]manage.Amount{
		{Resource: "storage", Scope: "cluster", Bytes: true, Used: &stored, Limit: limit(tenant.Storage)},
		{Resource: "partitions", Scope: "cluster", Used: &held.Partitions, Limit: limit(tenant.Partitions)},
		{Resource: "connections", Scope: "fullest broker", Used: &all.Connections, Limit: limit(tenant.Connections)},
		{Resource: "groups", Scope: "fullest broker", Used: &all.Groups, Limit: limit(tenant.Groups)},
		{Resource: "produce per second", Scope: "each broker", Bytes: true, Limit: limit(tenant.ProduceRate)},
		{Resource: "fetch per second", Scope: "each broker", Bytes: true, Limit: limit(tenant.FetchRate)},
		{Resource: "percent of a core", Scope: "each broker", Limit: limit(tenant.RequestRate)},
	}, all.Month...)}, nil
}

func (c *call) localUsage(sc *host.Scope) (part usagePart, _ error) {
	n, gateway := namespaceOf(c.Tenant), c.m.deps.Gateway
	groups, err := c.m.deps.Groups.IDs(string(n))
	if err != nil {
		return part, err
	}
	part.Groups = int64(len(groups))
	part.Pending = gateway.Access.Tenants.Usage(n).Pending
	for _, conn := range gateway.Conns() {
		if client := conn.Client(); client != nil && client.Namespace == n {
			part.Connections++
		}
	}
	sc, cancel := sc.Child(c.m.h.Now().Add(partTimeout / 2))
	defer cancel()
	if total := gateway.Meter.MonthOf(sc, c.Tenant); total != nil {
		part.Month = monthRows(total)
	}
	return part, nil
}

// monthRows takes nil if the month's usage is unknown.
func monthRows(total *usage.Total) []manage.Amount {
	t := cmp.Or(total, &usage.Total{})
	row := func(resource string, bytes bool, used uint64) manage.Amount {
		a := manage.Amount{Resource: resource, Scope: "this month", Bytes: bytes}
		if total != nil {
			a.Used = new(int64(used))
		}
		return a
	}
	byteSeconds, _ := t.Stored().Float64()
	return []manage.Amount{
		row("requests", false, t.Requests), row("traffic in", true, t.BytesIn), row("traffic out", true, t.BytesOut),
		row("connection minutes", false, t.ConnectionMs/60_000), row("storage hours", true, uint64(byteSeconds/3600)),
	}
}
