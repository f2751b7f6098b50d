package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestCoordinatorErrorCodesFollowTheRequestVersion(t *testing.T) {
	newWorld(t).do(func(c *wire) {
		c.CreateTopic(wireTopic, 2)
		zombie := newTxnSession("tx").start(c)
		assert.Equal(t, []int16{55, 3}, zombie.add(c, 3, wireTopic, 0, 2))
		assert.Equal(t, []int16{29}, zombie.add(c, 3, transactionLog, 0))
		assert.EqualValues(t, 48, zombie.end(c, 3, true), "nothing was added")
		assert.Equal(t, []int16{0}, zombie.add(c, 3, wireTopic, 0))
		assert.EqualValues(t, 0, zombie.produce(c, 9, 0))
		assert.EqualValues(t, 48, zombie.produce(c, 9, 1))
		assert.EqualValues(t, 120, zombie.produce(c, 11, 1))

		next := newTxnSession("tx")
		assert.EqualValues(t, 0, next.init(c, 4), "held until the abort is complete")
		assert.Equal(t, []int64{zombie.id, 2}, []int64{next.id, int64(next.epoch)})
		assert.Equal(t, []int16{47, 90}, []int16{zombie.init(c, 3), zombie.init(c, 4)})
		assert.Equal(t, []int16{47, 90}, slices.Concat(zombie.add(c, 1, wireTopic, 0), zombie.add(c, 2, wireTopic, 0)))
		assert.Equal(t, []int16{47, 90, 90}, []int16{zombie.end(c, 1, true), zombie.end(c, 2, true), zombie.end(c, 5, true)})
		assert.EqualValues(t, 47, zombie.produce(c, 12, 1))

		assert.EqualValues(t, 49, (&txnSession{name: "unknown"}).end(c, 5, true))
		assert.EqualValues(t, 42, (&txnSession{}).end(c, 5, true))
		assert.EqualValues(t, 50, (&txnSession{"slow", 900_001, -1, -1}).init(c, 4))
		assert.EqualValues(t, 105, newTxnSession("slow").describe(c).ErrorCode)
	})
}

func TestBatchedAddPartitionsToTxn(t *testing.T) {
	newWorld(t).do(func(c *wire) {
		c.CreateTopic(wireTopic, 2)
		a, b := newTxnSession("a").start(c), newTxnSession("b").start(c)
		a.add(c, 3, wireTopic, 1)
		req := &kmsg.AddPartitionsToTxnRequest{Version: 4}
		for _, s := range []*txnSession{a, b} {
			req.Transactions = append(req.Transactions, kmsg.AddPartitionsToTxnRequestTransaction{
				TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch, VerifyOnly: s == a,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: wireTopic, Partitions: []int32{0, 1}}},
			})
		}
		var codes []int16
		for _, r := range ask[*kmsg.AddPartitionsToTxnResponse](c, req).Transactions {
			codes = append(codes, r.Topics[0].Partitions[0].ErrorCode, r.Topics[0].Partitions[1].ErrorCode)
		}
		assert.Equal(t, []int16{120, 0, 0, 0}, codes)
		assert.Equal(t, []int32{1}, a.describe(c).Topics[0].Partitions)
		assert.Equal(t, []int32{0, 1}, b.describe(c).Topics[0].Partitions)
	})
}

func TestConsecutiveTransactionsNeedNoClientRetry(t *testing.T) {
	newWorld(t).do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		s := newTxnSession("tx").start(c)
		for i := range 20 {
			assert.EqualValues(t, 0, s.produce(c, 12, 0))
			offsets := &kmsg.AddOffsetsToTxnRequest{TransactionalID: s.name, ProducerID: s.id, ProducerEpoch: s.epoch}
			assert.EqualValues(t, 0, ask[*kmsg.AddOffsetsToTxnResponse](c, offsets).ErrorCode)
			assert.EqualValues(t, 0, s.end(c, 5, i%2 == 0))
		}
		assert.EqualValues(t, 20, s.epoch)
	})
}

