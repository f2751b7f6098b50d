package longtimer

import "slices"

// Timers of the cluster and of storage.
var (
	Move              = define("custody.move")
	Recovery          = define("custody.recovery")
	Uploads           = define("custody.uploads")
	SnapshotTransfer  = define("controller.snapshot-transfer")
	ControllerMembers = define("controller.members")
	StopDrain         = define("node.stop-drain")
	QuorumLoss        = define("node.quorum-loss")
	GossipRejoin      = define("node.gossip-rejoin")
	LinkIdle          = define("rpc.link-idle")
	LongStart         = define("broker.long-start")
	Yield             = define("broker.yield")
	Rescue            = define("storage.rescue")
	VolumeDelete      = define("storage.volume-delete")
	ReadQueue         = define("stream.read-queue")
	CacheLoad         = define("replica.cache-load")
	MergeCorrupt      = define("merge.corrupt")
	FleetCall         = define("autoscaler.call")
	ForgetCall        = define("forget.call")
)

// Timers of Kafka's protocol.
var (
	ResponseMemory     = define("kafka.response-memory")
	TxnCleanup         = define("txn.cleanup")
	TxnOrphans         = define("txn.orphans")
	SharePartitionIdle = define("share.partition-idle")
	RouteFirstRequest  = define("zone.first-request")
	RouteWrite         = define("zone.write")
)

// Timers of the other protocols.
var (
	OutboxIdle          = define("forward.outbox-idle")
	DeliveryMaintenance = define("delivery.maintenance")
	FeedIdle            = define("queue.feed-idle")
	MQTTBody            = define("mqtt.body")
	MQTTStall           = define("mqtt.stall")
	MQTTMaintenance     = define("mqtt.maintenance")
	MQTTRetainedSweep   = define("mqtt.retained-sweep")
	MQTTIdleSave        = define("mqtt.idle-save")
	MQTTInterestIdle    = define("mqtt.interest-idle")
	AMQPWrite           = define("amqp.write")
	AMQPTrafficSweep    = define("amqp.traffic-sweep")
	SQSCall             = define("sqs.call")
	RocketMQCall        = define("rocketmq.call")
)

var all []Timer

func define(name Timer) Timer {
	all = append(all, name)
	return name
}

// All lists the timers.
func All() []Timer { return slices.Clone(all) }
