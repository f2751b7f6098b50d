package clustersettings

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const none = -1 // the flag is omitted

func flagsOf(broker bool, id ID, value int64) Flags {
	l := Local{Broker: broker, Controller: !broker, Values: Defaults()}
	if value != none {
		l.Values[id], l.Given = value, map[string]string{Table[id].Flag: ""}
	}
	return l.Flags()
}

func stateOf(id ID, value int64) State {
	s := State{Decided: value != none, Values: Defaults()}
	if s.Decided {
		s.Values[id] = value
	}
	return s
}

// member builds the nodes of a test for one setting.
type member struct {
	value      int64
	down       time.Duration
	controller bool
	unknown    bool
	fleet      bool
	retired    bool
	removed    bool
}

func nodesOf(id ID, members []member) (nodes []Node) {
	for i, m := range members {
		n := Node{ID: int32(i), Down: m.down, Retired: m.retired, Removed: m.removed}
		if !m.unknown {
			n.Flags = flagsOf(!m.controller, id, m.value)
		}
		if m.fleet {
			n.Flags = n.Flags.withNumber(keyFleet, 1)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func TestDecide(t *testing.T) {
	const year = 365 * 24 * time.Hour
	up := func(value int64) member { return member{value: value} }
	down := func(d time.Duration) member { return member{value: none, down: d} }
	controller := func(value int64) member { return member{value: value, controller: true} }
	retired := member{value: none, down: time.Second, retired: true}
	for _, c := range []struct {
		name       string
		id         ID
		from, want int64 // from none: nothing is stored
		members    []member
		forget     []int32
	}{
		{"a stray flag", Retention, Unlimited, Unlimited, []member{up(none), up(none), up(5)}, nil},
		{"a stray flag on most", Retention, Unlimited, Unlimited, []member{up(none), up(5), up(5)}, nil},
		{"a stray omission", Retention, 5, 5, []member{up(none), up(5), up(5)}, nil},
		{"all", Retention, Unlimited, 5, []member{up(5), up(5), up(5)}, nil},
		{"all allow it", RetentionBytes, Unlimited, 9, []member{up(5), up(9)}, nil},
		{"removed", Retention, 5, Unlimited, []member{up(none), up(none)}, nil},
		{"the first broker was the stray one", Retention, 5, Unlimited, []member{up(5), up(none)}, nil},
		{"the others are down", Retention, Unlimited, Unlimited, []member{up(5), down(year), down(year)}, nil},
		{"one restarts", Retention, Unlimited, Unlimited, []member{up(5), up(5), down(time.Second)}, nil},
		{"one is dead", Retention, Unlimited, 5, []member{up(5), up(5), down(time.Minute)}, []int32{2}},
		{"most are down", Retention, Unlimited, Unlimited,
			[]member{up(5), up(5), down(time.Minute), down(time.Minute), down(time.Minute)}, nil},
		{"most are gone", Retention, Unlimited, 5,
			[]member{up(5), up(5), down(time.Hour), down(time.Hour), down(time.Hour)}, []int32{2, 3, 4}},
		{"the other was removed", Retention, Unlimited, Unlimited,
			[]member{up(5), {value: none, down: time.Hour, removed: true}}, nil},
		{"a day ago", Retention, Unlimited, 5,
			[]member{up(5), {value: none, down: 24 * time.Hour, removed: true}}, []int32{1}},
		{"one has just registered", Retention, Unlimited, Unlimited, []member{up(5), {unknown: true}}, nil},
		{"controllers without flags", Retention, Unlimited, 5, []member{controller(none), up(5)}, nil},
		{"they overrule nobody", Retention, Unlimited, Unlimited,
			[]member{controller(none), controller(none), up(5), down(year)}, nil},
		{"with flags they do", Retention, Unlimited, 5, []member{controller(5), up(5), down(time.Minute)}, []int32{2}},
		{"a controller objects", Retention, 9, 9, []member{controller(9), up(5)}, nil},
		{"no broker runs", Retention, Unlimited, Unlimited, []member{controller(5), controller(5), down(year)}, nil},
		{"a fleet is replaced", Retention, Unlimited, 5, []member{{value: 5, fleet: true}, retired}, []int32{1}},
		{"a fleet is reclaimed", Retention, Unlimited, Unlimited, []member{up(5), retired}, nil},
		{"an upgrade", OffsetRetention, none, 90 * day, []member{up(none), up(day), up(90 * day)}, nil},
		{"an omission deletes no more", OffsetRetention, 90 * day, 90 * day, []member{up(none)}, nil},
		{"the default, spelled out", OffsetRetention, 90 * day, 7 * day, []member{up(7 * day)}, nil},
		{"a minority", AutoCreate, 0, 0, []member{up(0), up(0), up(none)}, nil},
		{"a tie", Partitions, 4, 4, []member{up(8), up(4)}, nil},
		{"a stray policy", CleanupPolicy, 2, 2, []member{up(policyCompact), up(none), up(none)}, nil},
		{"it came first", CleanupPolicy, 1, 0, []member{up(policyCompact), up(none)}, nil},
		{"or no node did", CleanupPolicy, none, 0, []member{up(policyCompact), up(none)}, nil},
		{"all compact", CleanupPolicy, 2, 1, []member{up(policyCompact), up(policyCompact)}, nil},
		{"an omitted policy", CleanupPolicy, 1, 1, []member{up(none), up(policyCompact), up(policyCompact)}, nil},
		{"a stray tombstone limit", DeleteRetention, day, day, []member{up(0), up(0), up(none)}, nil},
		{"a majority", Partitions, 4, 1, []member{up(4), up(none), up(none)}, nil},
		{"no majority at first", Partitions, none, 8, []member{up(8), up(4), up(2)}, nil},
	} {
		next, forget := Decide(stateOf(c.id, c.from), nodesOf(c.id, c.members))
		require.True(t, next.Decided, c.name)
		require.Equal(t, c.want, next.Values[c.id], c.name)
		require.Equal(t, c.forget, forget, c.name)
	}
}

func TestNothingIsDeletedOrStoredWhileABrokerIsUnknown(t *testing.T) {
	nodes := nodesOf(Retention, []member{{value: 5}, {unknown: true, down: time.Minute}})
	next, _ := Decide(stateOf(Retention, none), nodes)
	require.False(t, next.Decided)
	require.EqualValues(t, Unlimited, next.Values[Retention])
	require.EqualValues(t, Unlimited, next.Values[OffsetRetention])
	require.Positive(t, next.Values.Duration(OffsetRetention))
}

func TestALimitNeverFallsBelowTheFlagOfARunningBroker(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := rapid.SampledFrom([]int64{none, 1, 2, 3, Unlimited})
		members := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) member {
			return member{
				value: value.Draw(t, "flag"), controller: rapid.Bool().Draw(t, "controller"),
				down: rapid.SampledFrom([]time.Duration{0, 0, time.Second, time.Minute, time.Hour}).Draw(t, "down"),
			}
		}), 1, 7).Draw(t, "members")
		s, nodes := stateOf(Retention, value.Draw(t, "stored")), nodesOf(Retention, members)
		next, forget := Decide(s, nodes)
		running := 0
		for _, m := range members {
			if m.down == 0 && (!m.controller || m.value != none) && next.Values[Retention] < s.Values[Retention] {
				running++
				require.True(t, m.value != none && m.value <= next.Values[Retention])
			}
		}
		require.True(t, len(forget) == 0 || running != 1, "one node overruled another")
		rest := slices.DeleteFunc(nodes, func(n Node) bool { return slices.Contains(forget, n.ID) })
		for i := range rest {
			rest[i].Down = min(rest[i].Down, time.Second)
		}
		again, _ := Decide(next, rest)
		require.GreaterOrEqual(t, again.Values[Retention], next.Values[Retention], "a new leader deletes no more")
	})
}

func TestDifferencesNameFlagsAndNodesButNoSecuritySetting(t *testing.T) {
	flags := func(given map[string]string) Flags {
		return Local{Broker: true, Values: Defaults(), Given: given}.Flags()
	}
	secure := flags(map[string]string{"acl-super-users": "User:admin"})
	nodes := []Node{{ID: 1, Flags: secure}, {ID: 2, Flags: secure}, {ID: 3, Flags: flagsOf(true, Retention, 5000)}}
	s := stateOf(Retention, Unlimited)
	require.Empty(t, differences(s, secure, nodes))
	require.Equal(t, "--retention is 5s on this node, which follows the cluster's unlimited because of node 1, node 2; "+
		"--acl-super-users differs from node 1, node 2, and each node uses its own; "+
		"see Shared settings in docs/operate/configuration.md", differences(s, nodes[2].Flags, nodes))
}

func FuzzStoredValue(f *testing.F) {
	for _, text := range []string{"5000", "0", "-1", "", "9223372036854775808"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		stored := Flags{}.with(Table[Retention].Flag, text).withNumber(keyBroker, 1)
		next, _ := Decide(stateOf(Retention, none), []Node{{Flags: stored}})
		require.Positive(t, next.Values[Retention])
	})
}
