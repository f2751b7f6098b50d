package workload

import "math/rand/v2"

func churnFeature() *feature {
	return &feature{name: "churn", drawClients: func(*rand.Rand, *Settings) []Client { return nil }}
}
