package queueing

import (
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/internal/callsite"
)

// rpcSize bounds the messages of one reply.
type rpcSize struct {
	MaxBytes int // the first message may exceed it
	// MessageMax, unless 0, makes the leader withhold a larger message until the caller has reserved memory for it. It
	// needs feature level 8.
	MessageMax int
}

// rpcReceive leases messages. The leader replies once the leases are durable.
type rpcReceive struct {
	Max     int
	Size    rpcSize
	LeaseMs int64
}

// Site implements rpcOperation.
func (rpcReceive) Site() callsite.Site { return callsite.QueueReceive }

func (o rpcReceive) put(f *requestFrame) {
	f.op = opReceive
	f.max = o.Max
	f.maxBytes = o.Size.MaxBytes
	f.sizeMax = o.Size.MessageMax
	f.leaseMs = o.LeaseMs
}

func (rpcReceive) reply(f *responseFrame) rpcReceiveReply { return f.received() }

// rpcPeek returns the messages that a receive would, and leases none.
type rpcPeek struct {
	Max, MaxBytes int
}

// Site implements rpcOperation.
func (rpcPeek) Site() callsite.Site { return callsite.QueueInspect }

func (o rpcPeek) put(f *requestFrame) {
	f.op = opPeek
	f.max = o.Max
	f.maxBytes = o.MaxBytes
}

func (rpcPeek) reply(f *responseFrame) rpcReceiveReply { return f.received() }

// rpcAwait is a long poll: the leader replies when a receive would find a message, or after WaitMs.
type rpcAwait struct {
	For    rpcReceive // the receive that will follow, or zero if the caller has none in mind yet
	WaitMs int64
}

// Site implements rpcOperation.
func (rpcAwait) Site() callsite.Site { return callsite.QueueAwait }

func (o rpcAwait) put(f *requestFrame) {
	o.For.put(f)
	f.waitMs = o.WaitMs
	f.op = opAwait
}

func (rpcAwait) reply(f *responseFrame) rpcAwaitReply { return rpcAwaitReply{Ready: f.ready} }

// rpcCallBack is a long poll that keeps no request in flight. The leader replies at once, and wakes Holder later.
type rpcCallBack struct {
	Await  rpcAwait
	Holder queue.Holder
}

// Site implements rpcOperation.
func (rpcCallBack) Site() callsite.Site { return callsite.QueueAwait }

func (o rpcCallBack) put(f *requestFrame) {
	o.Await.put(f)
	f.hold = &holdRequest{holder: o.Holder}
	f.op = opCallBack
}

func (rpcCallBack) reply(*responseFrame) rpcDone { return rpcDone{} }

// rpcSettle applies acknowledgements in order. Without any, it only proves that the group exists.
type rpcSettle struct {
	Acks []Ack
}

// Site implements rpcOperation.
func (rpcSettle) Site() callsite.Site { return callsite.QueueSettle }

func (o rpcSettle) put(f *requestFrame) {
	f.op = opSettle
	f.acks = o.Acks
}

func (rpcSettle) reply(f *responseFrame) rpcSettleReply { return rpcSettleReply{Verdicts: f.verdicts} }

// rpcStats counts the visible, leased and delayed messages of a partition.
type rpcStats struct{}

// Site implements rpcOperation.
func (rpcStats) Site() callsite.Site { return callsite.QueueInspect }

func (rpcStats) put(f *requestFrame) { f.op = opStats }

func (rpcStats) reply(f *responseFrame) rpcStatsReply { return rpcStatsReply{Stats: f.stats} }

// rpcCountVisible counts without reading the backlog, so it may take delayed messages for visible ones.
type rpcCountVisible struct{}

// Site implements rpcOperation.
func (rpcCountVisible) Site() callsite.Site { return callsite.QueueInspect }

func (rpcCountVisible) put(f *requestFrame) { f.op = opCountVisible }

func (rpcCountVisible) reply(f *responseFrame) rpcStatsReply { return rpcStatsReply{Stats: f.stats} }

// rpcPurge finishes every message below the offset End.
type rpcPurge struct {
	End int64
}

