package workload

import "math/rand/v2"

func shareFeature() *feature {
	return &feature{name: "share groups", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
