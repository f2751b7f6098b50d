package queuerpc

import (
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/callsite"
)

// Size bounds the messages of one reply.
type Size struct {
	MaxBytes int // the first message may exceed it
	// MessageMax, unless 0, makes the leader withhold a larger message: it replies with only the size, and the caller asks
	// again once it has reserved the memory.
	MessageMax int
}

// Receive leases messages. The leader replies once the leases are durable.
type Receive struct {
	Max     int
	Size    Size
	LeaseMs int64
}

// Site implements Operation.
func (Receive) Site() callsite.Site { return callsite.QueueReceive }

func (o Receive) put(f *requestFrame) {
	f.op = opReceive
	f.max = o.Max
	f.maxBytes = o.Size.MaxBytes
	f.sizeMax = o.Size.MessageMax
	f.leaseMs = o.LeaseMs
}

func (Receive) reply(f *responseFrame) ReceiveReply { return f.received() }

// Peek returns the messages that a receive would, and leases none.
type Peek struct {
	Max, MaxBytes int
}

// Site implements Operation.
func (Peek) Site() callsite.Site { return callsite.QueueInspect }

func (o Peek) put(f *requestFrame) {
	f.op = opPeek
	f.max = o.Max
	f.maxBytes = o.MaxBytes
}

func (Peek) reply(f *responseFrame) ReceiveReply { return f.received() }

// Await is a long poll: the leader replies when a receive would find a message, or after WaitMs.
type Await struct {
	For    Receive // the receive that will follow, or zero if the caller has none in mind yet
	WaitMs int64
}

// Site implements Operation.
func (Await) Site() callsite.Site { return callsite.QueueAwait }

func (o Await) put(f *requestFrame) {
	o.For.put(f)
	f.waitMs = o.WaitMs
	f.op = opAwait
}

func (Await) reply(f *responseFrame) AwaitReply { return AwaitReply{Ready: f.ready} }

// CallBack is a long poll that keeps no request in flight. The leader replies at once, and wakes Holder later.
type CallBack struct {
	Await  Await
	Holder queue.Holder
}

// Site implements Operation.
func (CallBack) Site() callsite.Site { return callsite.QueueAwait }

func (o CallBack) put(f *requestFrame) {
	o.Await.put(f)
	f.hold = &HoldRequest{Holder: o.Holder}
	f.op = opCallBack
}

func (CallBack) reply(*responseFrame) Done { return Done{} }

// Settle applies acknowledgements in order. Without any, it only proves that the group exists.
type Settle struct {
	Acks []queuedef.Ack
}

// Site implements Operation.
func (Settle) Site() callsite.Site { return callsite.QueueSettle }

func (o Settle) put(f *requestFrame) {
	f.op = opSettle
	f.acks = o.Acks
}

func (Settle) reply(f *responseFrame) SettleReply { return SettleReply{Verdicts: f.verdicts} }

// Stats counts the visible, leased and delayed messages of a partition.
type Stats struct{}

// Site implements Operation.
func (Stats) Site() callsite.Site { return callsite.QueueInspect }

func (Stats) put(f *requestFrame) { f.op = opStats }

func (Stats) reply(f *responseFrame) StatsReply { return StatsReply{Stats: f.stats} }

// CountVisible counts without reading the backlog, so it may take delayed messages for visible ones.
type CountVisible struct{}

// Site implements Operation.
func (CountVisible) Site() callsite.Site { return callsite.QueueInspect }

func (CountVisible) put(f *requestFrame) { f.op = opCountVisible }

func (CountVisible) reply(f *responseFrame) StatsReply { return StatsReply{Stats: f.stats} }

// Purge finishes every message below the offset End.
type Purge struct {
	End int64
}

// Site implements Operation.
func (Purge) Site() callsite.Site { return callsite.QueuePurge }

func (o Purge) put(f *requestFrame) {
	f.op = opPurge
	f.end = o.End
}

func (Purge) reply(*responseFrame) Done { return Done{} }

// PurgeUnleased finishes the messages below the offset End that no consumer holds.
type PurgeUnleased struct {
	End int64
}

// Site implements Operation.
func (PurgeUnleased) Site() callsite.Site { return callsite.QueuePurge }

func (o PurgeUnleased) put(f *requestFrame) {
	f.op = opPurgeUnleased
	f.end = o.End
}

func (PurgeUnleased) reply(*responseFrame) Done { return Done{} }

// SendFIFO appends the records whose deduplication ids are new to a FIFO queue.
type SendFIFO struct {
	Records []batch.Record
}

// Site implements Operation.
func (SendFIFO) Site() callsite.Site { return callsite.QueueSendFIFO }

func (o SendFIFO) put(f *requestFrame) {
	f.op = opSendFIFO
	f.records = o.Records
}

func (SendFIFO) reply(f *responseFrame) SendFIFOReply { return SendFIFOReply{Sent: f.sent} }

// Use tells the leader of a queue's first partition about a client.
type Use struct {
	Use queuedef.Use
}

// Site implements Operation.
func (Use) Site() callsite.Site { return callsite.QueueUse }

func (o Use) put(f *requestFrame) {
	f.op = opUse
	f.usage = o.Use
}

func (Use) reply(f *responseFrame) UseReply { return UseReply{Consumers: f.consumers} }

// MoveDeadLetters passes on all dead letters of a queue that is about to be deleted.
type MoveDeadLetters struct{}

// Site implements Operation.
func (MoveDeadLetters) Site() callsite.Site { return callsite.QueueMoveDead }

func (MoveDeadLetters) put(f *requestFrame) { f.op = opMoveDeadLetters }

func (MoveDeadLetters) reply(*responseFrame) Done { return Done{} }

// Sync carries the settlements and the credit of a broker's consumers, and fetches messages for them to hold.
type Sync struct {
	Hold *HoldRequest
	Size Size
}

// Site implements Operation.
func (Sync) Site() callsite.Site { return callsite.QueueSync }

func (o Sync) put(f *requestFrame) {
	f.op = opSync
	f.hold = o.Hold
	f.maxBytes = o.Size.MaxBytes
	f.sizeMax = o.Size.MessageMax
}

func (Sync) reply(f *responseFrame) SyncReply {
	return SyncReply{Received: f.received(), Hold: f.hold}
}

// Reset moves a consumer group to an offset.
type Reset struct {
	Offset int64
}

// Site implements Operation.
func (Reset) Site() callsite.Site { return callsite.QueueReset }

func (o Reset) put(f *requestFrame) {
	f.op = opReset
	f.end = o.Offset
}

func (Reset) reply(*responseFrame) Done { return Done{} }

// Admit asks whether a queue with a length limit has room for some messages.
type Admit struct {
	Weights []int64 // the sizes of their bodies
}

// Site implements Operation.
func (Admit) Site() callsite.Site { return callsite.QueueAdmit }

func (o Admit) put(f *requestFrame) {
	f.op = opAdmit
	f.weights = o.Weights
}

func (Admit) reply(f *responseFrame) AdmitReply { return AdmitReply{Admitted: f.admitted} }

// HoldRequest is what a holder (a broker that holds messages for its connected consumers) tells the leader in a Sync.
type HoldRequest struct {
	Holder queue.Holder
	queue.Sync
	LeaderEpoch int32 // the leader epoch of the holder's last successful sync
	Demand      queue.CreditRequest
	Gets        int  // how many single messages it wants besides Demand, as for AMQP's basic.get
	Flush       bool // a client waits for the settlements to be stored
	Leave       bool // the holder ends its registration
}
