package kafka

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

const (
	// aclChangesMax bounds the ACLs that one request creates or deletes, as in Kafka.
	aclChangesMax = 10_000
	// aclCommandBytes is the size at which a change continues in another metadata command.
	aclCommandBytes = 512 << 10
	// aclChangesLogged bounds the ACLs of one request that the log lists.
	aclChangesLogged = 100
)

// CreateAcls (key 30), v1–3.
//
// Behavior: stores the valid ACLs; one that exists is no error. This broker enforces them when it responds, and the
// others when their metadata has the change. More than 10,000 in a request, or a full table, is POLICY_VIOLATION.
func handleCreateACLs(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.CreateACLsRequest)
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	code, text := prepareACLChange(s, sc, len(req.Creations))
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	var valid []acl.Binding
	for i, want := range req.Creations {
		b := acl.Binding{
			Pattern: acl.Pattern{
				Type: acl.ResourceType(want.ResourceType), Name: want.ResourceName,
				Kind: acl.PatternType(want.ResourcePatternType),
			},
			Principal: want.Principal, Host: want.Host,
			Operation: acl.Operation(want.Operation), Permission: acl.Permission(want.PermissionType),
		}
		if err := b.Validate(); err == nil {
			valid = append(valid, b)
		} else if code == codeNone {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(codeInvalidRequest), new(err.Error())
		}
	}
	if code == codeNone {
		code, text = storeACLs(s, sc, c, valid, true)
	}
	for i := range resp.Results {
		if r := &resp.Results[i]; r.ErrorCode == 0 {
			r.ErrorCode, r.ErrorMessage = int16(code), errorMessage(text)
		}
	}
	return encode(c, resp), nil
}

// prepareACLChange catches up with the controllers, and returns why a request with so many elements cannot proceed.
func prepareACLChange(s *Server, sc *host.Scope, elements int) (Code, string) {
	switch stale := s.Topics.CatchUp(sc) != nil; {
	case !s.authorizer.refresh().enforced:
		return codeSecurityDisabled, aclsDisabled
	case elements > aclChangesMax:
		return codePolicyViolation, fmt.Sprintf("a request may have at most %d ACLs or filters", aclChangesMax)
	case stale:
		return codeRequestTimedOut, "the controllers did not respond; nothing was changed"
	case !s.Member.HasLevel(metadata.LevelTransactions):
		return codeUnsupportedVersion, session.NeedsLevel("storing ACLs", metadata.LevelTransactions)
	}
	return codeNone, ""
}

// storeACLs creates or deletes ACLs. A large change takes several commands, so denials are created first and deleted
// last.
func storeACLs(s *Server, sc *host.Scope, c *call, bindings []acl.Binding, create bool) (Code, string) {
	defer s.authorizer.refresh()
	bindings = once(bindings, func(b *acl.Binding) acl.Binding { return *b })
	slices.SortStableFunc(bindings, func(a, b acl.Binding) int { return cmp.Compare(a.Permission, b.Permission) })
	settings, message := []metadata.Config{{Key: "v", Value: "1"}}, "ACL created"
	if !create {
		slices.Reverse(bindings)
		settings, message = nil, "ACL deleted"
	}
	for done := 0; done < len(bindings); {
		var entities []*metadatapb.Entity
		for size := 0; size < aclCommandBytes && done+len(entities) < len(bindings); {
			name := bindings[done+len(entities)].Encode()
			entities, size = append(entities, metadata.NewEntity(aclKind, name, settings)), size+len(name)
		}
		err := s.Admin.AlterEntities(sc, func(*metadata.Entities) ([]*metadatapb.Entity, error) { return entities, nil })
		if err != nil {
			return describeError(err)
		}
		for range entities {
			if done++; done <= aclChangesLogged {
				s.h.Log().Info(message, "acl", bindings[done-1].String(), "by", c.principal(), "batch", len(bindings))
			}
		}
	}
	return codeNone, ""
}
