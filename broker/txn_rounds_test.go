package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

// loopRequests are the requests of one turn of a read-process-write loop, in transaction version 1 or 2.
type loopRequests struct {
	addOffsets, addPartitions, offsets kmsg.Request
	produces                           []kmsg.Request
}

const loopPartitions = 4

func (s *txnSession) loopRequests(isV2 bool, turn int32) (l loopRequests) {
	produceVersion, commitVersion, sequence := int16(10), int16(3), turn
	if isV2 {
		produceVersion, commitVersion, sequence = 12, 5, 0
	}
	added := kmsg.AddPartitionsToTxnRequestTopic{Topic: wireTopic}
	for p := range int32(loopPartitions) {
		options := batch.Options{ProducerID: s.id, ProducerEpoch: s.epoch, Transactional: true, BaseSequence: sequence}
		req := produceOf(batchOf(options, "v"))
		req.Version, req.TransactionID, req.Topics[0].Partitions[0].Partition = produceVersion, &s.name, p
		l.produces = append(l.produces, req)
		added.Partitions = append(added.Partitions, p)
	}
	l.addOffsets = &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch, Group: "g",
	}
	l.addPartitions = &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{added},
	}
	l.offsets = &kmsg.TxnOffsetCommitRequest{
		Version: commitVersion, TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch, Group: "g",
		Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: wireTopic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(turn)}},
		}},
	}
	return l
}

// together sends requests a millisecond apart, and then requires that all of them succeed.
func (c *wire) together(requests ...kmsg.Request) {
	for _, req := range requests {
		c.Send(req)
		c.Must(c.Host.Sleep(c.Scope, time.Millisecond))
	}
	for range requests {
		resp, err := c.Receive()
		c.Must(err)
		var code int16
		switch r := resp.(type) {
		case *kmsg.AddOffsetsToTxnResponse:
			code = r.ErrorCode
		case *kmsg.AddPartitionsToTxnResponse:
			code = r.Topics[0].Partitions[0].ErrorCode
		case *kmsg.ProduceResponse:
			code = r.Topics[0].Partitions[0].ErrorCode
		case *kmsg.TxnOffsetCommitResponse:
			code = r.Topics[0].Partitions[0].ErrorCode
		}
		c.Expect(code == 0, "%s has error code %d", kmsg.NameForKey(resp.Key()), code)
	}
}

// The broker has spent its budget, so each WAL object is a round for which the producer waits.
func TestATransactionWaitsOnlyForTheWritesThatItNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		isV2   bool
		send   func(*wire, loopRequests)
		rounds uint64
	}{
		"as librdkafka": {false, func(c *wire, l loopRequests) {
			c.together(l.addOffsets, l.addPartitions)
			c.together(append(l.produces, l.offsets)...)
		}, 3},
		"offsets first, as Java": {true, func(c *wire, l loopRequests) {
			c.together(l.offsets)
			c.together(l.produces...)
		}, 4},
		"records first, as franz-go": {true, func(c *wire, l loopRequests) {
			c.together(l.produces...)
			c.together(l.offsets)
		}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBucketWorld(t, 32<<20)
			r.do(func(w *wire) {
				w.CreateTopic(wireTopic, loopPartitions)
				s := newTxnSession("tx").start(w)
				pollUntil(w, "the group has a coordinator", func() bool {
					ask[*kmsg.FindCoordinatorResponse](w, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
					fetch := &kmsg.OffsetFetchRequest{Version: 2, Group: "g"}
					return ask[*kmsg.OffsetFetchResponse](w, fetch).ErrorCode == 0
				})
				endVersion := int16(1)
				if c.isV2 {
					endVersion = 5
				}
				const warmUp, counted = 15, 10
				var before uint64
				for turn := range int32(warmUp + counted) {
					if turn == warmUp {
						before = r.node.Broker().Log().Stats().Frames
					}
					c.send(w, s.loopRequests(c.isV2, turn))
					assert.Zero(t, s.end(w, endVersion, true))
				}
				assert.Equal(t, counted*c.rounds, r.node.Broker().Log().Stats().Frames-before)
			})
		})
	}
}

// The coordinator confirms the second partition without a record.
func TestAReservedPartitionOutlivesItsCoordinator(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	victim := r.beginTxn(s)
	r.do(victim, func(c *wire) {
		assert.Zero(t, s.end(c, 5, true))
		assert.Equal(t, []int16{0}, s.add(c, 3, wireTopic, 0))
		assert.Equal(t, []int16{0}, s.add(c, 3, wireTopic, 1))
		assert.Equal(t, []int32{0, 1}, s.describe(c).Topics[0].Partitions)
	})
	r.Kill(victim)
	r.Revive(victim)
	next, _ := r.coordinatorOf(s, "Ongoing")
	r.do(next, func(c *wire) { assert.Equal(t, []int32{0, 1, 2}, s.describe(c).Topics[0].Partitions) })
	r.requireOutcome(true)
}

// A new coordinator sends the previous transaction's markers again, and one of its partitions does not respond.
func TestAPartitionThatIsOfflineKeepsNoTransactionOpenOnOthers(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	coordinator := r.beginTxn(s)
	healthy := slices.IndexFunc([]int32{0, 1, 2}, func(p int32) bool {
		return r.Partition(wireTopic, p).Owner == coordinator.ID
	})
	r.do(coordinator, func(c *wire) {
		assert.Zero(t, s.end(c, 5, true))
		assert.Zero(t, s.produce(c, 12, int32(healthy)))
	})
	r.Kill(coordinator)
	r.Revive(coordinator)
	r.World.Partition([]string{coordinator.Machine.Name()}, []string{r.Other(coordinator).Machine.Name()})
	next, _ := r.coordinatorOf(s, "PrepareCommit")
	r.do(next, func(c *wire) { assert.Zero(t, s.end(c, 5, true)) })
	r.do(r.Broker(r.Partition(wireTopic, int32(healthy)).Owner), func(c *wire) {
		req := fetchOf(0)
		req.IsolationLevel, req.Topics[0].Partitions[0].Partition = 1, int32(healthy)
		pollUntil(c, "both transactions have ended", func() bool { return c.Fetch(req).LastStableOffset == 4 })
	})
}