// Site implements rpcOperation.
func (rpcPurge) Site() callsite.Site { return callsite.QueuePurge }

func (o rpcPurge) put(f *requestFrame) {
	f.op = opPurge
	f.end = o.End
}

func (rpcPurge) reply(*responseFrame) rpcDone { return rpcDone{} }

// rpcPurgeUnleased finishes the messages below the offset End that no consumer holds.
type rpcPurgeUnleased struct {
	End int64
}

// Site implements rpcOperation.
func (rpcPurgeUnleased) Site() callsite.Site { return callsite.QueuePurge }

func (o rpcPurgeUnleased) put(f *requestFrame) {
	f.op = opPurgeUnleased
	f.end = o.End
}

func (rpcPurgeUnleased) reply(*responseFrame) rpcDone { return rpcDone{} }

// rpcSendFIFO appends the records whose deduplication ids are new to a FIFO queue.
type rpcSendFIFO struct {
	Records []batch.Record
}

// Site implements rpcOperation.
func (rpcSendFIFO) Site() callsite.Site { return callsite.QueueSendFIFO }

func (o rpcSendFIFO) put(f *requestFrame) {
	f.op = opSendFIFO
	f.records = o.Records
}

func (rpcSendFIFO) reply(f *responseFrame) rpcSendFIFOReply { return rpcSendFIFOReply{Sent: f.sent} }

// rpcUse tells the leader of a queue's first partition about a client.
type rpcUse struct {
	Use Use
}

// Site implements rpcOperation.
func (rpcUse) Site() callsite.Site { return callsite.QueueUse }

func (o rpcUse) put(f *requestFrame) {
	f.op = opUse
	f.usage = o.Use
}

func (rpcUse) reply(f *responseFrame) rpcUseReply { return rpcUseReply{Consumers: f.consumers} }

// rpcMoveDeadLetters passes on all dead letters of a queue that is about to be deleted.
type rpcMoveDeadLetters struct{}

// Site implements rpcOperation.
func (rpcMoveDeadLetters) Site() callsite.Site { return callsite.QueueMoveDead }

func (rpcMoveDeadLetters) put(f *requestFrame) { f.op = opMoveDeadLetters }

func (rpcMoveDeadLetters) reply(*responseFrame) rpcDone { return rpcDone{} }

// rpcSync carries the settlements and the credit of a broker's consumers, and fetches messages for them to hold.
type rpcSync struct {
	Hold *holdRequest
	Size rpcSize
}

// Site implements rpcOperation.
func (rpcSync) Site() callsite.Site { return callsite.QueueSync }

func (o rpcSync) put(f *requestFrame) {
	f.op = opSync
	f.hold = o.Hold
	f.maxBytes = o.Size.MaxBytes
	f.sizeMax = o.Size.MessageMax
}

func (rpcSync) reply(f *responseFrame) rpcSyncReply {
	return rpcSyncReply{Received: f.received(), Hold: f.hold}
}

// rpcReset moves a consumer group to an offset.
type rpcReset struct {
	Offset int64
}

// Site implements rpcOperation.
func (rpcReset) Site() callsite.Site { return callsite.QueueReset }

func (o rpcReset) put(f *requestFrame) {
	f.op = opReset
	f.end = o.Offset
}

func (rpcReset) reply(*responseFrame) rpcDone { return rpcDone{} }

// rpcAdmit asks whether a queue with a length limit has room for some messages.
type rpcAdmit struct {
	Weights []int64 // the sizes of their bodies
}

// Site implements rpcOperation.
func (rpcAdmit) Site() callsite.Site { return callsite.QueueAdmit }

func (o rpcAdmit) put(f *requestFrame) {
	f.op = opAdmit
	f.weights = o.Weights
}

func (rpcAdmit) reply(f *responseFrame) rpcAdmitReply { return rpcAdmitReply{Admitted: f.admitted} }

// holdRequest is the sync of a holder. For opCallBack it has only the holder.
type holdRequest struct {
	holder queue.Holder
	queue.Sync
	leaderEpoch int32 // in which it last synced
	demand      queue.Bid
	gets        int
	flush       bool // it waits for its settlements to be stored
	leave       bool
}
