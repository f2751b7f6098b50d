package oshost

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDirectIOIsUsedOnlyWherePagesAreAligned(t *testing.T) {
	for align, want := range map[int]bool{0: false, 512: true, 4096: true, 520: false, 8192: false, 128 << 10: false} {
		require.Equal(t, want, usableAlignment(align), align)
	}
}
