package queuedef

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/tenant"
)

// TopicName returns the name of a queue's topic. That is the queue's own name, unless Kafka does not allow it for a
// topic. TopicName then shortens it, replaces the illegal characters, and appends a hash. The result keeps the tenant's
// prefix.
func TopicName(queue string) string {
	if queue == "" || admin.CheckTopicName(queue) == nil {
		return queue
	}
	const kept = 200
	prefix := tenant.Of(queue)
	legal := []byte(queue[len(prefix):min(len(queue), kept)])
	for i, c := range legal {
		if admin.CheckTopicName(string(rune(c))) != nil {
			legal[i] = '-'
		}
	}
	sum := sha256.Sum256([]byte(queue))
	return fmt.Sprintf("%s%s-%x", prefix, legal, sum[:16])
}

// CheckName returns why a name cannot be that of a kind of thing, such as "queue".
func CheckName(kind, name string) error {
	if name == "" || len(name) > NameMax || !utf8.ValidString(name) {
		return Invalid("the name of the %s must be 1 to %d bytes of UTF-8", kind, NameMax)
	}
	return nil
}

// ExchangePrefix begins the ACL resource of an exchange, after the prefix of its tenant.
const ExchangePrefix = "exchange:"

// DefaultExchange is what ACLs call the exchange "", which reaches every queue.
const DefaultExchange = "amq.default"

// ExchangeResource returns the ACL resource of an exchange, given its stored name.
func ExchangeResource(stored string) string {
	owner := tenant.Of(stored)
	return owner.Add(ExchangePrefix + owner.Strip(stored))
}

// Resource returns the topic resource on which ACLs grant a queue. That is its name, unless the name is the resource of
// an exchange or an MQTT topic, whose grants must not open the queue.
func Resource(queue string) string {
	name := WithoutNamespace(queue)
	if strings.HasPrefix(name, ExchangePrefix) || strings.HasPrefix(name, acl.MQTTPrefix) {
		return TopicName(queue)
	}
	return queue
}

// WithoutNamespace returns a stored name without the prefix of its tenant.
func WithoutNamespace(stored string) string { return tenant.Of(stored).Strip(stored) }

// A virtual host is a prefix of the names of queues and exchanges, behind that of their tenant. The prefix has no dot,
// so TopicName keeps it, and a prefixed ACL covers every queue.

// A prefix of a virtual host begins with HostStart and ends with HostEnd.
const (
	HostStart = topicconfig.HostStart
	HostEnd   = topicconfig.HostEnd
)

const (
	// hostLabelMax bounds the part of a prefix that comes from the name.
	hostLabelMax = 64
	// DefaultHost always exists, and has no prefix.
	DefaultHost = "/"
)

var hostWord = regexp.MustCompile(`\w+`)

// HostPrefix returns the prefix of a virtual host. A name that cannot be part of one is shortened, and gets a hash.
func HostPrefix(name string) string {
	if name == DefaultHost {
		return ""
	}
	words := hostWord.FindAllString(name[:min(len(name), hostLabelMax)], -1)
	if strings.Join(words, "-") != name {
		sum := sha256.Sum256([]byte(name))
		words = append(words, hex.EncodeToString(sum[:4]))
	}
	return HostStart + strings.Join(words, "-") + HostEnd
}

// HostPrefixOf returns the prefix that a name begins with, or "". Its virtual host need not exist.
func HostPrefixOf(name string) string { return topicconfig.HostPrefixOf(name) }

// HostResource returns the topic resource on which ACLs grant a virtual host, and which begins the typed names of its
// queues. It keeps the hash if the name would make it begin like another virtual host's.
func HostResource(name string) string {
	if name == DefaultHost {
		return name
	}
	if typed := HostStart + name + HostEnd; HostPrefixOf(typed) == typed {
		return typed
	}
	return HostPrefix(name)
}
