package workload

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
)

const (
	// burstEvery is the mean time between the bursts of a client.
	burstEvery = 5 * time.Second
	// burstMax is more requests than one connection may have in progress on a node with up to burstFillsMemory.
	burstMax         = 200
	burstFillsMemory = 3 << 20
	// burstResponseBytes bounds a Produce response with the address of another leader.
	burstResponseBytes = 128
)

func (d *drawer) startsBurst() bool { return d.upTo(burstEvery).Sub(0) < d.c.Think }

// burst makes op a deep pipeline of small requests to one partition.
func (d *drawer) burst(op Op) Op {
	requests := burstMax/2 + d.rng.IntN(burstMax/2)
	if buffer := d.s.Net.Buffer; buffer > 0 { // the client reads nothing while it sends, so the responses must fit
		requests = min(requests, buffer/burstResponseBytes)
	}
	op.Pipelined = true
	for range requests {
		op.Batches = append(op.Batches, Batch{Partition: op.Partition, Records: []int{d.rng.IntN(10)}})
	}
	return op
}

// requireSendOrder fails the run unless the batches that one connection has just sent to one partition were appended
// in that order. sent has nil for the others.
func (a *actor) requireSendOrder(batches []sending, sent []*kmsg.ProduceRequest) {
	var previous *sending
	for i := range batches {
		s := &batches[i]
		if sent[i] == nil || s.Outcome != check.OK || !s.ended {
			continue
		}
		if previous != nil && previous.Index == s.Index && s.Offset <= previous.Offset {
			a.c.fail(oracleAnswer, "client %d pipelined two batches to %s: the first is at offset %d, the second at %d",
				a.id, s.Partition, previous.Offset, s.Offset)
		}
		previous = s
	}
}
