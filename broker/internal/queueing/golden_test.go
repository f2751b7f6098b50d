package queueing

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
)

func TestOperationsKeepTheirBytes(t *testing.T) {
	deliveries := sampleResponse.deliveries
	hold := &holdRequest{
		holder: queue.Holder{Broker: 1, Epoch: 2, Session: -3}, leaderEpoch: 9, gets: 15, flush: true, leave: true,
		bid: queue.Bid{Credit: 10, Consumers: 11, Room: 12, Rank: queue.Rank{Priority: 13, Since: 14, Active: true}},
		Sync: queue.Sync{
			StateEpoch: 4, Sequence: 5, Report: true, Held: []queue.Range{{End: 6}},
			Settlements: []queue.Settlement{{Range: queue.Range{End: 7}, Count: 8, Outcome: queue.Reject}},
		},
	}
	result := &holdResponse{queue.SyncResult{Verdict: queue.HoldsLost, StateEpoch: 3, Write: 4, Stored: 5}, 6, true}
	records := []batch.Record{{Value: []byte("v"), Headers: sampleHeaders}}
	var got strings.Builder
	for _, c := range []struct {
		name string
		r    request
		out  response
	}{
		{"receive", request{op: opReceive, max: 4, maxBytes: 5, leaseMs: 6, sizeMax: 7},
			response{deliveries: deliveries, limit: queue.KeyLimit, withheld: 9}},
		{"peek", request{op: opPeek, max: 4, maxBytes: 5}, response{deliveries: deliveries}},
		{"await", request{op: opAwait, max: 4, maxBytes: 5, leaseMs: 6, waitMs: 7}, response{ready: true}},
		{"settle", request{op: opSettle, acks: sampleRequest.acks}, response{verdicts: []verdict{notInFlight}}},
		{"stats", request{op: opStats}, response{stats: Stats{1, 2, 3}}},
		{"purge", request{op: opPurge, end: 8}, response{}},
		{"send-fifo", request{op: opSendFIFO, records: records}, response{sent: sampleResponse.sent}},
		{"use", request{op: opUse, usage: Use{Renew, 11, true}}, response{consumers: 8}},
		{"purge-unleased", request{op: opPurgeUnleased, end: 8}, response{}},
		{"count-visible", request{op: opCountVisible}, response{stats: Stats{1, 2, 3}}},
		{"move-dead-letters", request{op: opMoveDeadLetters}, response{}},
		{"sync", request{op: opSync, maxBytes: 5, sizeMax: 7, hold: hold},
			response{deliveries: deliveries, limit: queue.KeyLimit, withheld: 9, hold: result}},
		{"call-back", request{
			op: opCallBack, max: 4, maxBytes: 5, leaseMs: 6, waitMs: 7, hold: &holdRequest{holder: hold.holder},
		}, response{}},
		{"reset", request{op: opReset, end: 8}, response{}},
		{"admit", request{op: opAdmit, weights: []int64{1, 2}}, response{admitted: []bool{true, false}}},
	} {
		r, out := c.r, c.out
		r.topic, r.partitions, r.group, r.filter = [16]byte{1}, []int32{2, 3}, "g", Filter{"kind", "a/#"}
		r.consumer, r.rules = consumerRules{"dead", 17, true}, sampleRequest.rules
		for _, extended := range []bool{false, true} {
			if r.extended, out.extended = extended, extended; extended || r.op < opSync {
				fmt.Fprintf(&got, "%s extended=%t %s\n  %x\n  %x\n", c.name, extended, r.op.site(), r.encode(), out.encode())
			}
		}
	}
	want, err := os.ReadFile("testdata/operations.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}
