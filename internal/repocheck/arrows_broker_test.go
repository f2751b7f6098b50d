package repocheck

// brokerArrows are the rows of package broker and its parts, by level. broker and controller never import each other:
// they share metadata.
var brokerArrows = map[string]arrow{
	"broker/internal/groupcoord/assignor": {level: 10},

	"broker/internal/sqlfilter": {level: 10},

	"broker/internal/streamsgroup": {level: 19, may: []string{
		"internal/fieldcodec",
		"broker/internal/groupcoord/assignor", "host", "internal/invariant",
	}},

	"broker/internal/groupcoord/offsetlog": {level: 21, may: []string{"broker/batch", "broker/group"}},

	"broker/internal/delivery/queue": {level: 21, may: []string{"host"}},

	"broker/internal/txncoord/txn": {level: 21, may: []string{"broker/partition", "host"}},

	"broker/internal/clientmem": {level: 37, may: []string{"wal"}},

	"broker/internal/access/acl": {level: 39, may: []string{"internal/tenant"}},

	"broker/internal/access/quota": {level: 39, may: []string{
		"broker/internal/clientmem", "host", "internal/tenant", "metadata", "metadata/metadatapb",
	}},

	"broker/internal/replica/retention": {level: 39, may: []string{"host", "stream"}},

	"broker/internal/access/sasl": {level: 39, may: []string{
		"broker/internal/clientmem", "host", "metadata", "metadata/metadatapb",
	}},

	"broker/internal/config/topicconfig": {level: 39, may: []string{
		"broker/batch", "internal/config/clustersettings", "metadata",
	}},

	"broker/internal/config/policy/pattern": {level: 39},

	"broker/internal/config/policy": {level: 40, may: []string{
		"broker/internal/config/policy/pattern", "broker/internal/config/topicconfig", "internal/tenant", "metadata",
		"metadata/metadatapb",
	}},

	"broker/internal/replica/compaction": {level: 40, may: []string{
		"broker/batch", "broker/internal/config/topicconfig", "metadata",
	}},

	"broker/internal/config/groupconfig": {level: 40, may: []string{
		"broker/internal/config/topicconfig", "broker/internal/streamsgroup", "internal/config/clustersettings",
		"metadata", "metadata/metadatapb",
	}},

	"broker/internal/stats": {level: 40, may: []string{"host", "internal/store/merge"}},

	"broker/internal/config/brokerconfig": {level: 41, may: []string{
		"broker/internal/config/groupconfig", "broker/internal/config/topicconfig", "internal/config/clustersettings",
		"metadata",
	}},

	"broker/internal/supervisor": {level: 41, may: []string{"host", "internal/fanout"}},

	"broker/internal/session": {level: 42, may: []string{
		"controller/api",
		"broker/internal/supervisor", "broker/peer", "host", "metadata", "metadata/metadatapb", "rpc", "stream",
	}},

	"broker/internal/reconcile": {level: 41, may: []string{"host", "internal/backoff"}},

	"broker/internal/storage": {level: 43, may: []string{
		"controller/api",
		"internal/custody",
		"broker/internal/reconcile",
		"broker/batch", "broker/internal/session", "broker/internal/stats", "broker/internal/supervisor",
		"broker/peer", "host", "internal/backoff", "internal/observe/tracing", "internal/store/bandwidth",
		"internal/store/bucket", "internal/store/manifest", "internal/store/merge", "internal/store/scrub",
		"internal/store/walhint", "metadata", "metadata/metadatapb", "objectstore", "rpc", "stream", "wal",
		"internal/store/zonal", "wal/objectwal",
	}},

	"broker/internal/replica": {level: 44, may: []string{
		"broker/internal/config/policy",
		"broker/batch", "broker/internal/clientmem", "broker/internal/config/topicconfig",
		"broker/internal/replica/compaction", "broker/internal/replica/retention", "broker/internal/session",
		"broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor", "broker/partition",
		"broker/peer", "host", "internal/backoff", "internal/config/clustersettings", "internal/elastic/load",
		"internal/fanout", "internal/observe/tracing", "internal/store/bandwidth", "internal/store/merge", "metadata",
		"metadata/metadatapb", "rpc", "stream", "wal",
		"internal/tenant",
	}},

	"broker/internal/forward": {level: 45, may: []string{
		"broker/batch", "broker/internal/replica", "broker/internal/session", "broker/internal/storage",
		"broker/internal/supervisor", "broker/partition", "host", "metadata", "rpc",
	}},

	"broker/internal/coordinator": {level: 45, may: []string{
		"broker/internal/clientmem", "broker/internal/replica", "broker/internal/session", "broker/internal/storage",
		"broker/internal/supervisor", "host", "stream",
		"internal/tenant",
	}},

	"broker/internal/groupcoord": {level: 46, may: []string{
		"broker/batch", "broker/group", "broker/internal/config/groupconfig", "broker/internal/coordinator",
		"broker/internal/groupcoord/offsetlog", "broker/internal/replica", "broker/internal/session",
		"broker/internal/storage", "broker/internal/streamsgroup", "broker/internal/supervisor", "broker/partition",
		"host", "internal/config/clustersettings", "metadata", "stream",
	}},

	"broker/internal/admin": {level: 46, may: []string{
		"broker/internal/config/brokerconfig", "broker/internal/config/groupconfig",
		"broker/internal/config/topicconfig", "broker/internal/replica", "broker/internal/session",
		"broker/internal/stats", "host", "internal/config/clustersettings", "internal/fanout", "internal/tenant",
		"metadata", "metadata/metadatapb",
	}},

	"broker/internal/delivery": {level: 47, may: []string{
		"internal/fieldcodec",
		"broker/internal/admin", "broker/internal/coordinator", "broker/internal/delivery/queue",
		"broker/internal/replica", "broker/internal/session", "broker/internal/storage",
		"broker/internal/supervisor", "broker/partition", "host", "internal/tenant", "metadata", "rpc", "stream",
	}},

	"broker/internal/share": {level: 48, may: []string{
		"broker/batch", "broker/group", "broker/internal/admin", "broker/internal/config/groupconfig",
		"broker/internal/coordinator", "broker/internal/delivery", "broker/internal/delivery/queue",
		"broker/internal/groupcoord", "broker/internal/replica", "broker/internal/session",
		"broker/internal/storage", "broker/internal/supervisor", "broker/partition", "host",
		"internal/config/clustersettings", "internal/fanout", "metadata", "rpc", "stream",
		"broker/internal/clientmem", "internal/tenant",
	}},

	"broker/internal/txncoord": {level: 47, may: []string{
		"broker/internal/admin", "broker/internal/coordinator", "broker/internal/groupcoord",
		"broker/internal/replica", "broker/internal/session", "broker/internal/storage", "broker/internal/supervisor",
		"broker/internal/txncoord/txn", "broker/partition", "broker/peer", "host", "internal/backoff",
		"internal/config/clustersettings", "metadata", "rpc", "stream",
	}},

	"broker/internal/txncoord/txnrestore": {level: 47, may: []string{
		"broker/batch", "broker/group", "broker/internal/replica", "broker/internal/storage",
		"broker/internal/txncoord/txn", "broker/partition", "host", "internal/fanout", "internal/store/restore",
		"metadata", "stream",
	}},

	"broker/internal/access": {level: 47, may: []string{
		"broker/internal/access/acl", "broker/internal/access/quota", "broker/internal/access/sasl",
		"broker/internal/admin", "broker/internal/clientmem", "broker/internal/replica", "broker/internal/session",
		"broker/internal/stats", "broker/internal/supervisor", "host", "internal/tenant", "metadata",
		"metadata/metadatapb", "broker/internal/config/topicconfig", "broker/internal/coordinator",
	}},

	"broker/internal/frontend/metering": {level: 47, may: []string{
		"broker/batch", "broker/internal/admin", "broker/internal/forward", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/supervisor", "host", "internal/tenant",
		"internal/usage", "metadata",
	}},

	"broker/internal/frontend/holdback": {level: 47, may: []string{"host"}},
	"broker/internal/frontend": {level: 48, may: []string{
		"broker/internal/frontend/holdback", "wal",
		"broker/internal/access", "broker/internal/access/sasl", "broker/internal/clientmem",
		"broker/internal/frontend/metering", "broker/internal/replica", "broker/internal/stats",
		"broker/internal/supervisor", "host", "internal/config/clustersettings", "internal/elastic/load",
		"internal/grpcwire", "internal/httpwire", "internal/tenant", "internal/zone",
	}},

	"broker/internal/zoneroute/tunnel": {level: 41, may: []string{
		"broker/internal/clientmem", "broker/internal/stats", "host", "internal/fieldcodec", "internal/store/hedge",
		"internal/zone", "objectstore", "rpc",
	}},

	"broker/internal/zoneroute": {level: 49, may: []string{
		"broker/internal/access", "broker/internal/clientmem", "broker/internal/frontend", "broker/internal/session",
		"broker/internal/stats", "broker/internal/zoneroute/tunnel", "host", "internal/zone", "metadata",
		"metadata/metadatapb", "objectstore", "rpc",
	}},

	"broker/internal/rocketmq": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/quota", "broker/internal/clientmem",
		"broker/internal/frontend", "broker/internal/frontend/metering", "broker/internal/queueing/bus",
		"broker/internal/replica", "broker/internal/stats", "host", "internal/config/clustersettings",
		"internal/grpcwire", "internal/rocketmqpb", "internal/usage", "broker/internal/sqlfilter",
	}},

	"broker/internal/sqs": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/quota", "broker/internal/frontend",
		"broker/internal/queueing/bus", "broker/internal/replica", "host", "internal/config/clustersettings",
		"internal/httpwire", "internal/usage",
	}},

	"broker/internal/amqp/permission": {level: 48, may: []string{
		"broker/internal/access/acl", "broker/internal/queueing/queuedef", "internal/shell", "internal/tenant",
	}},
	"broker/internal/amqp": {level: 54, may: []string{
		"broker/internal/config/policy", "broker/internal/config/policy/pattern",
		"broker/internal/access/acl", "broker/internal/amqp/permission", "internal/tenant", "rpc",
		"broker/batch", "broker/internal/access", "broker/internal/access/quota", "broker/internal/access/sasl",
		"broker/internal/clientmem", "broker/internal/forward", "broker/internal/frontend", "broker/internal/queueing/bus",
		"broker/internal/queueing/queuedef", "broker/internal/session", "broker/internal/stats", "host",
		"internal/amqpwire", "internal/backoff", "internal/fanout", "internal/httpwire", "internal/usage", "metadata",
	}},

	"broker/internal/remoting/remotingwire": {level: 40},
	"broker/internal/remoting/roster": {level: 48, may: []string{
		"broker/group", "broker/internal/access", "broker/internal/admin", "broker/internal/clientmem",
		"broker/internal/forward", "broker/internal/groupcoord", "broker/internal/replica", "broker/internal/session",
		"broker/internal/supervisor", "host", "internal/fieldcodec", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/remoting": {level: 54, may: []string{
		"broker/internal/config/groupconfig", "internal/fanout", "metadata/metadatapb",
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/admin", "broker/internal/clientmem", "broker/internal/forward", "broker/internal/frontend",
		"broker/internal/queueing", "broker/internal/queueing/bus", "broker/internal/queueing/queuedef",
		"broker/internal/remoting/remotingwire", "broker/internal/remoting/roster", "broker/internal/replica",
		"broker/internal/session", "broker/internal/sqlfilter", "broker/internal/stats", "host",
		"internal/config/clustersettings", "internal/fieldcodec", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/mqtt/mqttproto": {level: 40},
	"broker/internal/mqtt/mqttsession": {level: 41, may: []string{
		"broker/batch", "broker/internal/mqtt/mqttproto", "internal/fieldcodec", "internal/tenant", "metadata",
	}},
	"broker/internal/mqtt/routing": {level: 52, may: []string{
		"broker/batch", "broker/internal/clientmem", "broker/internal/forward", "broker/internal/replica",
		"broker/internal/session", "broker/internal/storage", "broker/internal/supervisor", "broker/partition", "host",
		"internal/fieldcodec", "metadata", "rpc",
	}},
	"broker/internal/mqtt": {level: 54, may: []string{
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/access/sasl", "broker/internal/admin", "broker/internal/clientmem", "broker/internal/coordinator",
		"broker/internal/forward", "broker/internal/frontend", "broker/internal/mqtt/mqttproto",
		"broker/internal/mqtt/mqttsession", "broker/internal/mqtt/routing", "broker/internal/queueing/bus",
		"broker/internal/queueing/queuedef", "broker/internal/replica", "broker/internal/session", "broker/internal/stats",
		"broker/internal/storage", "broker/partition", "host", "internal/backoff", "internal/fanout", "internal/manage",
		"internal/tenant", "metadata", "rpc", "stream",
	}},

	"broker/internal/queueing/queuedef": {level: 47, may: []string{
		"broker/internal/config/policy",
		"broker/batch", "broker/internal/access/acl", "broker/internal/admin", "broker/internal/config/topicconfig",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/replica", "host", "internal/amqpwire",
		"internal/tenant", "metadata",
	}},

	"broker/internal/queueing/queuerpc": {level: 48, may: []string{
		"broker/batch", "broker/internal/delivery/queue", "broker/internal/queueing/queuedef", "broker/internal/replica",
		"internal/fieldcodec", "metadata", "rpc",
	}},

	"broker/internal/queueing/cluster": {level: 49, may: []string{
		"broker/internal/reconcile",
		"broker/batch", "broker/internal/admin", "broker/internal/config/groupconfig", "broker/internal/config/topicconfig",
		"broker/internal/delivery", "broker/internal/delivery/queue", "broker/internal/forward",
		"broker/internal/queueing/queuedef", "broker/internal/queueing/queuerpc", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor", "host",
		"internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/queueing/consumer": {level: 50, may: []string{
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/queueing/cluster",
		"broker/internal/queueing/queuedef", "broker/internal/queueing/queuerpc", "broker/internal/replica", "host",
		"metadata",
	}},

	"broker/internal/queueing/exchange": {level: 50, may: []string{
		"broker/internal/config/policy",
		"broker/internal/reconcile",
		"broker/batch", "broker/internal/admin", "broker/internal/config/topicconfig", "broker/internal/delivery/queue",
		"broker/internal/forward", "broker/internal/queueing/cluster", "broker/internal/queueing/queuedef",
		"broker/internal/queueing/queuerpc", "broker/internal/replica", "host", "internal/amqpwire", "internal/fanout",
		"internal/tenant", "metadata", "metadata/metadatapb",
	}},

	"broker/internal/queueing/leader": {level: 51, may: []string{
		"broker/batch", "broker/internal/clientmem", "broker/internal/config/topicconfig", "broker/internal/delivery",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/queueing/cluster",
		"broker/internal/queueing/consumer", "broker/internal/queueing/queuedef", "broker/internal/queueing/queuerpc",
		"broker/internal/replica", "host", "internal/fanout", "internal/fieldcodec", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/queueing": {level: 52, may: []string{
		"broker/internal/config/policy", "metadata/metadatapb",
		"broker/internal/reconcile",
		"broker/batch", "broker/internal/access/acl", "broker/internal/admin", "broker/internal/clientmem",
		"broker/internal/config/topicconfig", "broker/internal/coordinator", "broker/internal/delivery",
		"broker/internal/delivery/queue", "broker/internal/forward", "broker/internal/queueing/cluster",
		"broker/internal/queueing/consumer", "broker/internal/queueing/exchange", "broker/internal/queueing/leader",
		"broker/internal/queueing/queuedef", "broker/internal/queueing/queuerpc", "broker/internal/replica",
		"broker/internal/session", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor", "host",
		"internal/fanout", "internal/tenant", "metadata", "rpc",
	}},

	"broker/internal/queueing/bus": {level: 53, may: []string{
		"broker/internal/config/policy", "metadata/metadatapb",
		"broker/batch", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/quota",
		"broker/internal/admin", "broker/internal/forward", "broker/internal/queueing", "broker/internal/queueing/consumer",
		"broker/internal/queueing/exchange", "broker/internal/queueing/leader", "broker/internal/queueing/queuedef",
		"broker/internal/replica", "host", "internal/tenant",
	}},

	"internal/importwire": {level: 3, may: []string{"internal/manage"}},

	"internal/manage": {level: 2},
	"broker/internal/manager": {level: 55, may: []string{
		"broker/internal/access", "broker/internal/access/acl", "broker/internal/frontend", "broker/internal/groupcoord",
		"broker/internal/mqtt", "broker/internal/queueing/bus", "broker/internal/replica", "broker/internal/session",
		"host", "internal/fanout", "internal/manage", "internal/tenant", "internal/usage", "metadata", "rpc",
		"broker/internal/forward", "broker/internal/queueing",
	}},

	"broker/internal/importer": {level: 55, may: []string{
		"broker/internal/access", "broker/internal/access/acl", "broker/internal/admin", "broker/internal/replica",
		"broker/internal/session", "broker/internal/storage", "host", "internal/backoff", "internal/fanout",
		"internal/importwire", "internal/manage", "metadata", "metadata/metadatapb", "rpc",
	}},

	"broker/internal/kafka/failoverhint": {level: 54, may: []string{"host", "metadata"}},
	"broker/internal/kafka": {level: 55, may: []string{
		"internal/importwire", "broker/internal/kafka/failoverhint",
		"broker/batch", "broker/group", "broker/internal/access", "broker/internal/access/acl",
		"broker/internal/access/quota", "broker/internal/access/sasl", "broker/internal/admin",
		"broker/internal/clientmem", "broker/internal/config/brokerconfig", "broker/internal/config/groupconfig",
		"broker/internal/config/topicconfig", "broker/internal/coordinator", "broker/internal/delivery",
		"broker/internal/delivery/queue", "broker/internal/frontend", "broker/internal/groupcoord",
		"broker/internal/replica", "broker/internal/session", "broker/internal/share", "broker/internal/stats",
		"broker/internal/streamsgroup", "broker/internal/supervisor", "broker/internal/txncoord",
		"broker/internal/txncoord/txn", "broker/partition", "host", "internal/config/clustersettings",
		"internal/observe/health", "internal/observe/tracing", "internal/tenant", "metadata", "metadata/metadatapb",
		"internal/manage", "stream", "wal",
		"broker/internal/zoneroute", "broker/internal/zoneroute/tunnel", "internal/zone",
	}},

	"broker": {level: 58, may: []string{
		"controller/api",
		"broker/internal/importer",
		"broker/internal/reconcile",
		"broker/group", "broker/internal/access", "broker/internal/access/acl", "broker/internal/access/sasl",
		"broker/internal/admin", "broker/internal/amqp", "broker/internal/clientmem", "broker/internal/coordinator",
		"broker/internal/delivery", "broker/internal/forward", "broker/internal/frontend",
		"broker/internal/frontend/metering", "broker/internal/groupcoord", "broker/internal/kafka",
		"broker/internal/manager", "broker/internal/mqtt", "broker/internal/queueing", "broker/internal/queueing/bus",
		"broker/internal/replica", "broker/internal/rocketmq", "broker/internal/session", "broker/internal/share",
		"broker/internal/sqs", "broker/internal/stats", "broker/internal/storage", "broker/internal/supervisor",
		"broker/internal/txncoord", "broker/internal/txncoord/txnrestore", "collector", "host",
		"internal/config/clustersettings", "internal/elastic/load", "internal/fanout", "internal/observe/console",
		"internal/observe/health", "internal/store/bandwidth", "internal/store/bucket", "internal/store/merge",
		"internal/store/zonal",
		"internal/store/restore", "internal/zone", "metadata", "objectstore", "rpc", "stream", "wal",
		"broker/internal/zoneroute",
		"broker/internal/remoting", "broker/internal/remoting/roster", "internal/tenant",
	}},
}
