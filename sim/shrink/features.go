package shrink

import (
	"slices"

	"github.com/weirmq/weir/sim/workload"
)

// features takes a feature away with its clients and their operations. Most failures need one of a dozen, and every
// later candidate runs faster without the rest.
var features = List[workload.Plan, string]{
	Name: "features",
	Get: func(p workload.Plan) (names []string) {
		for _, c := range p.Settings.Clients {
			if name := c.Role.Feature(); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		return names
	},
	Set: func(p workload.Plan, names []string) workload.Plan {
		return clients.Set(p, slices.DeleteFunc(slices.Clone(p.Settings.Clients), func(c workload.Client) bool {
			return !slices.Contains(names, c.Role.Feature())
		}))
	},
}
