package controller

import (
	"encoding/binary"
	"io"
	"log"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
)

// soleVoter returns the Raft node of a quorum of one. It is a follower in term 1, or the leader of term 2.
func soleVoter(t *testing.T, leads bool) *raft.RawNode {
	storage := raft.NewMemoryStorage()
	node, err := raft.NewRawNode(&raft.Config{
		ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: storage, MaxInflightMsgs: 1, MaxSizePerMsg: 1 << 10,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	require.NoError(t, err)
	settle := func() {
		for node.HasReady() {
			ready := node.Ready()
			require.NoError(t, storage.Append(ready.Entries))
			node.Advance(ready)
		}
	}
	require.NoError(t, node.Bootstrap([]raft.Peer{{ID: 1}}))
	settle()
	if leads {
		require.NoError(t, node.Campaign())
		settle()
	}
	return node
}

// A quorum's answer to an earlier round, or to another leadership, does not show who led when a read began.
func TestOnlyItsOwnAnswerEndsARound(t *testing.T) {
	const number = 7
	for name, c := range map[string]struct {
		leads          bool
		term, answered uint64
		ends           bool
	}{
		"its own answer":                 {true, 2, number, true},
		"the answer to an earlier round": {true, 2, number - 1, false},
		"the member was elected again":   {true, 1, number, false},
		"the member has stepped down":    {false, 1, number, false},
	} {
		waiting := &read{}
		member := &Controller{node: soleVoter(t, c.leads)}
		member.round = &round{number: number, term: c.term, reads: []*read{waiting}}
		member.rounded([]raft.ReadState{{Index: 5, RequestCtx: binary.LittleEndian.AppendUint64(nil, c.answered)}})
		assert.Equal(t, c.ends, member.round == nil, name)
		assert.Equal(t, c.ends, waiting.index == 5, name)
	}
}
