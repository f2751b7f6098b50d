package workload

import "math/rand/v2"

func accessFeature() *feature {
	return &feature{name: "access control", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
