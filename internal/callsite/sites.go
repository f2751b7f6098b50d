package callsite

import "slices"

// Appends for another component. A batch with the records of several callers has the site of its first.
var (
	AppendSent        = define("append.sent-message") // of SQS, MNS and RocketMQ
	AppendRouted      = define("append.routed-message")
	AppendFIFO        = define("append.fifo-message") // by the queue's leader
	AppendDelayed     = define("append.delayed-message")
	AppendPostponed   = define("append.delayed-exchange")
	AppendDelayMove   = define("append.delay-move")
	AppendDue         = define("append.due-message")
	AppendDueRouted   = define("append.due-routed-message")
	AppendDueRetry    = define("append.due-retry")
	AppendDeadLetter  = define("append.dead-letter")
	AppendDeadRouted  = define("append.routed-dead-letter")
	AppendRedriven    = define("append.redriven-message")
	AppendHalf        = define("append.half-message")
	AppendHalfCommit  = define("append.committed-half-message")
	AppendUnresolved  = define("append.unresolved-half-message")
	AppendMQTT        = define("append.mqtt-message")
	AppendRetained    = define("append.mqtt-retained")
	AppendMQTTOutbox  = define("append.mqtt-will-or-qos2")
	AppendUsageRecord = define("append.usage")
)

// Requests to coordinators.
var (
	GroupJoin      = define("group.join")
	GroupSync      = define("group.sync")
	GroupHeartbeat = define("group.heartbeat") // of all group protocols
	GroupLeave     = define("group.leave")
	GroupCommit    = define("group.offset-commit")
	GroupTxnCommit = define("group.txn-offset-commit")
	GroupAdmin     = define("group.admin")

	TxnInit        = define("txn.init-producer")
	TxnEnroll      = define("txn.add-partitions")
	TxnEnrollPeer  = define("txn.add-partitions-remotely")
	TxnEnd         = define("txn.end")
	TxnMarker      = define("txn.marker")
	TxnOrphans     = define("txn.ask-about-orphans")
	TxnJudgeOrphan = define("txn.judge-orphans")

	ShareUpdate = define("share.update")
	ShareAdmin  = define("share.admin")
	ShareQuery  = define("share.query")

	QueueStateLoad   = define("queue-state.load")
	QueueStateWrite  = define("queue-state.write")
	QueueStateCreate = define("queue-state.create-group")
	QueueStateDelete = define("queue-state.delete-group")

	MQTTPrepare    = define("mqtt.prepare")
	MQTTConnect    = define("mqtt.connect")
	MQTTUpdate     = define("mqtt.update")
	MQTTDisconnect = define("mqtt.disconnect")

	RemotingCommit  = define("remoting.offset-commit")
	RemotingLock    = define("remoting.lock")
	RemotingUnlock  = define("remoting.unlock")
	RemotingRetries = define("remoting.change-retries")
	RemotingReport  = define("remoting.report-members")
	RemotingFetch   = define("remoting.offset-fetch")
)

// Requests to the leader of a queue.
var (
	QueueReceive     = define("queue.receive")
	QueueAwait       = define("queue.await")
	QueueSettle      = define("queue.settle")
	QueuePurge       = define("queue.purge")
	QueueSendFIFO    = define("queue.send-fifo")
	QueueUse         = define("queue.use")
	QueueMoveDead    = define("queue.move-dead-letters")
	QueueSync        = define("queue.sync-holder")
	QueueReset       = define("queue.reset")
	QueueAdmit       = define("queue.admit")
	QueueInspect     = define("queue.inspect")
	QueueEndHalf     = define("queue.end-half-message")
	QueueCheckHalf   = define("queue.check-half-message")
	QueueWakeHolders = define("queue.wake-holders")
)

// Other calls between brokers.
var (
	ForwardRead    = define("forward.read")
	ForwardOffsets = define("forward.offsets")
	ImportConfirm  = define("import.confirm-ends")
	ManageGather   = define("manage.gather")
	MQTTEvict      = define("mqtt.evict")
	MQTTMembers    = define("mqtt.share-members")
	MQTTSelect     = define("mqtt.select")
	RemotingSearch = define("remoting.search")
	ZoneTunnel     = define("zone.tunnel")
)

var all []Site

func define(name Site) Site {
	all = append(all, name)
	return name
}

// All lists the sites that this package defines. Package commandsite has those of metadata commands.
func All() []Site { return slices.Clone(all) }

// CanBeLate reports whether the real call can have an unknown outcome while its caller goes on. That of a FIFO
// queue's own append closes the partition (rule 30).
func (s Site) CanBeLate() bool { return s != AppendFIFO }
