package controller

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

func TestASnapshotAboveTheLargestMessageReachesItsMember(t *testing.T) {
	size := rpc.Bulk.PayloadMax() + 1
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("c0"), func(h host.Host, sc *host.Scope) error {
		self := rpc.Identity{Cluster: rpc.Cluster{7}}
		var receiver snapshotReceiver
		var got []byte
		server := rpc.NewServer(h, rpc.ServerConfig{Identity: self, Listen: ":7"})
		server.Handle(rpc.Endpoint{Method: api.SnapshotChunk, Name: "snapshot", RequestMax: 4 * partBytes,
			Handler: func(_ *host.Scope, _ *rpc.Peer, req []byte) ([]byte, error) {
				q, err := api.DecodeSnapshotChunk(req)
				if err == nil {
					got, err = receiver.add(q)
				}
				return nil, err
			}})
		require.NoError(t, server.Start(sc))
		pool := rpc.NewPool(sc, h, rpc.PoolConfig{Identity: self})
		sender := &peers{c: &Controller{h: h, cfg: Config{Pool: pool}}}
		m := &raftpb.Message{Snapshot: &raftpb.Snapshot{Data: bytes.Repeat([]byte("abc"), size/3+1)}}
		require.NoError(t, sender.sendSnapshot(sc, "c0:7", m))
		require.True(t, bytes.HasSuffix(got, m.Snapshot.Data))
		return pool.Close(sc)
	}))
	require.NoError(t, w.Close())
}

func TestSnapshotReceiverRefusesBrokenTransfers(t *testing.T) {
	at := func(offset uint64, data string) api.SnapshotChunkRequest {
		return api.SnapshotChunkRequest{Checksum: checksum([]byte("abcd")), Total: 4, Offset: offset, Data: []byte(data)}
	}
	for name, second := range map[string]api.SnapshotChunkRequest{
		"gap":              at(3, "d"),
		"overlap":          at(1, "bcd"),
		"too long":         at(2, "cde"),
		"corrupt":          at(2, "cx"),
		"another transfer": {Checksum: 1, Total: 4, Offset: 2, Data: []byte("cd")},
		"too large":        {Total: 1 << 40},
	} {
		var r snapshotReceiver
		_, err := r.add(at(0, "ab"))
		require.NoError(t, err)
		_, err = r.add(second)
		require.ErrorIs(t, err, api.ErrMalformed, name)
		message, err := r.add(at(0, "abcd"))
		require.NoError(t, err, name)
		require.Equal(t, "abcd", string(message))
	}
}

func TestFollowerJustBehindASnapshotGetsEntries(t *testing.T) {
	g := newGroup(t, 3)
	id := g.leader(t)
	c := g.members[id]
	require.NoError(t, g.propose(id, initCluster()))
	for n := 0; c.Stats().Snapshots < 2; n++ {
		require.NoError(t, g.propose(id, register(n)))
	}
	for after, wantSnapshot := range map[uint64]bool{c.disk.snapIndex - 3: false, 1: true} {
		require.NoError(t, g.w.Do(g.w.Machine(g.names[id]), func(_ host.Host, sc *host.Scope) error {
			p, errServe := c.serveFollow(sc, api.FollowRequest{After: after}.Encode())
			a, err := api.DecodeFollowed(p)
			require.Equal(t, wantSnapshot, a.Part.Total > 0)
			require.Equal(t, wantSnapshot, len(a.Entries) == 0)
			return errors.Join(errServe, err)
		}))
	}
	require.NoError(t, g.w.Close())
}

func TestStorageCopiesEntriesOnlyOnTruncation(t *testing.T) {
	s := &storage{entries: make([]*raftpb.Entry, 0, 4)}
	add := func(index, term uint64) {
		require.NoError(t, s.append([]*raftpb.Entry{{Index: &index, Term: &term}}, 0))
	}
	add(1, 1)
	add(2, 1)
	held, err := s.Entries(1, 3, 1<<20)
	require.NoError(t, err)
	add(3, 1)
	require.Same(t, &held[0], &s.entries[0])
	add(2, 2)
	require.EqualValues(t, 1, held[1].GetTerm())
}
