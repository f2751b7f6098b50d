package queueing

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
)

// The hexadecimal digits of the hashes in TopicName and in HostPrefix.
const topicHashDigits, hostHashDigits = 32, 8

// NamesOf returns all names of a topic resource, so that ACLs decide alike whether a request names a queue or its
// topic. The typed name is the one that users write. A stored name is one that the broker has derived from it, by
// shortening it and adding a hash. For an ordinary name NamesOf takes no lock and does not allocate.
func (s *Service) NamesOf(resource string) acl.Names {
	name := queuedef.WithoutNamespace(resource)
	switch {
	case strings.HasPrefix(name, acl.MQTTPrefix):
		return acl.Names{Typed: resource}
	case strings.HasPrefix(name, queuedef.ExchangePrefix):
		return s.namesInHost(resource, name[len(queuedef.ExchangePrefix):])
	}
	topic := queuedef.TopicName(resource)
	if topic == resource && endsInHash(topic, topicHashDigits) {
		if t := s.cluster.Topics.ByName(topic); t != nil {
			resource = queuedef.Resource(cmp.Or(queuedef.DeclaredOf(t).Name, topic))
		}
	}
	names := s.namesInHost(resource, queuedef.WithoutNamespace(resource))
	if topic != resource {
		names.Stored[1] = acl.StoredName{Text: topic, HashEnd: len(topic)}
	}
	return names
}

// namesInHost returns the names of a resource in a virtual host: one with the host's name as users type it, and one
// with the prefix that the broker stores. tail is the end of the resource, from where that prefix would begin.
func (s *Service) namesInHost(resource, tail string) acl.Names {
	names := acl.Names{Typed: resource}
	prefix := queuedef.HostPrefixOf(tail)
	label := strings.TrimSuffix(prefix, queuedef.HostEnd)
	head := strings.TrimSuffix(resource, tail)
	var v exchange.VirtualHost
	if endsInHash(label, hostHashDigits) {
		v = s.routes.HostWithPrefix(tenant.Of(resource).Add(prefix))
	}
	switch {
	case v.Name != "":
		names.Typed = head + queuedef.HostResource(v.Name) + tail[len(prefix):]
		names.Stored[0] = acl.StoredName{Text: resource, HashEnd: len(head) + len(label)}
	// The virtual host itself, which need not exist yet.
	case prefix == tail && strings.HasPrefix(label, queuedef.HostStart):
		stored := head + queuedef.HostPrefix(label[len(queuedef.HostStart):])
		names.Stored[0] = acl.StoredName{Text: stored, HashEnd: len(stored) - len(queuedef.HostEnd)}
	}
	return names
}

func endsInHash(name string, digits int) bool {
	hyphen := len(name) - digits - 1
	return hyphen >= 0 && name[hyphen] == '-' && strings.Trim(name[hyphen+1:], "0123456789abcdef") == ""
}
