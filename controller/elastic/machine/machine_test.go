package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCapacityIsTheLesserOfTheNetworksAndTheCores(t *testing.T) {
	const slow, fast = 1 << 20, 1 << 50
	// Three produced MiB make brokers send thirteen.
	oneCore := 13 << 20 / (3 * CPUPerMiB.Seconds())
	for name, c := range map[string]struct {
		machine Type
		want    float64
	}{
		"a slow network":  {Type{Cores: 2, Bandwidth: slow}, slow},
		"one core":        {Type{Cores: 1, Bandwidth: fast}, oneCore},
		"eight cores":     {Type{Cores: 8, Bandwidth: fast}, 8 * oneCore},
		"unknown cores":   {Type{Bandwidth: fast}, fast},
		"unknown network": {Type{Cores: 2}, 0},
	} {
		require.InDelta(t, c.want, c.machine.Capacity(), 2, name)
	}
}
