package node

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

// TestThereIsAnOffsetPastEveryLoss: however large the ring, and however often a partition has lost one.
func TestThereIsAnOffsetPastEveryLoss(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := rapid.Int64Range(0, math.MaxInt64/2).Draw(t, "from")
		for range 20 {
			next := pastLost(at, rapid.Uint64Range(0, 1<<50).Draw(t, "bytes"))
			if next <= at {
				t.Fatalf("the offset past a loss at %d is %d", at, next)
			}
			at = next
		}
	})
}
