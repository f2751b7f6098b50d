package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestDirectAddressesFollowOnceAClientHasHadTimeToConnect(t *testing.T) {
	const ms = host.Time(time.Millisecond)
	type request struct {
		at, carriedAt host.Time
		direct        bool
	}
	for name, requests := range map[string][]request{
		"a busy client":        {{100, 90, false}, {600, 590, false}, {1100, 1090, true}, {5000, 4990, false}},
		"a group that joins":   {{100, 0, false}, {3000, 0, false}, {4000, 3500, true}},
		"an idle connection":   {{100, 50, false}, {5000, 50, false}, {10100, 50, true}},
		"a client turned away": {{100, 90, false}, {11100, 11090, false}, {12100, 12090, true}},
	} {
		var e escape
		for _, r := range requests {
			e.carriedAt.Store(int64(r.carriedAt * ms))
			require.Equal(t, r.direct, e.isDue(r.at*ms), "%s at %d ms", name, r.at)
		}
	}
}
