package queueing

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
)

// sampleCall is one operation with its reply.
type sampleCall struct {
	name     string
	op       rpcOperation
	reply    rpcReply
	decode   func(body []byte) (rpcReply, error)
	extended bool // the operation exists only from feature level 7
}

func callOf[R rpcReply](name string, extended bool, op rpcReturning[R], reply R) sampleCall {
	decode := func(body []byte) (rpcReply, error) { return rpcDecodeReply(op, body) }
	return sampleCall{name: name, op: op, reply: reply, decode: decode, extended: extended}
}

func sampleCalls() []sampleCall {
	hold := &holdRequest{
		holder: queue.Holder{Broker: 1, Epoch: 2, Session: -3}, leaderEpoch: 9, gets: 15, flush: true, leave: true,
		demand: queue.Bid{Credit: 10, Consumers: 11, Room: 12, Rank: queue.Rank{Priority: 13, Since: 14, Active: true}},
		Sync: queue.Sync{
			StateEpoch: 4, Sequence: 5, Report: true, Held: []queue.Range{{End: 6}},
			Settlements: []queue.Settlement{{Range: queue.Range{End: 7}, Count: 8, Outcome: queue.Reject}},
		},
	}
	result := &holdResponse{queue.SyncResult{Verdict: queue.HoldsLost, StateEpoch: 3, Write: 4, Stored: 5}, 6, true}
	size := rpcSize{MaxBytes: 5, MessageMax: 7}
	received := rpcReceiveReply{Deliveries: sampleResponse.deliveries, Limit: queue.KeyLimit, Withheld: 9}
	poll := rpcAwait{For: rpcReceive{Max: 4, Size: rpcSize{MaxBytes: 5}, LeaseMs: 6}, WaitMs: 7}
	stats := rpcStatsReply{Stats: sampleResponse.stats}
	return []sampleCall{
		callOf("receive", false, rpcReceive{Max: 4, Size: size, LeaseMs: 6}, received),
		callOf("peek", false, rpcPeek{Max: 4, MaxBytes: 5}, rpcReceiveReply{Deliveries: received.Deliveries}),
		callOf("await", false, poll, rpcAwaitReply{Ready: true}),
		callOf("settle", false, rpcSettle{Acks: sampleRequest.acks}, rpcSettleReply{Verdicts: []verdict{notInFlight}}),
		callOf("stats", false, rpcStats{}, stats),
		callOf("purge", false, rpcPurge{End: 8}, rpcDone{}),
		callOf("send-fifo", false, rpcSendFIFO{Records: sampleRequest.records}, rpcSendFIFOReply{Sent: sampleResponse.sent}),
		callOf("use", false, rpcUse{Use: sampleRequest.usage}, rpcUseReply{Consumers: 8}),
		callOf("purge-unleased", false, rpcPurgeUnleased{End: 8}, rpcDone{}),
		callOf("count-visible", false, rpcCountVisible{}, stats),
		callOf("move-dead-letters", false, rpcMoveDeadLetters{}, rpcDone{}),
		callOf("sync", true, rpcSync{Hold: hold, Size: size}, rpcSyncReply{Received: received, Hold: result}),
		callOf("call-back", true, rpcCallBack{Await: poll, Holder: hold.holder}, rpcDone{}),
		callOf("reset", true, rpcReset{Offset: 8}, rpcDone{}),
		callOf("admit", true, rpcAdmit{Weights: []int64{1, 2}}, rpcAdmitReply{Admitted: []bool{true, false}}),
	}
}

func (c sampleCall) request(extended bool) rpcRequest {
	to := rpcTarget{
		Topic: [16]byte{1}, Group: "g", Filter: sampleRequest.filter, Consumer: consumerRules{"dead", 17, true},
		Rules: sampleRequest.rules,
	}
	return rpcRequest{Target: to, Partitions: []int32{2, 3}, Operation: c.op, Extended: extended}
}

// Brokers of different releases call each other during an upgrade, so the golden file may only grow.
func TestOperationsKeepTheirBytes(t *testing.T) {
	var got strings.Builder
	for _, c := range sampleCalls() {
		for _, extended := range []bool{false, true} {
			if c.extended && !extended {
				continue
			}
			r := c.request(extended)
			fmt.Fprintf(&got, "%s extended=%t %s\n  %x\n  %x\n", c.name, extended, c.op.Site(), r.Encode(), r.EncodeReply(c.reply))
		}
	}
	want, err := os.ReadFile("testdata/operations.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}

func TestEveryOperationAndReplyDecodesToItself(t *testing.T) {
	for _, c := range sampleCalls() {
		sent := c.request(true)
		got, err := rpcDecodeRequest(sent.Encode())
		require.NoError(t, err, c.name)
		require.Equal(t, sent, got, c.name)
		reply, err := c.decode(got.EncodeReply(c.reply))
		require.NoError(t, err, c.name)
		require.Equal(t, c.reply, reply, c.name)
	}
}

func TestOnlyAReturnMustNotBeRepeated(t *testing.T) {
	for _, c := range sampleCalls() {
		r := c.request(true)
		require.Equal(t, c.name != "settle", r.Idempotent(), c.name) // the sample acknowledgement has Return set
	}
	accept := rpcRequest{Operation: rpcSettle{Acks: []Ack{{Accept: true}}}}
	require.True(t, accept.Idempotent())
}
