package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/internal/host"
)

// IncrementalAlterConfigs (key 44), v0–1.
//
// Behavior: sets, deletes, appends to or subtracts from settings, atomically for each topic, each group and the
// cluster-wide broker defaults. An invalid topic or group setting is INVALID_CONFIG. An invalid broker setting, a
// repeated resource or setting, a null value, an unknown operation and a change to a single broker or any other
// resource are INVALID_REQUEST. validate_only changes nothing. weir tenant uses a resource type of its own
// (docs/internals/format/tenants.md).
func handleIncrementalAlterConfigs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.IncrementalAlterConfigsRequest)
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	list := make([]alteration, len(req.Resources))
	for i, r := range req.Resources {
		list[i].configResource, list[i].by = configResource{r.ResourceType, r.ResourceName}, c.identity
		for _, s := range r.Configs {
			list[i].add(topicconfig.Operation(s.Op), s.Name, s.Value)
		}
	}
	alterConfigs(s, sc, list, req.ValidateOnly)
	for _, a := range list {
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: a.kind, ResourceName: a.name, ErrorCode: int16(a.code), ErrorMessage: a.message,
		})
	}
	return encode(c, resp), nil
}
