package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // what earlier tests left in a sync.Pool survives one collection
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func commitOf(partitions int32, metadata string) Commit {
	c := Commit{Generation: -1}
	for p := range partitions {
		c.Offsets = append(c.Offsets, Offset{Topic: "orders", TopicID: idT, Partition: p, Metadata: metadata})
	}
	return c
}

func classicJoin(id string) Join {
	return Join{FreshID: id, SessionTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", subscribing("orders")}}}
}

func TestMemoryEstimateFollowsTheHeap(t *testing.T) {
	const groups = 500
	consumer := ConsumerHeartbeat{MemberID: "m", Topics: []string{"orders"}}
	pending := TxnCommit{Commit: commitOf(1, ""), Transaction: Transaction{ProducerID: 1, Ordinal: 1}}
	for name, events := range map[string][]Event{
		"one offset":      {commitOf(1, "")},
		"many offsets":    {commitOf(50, "")},
		"long metadata":   {commitOf(1, strings.Repeat("m", 2000))},
		"pending offset":  {pending},
		"classic member":  {classicJoin("m"), Sync{MemberID: "m", Generation: 1}},
		"empty classic":   {classicJoin("m"), Leave{Members: []Leaver{{MemberID: "m"}}}, commitOf(1, "")},
		"consumer member": {consumer},
		"empty consumer":  {consumer, beating("m", LeaveEpoch, nil), commitOf(1, "")},
		"share member":    {ShareHeartbeat{MemberID: "m", Topics: []string{"orders"}}},
	} {
		a := newAsker(t, func(*Config) {})
		a.now.Wall = 1_700_000_000_000
		a.c.SetCatalog(NewCatalog([]Topic{{"orders", idT, 50}}, nil))
		before := liveHeap()
		for i := range groups {
			for _, ev := range events {
				a.step(fmt.Sprintf("console-consumer-%019d", i), ev)
			}
		}
		a.log, a.timers = nil, nil
		checkpointCopy := len(a.c.Store().Snapshot()) * 3 / 2
		heap := liveHeap() - before + checkpointCopy
		t.Logf("%s: %d bytes a group, estimated %d", name, heap/groups, a.c.Memory()/groups)
		require.InDelta(t, 1.15, float64(a.c.Memory())/float64(heap), 0.3, name)

		a.step("", EndTxn{Marker: Marker{ProducerID: 1, Ordinal: -1}})
		for _, id := range a.c.Store().Groups() {
			a.step(id, Leave{Members: []Leaver{{MemberID: "m"}}})
			a.step(id, ShareHeartbeat{MemberID: "m", Epoch: LeaveEpoch})
			a.step(id, Delete{})
		}
		require.Zero(t, a.c.Memory(), name)
	}
}

func TestFullMemoryRefusesNewcomersAndLetsExistingGroupsGoOn(t *testing.T) {
	a := newAsker(t, func(*Config) {})
	kind := func(id string, ev Event) Kind {
		a.step(id, ev)
		switch r := a.answer.(type) {
		case CommitResult:
			return r.Kinds[len(r.Kinds)-1]
		case RepeatResult:
			return r.Kinds[len(r.Kinds)-1]
		case JoinResult:
			return r.Kind
		}
		return a.answer.(ConsumerHeartbeatResult).Kind
	}
	inTransaction := TxnCommit{Commit: commitOf(1, ""), Transaction: Transaction{ProducerID: 1, Ordinal: 1}}
	for _, tc := range []struct {
		ev      Event
		refusal Kind
	}{
		{commitOf(1, "longer"), StateFull}, {inTransaction, StateFull},
		{classicJoin("m"), NotAvailable}, {joining("m", ""), NotAvailable},
	} {
		old := fmt.Sprintf("%T", tc.ev)
		a.c.LimitMemory(1<<20, 1<<20)
		require.Equal(t, OK, kind(old, commitOf(1, "")))
		a.c.LimitMemory(0, 1<<20)
		require.Equal(t, tc.refusal, kind("new", tc.ev), old)
		require.Equal(t, StateFull, kind(old, commitOf(2, "")), old)
		require.Equal(t, OK, kind(old, tc.ev), old)
	}
	a.c.LimitMemory(0, 0)
	require.Equal(t, OK, kind("group.Commit", commitOf(1, "")), "an offset moves on without any memory")
}
