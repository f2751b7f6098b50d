package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
)

// asker sends one coordinator whatever a client may, has the log take every record at once, and lets time pass.
type asker struct {
	t      require.TestingT
	c      *Coordinator
	now    Now
	timers []SetTimer
	log    [][]byte
	answer Result
}

func (a *asker) step(id string, ev Event) {
	a.carryOut(a.c.Step(a.now, id, ev, nil))
}

func (a *asker) carryOut(out []Effect) {
	for len(out) > 0 {
		switch e := out[0].(type) {
		case Persist:
			a.log = append(a.log, e.Record)
			out = a.c.Step(a.now, e.Group, Persisted{e.ID}, out) // which panics if the record does not apply
		case Reply:
			a.answer = e.Result
		case SetTimer:
			a.timers = append(a.timers, e)
		}
		out = out[1:]
	}
}

// pass lets d pass, and the timers fire as they do in the broker: as long as one is due.
func (a *asker) pass(d time.Duration) {
	a.now.Time += host.Time(d)
	for fired := 0; ; fired++ {
		require.Less(a.t, fired, 1000, "timers without end at one moment")
		at := 0
		for at < len(a.timers) && a.timers[at].At > a.now.Time {
			at++
		}
		if at == len(a.timers) {
			return
		}
		id := a.timers[at].Group
		a.timers = append(a.timers[:at], a.timers[at+1:]...)
		a.step(id, Tick{})
	}
}

// restart has another coordinator begin with what the log says.
func (a *asker) restart() {
	s := NewStore()
	for _, r := range a.log {
		require.NoError(a.t, s.Apply(r))
	}
	a.timers = nil
	a.begin(s)
}

func (a *asker) begin(s *Store) {
	cfg := DefaultConfig()
	cfg.InitialDelay = 0
	var out []Effect
	a.c, out = NewCoordinator(a.now, cfg, s, nil)
	a.carryOut(out)
}

// TestWhateverARequestSaysItsRecordAppliesAndTimeGoesOn: the handlers pass on what clients send.
func TestWhateverARequestSaysItsRecordAppliesAndTimeGoesOn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := &asker{t: t, now: Now{1, 1}}
		a.begin(NewStore())
		text := rapid.OneOf(rapid.Just(""), rapid.Just("a"), rapid.String())
		number := rapid.OneOf(rapid.Int32(), rapid.Int32Range(-1, 2))
		protocol := rapid.Custom(func(t *rapid.T) Protocol {
			return Protocol{rapid.OneOf(rapid.Just("x"), text).Draw(t, "protocol"), []byte(text.Draw(t, "metadata"))}
		})
		var last JoinResult
		for i := range rapid.IntRange(1, 30).Draw(t, "steps") {
			id := rapid.OneOf(rapid.Just("g"), rapid.Just("g"), text).Draw(t, "group")
			instance := rapid.SampledFrom([]string{"", "i", "k"}).Draw(t, "instance")
			switch rapid.IntRange(0, 6).Draw(t, "event") {
			case 0, 1:
				a.step(id, Join{
					FreshID: fmt.Sprint("m", i), MemberID: rapid.SampledFrom([]string{"", last.MemberID}).Draw(t, "member"),
					InstanceID: instance, ClientID: text.Draw(t, "client"), ClientHost: text.Draw(t, "host"),
					SessionTimeout:   time.Duration(rapid.Int32Range(5_000, 20_000).Draw(t, "session")) * time.Millisecond,
					RebalanceTimeout: time.Duration(number.Draw(t, "rebalance")) * time.Millisecond,
					ProtocolType:     "consumer", Protocols: rapid.SliceOfN(protocol, 0, 3).Draw(t, "protocols"),
				})
				if r, ok := a.answer.(JoinResult); ok && r.Kind == OK {
					last = r
				}
			case 2, 3:
				a.step(id, Sync{MemberID: last.MemberID, InstanceID: instance, Generation: last.Generation,
					Assignments: []Assignment{{last.MemberID, []byte(text.Draw(t, "assignment"))}, {"nobody", nil}}})
			case 4:
				a.step(id, Commit{Generation: number.Draw(t, "generation"), Offsets: []Offset{{
					Topic: text.Draw(t, "topic"), Partition: number.Draw(t, "partition"), Offset: rapid.Int64().Draw(t, "offset"),
					LeaderEpoch: number.Draw(t, "epoch"), Metadata: text.Draw(t, "note")}}})
			case 5:
				a.step(id, Leave{Members: []Leaver{{last.MemberID, instance}}})
			case 6:
				a.restart()
			}
			a.pass(time.Duration(rapid.Int32Range(0, 12_000).Draw(t, "time")) * time.Millisecond)
		}
		a.restart()
	})
}

// TestAGroupWhoseStaticMembersAreAwayWaitsForThem: also if they gave themselves no time.
func TestAGroupWhoseStaticMembersAreAwayWaitsForThem(t *testing.T) {
	a := &asker{t: t, now: Now{1, 1}}
	a.begin(NewStore())
	join := Join{FreshID: "a", InstanceID: "i", SessionTimeout: 10 * time.Second, ProtocolType: "consumer",
		Protocols: []Protocol{{"x", nil}}}
	a.step("g", join)
	a.step("g", Sync{MemberID: "a", InstanceID: "i", Generation: 1})
	join.FreshID, join.InstanceID = "b", ""
	a.step("g", join)
	a.step("g", Leave{Members: []Leaver{{MemberID: "b"}}})
	a.pass(5 * time.Second)
	d, _ := a.c.Describe("g")
	require.Equal(t, PreparingRebalance, d.State)
	require.Len(t, d.Members, 1)
	a.pass(5 * time.Second)
	d, _ = a.c.Describe("g")
	require.Equal(t, Empty, d.State, "its session is over")
}

// TestARecordWithATimeoutBelowZeroIsRead: brokers have written such, and could not start again.
func TestARecordWithATimeoutBelowZeroIsRead(t *testing.T) {
	s := NewStore()
	require.NoError(t, s.Apply(encodeMembership("g", &Membership{Generation: 1, Protocol: "x", Leader: "a",
		Members: []StoredMember{{ID: "a", Session: 10 * time.Second, Rebalance: -time.Millisecond}}})))
	require.Zero(t, s.groups["g"].membership.Members[0].Rebalance)
	roundTrip(t, s)
}
