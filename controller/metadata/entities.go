package metadata

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Limits of the entity table. An entity counts as its name, keys and values plus entryOverhead for itself and for each
// setting.
const (
	MaxEntityBytes     = 64 << 10
	MaxEntityKindBytes = 16 << 20 // of all entities of one kind, so that no kind can crowd out another

	entryOverhead = 16
)

// Entities is a table of named entities with key/value settings, such as groups. It does not interpret the settings.
// An entity exists while it has at least one.
type Entities struct {
	version     uint64
	lastRemoval uint64 // the version that last removed an entity
	rows        map[entityKey]entity
	kinds       map[metadatapb.EntityKind]kindIndex // derived
	loaded      uint64                              // the version of the snapshot that the table was read from
	bindings    bindingHistory
}

// kindIndex is what the table derives for the entities of one kind.
type kindIndex struct {
	bytes   int
	version uint64   // the table version that last changed one of them
	names   []string // sorted; replaced, never changed in place
	// unmerged are the names that were added or removed since names was built. Collecting them here saves copying the
	// whole of names for each change.
	unmerged []string
}

// A kind with n names may have n/unmergedShare unmerged ones before names is built again. A change therefore copies
// about unmergedShare names on average.
const unmergedShare = 64

type entityKey struct {
	kind metadatapb.EntityKind
	name string
}

type entity struct {
	configs []Config // sorted by key; replaced, never changed in place
	version uint64   // the table version that last changed it
}

// Entities returns the entity table. Like s, it is valid only during Service.Read.
func (s *State) Entities() *Entities { return &s.entities }

// Version is the log index of the table's last change. Readers use it to tell whether their cache is current, and an
// AlterEntities command carries the version that its proposer read.
func (t *Entities) Version() uint64 { return t.version }

// VersionOf is at least the version that last changed an entity of a kind. Changes of other kinds do not move it, so
// a reader that has seen it need not load the kind again.
func (t *Entities) VersionOf(kind metadatapb.EntityKind) uint64 {
	return max(t.loaded, t.kinds[kind].version)
}

// Get returns an entity's settings sorted by key, or nil. The caller may keep them but must not change them.
func (t *Entities) Get(kind metadatapb.EntityKind, name string) []Config {
	return slices.Clip(t.rows[entityKey{kind, name}].configs)
}

// Names returns the sorted names of all entities of a kind. It may have to copy them, so readers cache by VersionOf.
// The caller may keep them but must not change them.
func (t *Entities) Names(kind metadatapb.EntityKind) []string {
	old, unmerged := t.kinds[kind].names, t.kinds[kind].unmerged
	if len(unmerged) == 0 {
		return slices.Clip(old)
	}
	merged := make([]string, 0, len(old)+len(unmerged))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(unmerged))) {
		at, existed := slices.BinarySearch(old, name)
		merged, old = append(merged, old[:at]...), old[at:]
		if existed {
			old = old[1:]
		}
		if _, exists := t.rows[entityKey{kind, name}]; exists {
			merged = append(merged, name)
		}
	}
	return slices.Clip(append(merged, old...))
}

// NewEntity returns an element of AlterEntities. Keys and values must be valid UTF-8; the name may be any bytes.
func NewEntity(kind metadatapb.EntityKind, name string, configs []Config) *metadatapb.Entity {
	e := &metadatapb.Entity{Kind: kind, Name: []byte(name)}
	for _, c := range configs {
		e.Configs = append(e.Configs, &metadatapb.Config{Key: c.Key, Value: c.Value})
	}
	return e
}

func (k entityKey) compare(other entityKey) int {
	return cmp.Or(cmp.Compare(k.kind, other.kind), cmp.Compare(k.name, other.name))
}

func (k entityKey) size(configs []Config) int {
	if len(configs) == 0 {
		return 0
	}
	n := entryOverhead + len(k.name)
	for _, c := range configs {
		n += entryOverhead + len(c.Key) + len(c.Value)
	}
	return n
}

func entityKeyOf(e *metadatapb.Entity) entityKey { return entityKey{e.GetKind(), string(e.GetName())} }

func parseEntity(e *metadatapb.Entity) (entityKey, []Config, *metadatapb.Result) {
	key := entityKeyOf(e)
	configs, refused := configsOf(e.GetConfigs())
	switch _, known := metadatapb.EntityKind_name[int32(key.kind)]; {
	case !known || key.kind == metadatapb.EntityKind_ENTITY_KIND_NONE || key.name == "":
		refused = invalid("an entity needs a known kind and a name")
	case key.size(configs) > MaxEntityBytes:
		refused = refuse(metadatapb.Refusal_REFUSAL_FULL, "the name and settings of %.100q take %d bytes; the limit is %d",
			key.name, key.size(configs), MaxEntityBytes)
	}
	return key, configs, refused
}

