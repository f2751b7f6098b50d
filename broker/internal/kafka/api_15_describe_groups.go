package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// groupOperations is the bit set of all operations on a group. Without an authorizer every client has them all.
const groupOperations int32 = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDelete | 1<<kmsg.ACLOperationDescribe |
	1<<kmsg.ACLOperationDescribeConfigs | 1<<kmsg.ACLOperationAlterConfigs

// DescribeGroups (key 15), v0–6.
//
// Behavior: state, protocol and members of each group. A group that does not exist is Dead without an
// error; from v6 on it is GROUP_ID_NOT_FOUND (KIP-1043). So is a consumer or share group, which has its own
// API. One that another broker coordinates is NOT_COORDINATOR.
//
// Version notes: v3 authorized operations; v4 instance ids; v6 error message.
func handleDescribeGroups(s *Server, _ *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeGroupsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	for _, id := range once(req.Groups, func(id *string) string { return *id }) {
		g, err := buildReserved(c, func() kmsg.DescribeGroupsResponseGroup {
			return describeClassicGroup(s, req, id)
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, g)
	}
	return encode(c, resp), nil
}

func describeClassicGroup(s *Server, req *kmsg.DescribeGroupsRequest, id string) kmsg.DescribeGroupsResponseGroup {
	g := s.describeGroup(id, req.Version)
	if req.IncludeAuthorizedOperations && g.ErrorCode == int16(codeNone) {
		g.AuthorizedOperations = groupOperations
	}
	return g
}

func (s *Server) describeGroup(id string, version int16) kmsg.DescribeGroupsResponseGroup {
	out := kmsg.NewDescribeGroupsResponseGroup()
	out.Group = id
	d, found, err := s.Groups.Describe(id)
	if err != nil {
		out.ErrorCode = int16(codeOf(err))
		return out
	}
	if !found && version >= 6 {
		out.ErrorCode = int16(codeGroupIDNotFound)
		out.ErrorMessage = kmsg.StringPtr("group " + id + " does not exist or is not a classic group")
	}
	out.State, out.ProtocolType, out.Protocol = d.State.String(), d.ProtocolType, d.Protocol
	for _, m := range d.Members {
		x := kmsg.NewDescribeGroupsResponseGroupMember()
		x.MemberID, x.ClientID, x.ClientHost = m.MemberID, m.ClientID, m.ClientHost
		x.ProtocolMetadata, x.MemberAssignment = orEmpty(m.Metadata), orEmpty(m.Assignment)
		if m.InstanceID != "" {
			x.InstanceID = kmsg.StringPtr(m.InstanceID)
		}
		out.Members = append(out.Members, x)
	}
	return out
}

// orEmpty turns nil into no bytes: the field is not nullable.
func orEmpty(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
