package tenant

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// EntityKind holds tenants under their names, and their users under their principals.
const EntityKind = metadatapb.EntityKind_ENTITY_KIND_TENANT

// Limit is what a tenant may use.
type Limit int

// The limits. Partitions and Storage count for the cluster, and the others on each broker.
const (
	ProduceRate Limit = iota // bytes per second
	FetchRate                // bytes per second
	RequestRate              // percent of one core
	Partitions
	Groups
	Connections
	Storage // bytes
	limitCount
)

// Limits has a value for each Limit; 0 is no limit.
type Limits [limitCount]int64

// limitNames has the setting of each limit and its flag. The rates have the keys of client quotas.
var limitNames = [limitCount]struct{ key, flag string }{
	ProduceRate: {"producer_byte_rate", "produce-rate"},
	FetchRate:   {"consumer_byte_rate", "fetch-rate"},
	RequestRate: {"request_percentage", "request-percent"},
	Partitions:  {"max_partitions", "max-partitions"},
	Groups:      {"max_groups", "max-groups"},
	Connections: {"max_connections", "max-connections"},
	Storage:     {"max_storage_bytes", "max-storage"},
}

// Key returns the setting that holds the limit.
func (l Limit) Key() string { return limitNames[l].key }

// Flag returns the flag of weir tenant that sets the limit, without dashes.
func (l Limit) Flag() string { return limitNames[l].flag }

func limitOf(key string) (Limit, bool) {
	for l := range limitCount {
		if l.Key() == key {
			return l, true
		}
	}
	return 0, false
}

// Access is what a user may do in its tenant's namespace. ACLs that deny apply to both kinds.
type Access string

// The kinds of access.
const (
	FullAccess Access = "full"
	ACLAccess  Access = "acls" // only what ACLs allow
)

// The settings besides limits.
const (
	stateKey     = "state"
	stateActive  = "active"
	stateDeleted = "deleted"
	tenantKey    = "tenant"
	accessKey    = "access"
	// UserKeyPrefix and a user's name make the key of its Access in a change or a description.
	UserKeyPrefix   = "user."
	principalPrefix = "User:"
)

// Tenant is immutable once it is in a Table.
type Tenant struct {
	Name      string
	Namespace Namespace
	// Deleted tenants are kept, so that no other inherits their groups, sessions, users or usage.
	Deleted bool
	Limits  Limits
	Members []Member // by user
}

// Member is a user of a tenant.
type Member struct {
	User   string
	Access Access
	Tenant *Tenant // nil for a user without one
}

// Namespace returns that of the user's tenant, or none.
func (m Member) Namespace() Namespace {
	if m.Tenant == nil {
		return ""
	}
	return m.Tenant.Namespace
}

// Parse returns the tenant that stored settings or a description define. It skips what it does not understand.
func Parse(name string, settings []metadata.Config) *Tenant {
	t := &Tenant{Name: name, Namespace: NamespaceOf(name), Deleted: valueOf(settings, stateKey) != stateActive}
	for _, s := range settings {
		if l, known := limitOf(s.Key); known {
			t.Limits[l], _ = strconv.ParseInt(s.Value, 10, 64) // ParseChange has checked it
		}
		if user, isUser := strings.CutPrefix(s.Key, UserKeyPrefix); isUser {
			t.Members = append(t.Members, Member{User: user, Access: Access(s.Value), Tenant: t})
		}
	}
	return t
}

func valueOf(settings []metadata.Config, key string) string {
	if i := slices.IndexFunc(settings, func(s metadata.Config) bool { return s.Key == key }); i >= 0 {
		return settings[i].Value
	}
	return ""
}

// State returns "active" or "deleted".
func (t *Tenant) State() string {
	if t.Deleted {
		return stateDeleted
	}
	return stateActive
}

// settings returns the stored form.
func (t *Tenant) settings() []metadata.Config {
	settings := []metadata.Config{{Key: stateKey, Value: t.State()}}
	for l, value := range t.Limits {
		if value > 0 {
			settings = append(settings, metadata.Config{Key: Limit(l).Key(), Value: strconv.FormatInt(value, 10)})
		}
	}
	return settings
}

// Describe returns the stored settings, and one for each user.
func (t *Tenant) Describe() []metadata.Config {
	settings := t.settings()
	for _, m := range t.Members {
		settings = append(settings, metadata.Config{Key: UserKeyPrefix + m.User, Value: string(m.Access)})
	}
	return settings
}

// Refusal explains to a client that a limit is reached. unit says what it counts, and remedy what the client can do.
func (t *Tenant) Refusal(l Limit, unit, remedy string) string {
	if t.Limits[l] == 1 { // unit begins with a regular plural
		noun, _, _ := strings.Cut(unit, " ")
		unit = strings.TrimSuffix(noun, "s") + unit[len(noun):]
	}
	return fmt.Sprintf("tenant %s is limited to %d %s; %s, or ask the operator to raise --%s with weir tenant alter",
		t.Name, t.Limits[l], unit, remedy, l.Flag())
}

// Table is an immutable copy of all tenants.
type Table struct {
	Tenants []*Tenant // by name
	Active  int       // of them are not deleted

	members map[string]Member // by principal
}

// Load copies the tenants out of the entity table.
func Load(entities *metadata.Entities) *Table {
	table := &Table{members: map[string]Member{}}
	names := entities.Names(EntityKind)
	for _, name := range names {
		if !validName(name) {
			continue
		}
		t := Parse(name, entities.Get(EntityKind, name))
		table.Tenants = append(table.Tenants, t)
		if !t.Deleted {
			table.Active++
		}
	}
	for _, principal := range names {
		user, isUser := strings.CutPrefix(principal, principalPrefix)
		if !isUser {
			continue
		}
		settings := entities.Get(EntityKind, principal)
		name := valueOf(settings, tenantKey)
		t := table.Find(name)
		if t == nil { // the user must not become one without a tenant
			t = Parse(name, nil)
		}
		m := Member{User: user, Access: Access(valueOf(settings, accessKey)), Tenant: t}
		table.members[principal], t.Members = m, append(t.Members, m)
	}
	return table
}

// Find returns a tenant, deleted or not, or nil.
func (t *Table) Find(name string) *Tenant {
	i, found := slices.BinarySearchFunc(t.Tenants, name, func(t *Tenant, name string) int {
		return strings.Compare(t.Name, name)
	})
	if !found {
		return nil
	}
	return t.Tenants[i]
}

// Member returns the zero value for a principal without a tenant.
func (t *Table) Member(principal string) Member { return t.members[principal] }

// Owner returns the tenant of a stored name without its users, or nil.
func Owner(entities *metadata.Entities, stored string) *Tenant {
	return read(entities, Of(stored).Name())
}

func read(entities *metadata.Entities, name string) *Tenant {
	if settings := entities.Get(EntityKind, name); settings != nil {
		return Parse(name, settings)
	}
	return nil
}
