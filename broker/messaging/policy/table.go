package policy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/tenant"
)

// The memory that policies may take on each broker. It also bounds the work of choosing the policies of a queue.
const (
	clusterBytesMax = 16 << 20
	tenantBytesMax  = 2 << 20
)

// Table is all policies of a cluster at one version of the metadata. Its content is constant, and the zero value is
// empty.
type Table struct {
	version  uint64
	byEntity map[string]*storedPolicy
	scopes   map[Scope]*scopeTable
}

// Version returns the argument of Next.
func (t *Table) Version() uint64 { return t.version }

// Next returns the table that follows t. It compiles nothing, so its cost does not depend on the patterns. An unchanged
// policy stays the same object. The version must be higher than t's, and the rows sorted by name.
func (t *Table) Next(version uint64, rows []Row) *Table {
	next := &Table{version: version, byEntity: make(map[string]*storedPolicy, len(rows)), scopes: map[Scope]*scopeTable{}}
	for _, row := range rows {
		s := t.byEntity[row.Name]
		if s == nil || s.Row != row {
			scope, _ := Locate(row.Name)
			s = &storedPolicy{Row: row, scope: scope, since: version}
		}
		next.byEntity[row.Name] = s
		if next.scopes[s.scope] == nil {
			next.scopes[s.scope] = &scopeTable{version: version}
		}
		next.scopes[s.scope].stored = append(next.scopes[s.scope].stored, s)
	}
	for scope, old := range t.scopes {
		if now := next.scopes[scope]; now != nil && slices.Equal(now.stored, old.stored) {
			next.scopes[scope] = old
		}
	}
	return next
}

// ChangedTenants returns, sorted, the tenants whose policies differ in the table that t follows.
func (t *Table) ChangedTenants(before *Table) []tenant.Namespace {
	changed := map[tenant.Namespace]bool{}
	for _, table := range []*Table{t, before} {
		for scope := range table.scopes {
			if t.scopes[scope] != before.scopes[scope] {
				changed[scope.Tenant] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(changed))
}

// Get returns a policy, or nil.
func (t *Table) Get(id ID) *Policy { return t.byEntity[id.EntityName()].policy() }

// List returns the ordinary policies or the operator policies of a scope, the highest priority first.
func (t *Table) List(scope Scope, operator bool) (list []*Policy) {
	for _, c := range t.scopes[scope].ranking() {
		if c.Operator == operator {
			list = append(list, c.Policy)
		}
	}
	return list
}

// ForExchange returns the policies of an AMQP exchange, given its stored name.
func (t *Table) ForExchange(stored string) Selection {
	scope, name := Locate(stored)
	if name == "" { // the default exchange
		return Selection{}
	}
	return t.scopes[scope].choose(Exchanges, name, nil)
}

// Room checks a series of new or changed policies against the limits.
type Room struct {
	table *Table
	bytes map[tenant.Namespace]int
	total int
}

// Room returns what the policies of t leave.
func (t *Table) Room() *Room {
	r := &Room{table: t, bytes: map[tenant.Namespace]int{}}
	for _, name := range slices.Sorted(maps.Keys(t.byEntity)) {
		s := t.byEntity[name]
		size := s.policy().memory()
		r.bytes[s.scope.Tenant] += size
		r.total += size
	}
	return r
}

// Take counts a policy, or returns why it does not fit.
func (r *Room) Take(p *Policy) error {
	const advice = "delete unused policies, or shorten their patterns"
	growth := p.memory() - r.table.Get(p.ID).memory()
	switch {
	case growth <= 0:
	case p.Tenant != "" && r.bytes[p.Tenant]+growth > tenantBytesMax:
		return fmt.Errorf("the policies of a tenant may take %d MiB of memory; %s", tenantBytesMax>>20, advice)
	case r.total+growth > clusterBytesMax:
		return fmt.Errorf("the policies of a cluster may take %d MiB of memory; %s", clusterBytesMax>>20, advice)
	}
	r.bytes[p.Tenant] += growth
	r.total += growth
	return nil
}
