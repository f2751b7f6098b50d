package group

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

const day = 24 * time.Hour

func subscribing(topics ...string) []byte {
	p := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(len(topics)))
	for _, t := range topics {
		p = append(binary.BigEndian.AppendUint16(p, uint16(len(t))), t...)
	}
	return append(p, 0xff, 0xff, 0xff, 0xff) // no user data
}

// activeGroup returns a stable group "g" with one member "a" and an offset for each of the topics t and u.
func activeGroup(t *testing.T, protocolType string, metadata []byte) *asker {
	a := &asker{t: t, now: Now{1, 1}}
	a.begin(NewStore())
	a.step("g", Commit{Generation: -1, Offsets: []Offset{{Topic: "t", TopicID: idT}, {Topic: "u"}}})
	a.step("g", Join{FreshID: "a", SessionTimeout: time.Minute, ProtocolType: protocolType,
		Protocols: []Protocol{{"range", metadata}}})
	a.step("g", Sync{MemberID: "a", Generation: 1})
	return a
}

// topicsAfter expires offsets at the given age and returns the topics that still have one.
func (a *asker) topicsAfter(age time.Duration) (topics []string) {
	a.now.Wall = 1 + age.Milliseconds()
	a.carryOut(a.c.Expire(a.now, nil))
	for _, o := range a.c.Store().Offsets("g") {
		topics = append(topics, o.Topic)
	}
	return topics
}

func TestOnlyOffsetsOfUnsubscribedTopicsAreDeletedOrExpire(t *testing.T) {
	for name, tc := range map[string]struct {
		protocolType string
		metadata     []byte
		result       DeleteOffsetsResult
		left         []string
	}{
		"consumer": {"consumer", subscribing("t"), DeleteOffsetsResult{OK, []Kind{Subscribed, OK}}, []string{"t"}},
		"truncated version 1": {"consumer", append([]byte{0, 1}, subscribing("t")[2:]...),
			DeleteOffsetsResult{OK, []Kind{Subscribed, OK}}, []string{"t"}},
		"undecodable": {"consumer", []byte{0, 0, 9},
			DeleteOffsetsResult{OK, []Kind{Subscribed, Subscribed}}, []string{"t", "u"}},
		"connect": {"connect", subscribing("t"), DeleteOffsetsResult{Kind: NonEmpty}, []string{"t", "u"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := activeGroup(t, tc.protocolType, tc.metadata)
			a.step("g", DeleteOffsets{Parts: []Part{{"t", idT, 0}, {"u", idU, 0}}})
			require.Equal(t, tc.result, a.answer)
			require.Equal(t, tc.left, a.topicsAfter(0))

			a = activeGroup(t, tc.protocolType, tc.metadata)
			require.Equal(t, []string{"t", "u"}, a.topicsAfter(6*day))
			require.Equal(t, tc.left, a.topicsAfter(7*day))
		})
	}
}

func TestACommitInFlightSurvivesExpiryButNotDeletion(t *testing.T) {
	a := activeGroup(t, "consumer", subscribing("t"))
	a.now.Wall += (8 * day).Milliseconds()
	commit := Commit{MemberID: "a", Generation: 1, Offsets: []Offset{{Topic: "u"}, {Topic: "v"}}}
	out := a.c.Expire(a.now, a.c.Step(a.now, "g", commit, nil))
	a.carryOut(a.c.Step(a.now, "g", DeleteOffsets{Parts: []Part{{Topic: "v"}}}, out))
	require.Equal(t, []string{"t", "u"}, a.topicsAfter(8*day))
}

func TestAnOffsetsOwnRetentionReplacesTheServers(t *testing.T) {
	a := &asker{t: t, now: Now{1, 1}}
	a.begin(NewStore())
	a.step("g", Commit{Generation: -1, Offsets: []Offset{
		{Topic: "long", Expires: (30 * day).Milliseconds()}, {Topic: "plain"}, {Topic: "short", Expires: day.Milliseconds()},
	}})
	snapshot := a.c.Store().Snapshot()
	require.LessOrEqual(t, len(snapshot), a.c.Store().Size())
	restored, err := Restore(snapshot)
	require.NoError(t, err)
	require.Equal(t, a.c.Store(), restored)
	require.Equal(t, []string{"long", "plain"}, a.topicsAfter(day))
	require.Equal(t, []string{"long"}, a.topicsAfter(29*day))
	require.Empty(t, a.topicsAfter(30*day))
	require.EqualValues(t, storeClassic, a.c.Store().Snapshot()[4])
}

func TestAnEmptyGroupWithoutOffsetsExpiresWithinMinutes(t *testing.T) {
	r := newConsumerRig(t)
	r.pass(time.Hour)
	r.expect(joining("a", ""), 1, ofT(0, 1))
	r.expect(beating("a", LeaveEpoch, nil), LeaveEpoch, nil)
	r.step("kept", Commit{Generation: -1, Offsets: []Offset{{Topic: "t"}}})
	r.topicsAfter(ExpiryInterval - time.Second)
	require.Equal(t, []string{"g", "kept"}, r.c.Store().Groups())
	r.topicsAfter(ExpiryInterval)
	require.Equal(t, []string{"kept"}, r.c.Store().Groups())
}

func TestACorrectedClockDoesNotProlongTheRetention(t *testing.T) {
	const ahead = 3 * day
	a := activeGroup(t, "consumer", subscribing("t"))
	a.now.Wall += ahead.Milliseconds()
	a.step("g", Commit{MemberID: "a", Generation: 1, Offsets: []Offset{
		{Topic: "t", TopicID: idT}, {Topic: "u"}, {Topic: "own", Expires: a.now.Wall + day.Milliseconds()},
	}})
	a.step("g", Leave{Members: []Leaver{{MemberID: "a"}}})
	after := func(age time.Duration) []string {
		a.now.Time = host.Time(age + 1)
		return a.topicsAfter(age)
	}
	require.Len(t, after(0), 3)
	require.Len(t, after(day-time.Second), 3)
	require.Equal(t, []string{"t", "u"}, after(day))
	a.now.Wall += ahead.Milliseconds() // and wrong again
	a.step("g", Commit{Generation: -1, Offsets: []Offset{{Topic: "u", Offset: 1}}})
	require.Len(t, after(2*day), 2)
	require.Len(t, after(7*day-time.Second), 2)
	require.Equal(t, []string{"u"}, after(7*day))
	require.Empty(t, after(9*day))
	require.Empty(t, a.c.Store().Groups())
}
