package queueing

import (
	"slices"

	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/metadata"
)

// rpcTarget names a queue, or a named group of a topic, to the leaders of its partitions.
type rpcTarget struct {
	Topic    metadata.UUID
	Group    string // as package delivery stores it
	Filter   Filter
	Consumer consumerRules // zero unless the group is a consumer group
	Rules    Rules
}

// rpcRequest is one call at the leader of a partition.
type rpcRequest struct {
	Target rpcTarget
	// Partitions are those that the caller believes the leader to have. The leader must have the first. Only a receive,
	// a peek and a long poll name more than one.
	Partitions []int32
	Operation  rpcOperation
	// Extended adds the fields of feature level 7 to the request, and asks for them in the response.
	Extended bool
}

// rpcOperation is what a request asks of a leader. Each of its types holds the arguments of one operation.
type rpcOperation interface {
	// Site names the call for the simulator's injected faults.
	Site() callsite.Site
	put(*requestFrame)
}

// rpcReturning is an operation whose reply has the type R.
type rpcReturning[R rpcReply] interface {
	rpcOperation
	reply(*responseFrame) R
}

// rpcReply is the result of an operation.
type rpcReply interface {
	put(*responseFrame)
}

// Encode returns the body of the call.
func (r *rpcRequest) Encode() []byte {
	f := &requestFrame{
		topic: r.Target.Topic, group: r.Target.Group, filter: r.Target.Filter, consumer: r.Target.Consumer,
		rules: r.Target.Rules, partitions: r.Partitions, extended: r.Extended,
	}
	r.Operation.put(f)
	return f.encode()
}

// Idempotent reports whether a call may be repeated after an unknown outcome. At worst a repeated receive leaves a
// lease that nobody holds. Only an Ack.Return must not be repeated, because the next delivery gets the same receipt.
func (r *rpcRequest) Idempotent() bool {
	settle, _ := r.Operation.(rpcSettle)
	return !slices.ContainsFunc(settle.Acks, func(a Ack) bool { return a.Return })
}

// rpcDecodeRequest returns errMalformed for bytes that no broker has encoded.
func rpcDecodeRequest(body []byte) (rpcRequest, error) {
	f, err := decodeRequestFrame(body)
	if err != nil {
		return rpcRequest{}, err
	}
	return rpcRequest{
		Target:     rpcTarget{Topic: f.topic, Group: f.group, Filter: f.filter, Consumer: f.consumer, Rules: f.rules},
		Partitions: f.partitions, Operation: f.operation(), Extended: f.extended,
	}, nil
}

func (f *requestFrame) operation() rpcOperation {
	size := rpcSize{MaxBytes: f.maxBytes, MessageMax: f.sizeMax}
	receive := rpcReceive{Max: f.max, Size: size, LeaseMs: f.leaseMs}
	await := rpcAwait{For: receive, WaitMs: f.waitMs}
	switch f.op {
	case opReceive:
		return receive
	case opPeek:
		return rpcPeek{Max: f.max, MaxBytes: f.maxBytes}
	case opAwait:
		return await
	case opSettle:
		return rpcSettle{Acks: f.acks}
	case opStats:
		return rpcStats{}
	case opPurge:
		return rpcPurge{End: f.end}
	case opSendFIFO:
		return rpcSendFIFO{Records: f.records}
	case opUse:
		return rpcUse{Use: f.usage}
	case opPurgeUnleased:
		return rpcPurgeUnleased{End: f.end}
	case opCountVisible:
		return rpcCountVisible{}
	case opMoveDeadLetters:
		return rpcMoveDeadLetters{}
	case opSync:
		return rpcSync{Hold: f.hold, Size: size}
	case opCallBack:
		return rpcCallBack{Await: await, Holder: f.hold.holder}
	case opReset:
		return rpcReset{Offset: f.end}
	case opAdmit:
		return rpcAdmit{Weights: f.weights}
	}
	return unknownOperation(f.op)
}

// unknownOperation is the code of an operation that this release lacks. The leader refuses it.
type unknownOperation opCode

func (unknownOperation) Site() callsite.Site { return callsite.QueueInspect }

func (o unknownOperation) put(f *requestFrame) { f.op = opCode(o) }

// EncodeReply returns the body of the response to the request.
func (r *rpcRequest) EncodeReply(reply rpcReply) []byte {
	f := &responseFrame{extended: r.Extended}
	reply.put(f)
	return f.encode()
}

// rpcDecodeReply decodes the response to an operation.
func rpcDecodeReply[R rpcReply](op rpcReturning[R], body []byte) (R, error) {
	f, err := decodeResponseFrame(body)
	if err != nil {
		var none R
		return none, err
	}
	return op.reply(f), nil
}

// consumerRules are what a request tells the leader of a consumer group.
type consumerRules struct {
	deadLetters string // a topic
	maxReceives int32
	onePerKey   bool
}