func TestListTransactionsFilters(t *testing.T) {
	type request = kmsg.ListTransactionsRequest
	newWorld(t).do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		idle := newTxnSession("idle").start(c)
		newTxnSession("old").start(c).add(c, 3, wireTopic, 0)
		c.Must(c.Host.Sleep(c.Scope, 10*time.Second))
		newTxnSession("older-not").start(c).add(c, 3, wireTopic, 0)
		for _, x := range []struct {
			req  request
			want string
		}{
			{request{}, "0 [idle old older-not] []"},
			{request{StateFilters: []string{"Empty", "bad"}}, "0 [idle] [bad]"},
			{request{StateFilters: []string{"bad"}}, "0 [] [bad]"},
			{request{ProducerIDFilters: []int64{1 << 40, idle.id}}, "0 [idle] []"},
			{request{Version: 1, StateFilters: []string{"Ongoing"}, DurationFilterMillis: 5000}, "0 [old] []"},
			{request{Version: 2, DurationFilterMillis: -1, TransactionalIDPattern: new("i|idle|old")}, "0 [idle old] []"},
			{request{Version: 2, TransactionalIDPattern: new("(")}, "128 [] []"},
		} {
			resp := ask[*kmsg.ListTransactionsResponse](c, &x.req)
			var ids []string
			for _, s := range resp.TransactionStates {
				ids = append(ids, s.TransactionalID)
			}
			slices.Sort(ids)
			assert.Equal(t, x.want, fmt.Sprint(resp.ErrorCode, ids, resp.UnknownStateFilters))
		}
	})
}

func TestFindCoordinatorKeyTypes(t *testing.T) {
	shareKey := "a:b:" + strings.Repeat("A", 22) + ":0"
	newWorld(t).do(func(c *wire) {
		for _, x := range []struct {
			version int16
			keyType int8
			key     string
			code    int16
		}{{4, 1, "tx", 0}, {6, 2, shareKey, 0}, {5, 2, shareKey, 42}, {6, 2, "g", 42}, {6, 3, "g", 42}, {6, -1, "g", 42}} {
			req := &kmsg.FindCoordinatorRequest{Version: x.version, CoordinatorType: x.keyType, CoordinatorKeys: []string{x.key}}
			assert.Equal(t, x.code, ask[*kmsg.FindCoordinatorResponse](c, req).Coordinators[0].ErrorCode, x)
		}
	})
}

func deleteTopicCode(c *wire, name string) int16 {
	req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}}
	return ask[*kmsg.DeleteTopicsResponse](c, req).Topics[0].ErrorCode
}

func TestAnOrdinaryTopicKeepsTheNameOfTheTransactionLog(t *testing.T) {
	r, s := txnCluster{newCluster(t, 1)}, newTxnSession("tx")
	refused := func(c *wire, advice string) {
		found := s.find(c)
		assert.EqualValues(t, 31, found.ErrorCode)
		assert.Contains(t, *found.ErrorMessage, advice)
		assert.EqualValues(t, 53, s.init(c, 4))
	}
	write := produceOf(nil)
	write.Topics[0].Topic = transactionLog
	write.Topics[0].Partitions[0].Records = batchOf(batch.Plain(), "v")
	// Before transactions, a client could create the topic, and its id then had no mark of an internal one.
	id := uuid.UUID{1}
	r.Propose(r.Broker(1), &metadatapb.CreateTopic{Name: transactionLog, Id: id[:], Nonce: id[:], Owners: []int32{1}})
	r.do(r.Broker(1), func(c *wire) {
		pollUntil(c, "the record is appended", func() bool { return c.Produce(write).ErrorCode == 0 })
	})
	r.Kill(r.Broker(1))
	r.Revive(r.Broker(1))
	r.do(r.Broker(1), func(c *wire) {
		refused(c, "delete it")
		pollUntil(c, "the next record is appended", func() bool { return c.Produce(write).BaseOffset == 1 })
		assert.EqualValues(t, 0, deleteTopicCode(c, transactionLog))
		s.start(c)
		assert.EqualValues(t, 17, c.Produce(write).ErrorCode)
		assert.EqualValues(t, 17, deleteTopicCode(c, transactionLog))
	})
}

