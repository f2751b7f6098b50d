package clustersettings

import (
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// keyAltered is a dummy key that keeps the entity of the dynamic settings in the metadata when its last setting is
// deleted. The entity's version must survive, because it fences the trims and compactions that were decided under
// earlier settings (rule 69).
const keyAltered = "altered"

// Dynamic is the cluster-wide defaults that clients have set, under Kafka's names and sorted by them. They take
// precedence over the flags. Some have no effect on weir, and so no row in Table.
type Dynamic []metadata.Config

// LoadDynamic returns the stored dynamic settings.
func LoadDynamic(t *metadata.Entities) Dynamic {
	stored := slices.Clone(t.Get(kind, metadata.DynamicSettings))
	return slices.DeleteFunc(stored, func(c metadata.Config) bool { return c.Key == keyAltered })
}

// Entity returns the stored form.
func (d Dynamic) Entity() *metadatapb.Entity {
	return metadata.NewEntity(kind, metadata.DynamicSettings, Flags(slices.Clone(d)).withNumber(keyAltered, 1))
}

// Get returns the value under a name.
func (d Dynamic) Get(name string) (text string, ok bool) {
	i := slices.IndexFunc(d, func(c metadata.Config) bool { return c.Key == name })
	if i < 0 {
		return "", false
	}
	return d[i].Value, true
}

// Over returns the values with the dynamic settings in their place. A value that this release cannot read is ignored.
func (d Dynamic) Over(v Values) Values {
	apply := func(name string, id ID, parse func(string) (int64, bool)) {
		text, set := d.Get(name)
		if !set {
			return
		}
		if value, ok := parse(text); ok {
			v[id] = value
		}
	}
	for _, a := range slices.Backward(Aliases) {
		apply(a.Name, a.ID, a.ParseText)
	}
	for id := range count {
		apply(Table[id].Name, id, Table[id].ParseText)
	}
	return v
}

// Effective is the values that a broker acts on. It is read-only.
type Effective struct {
	Values
	Static  Values // what the flags alone amount to
	Dynamic Dynamic
	Version uint64 // of the stored settings; 0 if there are none

	local *Values // View.local at the time that this was derived
}

// Derive returns the effective values, given the values of the flags (static) and the dynamic settings.
func Derive(static Values, dynamic Dynamic) *Effective {
	static.repair()
	e := &Effective{Values: dynamic.Over(static), Static: static, Dynamic: dynamic}
	e.repair()
	return e
}

// Find returns the setting with a name or an alias of Kafka's.
func Find(name string) (id ID, ok bool) {
	id, ok = byName[name]
	return id, ok
}

var byName = func() map[string]ID {
	ids := map[string]ID{}
	for id := range count {
		ids[Table[id].Name] = id
	}
	for _, a := range Aliases {
		ids[a.Name] = a.ID
	}
	return ids
}()

// Changed returns the effective value of a broker setting as Kafka writes it, if that may differ from the default.
func (e *Effective) Changed(name string) (text string, ok bool) {
	text, ok = e.Dynamic.Get(name)
	id, known := Find(name)
	if !known {
		return text, ok
	}
	s := Table[id]
	if !ok {
		return s.Text(e.Values[id]), e.Values[id] != s.Default
	}
	if value, valid := s.ParseText(text); valid && value == e.Values[id] && value != Unlimited {
		return text, true // as the client spelled it
	}
	return s.Text(e.Values[id]), true
}

// View gives a broker the effective values. It is safe for concurrent use.
type View struct {
	fixed  bool                      // ignore the stored values of the flags
	local  atomic.Pointer[Values]    // apply while none are stored
	cached atomic.Pointer[Effective] // the last result of In, which requests would otherwise each derive
}

// Fixed returns a view whose flags always have the given values.
func Fixed(values Values) *View {
	v := &View{fixed: true}
	v.local.Store(&values)
	return v
}

// setLocal sets the values that apply while none are stored. If they are unchanged it keeps the old pointer, because In
// compares pointers to detect a change.
func (v *View) setLocal(values Values) {
	if old := v.local.Load(); old == nil || *old != values {
		v.local.Store(new(values))
	}
}

// In returns the effective values as of a state of the metadata. Equal pointers mean that nothing has changed.
func (v *View) In(s *metadata.State) *Effective {
	version, local := s.SettingsVersion(), v.local.Load()
	if e := v.cached.Load(); e != nil && e.Version == version && e.local == local {
		return e
	}
	static := *local
	if stored := load(s.Entities()); stored.Decided && !v.fixed {
		static = stored.Values
	}
	e := Derive(static, LoadDynamic(s.Entities()))
	e.Version, e.local = version, local
	v.cached.Store(e)
	return e
}