// alter applies all of c or nothing. It refuses to change an entity that may have changed since the proposer read the
// table, so a delayed retry never undoes a later command. An entity that is already as requested is no conflict.
func (t *Entities) alter(c *metadatapb.AlterEntities, index uint64) *metadatapb.Result {
	var changed []entityKey
	next := map[entityKey][]Config{}
	growth := map[metadatapb.EntityKind]int{}
	for _, e := range c.GetEntities() {
		key, configs, refused := parseEntity(e)
		if refused != nil {
			return refused
		}
		if _, repeated := next[key]; repeated {
			return invalid("entity %.100q is listed twice", key.name)
		}
		next[key] = configs
		old := t.rows[key]
		if slices.Equal(old.configs, configs) {
			continue
		}
		// An entity that does not exist has version 0, and may have been removed after the proposer's read.
		if cmp.Or(old.version, t.lastRemovalOf(key)) > c.GetVersion() {
			return refuse(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, "entity %.100q may have changed after version %d",
				key.name, c.GetVersion())
		}
		growth[key.kind] += key.size(configs) - key.size(old.configs)
		changed = append(changed, key)
	}
	for _, key := range changed {
		if total := t.kinds[key.kind].bytes + growth[key.kind]; total > key.kindBytesMax() {
			return refuse(metadatapb.Refusal_REFUSAL_FULL,
				"entries of this kind would take %d bytes; the limit is %d, so delete unused ones", total, key.kindBytesMax())
		}
	}
	for _, key := range changed {
		t.version = index
		t.put(key, entity{next[key], index})
		if key.kind == bindingKind {
			t.bindings.noteChange(key.name, index)
		}
	}
	for _, key := range changed {
		if k := t.kinds[key.kind]; len(k.unmerged) > len(k.names)/unmergedShare {
			k.names, k.unmerged = t.Names(key.kind), nil
			t.kinds[key.kind] = k
		}
	}
	return &metadatapb.Result{}
}

// put stores an entity, or removes it if it has no settings, and updates the index of its kind.
func (t *Entities) put(key entityKey, e entity) {
	if t.rows == nil {
		t.rows, t.kinds = map[entityKey]entity{}, map[metadatapb.EntityKind]kindIndex{}
	}
	k := t.kinds[key.kind]
	old, existed := t.rows[key]
	k.bytes += key.size(e.configs) - key.size(old.configs)
	k.version = t.version
	if !existed || len(e.configs) == 0 {
		k.unmerged = append(k.unmerged, key.name)
	}
	t.kinds[key.kind], t.rows[key] = k, e
	if len(e.configs) == 0 {
		delete(t.rows, key)
		t.noteRemoval(key, e.version)
	}
}

func (t *Entities) clone() Entities {
	c := *t
	c.bindings = t.bindings.clone()
	c.rows, c.kinds = maps.Clone(t.rows), maps.Clone(t.kinds)
	for _, kind := range slices.Sorted(maps.Keys(c.kinds)) {
		k := c.kinds[kind]
		k.unmerged = slices.Clip(k.unmerged) // the original and the clone both append to it
		c.kinds[kind] = k
	}
	return c
}

// export returns nil for a table that has never changed.
func (t *Entities) export() *metadatapb.EntityTable {
	if t.version == 0 {
		return nil
	}
	p := &metadatapb.EntityTable{Version: t.version, LastRemoval: t.lastRemoval}
	p.BindingRemovals = slices.Clone(t.bindings.removals)
	for _, kind := range slices.Sorted(maps.Keys(t.kinds)) {
		for _, name := range t.Names(kind) {
			row := t.rows[entityKey{kind, name}]
			e := NewEntity(kind, name, row.configs)
			e.Version = row.version
			p.Entities = append(p.Entities, e)
		}
	}
	return p
}

// load fills an empty table from a snapshot and reports whether the snapshot's table is valid.
func (t *Entities) load(snapshot *metadatapb.Snapshot) bool {
	p := snapshot.GetEntities()
	if p == nil {
		return true
	}
	t.version, t.loaded, t.lastRemoval = p.GetVersion(), p.GetVersion(), p.GetLastRemoval()
	for _, e := range p.GetEntities() {
		key, configs, refused := parseEntity(e)
		if refused != nil || len(configs) == 0 || e.GetVersion() == 0 || e.GetVersion() > t.version {
			return false
		}
		t.put(key, entity{configs, e.GetVersion()})
	}
	for _, kind := range slices.Sorted(maps.Keys(t.kinds)) {
		k := t.kinds[kind]
		k.names, k.unmerged = k.unmerged, nil // the order is checked below
		t.kinds[kind] = k
	}
	return Level(snapshot.GetLevel()) >= levelOfEntities(p.GetEntities()) && t.bindings.load(snapshot) &&
		t.version > 0 && t.lastRemoval <= t.version && t.version <= snapshot.GetIndex() &&
		rising(p.GetEntities(), func(a, b *metadatapb.Entity) int { return entityKeyOf(a).compare(entityKeyOf(b)) })
}
