package remoting

import (
	"errors"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

const (
	// brokerName is part of a queue's identity for clients, so it is the same on all brokers.
	brokerName = "weir"

	retryPrefix, deadPrefix = "%RETRY%", "%DLQ%"
	// templateTopic is what a producer asks for when its own topic has no route.
	templateTopic = "TBW102"
	// queuesMin is what RocketMQ gives a topic that a client creates. A queue feeds only one consumer of a group.
	queuesMin = 4
	// headroom is for the key and the headers of a record.
	headroom = 64 << 10
	// failedBytesMax is the max.message.bytes of retry and dead-letter topics. It covers whatever a pull can deliver,
	// which other protocols may have written. A message that these topics refused would hold the group's offset back.
	failedBytesMax = 16<<20 + 2*headroom

	topicBytesMax, groupBytesMax = 127, 255
	// requestName names this protocol's requests in the log of denied access.
	requestName = "RocketMQ remoting"
)

// weirName returns weir's name for a topic or a group, as for gRPC clients.
func weirName(name string) string { return strings.ReplaceAll(name, "%", ".") }

// clientName is the inverse of weirName.
func clientName(name string) string { return strings.ReplaceAll(name, ".", "%") }

func isIllegalInName(r rune) bool {
	isAlphanumeric := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
	return !isAlphanumeric && !strings.ContainsRune("_-%|", r)
}

func checkName(kind, name string, bytesMax int) error {
	if name == "" || len(name) > bytesMax || strings.ContainsFunc(name, isIllegalInName) {
		return refuse(wire.InvalidParameter,
			"the %s %.270q must have 1 to %d letters, digits, _, -, %% and |", kind, name, bytesMax)
	}
	return nil
}

func checkTopicName(name string) error {
	for _, prefix := range []string{retryPrefix, deadPrefix} {
		if strings.HasPrefix(name, prefix) {
			return checkName("topic", name, len(prefix)+groupBytesMax)
		}
	}
	return checkName("topic", name, topicBytesMax)
}

// stored returns the stored form of a client's name for a topic or a group: weirName with the tenant's prefix.
func (k *call) stored(name string) string { return k.client.Namespace.Add(weirName(name)) }

// group returns the stored name of a group that the client may use.
func (k *call) group(name string) (string, error) { return k.groupFor(acl.Read, name) }

// groupFor returns the stored name of a group on which the client may perform op.
func (k *call) groupFor(op acl.Operation, name string) (string, error) {
	if err := checkName("consumer group", name, groupBytesMax); err != nil {
		return "", err
	}
	return k.stored(name), k.client.Authorize(requestName, op, acl.Group, k.stored(name))
}

// topic returns a topic on which the client may perform op.
func (k *call) topic(name string, op acl.Operation) (*replica.Topic, error) {
	if err := k.authorize(name, op); err != nil {
		return nil, err
	}
	if strings.HasPrefix(name, retryPrefix) {
		return k.groupTopic(name)
	}
	return k.find(name)
}

// authorize checks the name of a topic and the right to it, without I/O. The right to a group covers its retry topic.
func (k *call) authorize(name string, op acl.Operation) error {
	if group, isRetry := strings.CutPrefix(name, retryPrefix); isRetry {
		_, err := k.group(group)
		return err
	}
	if err := checkTopicName(name); err != nil {
		return err
	}
	return k.client.Authorize(requestName, op, acl.Topic, k.stored(name))
}

// authorizeAdmin is authorize for an administrator, who needs op on the group of a retry topic, instead of Read.
func (k *call) authorizeAdmin(topic string, op acl.Operation) error {
	if group, isRetry := strings.CutPrefix(topic, retryPrefix); isRetry {
		_, err := k.groupFor(op, group)
		return err
	}
	return k.authorize(topic, op)
}

// live returns a topic as this broker knows it now, or nil.
func (k *call) live(name string) *replica.Topic {
	return k.s.Topics.Live(queuedef.TopicName(k.stored(name)))
}

func (k *call) find(name string) (*replica.Topic, error) {
	info, err := k.s.Bus.Authorized(k.client).Cached(k.sc, weirName(name))
	if err != nil && !errors.Is(err, bus.ErrNotFound) {
		return nil, err
	}
	if t := k.s.Topics.ByID(info.ID); t != nil {
		return t, nil
	}
	return nil, replica.Explain(bus.ErrNotFound, "the topic "+name+" does not exist; weir topic create makes one")
}

// groupTopic returns a retry or dead-letter topic, which it creates on the broker's authority.
func (k *call) groupTopic(name string) (*replica.Topic, error) {
	t, err := k.find(name)
	if errors.Is(err, bus.ErrNotFound) {
		return k.create(name, 1)
	}
	if err == nil && t.Config().Compact {
		return nil, refuse(wire.InvalidParameter,
			"the topic %s is compacted, so it cannot keep a group's failed messages", t.Name)
	}
	return t, err
}

func (k *call) create(name string, partitions int32) (*replica.Topic, error) {
	maxBytes := int32(bus.TopicBodyMax + headroom)
	if strings.HasPrefix(name, retryPrefix) || strings.HasPrefix(name, deadPrefix) {
		maxBytes = failedBytesMax
	}
	spec := &admin.TopicSpec{
		Name: queuedef.TopicName(k.stored(name)), Partitions: partitions, AwaitDeletion: true,
		Configs: []metadata.Config{{Key: "max.message.bytes", Value: decimal(maxBytes)}},
	}
	if spec.Name != k.stored(name) { // listings would show the hash until a client has used the topic
		named := *queuedef.PlainQueue
		named.Name = k.stored(name)
		spec.Queue = topicconfig.Overrides{}.WithQueue(&named, nil)
	}
	t, err := k.client.Admin().CreateTopic(k.sc, spec)
	if errors.Is(err, admin.ErrTopicExists) {
		return k.find(name)
	}
	return t, err
}

// partition returns the partition with a queue id. If the id is too large it refreshes the metadata first, because the
// client may have the id from a broker with newer metadata.
func (k *call) partition(t *replica.Topic, id int64) (forward.Partition, error) {
	count := len(t.Partitions)
	if id >= int64(count) {
		if err := k.s.Topics.CatchUp(k.sc); err != nil {
			return forward.Partition{}, err
		}
		if newer := k.s.Topics.ByID(t.ID); newer != nil {
			count = len(newer.Partitions)
		}
	}
	if id < 0 || id >= int64(count) {
		return forward.Partition{}, refuse(wire.InvalidParameter,
			"the topic %s has %d queues, and none with id %d", t.Name, count, id)
	}
	return forward.Partition{Topic: t.ID, Index: int32(id)}, nil
}

// namedQueue returns the queue in the request's fields.
func (k *call) namedQueue(op acl.Operation) (*replica.Topic, forward.Partition, error) {
	if k.request.Fields.Get("liteTopic") != "" {
		return nil, forward.Partition{}, refuse(wire.RequestCodeNotSupported, "weir does not support lite topics (liteTopic)")
	}
	t, err := k.topic(k.request.Fields.Get("topic"), op)
	if err != nil {
		return nil, forward.Partition{}, err
	}
	p, err := k.partition(t, k.number("queueId"))
	return t, p, err
}

func (k *call) mayCreate(name string) bool {
	rights := k.client.Permissions()
	return k.s.Admin.AutoCreates() && (rights.May(acl.Create, acl.Cluster, acl.ClusterName) ||
		rights.May(acl.Create, acl.Topic, k.stored(name)))
}

// route responds with a topic's queues, all of which it places at this broker. It creates a missing topic as Kafka's
// Metadata request does, so producers need no templateTopic.
func (k *call) route() error {
	name := k.request.Fields.Get("topic")
	switch {
	case name == templateTopic && k.request.Language != wire.Java:
		// Other clients would keep the empty route below for their own topic. They ask often, so it counts as no error.
		k.response.Code = wire.TopicNotExist
		return nil
	case name == templateTopic, name == clusterName && k.live(name) == nil:
		return k.respondWithRoute(0) // the Java client's createTopic and mqadmin find the brokers by these names
	case strings.HasPrefix(name, retryPrefix):
		return k.routeRetries(name)
	}
	t, err := k.topic(name, acl.Describe)
	switch {
	case !errors.Is(err, bus.ErrNotFound) || !k.mayCreate(name):
	case strings.HasPrefix(name, deadPrefix):
		t, err = k.groupTopic(name)
	default:
		partitions := max(queuesMin, k.s.Topics.Settings().Values[clustersettings.Partitions])
		t, err = k.create(name, int32(partitions))
	}
	if err != nil {
		return err
	}
	return k.respondWithRoute(len(t.Partitions))
}

// routeRetries leaves the creation of a retry topic to its first use. mqadmin asks for this route before it looks at a
// group, and looking must not create the group.
func (k *call) routeRetries(name string) error {
	if err := k.authorizeAdmin(name, acl.Describe); err != nil {
		return err
	}
	if t := k.live(name); t != nil {
		return k.respondWithRoute(len(t.Partitions))
	}
	return k.respondWithRoute(1)
}

func (k *call) respondWithRoute(queues int) error {
	return k.respondWith(object{
		"brokerDatas": []object{k.c.brokerData()},
		"queueDatas": []object{{
			"brokerName": brokerName, "readQueueNums": queues, "writeQueueNums": queues, "perm": readAndWrite,
		}},
		"filterServerTable": object{},
	})
}

// brokerData describes the one broker that clients see.
func (c *conn) brokerData() object {
	const master = "0"
	return object{"brokerName": brokerName, "cluster": clusterName, "brokerAddrs": object{master: c.address}}
}
