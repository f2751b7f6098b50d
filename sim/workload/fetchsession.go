package workload

import "math/rand/v2"

func fetchSessionFeature() *feature {
	return &feature{name: "fetch sessions", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