func TestATransactionCompletesWithoutItsDeletedTopic(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	r.do(r.beginTxn(s), func(c *wire) {
		assert.EqualValues(t, 0, deleteTopicCode(c, wireTopic))
		c.CreateTopic(wireTopic, 3)
		assert.EqualValues(t, 0, s.end(c, 5, true))
	})
	r.coordinatorOf(s, "CompleteCommit")
	r.do(r.Owner(), func(c *wire) {
		assert.Zero(t, c.Fetch(fetchOf(0)).HighWatermark, "the new topic has no marker")
	})
}

func TestATransactionTimesOutAfterItsCoordinatorFailed(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	s.timeoutMs = 20_000
	first := r.beginTxn(s)
	began := r.World.Now()
	r.do(first, func(c *wire) { c.Must(c.Host.Sleep(c.Scope, 10*time.Second)) })
	r.Kill(first)
	r.Revive(first)
	next, _ := r.coordinatorOf(s, "CompleteAbort")
	require.InDelta(t, 20, r.World.Now().Sub(began).Seconds(), 1, "simulated seconds")
	r.requireOutcome(false)
	r.do(next, func(c *wire) {
		assert.Equal(t, []int16{48, 0}, []int16{s.end(c, 5, true), s.end(c, 5, false)})
		assert.Equal(t, []int16{0}, s.add(c, 3, wireTopic, 0), "the producer continues")
	})
}

func TestAFencedCoordinatorConfirmsNoEnrollment(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	stale := r.beginTxn(s)
	r.World.Partition([]string{stale.Machine.Name()}, []string{r.Control.Name()})
	r.Until(time.Minute, "the coordinator is fenced", func() (fenced bool) {
		r.State(func(state *metadata.State) {
			b, _ := state.Broker(stale.ID)
			fenced = !b.Live
		})
		return fenced
	})
	r.do(stale, func(c *wire) {
		assert.Equal(t, []int16{16}, s.add(c, 3, wireTopic, 0), "although the partition is in the transaction")
	})
}

func TestARequestIsHeldForALimitedTimeWhileMarkersAreOutstanding(t *testing.T) {
	r, s := newTxnCluster(t, 1), newTxnSession("tx")
	m := r.beginTxn(s)
	r.World.Partition([]string{m.Machine.Name()}, []string{r.Other(m).Machine.Name()})
	r.do(m, func(c *wire) {
		assert.EqualValues(t, 0, s.end(c, 5, true))
		assert.Equal(t, []int16{51}, s.add(c, 3, wireTopic, 0))
		assert.Equal(t, "PrepareCommit", s.describe(c).State)
	})
	r.World.Heal()
	r.coordinatorOf(s, "Ongoing") // the request has begun the next transaction, as if its response had been lost
	r.requireOutcome(true)
}

func TestACommitIsAtomicWheneverABrokerCrashesOrMoves(t *testing.T) {
	outcomes := map[string]int{}
	for _, event := range []string{"coordinator crashes", "participant crashes", "coordinator moves"} {
		for steps := 0; steps < 64; steps += 1 + steps/8 {
			r, s := newTxnCluster(t, uint64(steps)), newTxnSession("tx")
			victim, acknowledged := r.beginTxn(s), false
			addr := victim.KafkaAddr()
			if event == "participant crashes" {
				victim = r.Other(victim)
			}
			sent := false
			r.World.Machine("producer").Boot(func(h host.Host, sc *host.Scope) {
				c := wireOf(&testrig.Client{T: t, Host: h, Scope: sc, Addr: addr})
				c.Send(s.endRequest(5, true))
				sent = true
				resp, err := c.Receive()
				acknowledged = err == nil && resp.(*kmsg.EndTxnResponse).ErrorCode == 0
			})
			r.Until(time.Second, "the commit is sent", func() bool { return sent })
			taken := 0
			require.NoError(t, r.World.Run(func() bool { taken++; return taken > steps }))
			if event == "coordinator moves" {
				r.moveAway(victim)
			} else {
				r.Kill(victim)
				r.Revive(victim)
			}
			_, state := r.coordinatorOf(s, "CompleteCommit", "CompleteAbort")
			require.False(t, acknowledged && state == "CompleteAbort", "%s after %d steps", event, steps)
			r.requireOutcome(state == "CompleteCommit")
			outcomes[fmt.Sprint(state, " ", acknowledged)]++
		}
	}
	require.Len(t, outcomes, 3, "aborted, committed without a response, and acknowledged: %v", outcomes)
}
