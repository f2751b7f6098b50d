package brokerconfig

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

// Apply returns the dynamic settings after the changes, and leaves current unchanged. static has the values of the
// flags. The error is meant for the client.
func Apply(
	current clustersettings.Dynamic, static *clustersettings.Values, changes []topicconfig.Change,
) (clustersettings.Dynamic, error) {
	start := topicconfig.Overrides(slices.Clone(current))
	for _, c := range changes {
		known := slices.ContainsFunc(Settings, func(s topicconfig.Setting) bool { return s.Name == c.Name })
		if !known && c.Op != topicconfig.Delete {
			return nil, fmt.Errorf("%.100q is not a broker setting that weir can alter; leave it out, and see Broker "+
				"settings in docs/operate/configuration.md", c.Name)
		}
		// A list that is appended to or subtracted from starts with the items that are in effect.
		id, hasFlag := clustersettings.Find(c.Name)
		if _, set := start.Get(c.Name); hasFlag && !set && c.Op >= topicconfig.Append {
			start = append(start, metadata.Config{Key: c.Name, Value: clustersettings.Table[id].Text(static[id])})
		}
	}
	overrides, err := start.ApplyWith(Settings, "broker", changes)
	if err != nil {
		return nil, err
	}
	next := clustersettings.Dynamic(overrides)
	before, after := current.Over(*static), next.Over(*static)
	for _, c := range after.Conflicts() {
		if before[c.Low] == after[c.Low] && before[c.High] == after[c.High] {
			continue // a flag has brought this one about, and it must not block other changes
		}
		low, high := clustersettings.Table[c.Low], clustersettings.Table[c.High]
		return nil, fmt.Errorf("%s (%s) must %s %s (%s); choose another value, or change both in one request",
			low.Name, low.Text(after[c.Low]), c.Rule, high.Name, high.Text(after[c.High]))
	}
	return next, nil
}
