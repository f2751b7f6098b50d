package kafka

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// ListGroups (key 16), v0–5.
//
// Behavior: the groups that this broker coordinates, by id; clients ask every broker. While a partition of the offsets
// topic is on its way here it is COORDINATOR_LOAD_IN_PROGRESS.
//
// Version notes: v4 state filter and state; v5 type filter and type (KIP-848).
func handleListGroups(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.ListGroupsRequest)
	resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
	if c.onFallback() {
		return encode(c, resp), nil
	}
	listed, err := listReserved(c, s.Groups.List)
	if err != nil {
		return reply{}, err
	}
	resp.ErrorCode = int16(listed.code)
	for _, l := range listed.entries {
		if len(req.StatesFilter) > 0 && !containsFold(req.StatesFilter, l.State.String()) ||
			len(req.TypesFilter) > 0 && !containsFold(req.TypesFilter, string(l.Type)) {
			continue
		}
		r := kmsg.NewListGroupsResponseGroup()
		r.Group, r.ProtocolType, r.GroupState, r.GroupType = l.ID, l.ProtocolType, l.State.String(), string(l.Type)
		resp.Groups = append(resp.Groups, r)
	}
	slices.SortFunc(resp.Groups, func(x, y kmsg.ListGroupsResponseGroup) int { return strings.Compare(x.Group, y.Group) })
	return encode(c, resp), nil
}

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(x string) bool { return strings.EqualFold(x, s) })
}
