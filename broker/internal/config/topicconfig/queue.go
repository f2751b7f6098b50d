package topicconfig

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/controller/metadata"
)

// A queue is defined by two settings of its topic, so that it appears and vanishes with it. Their values are JSON
// (docs/internals/format/queues.md). They are not in Settings, so Kafka's requests can neither see nor set them.
const (
	queuePrefix   = "queue."
	queueSettings = queuePrefix + "settings"
	queueTags     = queuePrefix + "tags"
)

// Queue is how a topic is served as a queue. Times are in milliseconds. It is immutable once it is in a Config.
type Queue struct {
	Name     string `json:"name,omitempty"`    // the queue's name, if it is not the topic's
	Created  int64  `json:"created,omitempty"` // only if the topic was created as a queue
	Modified int64  `json:"modified,omitempty"`

	Lease    int64 `json:"lease,omitempty"`
	Wait     int64 `json:"wait,omitempty"`
	Delay    int64 `json:"delay,omitempty"`
	TTL      int64 `json:"ttl,omitempty"`
	MaxBytes int   `json:"bytes,omitempty"`
	FIFO     bool  `json:"fifo,omitempty"`

	DeadLetter   string  `json:"dead,omitempty"`
	DeadLetterID []byte  `json:"deadId,omitempty"` // of its topic
	Grantor      Grantor `json:"grantor,omitzero"`
	MaxReceives  int32   `json:"receives,omitempty"`
	MoveExpired  bool    `json:"moveExpired,omitempty"`

	Attributes map[string]string `json:"attributes,omitempty"`
	Moves      []MoveTask        `json:"moves,omitempty"` // the latest first

	DeadRoute DeadRoute `json:"deadRoute,omitzero"`
	Lifetime  Lifetime  `json:"lifetime,omitzero"`
	Consumed  bool      `json:"consumed,omitempty"` // it has had a consumer, and its Lifetime depends on consumers
	Bindings  []Binding `json:"bindings,omitempty"`

	Discipline Discipline `json:"discipline,omitzero"`
	// Prioritized is set by the first message with a priority in an MNS queue or a quorum queue. Those declare no
	// priorities, and most never have to pay for them.
	Prioritized bool `json:"prioritized,omitempty"`

	// PolicyTTL is the TTL that a policy gives to the messages that arrive now. It is derived, and never stored.
	PolicyTTL Bound `json:"-"`
}

// Discipline is which messages a queue keeps, and who gets which first. It is stored when AMQP declares the queue,
// from feature level 7. A policy can change the length limit.
type Discipline struct {
	MaxPriority  Bound  `json:"maxPriority,omitzero"`
	MaxLength    Bound  `json:"maxLength,omitzero"`
	MaxBytes     Bound  `json:"maxBytes,omitzero"`  // of the bodies
	Overflow     string `json:"overflow,omitempty"` // "" acts as DropHead
	SingleActive bool   `json:"singleActive,omitempty"`
	Immediate    bool   `json:"immediate,omitempty"` // its TTL is 0, which Queue.TTL cannot express
}

// The values of Discipline.Overflow.
const (
	DropHead         = "drop-head"
	RejectPublish    = "reject-publish"
	RejectPublishDLX = "reject-publish-dlx"
)

// Bound is an optional limit, which may be 0.
type Bound struct {
	Set bool  `json:"set"`
	Max int64 `json:"max"`
}

// Or returns the limit if it is set, and otherwise the argument none.
func (b Bound) Or(none int64) int64 {
	if b.Set {
		return b.Max
	}
	return none
}

// Limited reports whether the queue has a length limit.
func (d *Discipline) Limited() bool { return d.MaxLength.Set || d.MaxBytes.Set }

// Rejects reports whether the queue refuses messages when it is full.
func (d *Discipline) Rejects() bool { return d.Limited() && d.Overflow != "" && d.Overflow != DropHead }

// HasPriorities reports whether messages can overtake earlier ones.
func (q *Queue) HasPriorities() bool { return q.Prioritized || q.Discipline.MaxPriority.Max > 0 }

// ReadsArrivals reports whether the leader looks at each message as it arrives.
func (q *Queue) ReadsArrivals() bool { return q.HasPriorities() || q.Discipline.Limited() }

// DeadRoute sends rejected and expired messages through an exchange. Its names are those that the queue's tenant uses.
type DeadRoute struct {
	Enabled     bool   `json:"enabled,omitempty"`
	Exchange    string `json:"exchange,omitempty"` // "" routes to the queue that the key names
	ReplaceKey  bool   `json:"replaceKey,omitempty"`
	Key         string `json:"key,omitempty"`
	MaxReceives int32  `json:"receives,omitempty"` // a message also leaves when so many leases have ended; 0 is never
	// DefaultReceives stands for MaxReceives in a queue that was declared without one. From feature level 7, both
	// also apply without Enabled, and then drop the message.
	DefaultReceives int32 `json:"defaultReceives,omitempty"`
	// HostPrefix is the prefix of the virtual host in which the names are resolved.
	HostPrefix string `json:"hostPrefix,omitempty"`
}

// IsOpen reports whether each dead letter goes to the queues that its own routing keys name, which can be any.
func (r DeadRoute) IsOpen() bool { return r.Enabled && r.Exchange == "" && !r.ReplaceKey }

