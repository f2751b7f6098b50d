package bucket

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func TestRecordsRejectEveryFlippedBit(t *testing.T) {
	raw := encode(Claim{Nonce: "n", Restore: true})
	require.Regexp(t, `^weir-bucket 1 [0-9a-f]{8}\n\{"nonce":"n","restore":true\}$`, string(raw))
	for bit := range 8 * len(raw) {
		flipped := slices.Clone(raw)
		flipped[bit/8] ^= 1 << (bit % 8)
		_, err := decode[Claim](flipped)
		require.ErrorIs(t, err, ErrCorrupt, "bit %d", bit)
	}
	_, err := decode[Claim](header(recordVersion+1, nil))
	require.ErrorIs(t, err, metadata.ErrNewer)
}

func TestWALMarkerFormat(t *testing.T) {
	require.Regexp(t, `^weir-bucket 1 [0-9a-f]{8}\n\{"id":"an-id"\}$`, string(encode(walMarker{ID: "an-id"})))
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add(encode(Marker{WallMs: 1}))
	f.Add([]byte(`{"progress":{"epoch":3,"wals":{"a":1}}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, input := range [][]byte{raw, append(header(recordVersion, raw), raw...)} {
			if m, err := decode[Marker](input); err == nil {
				again, err := decode[Marker](encode(m))
				require.NoError(t, err)
				require.Equal(t, m, again)
			}
		}
	})
}

func TestSnapshotIntervals(t *testing.T) {
	const period = 5 * time.Second
	for _, c := range []struct {
		change change
		size   int64
		want   time.Duration
	}{
		{changedShape, 64 << 10, time.Second},
		{deletionsWait, 64 << 10, 10 * time.Second},
		{deletionsWait, 320 << 20, 2 * time.Minute},
		{changedObjects, 64 << 10, time.Minute},
		{changedObjects, 32 << 20, 10 * time.Minute},
	} {
		require.False(t, snapshotDue(c.change, c.want-1, c.size, period), "%+v", c)
		require.True(t, snapshotDue(c.change, c.want, c.size, period), "%+v", c)
	}
	require.False(t, snapshotDue(changedNothing, 1000*time.Hour, 0, period))
}
