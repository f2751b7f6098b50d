package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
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

// principal returns the authenticated principal of the request's connection, such as "User:alice".
func (c *call) principal() string { return c.identity.Principal }

// permissions is what the sender of a request may do, in Kafka's error codes. Neither permissionsOf nor a query takes a
// lock or allocates.
type permissions struct {
	access.Permissions
	s      *Server
	client *access.Client
	key    int16 // of the request
}

func permissionsOf(s *Server, c *call) permissions {
	return permissions{Permissions: c.identity.Permissions(), s: s, client: c.identity, key: c.key}
}

func (p permissions) unrestricted() bool { return p.Unrestricted() }

func (p permissions) operations(t acl.ResourceType, name string) int32 {
	return int32(p.Operations(t, name))
}

func (p permissions) may(op acl.Operation, t acl.ResourceType, name string) bool {
	return p.May(op, t, name)
}

func (p permissions) mayOnCluster(op acl.Operation) bool {
	return p.May(op, acl.Cluster, acl.ClusterName)
}

// check returns codeNone, or logs the denial and returns its code.
func (p permissions) check(op acl.Operation, t acl.ResourceType, name string) Code {
	if p.May(op, t, name) {
		return codeNone
	}
	p.LogDenial(kmsg.NameForKey(p.key), op, t, name)
	return denialCodes[t]
}

// findTopic is Server.find for a sender who needs op. The result for a denied name does not depend on whether the topic
// exists, and a tenant knows no ids but its own.
func (p permissions) findTopic(op acl.Operation, name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, code := p.s.find(name, id, byID)
	if t != nil && byID && !p.Namespace().Owns(t.Name) {
		return nil, codeUnknownTopicID
	}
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
	return group.TopicFilter{
		Key:    p.Key(), // members with equal keys share the work of filtering
		Allows: func(topic string) bool { return matchesPatterns(p, topic) },
		Prefix: string(p.Namespace()),
	}
}
