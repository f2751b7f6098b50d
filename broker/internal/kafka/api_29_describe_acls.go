package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/host"
)

// DescribeAcls (key 29), v1–3.
//
// Behavior: the ACLs that match the filter, grouped by resource pattern. A broker that does not enforce ACLs responds
// with SECURITY_DISABLED. A filter with an unknown value is INVALID_REQUEST.
func handleDescribeACLs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeACLsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
	sc, cancel := s.within(sc, describeSyncMs)
	defer cancel()
	_ = s.Topics.CatchUp(sc) // without a controller quorum, describe what this broker enforces
	acls, err := s.access.ACLs.List()
	filter := aclFilter(kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = int16(codeOf(err)), new(err.Error())
		return encode(c, resp), nil
	}
	if err := filter.Validate(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = int16(codeInvalidRequest), new(err.Error())
		return encode(c, resp), nil
	}
	if err := c.reserve(len(acls) * 2 * entryBytes); err != nil {
		return reply{}, err
	}
	var last acl.Pattern
	for _, b := range acls {
		if !filter.Matches(&b) {
			continue
		}
		if b.Pattern != last {
			last, resp.Resources = b.Pattern, append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
			})
		}
		r := &resp.Resources[len(resp.Resources)-1]
		r.ACLs = append(r.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return encode(c, resp), nil
}

func aclFilter(f kmsg.DeleteACLsRequestFilter) acl.Filter {
	return acl.Filter{
		Type: acl.ResourceType(f.ResourceType), Kind: acl.PatternType(f.ResourcePatternType), Name: f.ResourceName,
		Principal: f.Principal, Host: f.Host,
		Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
	}
}
