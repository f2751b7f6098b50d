package tunnel

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAWindowDeliversAPrefix(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var written, read []byte
		var segments []segment
		for _, data := range rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 1, 9), 1, 20).Draw(t, "writes") {
			segments = append(segments, segment{offset: int64(len(written)), data: data})
			written = append(written, data...)
		}
		var w window
		w.grant(BaseWindow)
		for _, s := range rapid.Permutation(slices.Repeat(segments, 2)).Draw(t, "arrivals") {
			require.NoError(t, w.insert(s))
			for data := w.take(); data != nil; data = w.take() {
				read = append(read, data...)
			}
			require.True(t, bytes.HasPrefix(written, read))
		}
		require.Equal(t, written, read)
		require.Empty(t, w.waiting)
		require.ErrorIs(t, w.insert(segment{offset: BaseWindow, data: []byte{1}}), errNoCredit)
	})
}
