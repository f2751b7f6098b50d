package window

import "github.com/weirmq/weir/internal/host"

// ID names a window. The names are stored in plans.
type ID string

// The windows. Each comment says what has happened, and what has not yet.
const (
	GroupDecided ID = "group.decided" // the group coordinator changed its state; the record is not in the WAL
	GroupDurable ID = "group.durable" // the record is durable; the client has no response
	TxnDecided   ID = "txn.decided"   // likewise, for the transaction coordinator
	TxnDurable   ID = "txn.durable"
	ShareDecided ID = "share.decided" // likewise, for share state
	ShareDurable ID = "share.durable"
	MQTTDecided  ID = "mqtt.decided" // likewise, for MQTT sessions
	MQTTDurable  ID = "mqtt.durable"

	MQTTPrepared   ID = "mqtt.prepared"   // a connection has its ticket and has evicted the holder; it has sent no Connect
	MQTTSaved      ID = "mqtt.saved"      // an Update is durable; its connection has not acted on that
	MQTTSubscribed ID = "mqtt.subscribed" // a subscription follows the log; the retained messages are not read
	MQTTSealed     ID = "mqtt.sealed"     // a batch of the outbox is fixed; it is not in its topic
	MQTTForwarded  ID = "mqtt.forwarded"  // a batch of the outbox is in its topic; the session log does not say so

	// GroupRevoking is entered by the simulated client: it was told to release a partition, and still has it.
	GroupRevoking ID = "group.revoking"

	TxnEnrolled      ID = "txn.enrolled"       // the coordinator confirmed a partition; the batch is not appended
	TxnMarkersDue    ID = "txn.markers-due"    // a commit or abort is durable; its markers are not sent
	TxnMarkerWritten ID = "txn.marker-written" // some markers are durable; the transaction is not complete

	ShareAcquired ID = "share.acquired" // a fetch has locked records; the leader has not checked its fence
	ShareStored   ID = "share.stored"   // the owner of the state has responded; the leader has not applied that

	QueueDecided  ID = "queue.decided"  // a leader has changed leases or accepted messages; that is not stored
	QueueMoveDue  ID = "queue.move-due" // the state before a dead or delayed message's move is stored; its copy is not
	QueueSettling ID = "queue.settling" // a broker has taken a client's acknowledgements or renewals; they are not sent

	AMQPRouted     ID = "amqp.routed"     // a message has its queues; no copy is sent
	AMQPLeased     ID = "amqp.leased"     // messages are leased; they are neither delivered nor renewed
	AMQPCommitting ID = "amqp.committing" // a transaction's messages are stored; its acknowledgements are not

	ForwardSequenced ID = "forward.sequenced" // a batch has its producer epoch and sequence; it is not sent
	ForwardAppended  ID = "forward.appended"  // the leader has made it durable; the sending broker has no response

	TrimDecided   ID = "trim.decided"   // the limits were read; the new log start offset is not proposed
	TrimCommitted ID = "trim.committed" // metadata has it; the partition still serves the deleted records

	CompactionPlanned   ID = "compaction.planned"   // the settings and last stable offset were read; the records were not
	CompactionStored    ID = "compaction.stored"    // the output is stored; it is not proposed
	CompactionCommitted ID = "compaction.committed" // metadata has it; the tail cache still has the old records

	MergePlanned ID = "merge.planned" // the inputs are chosen; they are not read
	MergeStored  ID = "merge.stored"  // the outputs are stored; they are not proposed

	GarbageChosen  ID = "collector.chosen"  // keys were found unreferenced; they are not deleted
	GarbageDeleted ID = "collector.deleted" // they are deleted; metadata still lists them
	SnapshotStored ID = "snapshot.stored"   // the bucket has a snapshot; metadata still holds back deletions for it

	ProducerIDsGranted ID = "producer-ids.granted" // metadata granted a block; no client has one of its ids
	SettingsRead       ID = "settings.read"        // a topic's settings were read; their change is not proposed
	EntitiesRead       ID = "entities.read"        // users, ACLs, quotas or group settings were read; likewise
	TopicEmptied       ID = "topic.emptied"        // a deleted topic's replicas have ended; its name is not free

	MoveBegun      ID = "move.begun"       // metadata has the move, and its target is ready; the old leader still appends
	MoveSealed     ID = "move.sealed"      // the old leader accepts no appends; the new one has no state
	MoveHandedOver ID = "move.handed-over" // the state was sent to the new leader; the range's end is not proposed
	RangeOpening   ID = "range.opening"    // a new leader has the state; its first WAL entry is not written

	DrainBegun    ID = "drain.begun"    // metadata has the drain; the broker still has its partitions
	DrainEmptied  ID = "drain.emptied"  // it has no partition and no pending upload; it is still registered
	DrainReleased ID = "drain.released" // its WAL is released; the volume is not deleted

	RecoveryBegun    ID = "recovery.begun"    // a broker holds another's WAL in metadata; it has not fenced the writer
	RecoveryFenced   ID = "recovery.fenced"   // it has written the fence word of a volume; it has not scanned the WAL
	RecoveryScanned  ID = "recovery.scanned"  // it knows where the ranges end; it has not sealed them
	RecoverySealed   ID = "recovery.sealed"   // the partitions have new leaders; their records are only in that WAL
	RecoveryUploaded ID = "recovery.uploaded" // the records are in objects; the WAL is not released
	RecoveryReleased ID = "recovery.released" // it is released; its volume is not deleted

	ScaleConfirmed ID = "scale.confirmed" // the autoscaler checked an action against metadata; it has not acted
)

// Observer is implemented by the simulator's host.
type Observer interface {
	// EnterWindow may block, or end the process.
	EnterWindow(name string)
}

// Enter marks that the calling task is inside a window. It must hold no mutex.
func Enter(h host.Host, id ID) {
	if o, ok := h.(Observer); ok {
		o.EnterWindow(string(id))
	}
}
