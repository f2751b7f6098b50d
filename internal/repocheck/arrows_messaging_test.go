package repocheck

const messagingRoot = "broker/internal/messaging"

// messagingUsers are the only packages outside messagingRoot that may import it, whatever their rows say. That keeps
// the log and the Kafka server independent of the other protocols.
var messagingUsers = []string{"broker", "broker/internal/manager"}

// messagingArrows are the rows of the queues, and of all protocols but Kafka.
var messagingArrows = map[string]arrow{
	"broker/internal/messaging/policy/pattern": {level: 39},

	"broker/internal/messaging/policy": {level: 40, may: []string{
		"broker/internal/messaging/policy/pattern", "broker/internal/config/topicconfig", "internal/tenant", "metadata",
		"metadata/metadatapb",
	}},

	"broker/internal/messaging/sqlfilter": {level: 10},

	"broker/internal/messaging/rocketmq": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/quota", "broker/internal/clientmem",
		"broker/internal/frontend", "broker/internal/frontend/metering", "broker/internal/messaging/queueing/bus",
		"broker/internal/replica", "broker/internal/stats", "host", "internal/config/clustersettings",
		"internal/grpcwire", "internal/rocketmqpb", "internal/usage", "broker/internal/messaging/sqlfilter",
	}},

	"broker/internal/messaging/sqs": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/quota", "broker/internal/frontend",
		"broker/internal/messaging/queueing/bus", "broker/internal/replica", "host", "internal/config/clustersettings",
		"internal/httpwire", "internal/usage",
	}},

	"broker/internal/messaging/amqp/permission": {level: 48, may: []string{
		"broker/internal/access/acl", "broker/internal/messaging/queueing/queuedef", "internal/shell", "internal/tenant",
	}},

	"broker/internal/messaging/amqp": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/access/sasl", "broker/internal/clientmem", "broker/internal/messaging/policy",
		"broker/internal/messaging/policy/pattern", "broker/internal/forward", "broker/internal/frontend",
		"broker/internal/messaging/amqp/permission", "broker/internal/messaging/queueing/bus",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/session", "broker/internal/stats", "host",
		"internal/amqpwire", "internal/backoff", "internal/fanout", "internal/httpwire", "internal/tenant",
		"internal/usage", "metadata", "rpc",
	}},

	"broker/internal/messaging/remoting/remotingwire": {level: 40},

	"broker/internal/messaging/remoting/roster": {level: 48, may: []string{
		"broker/group", "broker/internal/access", "broker/internal/admin", "broker/internal/clientmem",
		"broker/internal/forward", "broker/internal/groupcoord", "broker/internal/replica", "broker/internal/session",
		"broker/internal/supervisor", "host", "internal/fieldcodec", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/messaging/remoting": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/admin", "broker/internal/clientmem", "broker/internal/config/groupconfig",
		"broker/internal/config/topicconfig",
		"broker/internal/forward", "broker/internal/frontend", "broker/internal/messaging/queueing",
		"broker/internal/messaging/queueing/bus", "broker/internal/messaging/queueing/queuedef",
		"broker/internal/messaging/remoting/remotingwire", "broker/internal/messaging/remoting/roster",
		"broker/internal/messaging/sqlfilter", "broker/internal/replica", "broker/internal/session",
		"broker/internal/stats", "host", "internal/config/clustersettings", "internal/fanout", "internal/fieldcodec",
		"internal/tenant", "metadata", "metadata/metadatapb", "rpc",
	}},

	"broker/internal/messaging/mqtt/mqttproto": {level: 40},

	"broker/internal/messaging/mqtt/mqttsession": {level: 41, may: []string{
		"broker/batch", "broker/internal/messaging/mqtt/mqttproto", "internal/fieldcodec", "internal/tenant", "metadata",
	}},

	"broker/internal/messaging/mqtt/routing": {level: 52, may: []string{
		"broker/batch", "broker/internal/clientmem", "broker/internal/forward", "broker/internal/replica",
		"broker/internal/session", "broker/internal/storage", "broker/internal/supervisor", "broker/partition", "host",
		"internal/fieldcodec", "metadata", "rpc",
	}},

	"broker/internal/messaging/mqtt": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/access/sasl", "broker/internal/admin", "broker/internal/clientmem",
		"broker/internal/coordinator", "broker/internal/forward", "broker/internal/frontend",
		"broker/internal/messaging/mqtt/mqttproto", "broker/internal/messaging/mqtt/mqttsession",
		"broker/internal/messaging/mqtt/routing", "broker/internal/messaging/queueing/bus",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/replica", "broker/internal/session",
		"broker/internal/stats", "broker/internal/storage", "broker/partition", "host", "internal/backoff",
		"internal/fanout", "internal/manage", "internal/tenant", "metadata", "rpc", "stream",
	}},

	"broker/internal/messaging/queueing/queuedef": {level: 47, may: []string{
		"broker/internal/messaging/policy",
		"broker/batch", "broker/internal/access/acl", "broker/internal/admin", "broker/internal/config/topicconfig",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/replica", "host", "internal/amqpwire",
		"internal/tenant", "metadata",
	}},

	"broker/internal/messaging/queueing/queuerpc": {level: 48, may: []string{
		"broker/batch", "broker/internal/delivery/queue", "broker/internal/messaging/queueing/queuedef",
		"broker/internal/replica", "internal/fieldcodec", "metadata", "rpc",
	}},

	"broker/internal/messaging/queueing/cluster": {level: 49, may: []string{
		"broker/internal/messaging/policy",
		"broker/batch", "broker/internal/admin", "broker/internal/config/groupconfig",
		"broker/internal/config/topicconfig", "broker/internal/delivery", "broker/internal/delivery/queue",
		"broker/internal/forward", "broker/internal/messaging/queueing/queuedef",
		"broker/internal/messaging/queueing/queuerpc", "broker/internal/reconcile", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor",
		"host", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/messaging/queueing/consumer": {level: 50, may: []string{
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/messaging/queueing/cluster",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/messaging/queueing/queuerpc",
		"broker/internal/replica", "host", "metadata",
	}},

	"broker/internal/messaging/queueing/exchange": {level: 50, may: []string{
		"broker/batch", "broker/internal/admin", "broker/internal/messaging/policy", "broker/internal/config/topicconfig",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/messaging/queueing/cluster",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/messaging/queueing/queuerpc",
		"broker/internal/reconcile", "broker/internal/replica", "host", "internal/amqpwire", "internal/fanout",
		"internal/tenant", "metadata", "metadata/metadatapb",
	}},

	"broker/internal/messaging/queueing/leader": {level: 51, may: []string{
		"broker/batch", "broker/internal/clientmem", "broker/internal/config/topicconfig", "broker/internal/delivery",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/messaging/queueing/cluster",
		"broker/internal/messaging/queueing/consumer", "broker/internal/messaging/queueing/queuedef",
		"broker/internal/messaging/queueing/queuerpc", "broker/internal/replica", "host", "internal/fanout",
		"internal/fieldcodec", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/messaging/queueing": {level: 52, may: []string{
		"broker/batch", "broker/internal/access/acl", "broker/internal/admin", "broker/internal/clientmem",
		"broker/internal/messaging/policy", "broker/internal/config/topicconfig", "broker/internal/coordinator",
		"broker/internal/delivery", "broker/internal/delivery/queue", "broker/internal/forward",
		"broker/internal/messaging/queueing/cluster", "broker/internal/messaging/queueing/consumer",
		"broker/internal/messaging/queueing/exchange", "broker/internal/messaging/queueing/leader",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/messaging/queueing/queuerpc",
		"broker/internal/reconcile", "broker/internal/replica", "broker/internal/session", "broker/internal/stats",
		"broker/internal/storage", "broker/internal/supervisor", "host", "internal/fanout", "internal/tenant",
		"metadata", "metadata/metadatapb", "rpc",
	}},

	"broker/internal/messaging/queueing/bus": {level: 53, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/admin", "broker/internal/messaging/policy", "broker/internal/forward",
		"broker/internal/messaging/queueing", "broker/internal/messaging/queueing/consumer",
		"broker/internal/messaging/queueing/exchange", "broker/internal/messaging/queueing/leader",
		"broker/internal/messaging/queueing/queuedef", "broker/internal/replica", "host", "internal/tenant",
		"metadata/metadatapb",
	}},

	"broker/internal/messaging/testhook": {level: 56, may: []string{
		"broker/internal/access", "broker/internal/delivery", "broker/internal/replica", messagingRoot,
		"broker/internal/frontend",
	}},

	"broker/internal/messaging/testrig": {level: 71, below: true},

	messagingRoot: {level: 55, may: []string{
		"broker/group", "broker/internal/admin", "broker/internal/clientmem", "broker/internal/delivery",
		"broker/internal/forward", "broker/internal/frontend", "broker/internal/groupcoord",
		"broker/internal/messaging/amqp", "broker/internal/messaging/mqtt", "broker/internal/messaging/queueing",
		"broker/internal/messaging/queueing/bus", "broker/internal/messaging/remoting",
		"broker/internal/messaging/remoting/roster", "broker/internal/messaging/rocketmq",
		"broker/internal/messaging/sqs", "broker/internal/reconcile", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor",
		"host", "internal/tenant", "rpc",
	}},
}
