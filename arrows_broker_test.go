package weir_test

// brokerArrows are the rows of package broker and its parts, by level. broker and controller never import each other:
// they share metadata.
var brokerArrows = map[string]arrow{
	"broker/internal/assignor": {level: 10},

	"broker/internal/streamsgroup": {level: 19, may: []string{"host", "internal/invariant"}},

	"broker/internal/offsetlog": {level: 21, may: []string{"broker/batch", "broker/group"}},

	"broker/internal/queue": {level: 21, may: []string{"host"}},

	"broker/internal/txn": {level: 21, may: []string{"host", "broker/partition"}},

	"broker/internal/clientmem": {level: 37, may: []string{"wal"}},

	"broker/internal/acl": {level: 39},

	"broker/internal/quota": {level: 39, may: []string{
		"broker/internal/clientmem", "host", "metadata", "metadata/metadatapb", "internal/tenant",
	}},

	"broker/internal/retention": {level: 39, may: []string{"host", "stream"}},

	"broker/internal/sasl": {level: 39, may: []string{
		"broker/internal/clientmem", "host", "metadata", "metadata/metadatapb",
	}},

	"broker/internal/topicconfig": {level: 39, may: []string{
		"broker/batch", "internal/config/clustersettings", "metadata",
	}},

	"broker/internal/compaction": {level: 40, may: []string{
		"broker/batch", "broker/internal/topicconfig", "metadata",
	}},

	"broker/internal/groupconfig": {level: 40, may: []string{
		"broker/internal/streamsgroup", "broker/internal/topicconfig", "internal/config/clustersettings",
		"metadata", "metadata/metadatapb",
	}},

	"broker/internal/stats": {level: 40, may: []string{"host", "internal/store/merge"}},

	"broker/internal/brokerconfig": {level: 41, may: []string{
		"broker/internal/groupconfig", "broker/internal/topicconfig", "internal/config/clustersettings",
		"metadata",
	}},

	"broker/internal/supervisor": {level: 41, may: []string{"host", "internal/fanout"}},

	"broker/internal/session": {level: 42, may: []string{
		"broker/internal/supervisor", "host", "metadata", "metadata/metadatapb", "rpc", "stream",
	}},

	"broker/internal/storage": {level: 43, may: []string{
		"broker/batch", "broker/internal/session", "broker/internal/stats", "broker/internal/supervisor",
		"broker/peer", "host", "internal/backoff", "internal/observe/tracing", "internal/store/bandwidth",
		"internal/store/bucket", "internal/store/manifest", "internal/store/merge", "internal/store/scrub",
		"internal/store/walhint", "metadata", "metadata/metadatapb", "objectstore", "rpc", "stream", "wal",
		"wal/objectwal",
	}},

	"broker/internal/replica": {level: 44, may: []string{
		"broker/batch", "broker/internal/clientmem", "broker/internal/compaction", "broker/internal/retention",
		"broker/internal/session", "broker/internal/stats", "broker/internal/storage",
		"broker/internal/supervisor", "broker/internal/topicconfig", "broker/partition", "broker/peer", "host",
		"internal/backoff", "internal/config/clustersettings", "internal/elastic/load", "internal/fanout",
		"internal/observe/tracing", "internal/store/bandwidth", "internal/store/merge", "metadata",
		"metadata/metadatapb", "rpc", "stream", "wal",
	}},

	"broker/internal/forward": {level: 45, may: []string{
		"broker/batch", "broker/internal/replica", "broker/internal/session", "broker/internal/storage",
		"broker/internal/supervisor", "broker/partition", "host", "metadata", "rpc",
	}},

	"broker/internal/coordinator": {level: 45, may: []string{
		"broker/internal/clientmem", "broker/internal/replica", "broker/internal/session",
		"broker/internal/storage", "broker/internal/supervisor", "host", "stream",
	}},

	"broker/internal/groupcoord": {level: 46, may: []string{
		"broker/batch", "broker/group", "broker/internal/coordinator", "broker/internal/groupconfig",
		"broker/internal/offsetlog", "broker/internal/replica", "broker/internal/session",
		"broker/internal/storage", "broker/internal/streamsgroup", "broker/internal/supervisor",
		"broker/partition", "host", "internal/config/clustersettings", "metadata", "stream",
	}},

	"broker/internal/admin": {level: 46, may: []string{
		"broker/internal/brokerconfig", "broker/internal/groupconfig", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/topicconfig", "host",
		"internal/config/clustersettings", "internal/fanout", "metadata", "metadata/metadatapb", "internal/tenant",
	}},

	"broker/internal/share": {level: 47, may: []string{
		"broker/batch", "broker/internal/admin", "broker/internal/coordinator", "broker/internal/groupconfig",
		"broker/internal/queue", "broker/internal/replica", "broker/internal/session", "broker/internal/storage",
		"broker/internal/supervisor", "broker/partition", "host", "internal/backoff",
		"internal/config/clustersettings", "internal/fanout", "metadata", "rpc", "stream",
		"broker/internal/groupcoord", "broker/group", "internal/tenant",
	}},

	"broker/internal/txncoord": {level: 47, may: []string{
		"broker/internal/admin", "broker/internal/coordinator", "broker/internal/replica",
		"broker/internal/session", "broker/internal/storage", "broker/internal/supervisor", "broker/internal/txn",
		"broker/partition", "broker/peer", "host", "internal/backoff", "internal/config/clustersettings",
		"metadata", "rpc", "stream",
		"broker/internal/groupcoord",
	}},

	"broker/internal/txnrestore": {level: 47, may: []string{
		"broker/batch", "broker/group", "broker/internal/replica",
		"broker/internal/storage", "broker/internal/txn", "broker/partition", "host", "internal/fanout",
		"internal/store/restore", "metadata", "stream",
	}},

	"broker/internal/access": {level: 47, may: []string{
		"broker/internal/acl", "broker/internal/admin", "broker/internal/clientmem", "broker/internal/quota",
		"broker/internal/replica", "broker/internal/sasl", "broker/internal/session", "broker/internal/stats",
		"broker/internal/supervisor", "host", "metadata", "metadata/metadatapb", "internal/tenant",
	}},

	"broker/internal/metering": {level: 47, may: []string{
		"broker/batch", "broker/internal/admin", "broker/internal/forward", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/supervisor", "host", "internal/tenant",
		"internal/usage", "metadata",
	}},

	"broker/internal/frontend": {level: 48, may: []string{
		"broker/internal/metering",
		"broker/internal/access", "broker/internal/clientmem", "broker/internal/replica", "broker/internal/sasl",
		"broker/internal/stats", "broker/internal/supervisor", "host", "internal/config/clustersettings",
		"internal/httpwire", "internal/tenant", "internal/grpcwire",
	}},

	"broker/internal/rocketmq": {level: 52, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/bus", "broker/internal/clientmem",
		"broker/internal/frontend", "broker/internal/quota", "broker/internal/replica", "broker/internal/stats", "host",
		"internal/config/clustersettings", "internal/grpcwire", "internal/rocketmqpb", "broker/internal/metering",
		"internal/usage",
	}},

	"broker/internal/sqs": {level: 52, may: []string{
		"internal/usage",
		"broker/batch", "broker/internal/access", "broker/internal/bus", "broker/internal/frontend",
		"broker/internal/quota", "broker/internal/replica", "host", "internal/config/clustersettings",
		"internal/httpwire",
	}},

	"broker/internal/amqp": {level: 53, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/bus", "broker/internal/clientmem",
		"broker/internal/forward", "broker/internal/frontend", "broker/internal/queueing", "broker/internal/quota",
		"broker/internal/sasl", "broker/internal/stats", "host", "internal/amqpwire", "internal/backoff",
	}},

	"broker/internal/mqttproto": {level: 40},
	"broker/internal/mqttsession": {level: 41, may: []string{
		"broker/batch", "metadata", "internal/tenant",
	}},
	"broker/internal/mqtt": {level: 53, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/acl", "broker/internal/admin", "broker/internal/bus",
		"broker/internal/clientmem", "broker/internal/coordinator", "broker/internal/forward",
		"broker/internal/frontend", "broker/internal/mqttproto", "broker/internal/mqttsession", "broker/internal/quota",
		"broker/internal/queueing",
		"broker/internal/replica", "broker/internal/sasl", "broker/internal/session", "broker/internal/stats",
		"broker/internal/storage", "broker/partition", "host", "internal/backoff", "metadata", "rpc", "stream",
		"internal/tenant",
	}},

	"broker/internal/queueing": {level: 49, may: []string{
		"broker/internal/groupconfig", "internal/config/clustersettings", "internal/tenant",
		"broker/batch", "broker/internal/admin", "broker/internal/clientmem", "broker/internal/coordinator",
		"broker/internal/forward", "broker/internal/queue", "broker/internal/replica", "broker/internal/session",
		"broker/internal/share", "broker/internal/storage", "broker/internal/supervisor",
		"broker/internal/topicconfig", "host", "internal/fanout", "internal/tenant", "metadata", "metadata/metadatapb", "rpc",
	}},

	"broker/internal/bus": {level: 50, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/acl", "broker/internal/admin",
		"broker/internal/forward", "broker/internal/queueing", "broker/internal/quota", "broker/internal/replica", "host",
		"internal/tenant",
	}},

	"broker/internal/kafka": {level: 55, may: []string{
		"broker/internal/access", "broker/internal/frontend",
		"broker/batch", "broker/group", "broker/internal/acl", "broker/internal/admin",
		"broker/internal/brokerconfig", "broker/internal/clientmem", "broker/internal/coordinator",
		"broker/internal/groupconfig", "broker/internal/queue", "broker/internal/quota", "broker/internal/replica",
		"broker/internal/sasl", "broker/internal/session", "broker/internal/share", "broker/internal/stats",
		"broker/internal/streamsgroup", "broker/internal/supervisor", "broker/internal/topicconfig",
		"broker/internal/txn", "broker/internal/txncoord", "broker/partition", "host", "internal/backoff",
		"internal/config/clustersettings", "internal/observe/health", "internal/observe/tracing", "metadata",
		"metadata/metadatapb", "stream", "wal",
		"broker/internal/groupcoord", "internal/tenant",
	}},

	"broker": {level: 58, may: []string{
		"broker/internal/acl", "internal/fanout",
		"broker/internal/amqp", "broker/internal/mqtt",
		"broker/internal/bus", "broker/internal/queueing",
		"broker/internal/sqs", "broker/internal/rocketmq",
		"broker/internal/metering",
		"broker/internal/access", "broker/internal/forward", "broker/internal/frontend",
		"broker/group", "broker/internal/admin", "broker/internal/clientmem", "broker/internal/coordinator",
		"broker/internal/kafka", "broker/internal/replica", "broker/internal/sasl", "broker/internal/session",
		"broker/internal/share", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor",
		"broker/internal/topicconfig", "broker/internal/txncoord", "broker/internal/txnrestore", "collector",
		"host", "internal/config/clustersettings", "internal/elastic/load", "internal/observe/console",
		"internal/observe/health", "internal/store/bandwidth", "internal/store/bucket", "internal/store/merge",
		"internal/store/restore", "metadata", "objectstore", "rpc", "stream", "wal",
		"broker/internal/groupcoord",
	}},
}
