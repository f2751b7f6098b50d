package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/group"
	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/broker/internal/replica"
)

// The error codes of authorization that no other file declares.
const (
	codeGroupAuthFailed  Code = 30
	codeSecurityDisabled Code = 54
)

// denialCodes has the error code for each resource type that requests name.
var denialCodes = [...]Code{
	acl.Topic: codeTopicAuthFailed, acl.Group: codeGroupAuthFailed, acl.Cluster: codeClusterAuthFailed,
	acl.TransactionalID: codeTransactionalIDAuthFailed,
}

// permissions is what the sender of a request may do. Obtaining it and asking it take no lock and do not allocate.
type permissions struct {
	s      *Server
	acls   *aclSnapshot // nil if the sender may do everything
	client acl.Client
	key    int16 // of the request
}

func permissionsOf(s *Server, c *call) permissions {
	p := permissions{s: s, key: c.key}
	if acls := s.authorizer.snapshot(); acls.enforced && !slices.Contains(s.authorizer.superUsers, c.principal()) {
		p.acls, p.client = acls, acl.Client{Principal: c.principal(), Host: c.clientIP()}
	}
	return p
}

func (p permissions) unrestricted() bool { return p.acls == nil }

func (p permissions) operations(t acl.ResourceType, name string) int32 {
	if p.unrestricted() {
		return int32(acl.AllOperations)
	}
	return int32(p.acls.Allowed(p.client, t, name))
}

// may is for filtering listings and trying alternatives, where a denial is not worth logging.
func (p permissions) may(op acl.Operation, t acl.ResourceType, name string) bool {
	return acl.Operations(p.operations(t, name)).Has(op)
}

func (p permissions) mayOnCluster(op acl.Operation) bool {
	return p.may(op, acl.Cluster, acl.ClusterName)
}

// check returns codeNone, or logs the denial and returns its code.
func (p permissions) check(op acl.Operation, t acl.ResourceType, name string) Code {
	if p.may(op, t, name) {
		return codeNone
	}
	if omitted, ok := p.s.authorizer.denials.admit(p.s.h.Now()); ok {
		p.s.h.Log().Warn("authorization denied", "principal", p.client.Principal, "client", p.client.Host,
			"api", kmsg.NameForKey(p.key), "operation", op.String(), "resource", fmt.Sprintf("%s:%.260s", t, name),
			"omitted", omitted)
	}
	return denialCodes[t]
}

// findTopic is Server.find for a sender who needs op. The result for a denied name does not depend on whether the topic
// exists.
func (p permissions) findTopic(op acl.Operation, name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, code := p.s.find(name, id, byID)
	if t != nil {
		name = t.Name
	} else if byID {
		return nil, code
	}
	if denied := p.check(op, acl.Topic, name); denied != codeNone {
		return nil, denied
	}
	return t, code
}

// clusterOperations is the value of a cluster-authorized-operations field.
func (p permissions) clusterOperations() int32 {
	if !p.mayOnCluster(acl.Describe) {
		return 0
	}
	return clusterOperations & p.operations(acl.Cluster, acl.ClusterName)
}

// topicFilter limits a subscription pattern to the topics that the sender may describe.
func (p permissions) topicFilter() group.TopicFilter {
	if p.unrestricted() {
		return group.TopicFilter{}
	}
	if !p.acls.UsesHosts() { // members with equal keys share the work of filtering
		p.client.Host = ""
	}
	return group.TopicFilter{
		Key:    fmt.Sprintf("%d %s %s", p.acls.version, p.client.Host, p.client.Principal),
		Allows: func(topic string) bool { return p.may(acl.Describe, acl.Topic, topic) },
	}
}
