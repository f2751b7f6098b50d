package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/streamsgroup"
)

func streaming(t testing.TB, id string) StreamsHeartbeat {
	topology, err := streamsgroup.NewTopology(0, []streamsgroup.Subtopology{{ID: "0", Sources: []string{"t"}}})
	require.NoError(t, err)
	e := streamsBeat(id, JoinEpoch, &streamsgroup.Assignment{})
	e.Request.Topology, e.Request.ProcessID, e.Request.RebalanceTimeout = topology, id, 20*time.Second
	return e
}

func streamsBeat(id string, epoch int32, owned *streamsgroup.Assignment) StreamsHeartbeat {
	return StreamsHeartbeat{Request: &streamsgroup.Heartbeat{
		MemberID: id, Epoch: epoch, Owned: owned, RebalanceTimeout: -1,
		Settings: streamsgroup.Settings{Session: time.Minute, MaxMembers: 2},
	}}
}

func (r consumerRig) kindOf(id string, ev Event) Kind {
	r.step(id, ev)
	if result, ok := r.answer.(StreamsHeartbeatResult); ok {
		return result.Kind
	}
	return r.outcome()
}

func (r consumerRig) streamsEpoch(e StreamsHeartbeat) int32 {
	require.Equal(r.t, OK, r.kindOf("g", e))
	return r.answer.(StreamsHeartbeatResult).Response.Epoch
}

var classicStreamThread = Join{
	FreshID: "c", SessionTimeout: time.Minute, RebalanceTimeout: time.Minute, ProtocolType: consumerProtocol,
	Protocols: []Protocol{{Name: "stream"}},
}

func TestRequestsToAStreamsGroup(t *testing.T) {
	r := newConsumerRig(t)
	r.streamsEpoch(streaming(t, "a"))
	r.streamsEpoch(streaming(t, "b"))
	r.streamsEpoch(streamsBeat("a", 2, nil))
	kept := &streamsgroup.Assignment{Active: []streamsgroup.Tasks{{Subtopology: "0", Partitions: []int32{0}}}}
	require.EqualValues(t, 3, r.streamsEpoch(streamsBeat("a", 2, kept)))
	r.step("consumer", joining("a", ""))
	r.step("share", sharing("a"))
	r.reload()
	commit := func(member string, epoch, partition int32) Commit {
		return Commit{MemberID: member, Generation: epoch, Offsets: offsetsAt(partition, 1), MemberEpochs: true}
	}
	inTxn := func(c Commit) TxnCommit { return TxnCommit{Commit: c, Transaction: Transaction{1, 1, 1}} }
	for _, tc := range []struct {
		id   string
		ev   Event
		want Kind
	}{
		{"g", commit("a", 3, 0), OK},
		{"g", commit("a", 2, 0), OK},
		{"g", commit("a", 2, 1), StaleEpoch},
		{"g", commit("x", 3, 0), UnknownMember},
		{"g", commit("", -1, 0), UnknownMember},
		{"g", Commit{MemberID: "a", Generation: 3, Offsets: offsetsAt(0, 1)}, UnsupportedVersion},
		{"g", inTxn(commit("a", 2, 0)), OK},
		{"g", inTxn(commit("a", 2, 1)), StaleEpoch},
		{"g", inTxn(commit("x", -1, 0)), UnknownMember},
		{"g", inTxn(commit("", -1, 0)), OK},
		{"g", Delete{}, NonEmpty},
		{"g", classicStreamThread, InconsistentProtocol},
		{"g", Heartbeat{MemberID: "a"}, UnknownMember},
		{"g", joining("c", ""), NotFound},
		{"g", sharing("c"), NotFound},
		{"consumer", streaming(t, "c"), NotFound},
		{"share", streaming(t, "c"), NotFound},
		{"missing", streamsBeat("a", 1, nil), NotFound},
	} {
		require.Equal(t, tc.want, r.kindOf(tc.id, tc.ev), "%+v to %s", tc.ev, tc.id)
	}
	require.Equal(t, []Kind{OK, StaleEpoch}, []Kind{r.c.ValidateFetch("g", "a", 3), r.c.ValidateFetch("g", "a", 2)})
	r.step("g", DeleteOffsets{Parts: []Part{partT, {Topic: "other"}}})
	require.Equal(t, DeleteOffsetsResult{Kinds: []Kind{Subscribed, OK}}, r.answer)
	_, classic := r.c.Describe("g")
	require.Equal(t, NotFound, classic)
}

