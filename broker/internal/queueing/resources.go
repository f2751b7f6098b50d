package queueing

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/tenant"
)

// The hexadecimal digits of the hashes in TopicName and in HostPrefix.
const topicHashDigits, hostHashDigits = 32, 8

// NamesOf returns all names of a topic resource, so that ACLs decide alike whether a request names a queue or its
// topic. For an ordinary name it takes no lock and does not allocate.
func (s *Service) NamesOf(resource string) acl.Names {
	name := withoutNamespace(resource)
	switch {
	case strings.HasPrefix(name, acl.MQTTPrefix):
		return acl.Names{Typed: resource}
	case strings.HasPrefix(name, ExchangePrefix):
		return s.namesInHost(resource, name[len(ExchangePrefix):])
	}
	topic := TopicName(resource)
	if topic == resource && endsInHash(topic, topicHashDigits) {
		if t := s.cluster.Topics.ByName(topic); t != nil {
			resource = Resource(cmp.Or(queueOf(t).Name, topic))
		}
	}
	names := s.namesInHost(resource, withoutNamespace(resource))
	if topic != resource {
		names.Stored[1] = acl.StoredName{Text: topic, HashEnd: len(topic)}
	}
	return names
}

// namesInHost returns a resource with the typed and the stored prefix of its virtual host. tail is the end of the
// resource from where that prefix would begin.
func (s *Service) namesInHost(resource, tail string) acl.Names {
	names := acl.Names{Typed: resource}
	prefix := HostPrefixOf(tail)
	label := strings.TrimSuffix(prefix, hostEnd)
	head := strings.TrimSuffix(resource, tail)
	var v VirtualHost
	if endsInHash(label, hostHashDigits) {
		v = s.routes.HostWithPrefix(tenant.Of(resource).Add(prefix))
	}
	switch {
	case v.Name != "":
		names.Typed = head + HostResource(v.Name) + tail[len(prefix):]
		names.Stored[0] = acl.StoredName{Text: resource, HashEnd: len(head) + len(label)}
	case prefix == tail && strings.HasPrefix(label, hostStart): // the virtual host itself, which need not exist yet
		stored := head + HostPrefix(label[len(hostStart):])
		names.Stored[0] = acl.StoredName{Text: stored, HashEnd: len(stored) - len(hostEnd)}
	}
	return names
}

func endsInHash(name string, digits int) bool {
	hyphen := len(name) - digits - 1
	return hyphen >= 0 && name[hyphen] == '-' && strings.Trim(name[hyphen+1:], "0123456789abcdef") == ""
}
