package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// ListConfigResources (key 74), v0–1.
//
// Behavior: the topics, live brokers, broker loggers and the groups that have settings. There are no client metrics
// subscriptions. An unknown resource type is UNSUPPORTED_VERSION.
//
// Version notes: v0 lists client metrics subscriptions only; v1 resource types, where none means all.
func handleListConfigResources(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ListConfigResourcesRequest)
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	known := []int8{resourceTopic, resourceBroker, resourceBrokerLogger, resourceClientMetrics, resourceGroup}
	kinds := req.ResourceTypes
	if slices.ContainsFunc(kinds, func(kind int8) bool { return !slices.Contains(known, kind) }) {
		resp.ErrorCode = int16(codeUnsupportedVersion)
		return encode(c, resp), nil
	}
	if len(kinds) == 0 && c.version >= 1 {
		kinds = known
	}
	sc, cancel := s.within(sc, describeSyncMs)
	defer cancel()
	_ = s.Topics.CatchUp(sc) // without a controller quorum, list what this broker knows
	kinds = once(kinds, func(kind *int8) int8 { return *kind })
	list, err := listReserved(c, func() ([]kmsg.ListConfigResourcesResponseConfigResource, error) {
		return listConfigResources(s, c, kinds), nil
	})
	if err != nil {
		return reply{}, err
	}
	resp.ConfigResources = list.entries
	return encode(c, resp), nil
}

func listConfigResources(s *Server, c *call, kinds []int8) (list []kmsg.ListConfigResourcesResponseConfigResource) {
	add := func(kind int8, name string) {
		list = append(list, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: kind})
	}
	for _, kind := range kinds {
		switch kind {
		case resourceBroker, resourceBrokerLogger:
			for _, b := range s.brokersFor(c) {
				add(kind, strconv.Itoa(int(b.ID)))
			}
		case resourceGroup:
			var groups []string
			s.Member.Meta.Read(func(state *metadata.State) { groups = state.Entities().Names(groupconfig.Kind) })
			for _, name := range groups {
				add(kind, name)
			}
		case resourceTopic:
			for _, t := range s.Topics.All() {
				if !t.Deleting {
					add(kind, t.Name)
				}
			}
		}
	}
	return list
}
