package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// removalsMax keeps a command that removes entities below 1 MiB, although a group id may have 32 KiB.
const removalsMax = 24

// namedKinds are the entities whose names carry a tenant's prefix.
var namedKinds = []metadatapb.EntityKind{
	metadatapb.EntityKind_ENTITY_KIND_GROUP, metadatapb.EntityKind_ENTITY_KIND_EXCHANGE,
	metadatapb.EntityKind_ENTITY_KIND_VHOST, metadatapb.EntityKind_ENTITY_KIND_POLICY,
}

func invalidChange(format string, args ...any) error {
	return replica.Explain(admin.ErrInvalid, fmt.Sprintf(format, args...))
}

// Alter stores a change, and then removes what a deleted tenant has left. The caller has authorized the client and
// caught up with the controllers.
func (ts *Tenants) Alter(sc *host.Scope, by *Client, c *tenant.Change, validateOnly bool) error {
	if err := cmp.Or(ts.checkUsers(by, c), ts.checkAction(c)); err != nil {
		return err
	}
	err := ts.deps.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		entities, err := c.Apply(table)
		if err != nil {
			return nil, invalidChange("%v", err)
		}
		if validateOnly {
			return nil, nil
		}
		return entities, nil
	})
	if !validateOnly {
		by.LogChange(Change{"AlterTenant", c.Name, c.String()}, err)
	}
	if err != nil || validateOnly {
		return err
	}
	ts.acls.refresh()
	if !c.Deletes() {
		return nil
	}
	if err := ts.removeData(sc, by, c); err != nil {
		return replica.Explain(err, fmt.Sprintf(
			"tenant %s is deleted, but some of its data is left (%v); run the same command again", c.Name, err))
	}
	return nil
}

// checkUsers refuses to put the caller or a super user in a tenant, which would end their access to the cluster.
func (ts *Tenants) checkUsers(by *Client, c *tenant.Change) error {
	for _, m := range c.Users {
		if m.Access != "" && (m.User == by.User() || slices.Contains(ts.acls.superUsers, "User:"+m.User)) {
			return invalidChange("user %.100q administers the cluster, which no user of a tenant can; "+
				"create another user for the tenant", m.User)
		}
	}
	return nil
}

func (ts *Tenants) checkAction(c *tenant.Change) error {
	n, cfg := tenant.NamespaceOf(c.Name), ts.acls.cfg
	switch exists := ts.Current().Find(c.Name) != nil; {
	case exists == (c.Action == tenant.Create): // Change.Apply refuses it
	case c.Action == tenant.Create && (!cfg.Enabled || cfg.AllowIfNoACL):
		return invalidChange("tenants need ACLs, or other users could read their data; " +
			"start every broker with --acls and --acl-super-users, and without --acl-allow-if-no-acl")
	case c.Action == tenant.Create:
		if name := ts.nameInUse(n); name != "" {
			return invalidChange("the prefix %s is in use by %.260q; choose another name for the tenant", n, name)
		}
	case !c.Deletes() || len(ts.topicsOf(n)) == 0:
	case c.Action == tenant.Delete && len(ts.topicsOf(n)) == 1:
		return invalidChange("tenant %s has 1 topic or queue; add --delete-data to delete it with the tenant", c.Name)
	case c.Action == tenant.Delete:
		return invalidChange("tenant %s has %d topics or queues; add --delete-data to delete them with it",
			c.Name, len(ts.topicsOf(n)))
	default:
		return ts.deps.Admin.CheckDeletionEnabled()
	}
	return nil
}

// nameInUse returns a topic, an exchange or a group with settings that a new tenant would take over or collide with.
func (ts *Tenants) nameInUse(n tenant.Namespace) string {
	folded := admin.NameKey(string(n))
	for _, t := range ts.deps.Topics.All() {
		if !t.Deleting && strings.HasPrefix(admin.NameKey(t.Name), folded) {
			return t.Name
		}
	}
	for _, t := range ts.deps.Admin.KeptTopics() { // the tenant could undelete it
		if strings.HasPrefix(admin.NameKey(t.Name), folded) {
			return t.Name + " (deleted, but not purged)"
		}
	}
	if entities := ts.entitiesOf(n); len(entities) > 0 {
		return string(entities[0].GetName())
	}
	return ""
}

// entitiesOf returns the entities of a namespace without their settings, which is how they are removed.
func (ts *Tenants) entitiesOf(n tenant.Namespace) (entities []*metadatapb.Entity) {
	ts.deps.Member.Meta.Read(func(s *metadata.State) {
		for _, kind := range namedKinds {
			for _, name := range s.Entities().Names(kind) {
				if n.Owns(name) {
					entities = append(entities, metadata.NewEntity(kind, name, nil))
				}
			}
		}
	})
	return entities
}

// removeData removes the entities and topics of a tenant that was just deleted, whose clients can create no more.
// Committed offsets and the state of queues are deleted with their topics. Groups, transactional ids and MQTT sessions
// are left to expire.
func (ts *Tenants) removeData(sc *host.Scope, by *Client, c *tenant.Change) error {
	n, admins := tenant.NamespaceOf(c.Name), ts.deps.Admin
	for entities := range slices.Chunk(ts.entitiesOf(n), removalsMax) {
		plan := func(*metadata.Entities) ([]*metadatapb.Entity, error) { return entities, nil }
		if err := admins.AlterEntities(sc, plan); err != nil {
			return err
		}
	}
	topics := ts.topicsOf(n)
	if c.Action == tenant.Delete && len(topics) > 0 {
		return invalidChange("its clients have just created a topic, so add --delete-data")
	}
	topics = append(topics, ts.deps.Topics.InternalOf(n)...)
	marks, errs := make([]uint64, len(topics)), make([]error, len(topics))
	admin.Each(sc, ts.deps.Supervisor.Host, len(topics), func(i int) int { return i }, func(i int) {
		marks[i], errs[i] = by.Admin().MarkDeleting(sc, topics[i].Name, topics[i].ID)
	})
	for i, t := range topics {
		if errs[i] == nil {
			errs[i] = admins.AwaitDeleted(sc, t.ID, marks[i])
		}
	}
	for _, t := range admins.KeptTopics() {
		if n.Owns(t.Name) {
			errs = append(errs, by.Admin().Purge(sc, &t))
		}
	}
	return cmp.Or(errs...)
}