func TestAStreamsGroupAndItsOffsetsExpireOnlyWhenItIsEmpty(t *testing.T) {
	r := newConsumerRig(t)
	r.step("g", Commit{Generation: -1, Offsets: offsetsAt(0, 7)})
	r.streamsEpoch(streaming(t, "a"))
	expireAfter := func(d time.Duration) {
		r.now.Wall += d.Milliseconds()
		r.carryOut(r.c.Expire(r.now, nil))
	}
	expireAfter(2 * r.c.cfg.Retention)
	require.Equal(t, []Listed{{"g", "streams", Stable, Streams}}, r.c.List())
	r.c.SetCatalog(NewCatalog(nil, nil))
	require.Equal(t, NotReady, r.c.List()[0].State)
	r.reload()
	r.pass(time.Minute)
	expireAfter(r.c.cfg.Retention / 2)
	require.Equal(t, []Listed{{"g", "streams", Empty, Streams}}, r.c.List())
	require.Len(t, r.c.Store().Offsets("g"), 1)
	expireAfter(r.c.cfg.Retention)
	require.Empty(t, r.c.List())
	require.Equal(t, NewStore().Size(), r.c.Store().Size())
}

func TestAnEmptyGroupMigratesBetweenClassicAndStreams(t *testing.T) {
	r := newConsumerRig(t)
	r.step("g", Commit{Generation: -1, Offsets: offsetsAt(0, 7)})
	epoch := r.streamsEpoch(streaming(t, "a"))
	r.streamsEpoch(streamsBeat("a", LeaveEpoch, nil))
	r.step("g", classicStreamThread)
	r.pass(r.c.cfg.InitialDelay)
	generation := r.answer.(JoinResult).Generation
	require.Greater(t, generation, epoch)
	require.Equal(t, NotFound, r.kindOf("g", streaming(t, "b")))
	r.step("g", Leave{Members: []Leaver{{MemberID: "c"}}})
	r.reload()
	require.Equal(t, []Listed{{"g", "consumer", Empty, Classic}}, r.c.List())
	require.Greater(t, r.streamsEpoch(streaming(t, "b")), generation)
	r.reload()
	require.Equal(t, Streams, r.c.List()[0].Type)
	require.EqualValues(t, 7, r.c.Store().Offsets("g")[0].Offset)
}

func TestAStreamsResponseWaitsForItsRecord(t *testing.T) {
	r := newConsumerRig(t)
	for _, e := range r.c.Step(r.now, "g", streaming(t, "a"), nil) {
		require.IsNotType(t, Reply{}, e)
	}
	require.Equal(t, []Effect{Reply{0, StreamsHeartbeatResult{Kind: NotCoordinator}}}, r.c.Stop(nil))
}

func TestStreamsRecordsAreGolden(t *testing.T) {
	r := newConsumerRig(t)
	r.c.SetCatalog(NewCatalog([]Topic{{"log", [16]byte{8}, 2}, {"rekeyed", [16]byte{9}, 2}, {"t", idT, 2}}, nil))
	topology, err := streamsgroup.NewTopology(3, []streamsgroup.Subtopology{{
		ID: "0", Sources: []string{"t"}, Sinks: []string{"rekeyed"},
		Repartitions: []streamsgroup.InternalTopic{{Name: "rekeyed", Partitions: 2, ReplicationFactor: 3}},
		Changelogs:   []streamsgroup.InternalTopic{{Name: "log", Configs: []streamsgroup.KeyValue{{Key: "k", Value: "v"}}}},
		Copartitions: []streamsgroup.Copartition{{Sources: []int16{0}, Repartitions: []int16{0}}},
	}})
	require.NoError(t, err)
	a, b := streaming(t, "a"), streaming(t, "b")
	a.Request.InstanceID, a.Request.Rack, a.Request.ClientID, a.Request.ClientHost = "i", "rack", "client", "/host"
	a.Request.Endpoint = streamsgroup.Endpoint{Host: "app", Port: 8080}
	a.Request.Tags = []streamsgroup.KeyValue{{Key: "zone", Value: "z"}}
	a.Request.Topology, b.Request.Topology = topology, topology
	leave := streamsBeat("b", LeaveEpoch, nil)
	leave.Request.Shutdown = true
	for _, e := range []StreamsHeartbeat{a, b, streamsBeat("a", 2, nil), leave} {
		r.streamsEpoch(e)
	}
	var text []byte
	afterLoss := NewStore()
	for i, record := range r.log {
		text = append(append(text, hexLines(record)...), '\n')
		if i > 0 {
			require.NoError(t, afterLoss.Apply(record))
		}
	}
	require.Empty(t, afterLoss.Groups(), "updates without the first have no effect")
	golden(t, "testdata/records-v5.hex", text)
	snapshot := r.c.Store().Snapshot()
	golden(t, "testdata/snapshot-v5.hex", hexLines(snapshot))
	restored, err := Restore(snapshot)
	require.NoError(t, err)
	require.Equal(t, r.c.Store(), restored)
	require.LessOrEqual(t, len(snapshot), restored.Size())
}
