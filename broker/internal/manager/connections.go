package manager

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

var protocols = []string{"kafka", "mqtt", "amqp", "amqp-management", "sqs", "mns", "rocketmq", "remoting"}

func (c *call) connections(sc *host.Scope) (none manage.Page[manage.Connection], _ error) {
	if c.Protocol != "" && !slices.Contains(protocols, strings.ToLower(c.Protocol)) {
		return none, manage.Errorf(manage.Invalid,
			"unknown protocol %.40q: expected one of %s", c.Protocol, strings.Join(protocols, ", "))
	}
	pager := manage.NewPager[manage.Connection](&c.Request)
	warnings := gather(sc, c, pager.Merge)
	return pager.Page(warnings...), nil
}

func (c *call) localConnections() manage.Page[manage.Connection] {
	pager := manage.NewPager[manage.Connection](&c.Request)
	for _, conn := range c.m.deps.Gateway.Conns() {
		switch row := c.m.describe(conn); {
		case c.Tenant != "" && c.Tenant != row.Tenant, c.User != "" && c.User != row.User:
		case c.Protocol != "" && !strings.EqualFold(c.Protocol, row.Protocol):
		case c.HeldBack && row.HeldBack == "":
		case c.mayOnConnection(row, acl.Describe, acl.Describe):
			pager.Add(row, row.ID, row.Client, row.Address, row.User, row.Tenant, row.Zone, row.UnmatchedZone)
		}
	}
	return pager.Page()
}

func (m *Manager) describe(conn *frontend.Conn) manage.Connection {
	d, self := conn.Describe(), m.deps.Member
	location := conn.Location()
	row := manage.Connection{
		ID: fmt.Sprintf("%d-%d-%d", self.NodeID, self.Epoch, d.Number), Broker: self.NodeID, Protocol: d.Protocol,
		Address: d.Address, Client: d.Name, Since: d.Since.UnixMilli(),
		Zone: location.Metered, UnmatchedZone: location.Unmatched,
	}
	report, advice := conn.HeldBack()
	row.Software = d.Software
	row.HeldBack = string(report.Cause)
	row.Window = report.Window
	row.Advice = advice
	if conn.ReadsContinuously() {
		row.UnreadSeconds = new(report.UnreadTotal.Round(time.Millisecond).Seconds())
	}
	if client := conn.Client(); client != nil {
		row.User, row.Tenant = client.User(), client.Namespace.Name()
		row.OldPassword = client.HasOldPassword()
	}
	return row
}

// mayOnConnection grants nothing for having the connection's user, because a whole fleet may share that.
func (c *call) mayOnConnection(row manage.Connection, onCluster, onSession acl.Operation) bool {
	p := c.client.Permissions()
	switch {
	case p.May(onCluster, acl.Cluster, acl.ClusterName):
		return true
	case row.Protocol == "MQTT" && row.Client != "":
		return p.May(onSession, acl.Group, mqtt.SessionResource(namespaceOf(row.Tenant), row.Client))
	}
	return c.hasFullAccess(row.Tenant)
}

func (c *call) hasFullAccess(name string) bool {
	member := c.m.deps.Gateway.Access.Tenants.Table().Member(c.client.Principal)
	return member.Access == tenant.FullAccess && c.client.Namespace.Name() == name && c.client.CheckStanding() == nil
}

// namespaceOf takes the name of a tenant, or none.
func namespaceOf(name string) tenant.Namespace {
	if name == "" {
		return ""
	}
	return tenant.NamespaceOf(name)
}

func (c *call) disconnect(sc *host.Scope) error {
	prefix, _, _ := strings.Cut(c.Name, "-")
	broker, err := strconv.ParseInt(prefix, 10, 32)
	if _, live := session.FindEndpoint(c.m.deps.Member.Brokers(), int32(broker)); err != nil || !live {
		return c.noConnection()
	}
	_, err = ask[struct{}](sc, c, int32(broker))
	return err
}

func (c *call) disconnectLocal() error {
	for _, conn := range c.m.deps.Gateway.Conns() {
		switch row := c.m.describe(conn); {
		case row.ID != c.Name:
		case c.mayOnConnection(row, acl.Alter, acl.Delete):
			conn.Dismiss()
			detail := fmt.Sprintf("%s client %q of user %q at %s", row.Protocol, row.Client, row.User, row.Address)
			c.client.LogChange(access.Change{Action: "Disconnect", Name: row.ID, Detail: detail}, nil)
			return nil
		case c.mayOnConnection(row, acl.Describe, acl.Describe):
			return manage.Errorf(manage.Denied,
				"this needs Alter on the cluster, or for MQTT Delete on the group mqtt:CLIENT; ask an operator for an ACL")
		}
	}
	return c.noConnection()
}

func (c *call) noConnection() error {
	return manage.Errorf(manage.NotFound, "no open connection has the id %.60q; list the connections again", c.Name)
}
