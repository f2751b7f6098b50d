package queuerpc

import (
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// Done is the reply to an operation that has no result.
type Done struct{}

func (Done) put(*responseFrame) {}

// ReceiveReply is the reply to a receive or a peek.
type ReceiveReply struct {
	Deliveries []queuedef.Delivery // their receipts lack the topic, which the caller knows
	Limit      queue.Limit         // what has kept the leader from finding any
	// Withheld is the size of the next message, if Size.MessageMax is why there are no deliveries.
	Withheld int
}

func (r ReceiveReply) put(f *responseFrame) {
	f.deliveries = r.Deliveries
	f.limit = r.Limit
	f.withheld = r.Withheld
}

func (f *responseFrame) received() ReceiveReply {
	return ReceiveReply{Deliveries: f.deliveries, Limit: f.limit, Withheld: f.withheld}
}

// SyncReply is the reply to a sync.
type SyncReply struct {
	Received ReceiveReply
	Hold     *HoldResponse // nil only in a malformed reply
}

func (r SyncReply) put(f *responseFrame) {
	r.Received.put(f)
	f.hold = r.Hold
}

// HoldResponse is the leader's verdict on a HoldRequest.
type HoldResponse struct {
	queue.SyncResult
	LeaderEpoch int32
	Searched    bool // the search was complete, so a reply without deliveries means that none is available
}

// AwaitReply says whether a message has become visible.
type AwaitReply struct{ Ready bool }

func (r AwaitReply) put(f *responseFrame) { f.ready = r.Ready }

// StatsReply has the numbers of one partition.
type StatsReply struct{ Stats queuedef.Stats }

func (r StatsReply) put(f *responseFrame) { f.stats = r.Stats }

// SendFIFOReply has an entry for each record, of which only Offset and Duplicate are set.
type SendFIFOReply struct{ Sent []queuedef.Sent }

func (r SendFIFOReply) put(f *responseFrame) { f.sent = r.Sent }

// UseReply says how many consumers the queue has after the call.
type UseReply struct{ Consumers int }

func (r UseReply) put(f *responseFrame) { f.consumers = r.Consumers }

// AdmitReply decides the first messages of the request. The caller asks again about the others.
type AdmitReply struct{ Admitted []bool }

func (r AdmitReply) put(f *responseFrame) { f.admitted = r.Admitted }

// SettleReply has a verdict for each acknowledgement.
type SettleReply struct{ Verdicts []Verdict }

func (r SettleReply) put(f *responseFrame) { f.verdicts = r.Verdicts }

// Err returns the outcome of the acknowledgement at an index.
func (r SettleReply) Err(i int) error {
	if i >= len(r.Verdicts) || r.Verdicts[i] > NotInFlight {
		return replica.Explain(replica.ErrUnknownOutcome, ErrMalformed.Error())
	}
	return [...]error{Settled: nil, BadReceipt: queuedef.ErrReceipt, NotInFlight: queuedef.ErrNotInFlight}[r.Verdicts[i]]
}

// Verdict is the outcome of an Ack.
type Verdict uint8

// The verdicts.
const (
	Settled Verdict = iota
	BadReceipt
	NotInFlight
)
