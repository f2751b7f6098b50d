package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/controller/remote"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestNewPartitionsGoToWhoHasTheLeastToDo: among those that lead the fewest.
func TestNewPartitionsGoToWhoHasTheLeastToDo(t *testing.T) {
	r := newCluster(t, 3)
	r.broker(1).load, r.broker(2).load = 100<<20, 10<<20
	require.NoError(t, r.w.RunUntil(r.w.Now()+host.Time(clusterLease)))
	r.do(r.broker(1), func(c *wire) { c.topic(wireTopic, 1) })
	require.EqualValues(t, 3, r.partition(wireTopic, 0).Owner)
	r.do(r.broker(1), func(c *wire) { c.topic("second", 1) })
	require.EqualValues(t, 2, r.partition("second", 0).Owner)
}

// TestTopicsCreatedAtTheSameTimeAreSpread: whoever names their owners sees none of them yet.
func TestTopicsCreatedAtTheSameTimeAreSpread(t *testing.T) {
	r := newCluster(t, 3)
	r.do(r.broker(1), func(c *wire) {
		var crowd []*wire
		for i := range 30 {
			one := c.another()
			defer one.close()
			crowd = append(crowd, one)
			req := kmsg.NewPtrCreateTopicsRequest()
			req.SetVersion(7)
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("t", i), 1, -1
			req.Topics = append(req.Topics, topic)
			one.send(req)
		}
		for _, one := range crowd {
			resp, err := one.receive()
			c.must(err)
			c.expect(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode == 0, "it is created")
		}
	})
	owners := map[int32]int{}
	for i := range 30 {
		owners[r.partition(fmt.Sprint("t", i), 0).Owner]++
	}
	require.Equal(t, map[int32]int{1: 10, 2: 10, 3: 10}, owners)
}

func TestPartitionsOfATopicAreSpreadAndEveryBrokerNamesTheirLeaders(t *testing.T) {
	r := newCluster(t, 3)
	var first *kmsg.MetadataResponse
	r.do(r.broker(2), func(c *wire) {
		c.topic(wireTopic, 6)
		first = c.metadataOf(wireTopic)
		var ids []int32
		for i, b := range first.Brokers {
			ids = append(ids, b.NodeID)
			c.expect(b.Host == fmt.Sprint("b", b.NodeID) && b.Port == 9092, "broker %d is at %s:%d", b.NodeID, b.Host, b.Port)
			c.expect(b.Rack != nil && *b.Rack == fmt.Sprint("rack", i+1), "broker %d has its rack", b.NodeID)
		}
		c.expect(slices.Equal(ids, []int32{1, 2, 3}) && first.ControllerID == 1,
			"brokers %v, controller %d", ids, first.ControllerID)
		led := map[int32]int{}
		for _, p := range first.Topics[0].Partitions {
			c.expect(p.ErrorCode == 0 && slices.Equal(p.Replicas, []int32{p.Leader}) && len(p.OfflineReplicas) == 0, "%+v", p)
			led[p.Leader]++
		}
		c.expect(led[1] == 2 && led[2] == 2 && led[3] == 2, "led: %v", led)
	})
	for _, p := range first.Topics[0].Partitions {
		r.leads(r.broker(p.Leader), p.Partition)
	}
	r.do(r.broker(1), func(c *wire) {
		for _, p := range first.Topics[0].Partitions {
			to := c.to(r.broker(p.Leader))
			req := produceOf(batchOf(batch.Plain(), "a"))
			req.Topics[0].Partitions[0].Partition = p.Partition
			got := to.produced(req)
			c.expect(got.ErrorCode == 0, "partition %d at its leader: %+v", p.Partition, got)
			to.close()
			elsewhere := c.to(r.broker(p.Leader%3 + 1))
			got = elsewhere.produced(req)
			c.expect(got.ErrorCode == 6, "partition %d elsewhere: %+v", p.Partition, got)
			listed := elsewhere.endOf(p.Partition, -1)
			c.expect(listed.ErrorCode == 6, "its end elsewhere: %+v", listed)
			elsewhere.close()
		}
	})
}

