package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestEachPartitionIsReopenedWithItsOwnBackoff(t *testing.T) {
	b := reopenBackoff{}
	attempts := func(stream uint64, from, to int) (seconds []int) {
		for second := from; second < to; second++ {
			now := host.Time(time.Duration(second) * time.Second)
			b.forgetOpened(now)
			if b.admit(stream, now) {
				seconds = append(seconds, second)
			}
		}
		return seconds
	}
	require.Equal(t, []int{0, 1, 3, 7, 15, 30, 45}, attempts(1, 0, 50))
	require.Equal(t, []int{50, 51, 53}, attempts(2, 50, 55))
	require.Equal(t, []int{600, 601, 603}, attempts(1, 600, 605), "a later loss starts afresh")
	require.Len(t, b, 1)
}
