package workload

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// TestAFileWithoutItsEndHasNoRing (seed 900): damage may leave no more of a file than the magic that it begins with.
func TestAFileWithoutItsEndHasNoRing(t *testing.T) {
	file := make([]byte, 3*ringBlock)
	copy(file, ringMagic)
	for n := range file {
		require.Empty(t, ringIn(file[:n]))
	}
}

// TestATokenThatWrapsRoundARingIsFound (seed 716): a crash may keep a frame that nobody synced, whose record begins at
// the ring's end and goes on at its start.
func TestATokenThatWrapsRoundARingIsFound(t *testing.T) {
	v := check.ValueOf(3, 1727)
	token := appendToken(nil, v, 0)
	require.Len(t, token, tokenBytes)
	const margin, capacity = 2 * ringBlock, 130 * ringBlock
	for _, slot := range []int{0, capacity + 2*margin - ringBlock} { // the other is torn
		for split := range tokenBytes + 1 {
			file := make([]byte, capacity+2*margin)
			copy(file[slot:], ringMagic)
			binary.LittleEndian.PutUint64(file[slot+slotCapacity:], capacity)
			copy(file[margin+capacity-split:], token[:split])
			copy(file[margin:], token[split:])
			s := newDurableSet()
			s.scanFile(file, 5)
			require.Equal(t, host.Time(5), s.at(v), "split at %d", split)
		}
	}
}
