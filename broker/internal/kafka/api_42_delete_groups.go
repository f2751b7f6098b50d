package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/internal/host"
)

// DeleteGroups (key 42), v0–3.
//
// Behavior: deletes empty groups with their offsets; NON_EMPTY_GROUP for one with members,
// GROUP_ID_NOT_FOUND for one that does not exist. Answered when the deletion is durable.
//
// Version notes: v3 error message.
func handleDeleteGroups(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteGroupsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	admin.Each(sc, s.h, len(req.Groups), func(i int) string { return req.Groups[i] }, func(i int) {
		r := kmsg.NewDeleteGroupsResponseGroup()
		r.Group = req.Groups[i]
		err := s.Shares.DeleteGroupAndState(sc, r.Group)
		c.identity.LogChange(access.Change{Action: "DeleteGroup", Name: r.Group}, err)
		r.ErrorCode = int16(codeOf(err))
		resp.Groups[i] = r
	})
	return encode(c, resp), nil
}
