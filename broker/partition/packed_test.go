package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestPackingChangesNoDecisionAndNoSnapshot(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		plain, packing := empty(t), empty(t)
		number := func(name string, most int64) int64 { return rapid.Int64Range(0, most).Draw(r, name) }
		clock := func() Clock { return Clock{number("wall", 9), number("steady", 9)} }
		write := func(*rapid.T) {
			b := from(t, number("id", 4)<<40, int16(number("epoch", 1)), int32(number("sequence", 6)), 1, number("time", 9))
			want, wantErr := plain.Append(slices.Clone(b))
			got, err := packing.Append(b)
			require.Equal(r, wantErr, err)
			require.Equal(r, want, got)
			if now := clock(); err == nil && !got.Duplicate {
				plain.StampNewest(now)
				packing.StampNewest(now)
			}
		}
		r.Repeat(map[string]func(*rapid.T){
			"write": write, "write more": write, "write again": write, "pack": func(*rapid.T) { packing.PackProducers() },
			"stamp": func(*rapid.T) {
				now := clock()
				plain.State().Stamp(now)
				packing.State().Stamp(now)
			},
			"expire": func(*rapid.T) {
				e := Expiry{IdleSince: clock()}
				_, want := plain.Expire(e)
				_, got := packing.Expire(e)
				require.Equal(r, want, got)
			},
			"": func(*rapid.T) {
				require.Equal(r, plain.State().Snapshot(), packing.State().Snapshot())
				require.Equal(r, plain.State().Producers(), packing.State().Producers())
				require.Equal(r, plain.State().ProducerCount(), packing.State().ProducerCount())
			},
		})
	})
}

func TestAPackedProducerTakesAbout30Bytes(t *testing.T) {
	const count, wall, steady = 5000, 1_800_000_000_000, 86_400_000
	l := empty(t)
	for id := range int64(count) {
		appendTo(t, l, from(t, 100_000+id, 0, 0, 1, wall))
		l.StampNewest(Clock{wall + 5, steady})
	}
	require.True(t, l.PackingIsDue())
	l.PackProducers()
	require.False(t, l.PackingIsDue())
	require.InDelta(t, 30, l.State().ProducerMemory()/count, 5)
	l.Expire(Expiry{IdleSince: Clock{2 * wall, steady}})
	require.Zero(t, l.State().ProducerMemory())
}
