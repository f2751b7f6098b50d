package queueing

import (
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
)

// rpcDone is the reply to an operation that has no result.
type rpcDone struct{}

func (rpcDone) put(*responseFrame) {}

// rpcReceiveReply is the reply to a receive or a peek.
type rpcReceiveReply struct {
	Deliveries []Delivery  // their receipts lack the topic, which the caller knows
	Limit      queue.Limit // what has kept the leader from finding any
	// Withheld is the size of the next message, if rpcSize.MessageMax is why there are no deliveries.
	Withheld int
}

func (r rpcReceiveReply) put(f *responseFrame) {
	f.deliveries = r.Deliveries
	f.limit = r.Limit
	f.withheld = r.Withheld
}

func (f *responseFrame) received() rpcReceiveReply {
	return rpcReceiveReply{Deliveries: f.deliveries, Limit: f.limit, Withheld: f.withheld}
}

// rpcSyncReply is the reply to a sync.
type rpcSyncReply struct {
	Received rpcReceiveReply
	Hold     *holdResponse // nil only in a malformed reply
}

func (r rpcSyncReply) put(f *responseFrame) {
	r.Received.put(f)
	f.hold = r.Hold
}

type holdResponse struct {
	queue.SyncResult
	leaderEpoch int32
	searched    bool // no deliveries mean that there are none
}

// rpcAwaitReply says whether a message has become visible.
type rpcAwaitReply struct{ Ready bool }

func (r rpcAwaitReply) put(f *responseFrame) { f.ready = r.Ready }

// rpcStatsReply has the numbers of one partition.
type rpcStatsReply struct{ Stats Stats }

func (r rpcStatsReply) put(f *responseFrame) { f.stats = r.Stats }

// rpcSendFIFOReply has an entry for each record, of which only Offset and Duplicate are set.
type rpcSendFIFOReply struct{ Sent []Sent }

func (r rpcSendFIFOReply) put(f *responseFrame) { f.sent = r.Sent }

// rpcUseReply says how many consumers the queue has after the call.
type rpcUseReply struct{ Consumers int }

func (r rpcUseReply) put(f *responseFrame) { f.consumers = r.Consumers }

// rpcAdmitReply decides the first messages of the request. The caller asks again about the others.
type rpcAdmitReply struct{ Admitted []bool }

func (r rpcAdmitReply) put(f *responseFrame) { f.admitted = r.Admitted }

// rpcSettleReply has a verdict for each acknowledgement.
type rpcSettleReply struct{ Verdicts []verdict }

func (r rpcSettleReply) put(f *responseFrame) { f.verdicts = r.Verdicts }

// Err returns the outcome of the acknowledgement at an index.
func (r rpcSettleReply) Err(i int) error {
	if i >= len(r.Verdicts) || r.Verdicts[i] > notInFlight {
		return replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
	}
	return [...]error{settled: nil, badReceipt: ErrReceipt, notInFlight: ErrNotInFlight}[r.Verdicts[i]]
}

// verdict is the outcome of an Ack.
type verdict uint8

const (
	settled verdict = iota
	badReceipt
	notInFlight
)
