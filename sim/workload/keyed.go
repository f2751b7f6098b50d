package workload

import "math/rand/v2"

func keyedFeature() *feature {
	return &feature{name: "compaction", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
