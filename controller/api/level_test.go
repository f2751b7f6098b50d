package api

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

func roundTrip[T encoder](t *testing.T, m T, decode func([]byte) (T, error), wantHex string) {
	t.Helper()
	require.Equal(t, wantHex, hex.EncodeToString(m.Encode()))
	got, err := decode(m.Encode())
	require.NoError(t, err)
	require.Equal(t, m, got)
}

func TestLevelsFollowTheReleasedFields(t *testing.T) {
	released := func(m encoder) string { return hex.EncodeToString(m.Encode()) }
	member := Member{ID: 1, Addr: "a:1"}
	roundTrip(t, JoinRequest{Member: member}, DecodeJoin, released(member))
	roundTrip(t, JoinRequest{Member: member, MaxLevel: 3}, DecodeJoin, released(member)+"03000000")
	roundTrip(t, HeartbeatRequest{MaxLevel: 3}, DecodeHeartbeat, released(HeartbeatRequest{})+"03000000")
	stalls := []RecoveryStall{{WAL: [16]byte{7}, Generation: 2, For: 5}}
	roundTrip(t, HeartbeatRequest{MaxLevel: 3, RecoveryStalls: stalls}, DecodeHeartbeat, released(HeartbeatRequest{})+
		"03000000"+"01000000"+"07000000000000000000000000000000"+"0200000000000000"+"0500000000000000")
	roundTrip(t, HeartbeatRequest{MaxLevel: 3, StoreCannotFence: true}, DecodeHeartbeat, released(HeartbeatRequest{})+
		"03000000"+"00000000"+"01")
	roundTrip(t, StatusAnswer{Level: 2, MaxLevel: 3, Brokers: []Broker{{MaxLevel: 4}}}, DecodeStatus,
		released(StatusAnswer{Brokers: []Broker{{}}})+"020000000300000004000000")
}

func TestUpgradeAndChunkBytesArePinned(t *testing.T) {
	roundTrip(t, UpgradeRequest{Level: 3}, DecodeUpgrade, "03000000")
	roundTrip(t, SnapshotChunkRequest{Checksum: 1, Total: 3, Offset: 2, Data: []byte{9}}, DecodeSnapshotChunk,
		"01000000"+"0300000000000000"+"0200000000000000"+"0100000009")
}

func FuzzUpgradeMessages(f *testing.F) {
	list := []form{
		formOf(JoinRequest{MaxLevel: 3}, DecodeJoin),
		formOf(UpgradeRequest{Level: 3}, DecodeUpgrade),
		formOf(SnapshotChunkRequest{Total: 1, Data: []byte{9}}, DecodeSnapshotChunk),
		formOf(StatusAnswer{Level: 2, MaxLevel: 3, Brokers: []Broker{{MaxLevel: 3}}}, DecodeStatus),
	}
	for _, x := range list {
		f.Add(x.bytes)
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		for _, x := range list {
			once, err := x.again(p)
			if err != nil {
				require.ErrorIs(t, err, ErrMalformed)
				continue
			}
			twice, err := x.again(once)
			require.NoError(t, err)
			require.Equal(t, once, twice)
		}
	})
}
