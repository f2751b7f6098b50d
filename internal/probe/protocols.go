package probe

// Points of package broker/messaging/queueing.
var (
	QueueMoveFailed     = define("queueing.the copy of a dead or delayed message failed")
	QueueDueRetried     = define("queueing.a due message returned to the delay topic for one queue")
	QueueAdmitRetried   = define("queueing.an admission failed and was retried")
	QueueSyncRetried    = define("queueing.a holder's sync failed and was retried")
	QueueWriteUnknown   = define("queueing.a request stopped waiting for the queue's state")
	QueueFanOutPartial  = define("queueing.only some queues of an exchange may have a message")
	QueueRedriveRetried = define("queueing.the copy of a redriven message failed")
	QueueSendRepeated   = define("queueing.a send was repeated because its queue was recreated")
)

// Points of package broker/messaging/mqtt.
var (
	MQTTKeeperRetried     = define("mqtt.an expiry or an append from an outbox was retried")
	MQTTWillUnknown       = define("mqtt.a connect with a will had an unknown outcome")
	MQTTDisconnectRetried = define("mqtt.a disconnect could not be stored")
	MQTTTailRetried       = define("mqtt.a read for subscribers was retried")
	MQTTRetainedRetried   = define("mqtt.a read of retained messages was retried")
	MQTTEvictionRetried   = define("mqtt.an eviction was retried")
)

// Points of package broker/messaging/amqp.
var (
	AMQPCleanupRetried = define("amqp.the deletion of exclusive queues was retried")
	AMQPDeclareUnknown = define("amqp.the declaration of an exclusive queue had an unknown outcome")
)

// Points of package broker/messaging/remoting and those below it.
var (
	RemotingCallFailed   = define("remoting.a request to a group's coordinator failed")
	RemotingSearchFailed = define("remoting.a search for an offset failed")
)

// Points of package broker/internal/zoneroute and those below it.
var (
	ZoneCallRetried   = define("zoneroute.a call of a tunnel was retried")
	ZonePublishFailed = define("zoneroute.an offer or a route could not be proposed")
)
