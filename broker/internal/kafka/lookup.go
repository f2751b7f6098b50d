package kafka

import (
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
)

// lookup finds a topic by id if byID is set, and otherwise by name. A topic that is being deleted is unknown.
func (s *Server) lookup(name string, id [16]byte, byID bool) (*replica.Topic, error) {
	if byID {
		if t := s.Topics.ByID(id); t != nil && !t.Deleting {
			return t, nil
		}
		return nil, errUnknownTopicID
	}
	if t := s.Topics.Live(name); t != nil {
		return t, nil
	}
	return nil, replica.ErrUnknownPartition
}

// find is lookup with an error code.
func (s *Server) find(name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, err := s.lookup(name, id, byID)
	return t, codeOf(err)
}

// wake begins to open the dormant ones among the partitions, so that a request does not wait for one after the other.
func (s *Server) wake(topic string, partitions []int32) {
	if t := s.Topics.Live(topic); t != nil {
		t.WakeAll(partitions)
	}
}

// findWritable finds a topic that the sender may append to.
func findWritable(sender permissions, name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, code := sender.findTopic(acl.Write, name, id, byID)
	if t != nil && t.BrokerOnly() {
		return nil, codeOf(replica.ErrInternalTopic)
	}
	return t, code
}

// findReadable finds a topic whose records the sender may read. A topic that only brokers write holds records of every
// user, so reading it also needs ClusterAction; an ACL on all topics is not enough.
func findReadable(sender permissions, name string, id [16]byte, byID bool) (*replica.Topic, Code) {
	t, code := sender.findTopic(acl.Read, name, id, byID)
	if t != nil && t.BrokerOnly() && sender.check(acl.ClusterAction, acl.Cluster, acl.ClusterName) != codeNone {
		return nil, codeTopicAuthFailed
	}
	return t, code
}

// matchesPatterns reports whether the sender's subscription patterns cover a topic. They skip one that findReadable
// would refuse whatever its ACLs, or a consumer of all topics would fail as soon as the brokers create it.
func matchesPatterns(sender permissions, name string) bool {
	if _, reserved := sender.s.Topics.Reserved(name); reserved && !sender.mayOnCluster(acl.ClusterAction) {
		if t := sender.s.Topics.Live(name); t == nil || t.BrokerOnly() {
			return false
		}
	}
	return sender.may(acl.Describe, acl.Topic, name)
}
