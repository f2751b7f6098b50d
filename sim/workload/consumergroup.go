package workload

import "math/rand/v2"

func consumerGroupFeature() *feature {
	return &feature{name: "consumer groups", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