func TestALeaderThatIsGoneIsNotNamed(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.broker(1), func(c *wire) { c.topic(wireTopic, 2) })
	v := r.partition(wireTopic, 0)
	gone, stays := r.broker(v.Owner), r.broker(3-v.Owner)
	r.kill(gone)
	r.until(time.Minute, "its epoch is fenced", func() (fenced bool) {
		r.state(func(s *metadata.State) { fenced = !s.Live(gone.id, v.OwnerEpoch) })
		return fenced
	})
	r.do(stays, func(c *wire) {
		c.must(c.h.Sleep(c.sc, time.Second))
		got := c.metadataOf(wireTopic)
		c.expect(len(got.Brokers) == 1 && got.ControllerID == stays.id, "brokers: %+v", got.Brokers)
		p := got.Topics[0].Partitions[0]
		if p.Leader != stays.id { // else it has been taken over
			c.expect(p.Leader == -1 && p.ErrorCode == 5 && slices.Equal(p.OfflineReplicas, []int32{gone.id}), "%+v", p)
		}
	})
}

// give moves a partition of wireTopic whose records are all committed, by a command and nothing else.
func (r *cluster) give(n int32, to *member) {
	r.t.Helper()
	v := r.partition(wireTopic, n)
	from := r.broker(v.Owner)
	var end int64
	r.do(from, func(c *wire) { end = c.endOf(n, -1).Offset })
	r.until(time.Minute, "all is committed", func() (done bool) {
		r.state(func(s *metadata.State) {
			st, _ := s.Stream(v.Stream)
			done = st.Ranges[len(st.Ranges)-1].Committed == end
		})
		return done
	})
	res := r.propose(from, &metadatapb.SealAndOpen{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, End: end, To: &to.id})
	require.Zero(r.t, res.GetRefusal(), res.GetDetail())
	r.leads(to, n)
}

func TestAPartitionGoesToAnotherBrokerAndComesBack(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.broker(1), func(c *wire) { c.topic(wireTopic, 1) })
	home := r.broker(r.partition(wireTopic, 0).Owner)
	away := r.broker(3 - home.id)
	r.leads(home, 0)
	r.do(home, func(c *wire) { c.values("a", "b") })
	for i, m := range []*member{away, home, away} {
		r.give(0, m)
		r.do(m, func(c *wire) {
			at := int64(2 + i)
			got := c.produced(produceOf(batchOf(batch.Plain(), "c")))
			c.expect(got.ErrorCode == 0 && got.BaseOffset == at, "at %d: %+v", at, got)
			c.expect(c.fetched(fetchOf(0)).HighWatermark == at+1, "all of it is there")
		})
		other := r.broker(3 - m.id)
		r.do(other, func(c *wire) {
			c.expect(c.produced(produceOf(batchOf(batch.Plain(), "x"))).ErrorCode == 6, "broker %d does not lead it", other.id)
		})
	}
}

func TestATopicOfManyOwnersIsDeletedAndItsNameIsFree(t *testing.T) {
	r := newCluster(t, 3)
	for range 3 {
		r.do(r.broker(2), func(c *wire) {
			c.topic(wireTopic, 6)
			c.values0(r)
			began := c.h.Now()
			c.expect(c.deleted() == 0, "deleted")
			c.expect(c.h.Now()-began < host.Time(time.Second), "it took %v", time.Duration(c.h.Now()-began))
		})
	}
}

// deleted deletes wireTopic.
func (c *wire) deleted() int16 {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.SetVersion(5)
	req.TopicNames, req.TimeoutMillis = []string{wireTopic}, 9000
	return ask[*kmsg.DeleteTopicsResponse](c, req).Topics[0].ErrorCode
}

func TestATopicWhoseOwnerIsDeadIsDeletedOnceThatIsFenced(t *testing.T) {
	r := newCluster(t, 3)
	r.do(r.broker(1), func(c *wire) { c.topic(wireTopic, 3) })
	gone := r.broker(r.partition(wireTopic, 1).Owner)
	r.kill(gone)
	r.do(r.broker(gone.id%3+1), func(c *wire) {
		began := c.h.Now()
		c.expect(c.deleted() == 0, "deleted")
		c.expect(c.h.Now()-began > host.Time(clusterLease)/2, "after %v", time.Duration(c.h.Now()-began))
		c.topic(wireTopic, 1)
	})
}

