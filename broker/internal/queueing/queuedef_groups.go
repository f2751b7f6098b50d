package queueing

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/tenant"
)

// A consumer group is a named group with the rules of RocketMQ's:
//
//   - Each receive brings its own filter, and finishes the records that this rejects. The progress outlives a change.
//   - Records with the same key are delivered in order. Those without one wait for nothing.
//   - A record moves to the group's dead-letter topic when its last allowed lease has ended, at the next receive.

const (

	// TopicBodyMax is the largest body that a topic takes if this package has created it.
	TopicBodyMax = 4 << 20
	// headroom is what such a topic adds for keys and headers, and a dead-letter topic to the limit of its source.
	headroom = 64 << 10
)

// GroupRules are the settings of a consumer group. They come from those of the share group with its name.
type GroupRules struct {
	MaxReceives int32
	RetryAfter  time.Duration // 0 if the group has not set it
	FromLatest  bool          // a new group skips the records that its topic has
}

// groupHashBytes begin the stored name of a group. The start of its own name follows, for monitoring.
const groupHashBytes = 16

func (q Queue) storedName() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", q.Group, q.Filter.Kind, q.Filter.Expression))
	if q.Consumer {
		sum = sha256.Sum256(fmt.Appendf(nil, "%q", q.Group))
	}
	return fmt.Sprintf("%s%.100s", sum[:groupHashBytes], q.Group)
}

// deadLetterTopic returns the topic of a consumer group's dead letters. The right to read a group includes that to
// fill it, so no client chooses the name.
func deadLetterTopic(namespace tenant.Namespace, group string) string {
	return TopicName(deadLetterName(namespace, group))
}

func deadLetterName(namespace tenant.Namespace, group string) string {
	return namespace.Add(".DLQ." + namespace.Strip(group))
}

func isGroupTopic(t *replica.Topic) bool {
	return strings.HasPrefix(withoutNamespace(t.Name), deadLetterTopic("", "")) && !queueOf(t).Declared()
}
