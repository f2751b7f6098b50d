package check

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestWhatIsHeldByValueIsWhatAMapWouldHold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b byValue[int]
		want := map[Value]int{}
		value := rapid.Custom(func(t *rapid.T) Value {
			client := rapid.SampledFrom([]int32{0, 1, 7, rowsMax - 1, rowsMax, -1}).Draw(t, "client")
			seq := rapid.OneOf(rapid.Uint32Range(0, 40), rapid.Uint32Range(rowGap-2, 4*rowGap), rapid.Uint32()).Draw(t, "seq")
			return ValueOf(client, seq)
		})
		for i := range rapid.IntRange(1, 200).Draw(t, "puts") {
			v := value.Draw(t, "value")
			b.put(v, i)
			want[v] = i
			got, held := b.get(value.Draw(t, "other"))
			require.True(t, held || got == 0)
		}
		require.Equal(t, len(want), b.len())
		for v, x := range want {
			got, held := b.get(v)
			require.True(t, held)
			require.Equal(t, x, got)
		}
		v := value.Draw(t, "absent")
		_, held := b.get(v)
		_, there := want[v]
		require.Equal(t, there, held)
	})
}

func TestValuesFarApartTakeLittleRoom(t *testing.T) {
	var b byValue[int]
	for i := range 32 {
		b.put(ValueOf(1, 1<<i), i)
	}
	require.Equal(t, 32, b.len())
	require.Less(t, len(b.rows[1].cells), 4*32+rowGap)
}
