package tenant

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Action is what a request does to a tenant.
type Action string

// The actions.
const (
	Create Action = "create"
	Alter  Action = "alter"
	Delete Action = "delete" // refused while the tenant has topics
	Purge  Action = "purge"  // deletes the topics too
)

// ResourceType is weir's own type of resource in DescribeConfigs and IncrementalAlterConfigs, named by the tenant.
const ResourceType = 0x77

// The settings that are not stored: the Action of a change, and the usage in a description.
const (
	ActionKey      = "action"
	TopicsKey      = "usage.topics"
	PartitionsKey  = "usage.partitions"
	StoredBytesKey = "usage.stored_bytes"
)

const (
	// UsersPerChange and userBytesMax keep the metadata command of a change below 1 MiB.
	UsersPerChange = 500
	userBytesMax   = 1024
)

// Change is what one request does to one tenant: all of it, or nothing.
type Change struct {
	Name   string
	Action Action
	Users  []Member // one without Access is removed

	limits [limitCount]*int64
}

// ParseChange reads the settings of a request. An empty value removes a limit or a user.
func ParseChange(name string, settings []metadata.Config) (*Change, error) {
	c := &Change{Name: name, Action: Alter}
	if err := CheckName(name); err != nil {
		return nil, err
	}
	for _, s := range settings {
		if err := c.set(s.Key, s.Value); err != nil {
			return nil, err
		}
	}
	if len(c.Users) > UsersPerChange {
		return nil, fmt.Errorf("change at most %d users at a time", UsersPerChange)
	}
	return c, nil
}

func (c *Change) set(key, value string) error {
	if user, isUser := strings.CutPrefix(key, UserKeyPrefix); isUser {
		return c.setUser(user, Access(value))
	}
	if l, isLimit := limitOf(key); isLimit {
		n, err := strconv.ParseInt(cmp.Or(value, "0"), 10, 64)
		if err != nil || n < 0 {
			return fmt.Errorf("%s is %.100q; give a whole number, or 0 for no limit", key, value)
		}
		c.limits[l] = &n
		return nil
	}
	c.Action = Action(value)
	if key != ActionKey || c.Action != Create && c.Action != Alter && c.Action != Delete && c.Action != Purge {
		return fmt.Errorf("unknown tenant setting %.100q with value %.100q", key, value)
	}
	return nil
}

func (c *Change) setUser(user string, access Access) error {
	switch {
	case user == "" || len(user) > userBytesMax:
		return fmt.Errorf("a user name must have 1 to %d bytes", userBytesMax)
	case user == "ANONYMOUS" || user == "*":
		return fmt.Errorf("%s cannot belong to a tenant: its clients must log in; create a user with weir user set", user)
	case strings.HasPrefix(user, principalPrefix):
		return fmt.Errorf("name the user %.100q without %s", user, principalPrefix)
	case access != "" && access != FullAccess && access != ACLAccess:
		return fmt.Errorf("unknown access %.100q; use %s or %s", access, FullAccess, ACLAccess)
	}
	c.Users = append(c.Users, Member{User: user, Access: access})
	return nil
}

// String returns the action and the settings that change. An empty value removes a user.
func (c *Change) String() string {
	parts := []string{string(c.Action)}
	for l, value := range c.limits {
		if value != nil {
			parts = append(parts, fmt.Sprintf("%s=%d", Limit(l).Key(), *value))
		}
	}
	for _, m := range c.Users {
		parts = append(parts, UserKeyPrefix+m.User+"="+string(m.Access))
	}
	return strings.Join(parts, ", ")
}

// Deletes reports whether the tenant is deleted afterwards.
func (c *Change) Deletes() bool { return c.Action == Delete || c.Action == Purge }

// Apply returns the entities to store. The users of a deleted tenant keep it, so that they gain nothing by its end.
func (c *Change) Apply(entities *metadata.Entities) ([]*metadatapb.Entity, error) {
	t := read(entities, c.Name)
	switch {
	case t == nil && c.Action != Create:
		return nil, fmt.Errorf("tenant %s does not exist; weir tenant list shows the tenants", c.Name)
	case t == nil:
		t = &Tenant{Name: c.Name}
	case c.Action == Create && t.Deleted:
		return nil, fmt.Errorf("tenant %s was deleted, and its name cannot be used again; choose another", c.Name)
	case c.Action == Create:
		return nil, fmt.Errorf("tenant %s already exists; change it with weir tenant alter", c.Name)
	}
	t.Deleted = t.Deleted || c.Deletes()
	for l, value := range c.limits {
		if value == nil {
			continue
		}
		if t.Deleted {
			return nil, fmt.Errorf("tenant %s was deleted, so it has no limits", c.Name)
		}
		t.Limits[l] = *value
	}
	list := []*metadatapb.Entity{metadata.NewEntity(EntityKind, c.Name, t.settings())}
	for _, m := range c.Users {
		settings, err := t.membership(entities, m)
		if err != nil {
			return nil, err
		}
		list = append(list, metadata.NewEntity(EntityKind, principalPrefix+m.User, settings))
	}
	return list, nil
}

// membership returns the new settings of a user who joins or leaves t.
func (t *Tenant) membership(entities *metadata.Entities, m Member) ([]metadata.Config, error) {
	current := valueOf(entities.Get(EntityKind, principalPrefix+m.User), tenantKey)
	switch other := read(entities, current); {
	case m.Access == "" && current != t.Name:
		return nil, fmt.Errorf("user %.100q does not belong to tenant %s", m.User, t.Name)
	case m.Access == "":
		return nil, nil
	case t.Deleted:
		return nil, fmt.Errorf("tenant %s was deleted, so it takes no users", t.Name)
	case current != t.Name && other != nil && !other.Deleted:
		return nil, fmt.Errorf("user %.100q belongs to tenant %s; run weir tenant remove-user first", m.User, current)
	}
	return []metadata.Config{{Key: accessKey, Value: string(m.Access)}, {Key: tenantKey, Value: t.Name}}, nil
}
