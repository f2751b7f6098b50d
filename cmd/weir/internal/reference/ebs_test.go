package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
)

// A hung machine gives up its volume only by force. If weir waited for longer than the default profile's whole detach,
// the simulated failovers would be faster than any real one could be.
func TestDefaultProfileLeavesTimeForAForcedDetach(t *testing.T) {
	const defaultVolumesTimeout = 3 * time.Minute
	require.LessOrEqual(t, ebsspec.ForceDetachAfter(defaultVolumesTimeout), quickCloud().Detach/2)
}