// TestABrokerThatCannotAskTheControllersRulesOutNoTopic: another broker may have created it a moment ago.
func TestABrokerThatCannotAskTheControllersRulesOutNoTopic(t *testing.T) {
	r := newCluster(t, 1)
	r.do(r.broker(1), func(c *wire) {
		c.expect(c.grown() == 3, "there is none")
		c.expect(c.deleted() == 3, "there is none")
		c.expect(c.metadataOf(wireTopic).Topics[0].ErrorCode == 3, "there is none")
	})
	r.w.Machine("c0").KillWith(sim.KeepUnsynced)
	r.do(r.broker(1), func(c *wire) {
		c.expect(c.grown() == 7, "there may be one")
		c.expect(c.deleted() == 7, "there may be one")
		c.expect(c.metadataOf(wireTopic).Topics[0].ErrorCode == 5, "there may be one")
	})
}

// TestABrokerWithoutALeaseRulesOutNoOffset: the next owner may have it, and a consumer would begin anew elsewhere.
func TestABrokerWithoutALeaseRulesOutNoOffset(t *testing.T) {
	r := newCluster(t, 1)
	r.do(r.broker(1), func(c *wire) {
		c.topic(wireTopic, 1)
		c.values0(r)
		c.expect(c.fetched(fetchOf(5)).ErrorCode == 1, "OFFSET_OUT_OF_RANGE")
	})
	r.w.Machine("c0").KillWith(sim.KeepUnsynced)
	require.NoError(t, r.w.RunUntil(r.w.Now()+host.Time(2*clusterLease)))
	r.do(r.broker(1), func(c *wire) { c.expect(c.fetched(fetchOf(5)).ErrorCode == 6, "NOT_LEADER_OR_FOLLOWER") })
}

func TestAnAdministratorMayAskAnyBroker(t *testing.T) {
	r := newCluster(t, 3)
	r.do(r.broker(1), func(c *wire) {
		for i := range 12 {
			grows, deletes := c.to(r.broker(int32(1+(i+1)%3))), c.to(r.broker(int32(1+(i+2)%3)))
			creates := c.to(r.broker(int32(1 + i%3)))
			creates.topic(wireTopic, 2)
			c.expect(grows.grown() == 0, "grown")
			c.expect(deletes.deleted() == 0, "deleted")
			for _, x := range []*wire{grows, deletes, creates} {
				x.close()
			}
		}
	})
}

// values0 appends to every partition of wireTopic.
func (c *wire) values0(r *cluster) {
	for _, p := range c.metadataOf(wireTopic).Topics[0].Partitions {
		to := c.to(r.broker(p.Leader))
		req := produceOf(batchOf(batch.Plain(), "a"))
		req.Topics[0].Partitions[0].Partition = p.Partition
		got := to.produced(req)
		for range 20 {
			if got.ErrorCode != 6 && got.ErrorCode != 3 { // not yet
				break
			}
			c.must(c.h.Sleep(c.sc, 50*time.Millisecond))
			got = to.produced(req)
		}
		c.expect(got.ErrorCode == 0, "partition %d: %+v", p.Partition, got)
		to.close()
	}
}

// TestATopicIsDeletedAlthoughTheFirstBrokerDoesNot: it is live, because it keeps its lease, and never serves.
func TestATopicIsDeletedAlthoughTheFirstBrokerDoesNot(t *testing.T) {
	r := newCluster(t, 2)
	var id [16]byte
	m := r.broker(1)
	r.do(m, func(c *wire) { id = c.topic(wireTopic, 4) })
	res := r.propose(m, &metadatapb.Register{Broker: 0, Nonce: id[:], Disk: id[:]})
	require.Zero(t, res.GetRefusal(), res.GetDetail())
	require.NoError(t, r.w.Do(m.m, func(host.Host, *host.Scope) error {
		m.client.StartSession(nil, 0, res.GetRegister().GetEpoch(), remote.Hooks{})
		return nil
	}))
	require.Zero(t, r.propose(m, &metadatapb.MarkDeleting{Id: id[:]}).GetRefusal())
	require.NoError(t, r.w.RunUntil(r.w.Now()+host.Time(10*time.Second)))
	r.state(func(s *metadata.State) {
		b, _ := s.Broker(0)
		require.True(t, b.Live)
		_, there := s.Topic(id)
		require.False(t, there)
	})
}
