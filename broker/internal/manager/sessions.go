package manager

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

type sessionsPart struct {
	Page       manage.Page[manage.Session] `json:"page"`
	Partitions int                         `json:"partitions"`
}

func (c *call) sessions(sc *host.Scope) manage.Page[manage.Session] {
	pager, partitions := manage.NewPager[manage.Session](&c.Request), 0
	warnings := gather(sc, c, func(part sessionsPart) {
		pager.Merge(part.Page)
		partitions += part.Partitions
	})
	if len(warnings) == 0 && partitions != c.m.deps.Sessions.Partitions() {
		warnings = append(warnings, "some sessions are moving between brokers")
	}
	return pager.Page(warnings...)
}

func (c *call) localSessions() (part sessionsPart) {
	p := c.client.Permissions()
	all := p.May(acl.Describe, acl.Cluster, acl.ClusterName) // as for Kafka's groups
	part.Page, part.Partitions = c.m.deps.Sessions.List(&c.Request, func(n tenant.Namespace, clientID string) bool {
		if c.Op == manage.DeleteSession { // which is authorized, and for which no tenant does not mean any
			return n.Name() == c.Tenant
		}
		return all || p.May(acl.Describe, acl.Group, mqtt.SessionResource(n, clientID))
	})
	return part
}

func (c *call) deleteSession(sc *host.Scope) error {
	n := namespaceOf(c.Tenant)
	if err := c.client.Authorize("DeleteSession", acl.Delete, acl.Group, mqtt.SessionResource(n, c.Name)); err != nil {
		return err
	}
	switch found := c.sessions(sc); {
	case found.Total > 0:
		err := c.m.deps.Sessions.Delete(sc, n, c.Name)
		c.client.LogChange(access.Change{Action: "DeleteSession", Name: mqtt.SessionResource(n, c.Name)}, err)
		return err
	case len(found.Warnings) > 0:
		return manage.Errorf(manage.Unavailable, "%s; try again", found.Warnings[0])
	}
	return manage.Errorf(manage.NotFound, "no session is stored for %.100q; check the client id and its tenant", c.Name)
}
