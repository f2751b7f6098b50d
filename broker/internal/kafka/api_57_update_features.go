package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// UpdateFeatures (key 57), v0–2.
//
// Behavior: succeeds if every feature already has the requested level, and is INVALID_UPDATE_VERSION otherwise.
// Raising the feature level cannot be undone, so it is offered on the cluster listener only.
//
// Version notes: v0–1 one result for each feature, on success.
func handleUpdateFeatures(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.UpdateFeaturesRequest)
	resp := req.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	sc, cancel := s.within(sc, req.TimeoutMillis)
	defer cancel()
	if s.Topics.CatchUp(sc) != nil {
		resp.ErrorCode, resp.ErrorMessage = int16(codeRequestTimedOut), new("the controllers did not respond")
		return encode(c, resp), nil
	}
	supported, _ := features(s)
	for _, u := range req.FeatureUpdates {
		if why := refuseUpdate(supported, u.Feature, u.MaxVersionLevel); why != "" {
			resp.ErrorCode, resp.Results = int16(codeInvalidUpdateVersion), nil
			resp.ErrorMessage = new(fmt.Sprintf("cannot set feature %.100q to %d: %s", u.Feature, u.MaxVersionLevel, why))
			break
		}
		resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	return encode(c, resp), nil
}

// refuseUpdate returns why a feature cannot be given a level, or "" if it has that level.
func refuseUpdate(supported []feature, name string, level int16) string {
	i := slices.IndexFunc(supported, func(f feature) bool { return f.name == name })
	if i < 0 {
		return "weir does not have this feature; its feature level is " + levelFeature
	}
	switch f := supported[i]; {
	case level == f.level:
		return ""
	case level < f.min || level > f.max:
		return fmt.Sprintf("the supported levels are %d to %d", f.min, f.max)
	case level < f.level:
		return "feature levels cannot be lowered"
	}
	return "upgrade every node, then run weir cluster upgrade"
}
