package queuedef

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
)

// A consumer group is a named group with the rules of RocketMQ's:
//
//   - Each receive brings its own filter, and finishes the records that the filter rejects. A group keeps its progress
//     when its filter changes.
//   - Records with the same key are delivered in order. Those without one wait for nothing.
//   - A record moves to the group's dead-letter topic when its last allowed lease has ended, at the next receive.

const (
	// TopicBodyMax is the largest body in a topic that the broker has created for a queue client or a consumer group.
	TopicBodyMax = 4 << 20
	// Headroom is the room that such a topic adds for keys and headers. A dead-letter topic also adds it to the limit of
	// its source.
	Headroom = 64 << 10
)

// GroupRules are the settings of a consumer group. They come from those of the share group with its name.
type GroupRules struct {
	MaxReceives int32
	RetryAfter  time.Duration // 0 if the group has not set it
	FromLatest  bool          // a new group skips the records that its topic has
}

// GroupHashBytes is the length of the hash with which the stored name of a group begins. The first 100 characters of
// the group's own name follow, for monitoring.
const GroupHashBytes = 16

// StoredName returns the name under which package delivery stores the progress of a named group.
func (q Queue) StoredName() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", q.Group, q.Filter.Kind, q.Filter.Expression))
	if q.Consumer {
		sum = sha256.Sum256(fmt.Appendf(nil, "%q", q.Group))
	}
	return fmt.Sprintf("%s%.100s", sum[:GroupHashBytes], q.Group)
}

// deadLetterTopic returns the topic of a consumer group's dead letters. Whoever may read a group can make the broker
// write to that topic, so clients must not be able to choose its name.
func deadLetterTopic(namespace tenant.Namespace, group string) string {
	return TopicName(DeadLetterName(namespace, group))
}

// DeadLetterName returns the name by which clients know a consumer group's dead-letter topic.
func DeadLetterName(namespace tenant.Namespace, group string) string {
	return namespace.Add(".DLQ." + namespace.Strip(group))
}

// IsGroupTopic reports whether a topic has the dead letters of a consumer group.
func IsGroupTopic(t *replica.Topic) bool {
	return strings.HasPrefix(WithoutNamespace(t.Name), deadLetterTopic("", "")) && !DeclaredOf(t).Declared()
}
