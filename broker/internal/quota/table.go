package quota

import "github.com/weirmq/weir/metadata"

// Table is an immutable copy of all quotas.
type Table struct {
	Version  uint64   // of the entity table
	Entities []Entity // sorted by stored name
	Rates    map[Entity]Rates
}

// Load copies the quotas out of the entity table.
func Load(entities *metadata.Entities) *Table {
	t := &Table{Version: entities.Version(), Rates: map[Entity]Rates{}}
	for _, name := range entities.Names(EntityKind) {
		if e, ok := ParseEntity(name); ok {
			t.Entities, t.Rates[e] = append(t.Entities, e), ParseRates(entities.Get(EntityKind, name))
		}
	}
	return t
}

// Reload returns the quotas as of a later entity table. It parses them again only if one has changed.
func (t *Table) Reload(entities *metadata.Entities) *Table {
	if entities.VersionOf(EntityKind) > t.Version {
		return Load(entities)
	}
	return &Table{entities.Version(), t.Entities, t.Rates}
}

// Client is who sent a request.
type Client struct{ User, ID string }

// resolve returns the client's quota of a kind by Kafka's precedence, or 0. All clients for which it returns the same
// group share that quota.
func (t *Table) resolve(c Client, k Kind) (rate float64, group Entity) {
	user, id, fallback := Name{true, c.User}, Name{true, c.ID}, Name{Present: true}
	for _, u := range [...]Name{user, fallback, {}} {
		for _, i := range [...]Name{id, fallback, {}} {
			if rate = t.Rates[Entity{u, i}][k]; rate == 0 {
				continue
			}
			if u.Present {
				group.User = user
			}
			if i.Present {
				group.ClientID = id
			}
			return rate, group
		}
	}
	return 0, Entity{}
}