// Grantor is the user who has named a queue that the broker writes to. It is stored from feature level 7.
type Grantor struct {
	Principal string `json:"principal"`
	Host      string `json:"host,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	// StoredUser says that deleting the user ends the work. Only a move task has it, from feature level 8.
	StoredUser bool `json:"storedUser,omitempty"`
}

// Lifetime says when the brokers delete a queue with its messages. The zero value is never.
type Lifetime struct {
	Owner      Owner `json:"owner,omitzero"`       // when this session or its broker's epoch ends
	AutoDelete bool  `json:"autoDelete,omitempty"` // when its last consumer leaves
	Expires    int64 `json:"expires,omitempty"`    // when it has been unused for so long
}

// Owner is a client's session on one broker.
type Owner struct {
	Broker  int32 `json:"broker"`
	Epoch   int64 `json:"epoch"`
	Session int64 `json:"session"`
}

// Binding subscribes a queue to the messages of an exchange that match a key.
type Binding struct {
	Exchange   string `json:"exchange"`
	ExchangeID string `json:"id"`
	Key        string `json:"key,omitempty"`
}

// BrokerEpoch returns o without its Session, which stands for all sessions of that broker epoch.
func (o Owner) BrokerEpoch() Owner { return Owner{Broker: o.Broker, Epoch: o.Epoch} }

// Temporary reports whether the queue has a Lifetime. q may be nil.
func (q *Queue) Temporary() bool { return q != nil && q.Lifetime != Lifetime{} }

// Declared reports whether the topic was created as a queue, so that its consumed records may be deleted. Any other
// topic is called plain. q may be nil.
func (q *Queue) Declared() bool { return q != nil && q.Created != 0 }

// AMQPType is the name of the attribute with the queue's type. Every queue that was declared through AMQP has it.
const AMQPType = "amqp.type"

// MayExpire reports whether the queue's messages may have a TTL. In AMQP each can bring its own.
func (q *Queue) MayExpire() bool {
	return q.TTL > 0 || q.DeadRoute.Enabled || q.Attributes[AMQPType] != ""
}

const (
	// AMQPBodyMax is RabbitMQ's default max_message_size.
	AMQPBodyMax = 16 << 20
	headerBytes = 2 << 20
)

// DelayQueue returns the queue settings of the topics of delayed messages. The TTL is there only so that each append
// schedules a maintenance visit by the leader.
func DelayQueue() *Queue { return &Queue{Created: 1, TTL: 1} }

// QueueTopic returns the Kafka settings of a declared queue's topic. The queue deletes its own records, so they turn
// off retention and compaction, whatever the cluster's defaults. A batch holds the largest message with the headers
// that delays and dead letters add. Delays and TTLs count from timestamps, so the leader sets those.
func QueueTopic() Overrides { return QueueTopicFor(1 << 20) }

// QueueTopicFor is QueueTopic for another size of the largest body.
func QueueTopicFor(bodyBytes int) Overrides {
	return Overrides{
		{Key: CleanupPolicy, Value: "delete"}, {Key: maxMessageBytes, Value: strconv.Itoa(bodyBytes + headerBytes)},
		{Key: timestampType, Value: "LogAppendTime"},
		{Key: RetentionBytes, Value: "-1"}, {Key: RetentionMs, Value: "-1"},
	}
}

// Queue decodes the queue settings of a topic. It returns nil for a topic without any.
func (o Overrides) Queue() *Queue {
	value, set := o.Get(queueSettings)
	if !set {
		return nil
	}
	q := &Queue{}
	if json.Unmarshal([]byte(value), q) != nil {
		return nil
	}
	return q
}

// QueueTags returns the tags of a queue, in a new map.
func (o Overrides) QueueTags() map[string]string {
	tags := map[string]string{}
	if value, set := o.Get(queueTags); set {
		_ = json.Unmarshal([]byte(value), &tags) // WithQueue wrote it
	}
	return tags
}

// WithQueue returns o with other queue settings, and leaves o unchanged.
func (o Overrides) WithQueue(q *Queue, tags map[string]string) Overrides {
	ofQueue := func(c metadata.Config) bool { return c.Key == queueSettings || c.Key == queueTags }
	next := slices.DeleteFunc(slices.Clone(o), ofQueue)
	value, _ := json.Marshal(q) // it has only strings and numbers
	next = append(next, metadata.Config{Key: queueSettings, Value: string(value)})
	if len(tags) > 0 {
		value, _ = json.Marshal(tags)
		next = append(next, metadata.Config{Key: queueTags, Value: string(value)})
	}
	return next
}

// KeepQueue keeps Kafka's requests from changing the settings that a queue depends on. next is the result of applying
// changes to o. KeepQueue refuses a change of such a setting, and otherwise returns next with o's values for them.
func (o Overrides) KeepQueue(next Overrides, changes []Change) (Overrides, error) {
	q := o.Queue()
	if q == nil {
		return next, nil
	}
	fixed := func(name string) bool {
		_, ofTopic := QueueTopic().Get(name)
		return strings.HasPrefix(name, queuePrefix) || ofTopic && q.Declared()
	}
	for _, c := range changes {
		if old, _ := o.Get(c.Name); fixed(c.Name) && (c.Op != Set || c.Value != old) {
			return nil, fmt.Errorf("the topic is a queue, so %.100s is fixed; change the queue's attributes instead", c.Name)
		}
	}
	next = slices.DeleteFunc(slices.Clone(next), func(c metadata.Config) bool { return fixed(c.Key) })
	for _, c := range o {
		if fixed(c.Key) {
			next = append(next, c)
		}
	}
	return next, nil
}
