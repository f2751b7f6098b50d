package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/internal/host"
)

// AlterConfigs (key 33), v0–2.
//
// Behavior: replaces all settings of each topic or group, or the cluster-wide broker defaults; those that the request
// omits return to their defaults. Otherwise it works like IncrementalAlterConfigs.
func handleAlterConfigs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.AlterConfigsRequest)
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	list := make([]alteration, len(req.Resources))
	for i, r := range req.Resources {
		list[i] = alteration{configResource: configResource{r.ResourceType, r.ResourceName}, by: c.identity, replace: true}
		for _, s := range r.Configs {
			list[i].add(topicconfig.Set, s.Name, s.Value)
		}
	}
	alterConfigs(s, sc, list, req.ValidateOnly)
	for _, a := range list {
		resp.Resources = append(resp.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: a.kind, ResourceName: a.name, ErrorCode: int16(a.code), ErrorMessage: a.message,
		})
	}
	return encode(c, resp), nil
}
