package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestALateRegistrationEndsNoEpochAndUndoesNoDrain(t *testing.T) {
	s := NewState()
	index := uint64(0)
	id := func(b byte) []byte { return append(make([]byte, 15), b) }
	apply := func(body any) metadatapb.Refusal {
		cmd := NewCommand(body)
		cmd.Term = 1
		EncodeCommand(cmd)
		index++
		return s.Apply(index, 1, cmd).GetRefusal()
	}
	register := func(broker int32, nonce byte, nextEpoch int64) metadatapb.Refusal {
		return apply(&metadatapb.Register{Broker: broker, Nonce: id(nonce), Disk: id(7), Proof: true, NextEpoch: nextEpoch})
	}
	const overtaken = metadatapb.Refusal_REFUSAL_GENERATION
	require.Zero(t, apply(&metadatapb.InitCluster{ClusterId: id(9), Format: FormatVersion}))
	require.Equal(t, metadatapb.Refusal_REFUSAL_LEVEL, register(1, 1, 1))
	require.Zero(t, apply(&metadatapb.RaiseLevel{Level: uint32(LevelSafeguards)}))

	require.Zero(t, register(2, 1, 1))
	require.Zero(t, register(1, 2, 1), "another broker's registration does not count")
	require.Zero(t, register(1, 2, 1), "a repeat")
	require.Zero(t, register(1, 3, 3))
	require.Equal(t, overtaken, register(1, 2, 1))
	require.True(t, s.Live(1, 3))

	require.Zero(t, apply(&metadatapb.Drain{Broker: 1, Epoch: 3}))
	require.Zero(t, apply(&metadatapb.Fence{Broker: 1, Epoch: 3}))
	require.Equal(t, overtaken, register(1, 2, 1))
	broker, _ := s.Broker(1)
	require.True(t, broker.FencedDraining)

	require.Zero(t, apply(&metadatapb.ForgetBroker{Broker: 1, Epoch: 3}))
	require.Equal(t, overtaken, register(1, 3, 3))
	require.Zero(t, register(1, 4, 4))
}
