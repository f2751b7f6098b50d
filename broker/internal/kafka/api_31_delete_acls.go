package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/host"
)

// DeleteAcls (key 31), v1–3.
//
// Behavior: deletes the ACLs that match any filter, and lists them for each filter. With more than 10,000 matches it
// is INVALID_REQUEST and deletes nothing.
func handleDeleteACLs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DeleteACLsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	change, err := s.access.ACLs.BeginChange(sc, c.identity, len(req.Filters))
	code, text := describeError(err)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	var matched []acl.Binding
	for i := 0; i < len(req.Filters) && code == codeNone; i++ {
		filter, r := aclFilter(req.Filters[i]), &resp.Results[i]
		if err := filter.Validate(); err != nil {
			r.ErrorCode, r.ErrorMessage = int16(codeInvalidRequest), new(err.Error())
			continue
		}
		for j := range change.Stored {
			if b := &change.Stored[j]; filter.Matches(b) {
				matched, r.MatchingACLs = append(matched, *b), append(r.MatchingACLs, deletedACL(b))
			}
		}
		if len(matched) > access.ACLChangesMax {
			code = codeInvalidRequest
			text = fmt.Sprintf("the filters match more than %d ACLs; narrow them", access.ACLChangesMax)
		}
	}
	if code == codeNone {
		code, text = describeError(change.Delete(sc, matched))
	}
	for i := 0; i < len(resp.Results) && code != codeNone; i++ {
		resp.Results[i] = kmsg.DeleteACLsResponseResult{ErrorCode: int16(code), ErrorMessage: errorMessage(text)}
	}
	return encode(c, resp), nil
}

func deletedACL(b *acl.Binding) kmsg.DeleteACLsResponseResultMatchingACL {
	return kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name,
		ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind), Principal: b.Principal, Host: b.Host,
		Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}
