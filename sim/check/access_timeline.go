package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// timeline holds the values that each key of one table may have had in the controllers' state at any time. A broker
// serves from that state as of some earlier time, which never decreases.
type timeline struct {
	keys         []AccessKey
	writes       map[AccessKey][]accessWrite
	moments      []int64         // when the possible values change, sorted
	ackedAt      map[int64]int64 // when a change was acknowledged, by when it was sent
	syncs        []AccessSync    // the known lower bounds of each broker's time
	observations []accessObservation
}

// accessWrite is the effect of a change on one key.
type accessWrite struct {
	value    float64
	from, by int64 // it takes effect between these times, if at all
	acked    bool
	until    int64 // when an acknowledged write has certainly replaced it
}

// accessObservation is a response that depends on the table.
type accessObservation struct {
	Visit
	kind     ViolationKind
	describe func() string
	agrees   func(accessState) bool
}

func newTimeline(h *AccessHistory, table AccessTable) *timeline {
	t := &timeline{
		writes: map[AccessKey][]accessWrite{}, moments: []int64{0}, ackedAt: map[int64]int64{}, syncs: slices.Clone(h.Syncs),
	}
	changes := slices.DeleteFunc(slices.Clone(h.Changes), func(c AccessChange) bool { return c.Table != table })
	for _, c := range changes {
		for _, e := range c.Writes {
			if t.writes[e.AccessKey] == nil {
				t.keys, t.writes[e.AccessKey] = append(t.keys, e.AccessKey), []accessWrite{{acked: true}}
			}
		}
	}
	for _, c := range changes {
		t.add(&c, h.appliedBy(&c))
		if c.Acked {
			t.ackedAt[c.Call] = c.Return
			t.syncs = append(t.syncs, AccessSync{Broker: c.Broker, Since: knownSince(&c, changes), At: c.Return})
		}
	}
	for _, key := range t.keys {
		writes := t.writes[key]
		for i := range writes {
			writes[i].until = NoReturn
			for _, later := range writes {
				if later.acked && later.from > writes[i].by {
					writes[i].until = min(writes[i].until, later.by)
				}
			}
		}
	}
	slices.Sort(t.moments)
	t.moments = slices.Compact(t.moments)
	return t
}

// appliedBy returns the latest time at which a change can take effect. Without a response, the request or its proposal
// may be delayed for any time, except that neither outlives a standalone server's process. The start of a rival
// on another machine does not end that process.
func (h *AccessHistory) appliedBy(c *AccessChange) int64 {
	if c.Acked {
		return c.Return
	}
	for _, s := range h.Syncs {
		if h.Standalone && s.Restart && s.Broker == c.Broker && s.At > c.Call {
			return s.At
		}
	}
	return NoReturn
}

// knownSince returns the time of the state that a broker has when it acknowledges c. It may lack a change that another
// broker acknowledged meanwhile.
func knownSince(c *AccessChange, changes []AccessChange) int64 {
	since := c.Return
	for _, other := range changes {
		if other.Acked && other.Broker != c.Broker && other.Return > c.Call {
			since = min(since, other.Return-1)
		}
	}
	return since
}

func (t *timeline) add(c *AccessChange, by int64) {
	t.moments = append(t.moments, c.Call, c.Return)
	for _, e := range c.Writes {
		t.writes[e.AccessKey] = append(t.writes[e.AccessKey], accessWrite{e.Value, c.Call, by, c.Acked, 0})
	}
	for _, key := range t.keys {
		if c.Deletes != nil && c.Deletes.matches(&key) {
			t.writes[key] = append(t.writes[key], accessWrite{0, c.Call, by, c.Acked, 0})
		}
	}
}

// earliest returns the time of the oldest state that the syncs allow for a request.
func (t *timeline) earliest(visit Visit) (since int64) {
	for _, s := range t.syncs {
		if s.Broker == visit.Broker && s.At < visit.Call {
			since = max(since, s.Since)
		}
	}
	return since
}

// observe adds a response for judge.
func observe[R Login | Decision | AccessListing](
	t *timeline, visit Visit, kind ViolationKind, response R, agrees func(accessState) bool,
) {
	describe := func() string { return fmt.Sprintf("%+v", response) }
	t.observations = append(t.observations, accessObservation{visit, kind, describe, agrees})
}

// judge finds the oldest state that explains each observation. Later requests to that broker need one at least as new.
func (t *timeline) judge(v *Verdict) {
	slices.SortStableFunc(t.observations, func(a, b accessObservation) int { return cmp.Compare(a.Call, b.Call) })
	for _, o := range t.observations {
		since := t.earliest(o.Visit)
		at := since
		for at <= o.Return && !o.agrees(accessState{t, at, at}) {
			at = t.next(at)
		}
		switch {
		case at > o.Return:
			v.add(o.kind, Partition{}, nil, "no state from %d on explains %s; the entries were %s", since, o.describe(),
				accessState{t, since, o.Return})
		case at > since:
			if end := t.next(at); t.ackedAt[at] == end { // only the change that was sent then explains it
				t.syncs = append(t.syncs, AccessSync{Broker: o.Broker, Since: end, At: max(end, o.Return)})
			}
			t.syncs = append(t.syncs, AccessSync{Broker: o.Broker, Since: at, At: o.Return})
		}
	}
}

// next returns the first moment after at.
func (t *timeline) next(at int64) int64 {
	i, _ := slices.BinarySearch(t.moments, at+1)
	if i == len(t.moments) {
		return NoReturn
	}
	return t.moments[i]
}

// accessState is what a table may have held at some time between from and to.
type accessState struct {
	*timeline
	from, to int64
}

// values returns the distinct values that a key may have.
func (s accessState) values(key AccessKey) (values []float64) {
	for _, w := range s.writes[key] {
		if w.from <= s.to && s.from < w.until && !slices.Contains(values, w.value) {
			values = append(values, w.value)
		}
	}
	if values == nil {
		return []float64{0}
	}
	return values
}

func (s accessState) may(key AccessKey, value float64) bool {
	return slices.Contains(s.values(key), value)
}

func (s accessState) String() string {
	var text strings.Builder
	for _, k := range s.keys {
		if values := s.values(k); slices.Max(values) > 0 {
			name := either(k.Table == ACLs, fmt.Sprint(k.ACL), k.User+"/"+k.ClientID+"/"+k.Name)
			fmt.Fprintf(&text, "\n  %s: %v", name, values)
		}
	}
	return text.String()
}
