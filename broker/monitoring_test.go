package broker_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
)

func (c *wire) offsetsTopicAt(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	return ask[*kmsg.ListOffsetsResponse](c, &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: offsets, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}},
	}}).Topics[0].Partitions[0]
}

func offsetsFetch(from int64, wait time.Duration) *kmsg.FetchRequest {
	req := fetchWaiting(from, wait)
	req.Topics[0].Topic = offsets
	return req
}

// commitsIn returns the committed offsets in a response, -1 for a tombstone, and the offset after its last record.
func (c *wire) commitsIn(p kmsg.FetchResponseTopicPartition) (commits []int64, next int64) {
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &p, kgo.DefaultDecompressor(), nil)
	c.Must(got.Err)
	for _, r := range got.Records {
		value := kmsg.OffsetCommitValue{Offset: -1}
		if r.Key[1] == 1 && r.Value != nil {
			c.Must(value.ReadFrom(r.Value))
		}
		if r.Key[1] == 1 {
			commits = append(commits, value.Offset)
		}
	}
	return commits, next
}

func TestTheOffsetsTopicIsTailedAndOutlivesARestart(t *testing.T) {
	w := newWorld(t)
	var position int64
	w.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.CreateTopic(offsets, 1)
		assert.Zero(t, c.offsetsTopicAt(-1).Offset)
		tail, began := c.another(), c.Host.Now()
		tail.Send(offsetsFetch(0, time.Minute))
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		assert.Zero(t, c.Commit(commitOf(8, "team", "", -1, 5, "")))
		resp, err := tail.Receive()
		c.Must(err)
		commits, _ := c.commitsIn(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0])
		assert.Equal(t, []int64{5}, commits)
		assert.Less(t, c.Host.Now().Sub(began), 2*time.Second, "the commit ends the long poll")
		assert.Zero(t, c.Commit(commitOf(8, "team", "", -1, 6, "")))
		commits, position = c.commitsIn(c.Fetch(offsetsFetch(0, 0)))
		assert.Equal(t, []int64{5, 6}, commits)
		assert.Equal(t, position, c.offsetsTopicAt(-1).Offset)
		assert.EqualValues(t, 1, c.Fetch(offsetsFetch(position+1, 0)).ErrorCode)
		produce := produceOf(batchOf(batch.Plain(), "a"))
		produce.Topics[0].Topic = offsets
		assert.EqualValues(t, 17, c.Produce(produce).ErrorCode)
		c.Must(c.Host.Sleep(c.Scope, time.Minute)) // for a checkpoint and a trim
	})
	w.keepNoDeletedTopics()
	w.do(func(c *wire) {
		assert.Zero(t, c.offsetsTopicAt(-2).Offset)
		end := ask[*kmsg.OffsetForLeaderEpochResponse](c, &kmsg.OffsetForLeaderEpochRequest{Version: 3,
			Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: offsets,
				Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}},
		}).Topics[0].Partitions[0]
		assert.GreaterOrEqual(t, end.EndOffset, position, "the consumer finds no truncation")
		for _, from := range []int64{0, position} {
			commits, next := c.commitsIn(c.Fetch(offsetsFetch(from, 0)))
			assert.Equal(t, []int64{6}, commits)
			assert.Equal(t, next, c.offsetsTopicAt(-1).Offset)
		}
		position = c.offsetsTopicAt(-1).Offset
		c.delete(wireTopic)
		commits, _ := c.commitsIn(c.Fetch(offsetsFetch(position, time.Second)))
		assert.Equal(t, []int64{-1}, commits)
	})
}

func TestAFetchThatRepeatsAnOffsetsPartitionReadsItOnce(t *testing.T) {
	newWorld(t).do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.CreateTopic(offsets, 1)
		assert.Zero(t, c.Commit(commitOf(8, "team", "", -1, 5, "")))
		req := offsetsFetch(0, 0)
		req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 3)
		var all []int64
		for _, p := range c.fetch(req).Topics[0].Partitions {
			commits, _ := c.commitsIn(p)
			all = append(all, commits...)
		}
		assert.Equal(t, []int64{5}, all)
	})
}

func TestATrickleOfCommitsCostsOnlyTheOverheadOfItsObjects(t *testing.T) {
	const uploads, more = 10, 20
	w := newWorld(t)
	w.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.CreateTopic(offsets, 1)
		req := commitOf(8, "team", "", -1, 5, "")
		perUpload := func(commits int) int {
			before := w.node.Broker().Engine().Stats().PutBytes
			for range uploads {
				for range commits {
					assert.Zero(t, c.Commit(req))
				}
				c.Idle(11 * time.Second)
			}
			return int(w.node.Broker().Engine().Stats().PutBytes-before) / uploads
		}
		perUpload(1) // the partition's first state
		one := perUpload(1)
		each := (perUpload(1+more) - one) / more
		t.Logf("a request of %d bytes uploads %d, and each object %d", len(req.AppendTo(nil)), each, one-each)
		assert.Less(t, each, 128)
		assert.Less(t, one-each, 768)
	})
}

// replicated creates a topic with min.insync.replicas=2, and returns the replication factor of the response.
func (c *wire) replicated(name string, factor int16) int16 {
	got := ask[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 5000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 4, ReplicationFactor: factor,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}}}},
	}).Topics[0]
	assert.Zero(c.T, got.ErrorCode)
	return got.ReplicationFactor
}

// healthyReplicas requires of each partition what Kafka's tools do, and returns the replica lists.
func (c *wire) healthyReplicas(name string, factor, distinct int) (lists [][]int32) {
	described := ask[*kmsg.DescribeTopicPartitionsResponse](c, &kmsg.DescribeTopicPartitionsRequest{
		Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}, ResponsePartitionLimit: 100,
	}).Topics[0].Partitions
	for i, p := range c.MetadataOf(name).Topics[0].Partitions {
		assert.Len(c.T, p.Replicas, factor)
		assert.Len(c.T, slices.Compact(slices.Sorted(slices.Values(p.Replicas))), distinct)
		assert.Equal(c.T, p.Leader, p.Replicas[0])
		for _, same := range [][]int32{p.ISR, described[i].Replicas, described[i].ISR} {
			assert.Equal(c.T, p.Replicas, same)
		}
		assert.Empty(c.T, p.OfflineReplicas)
		lists = append(lists, p.Replicas)
	}
	return lists
}

func TestAStandaloneServerReportsTheReplicationFactor(t *testing.T) {
	w := newWorld(t)
	w.do(func(c *wire) {
		assert.EqualValues(t, 4, c.replicated("four", 4))
		assert.EqualValues(t, 3, c.replicated("default", -1))
	})
	w.kill()
	w.do(func(c *wire) {
		c.healthyReplicas("four", 4, 1)
		c.healthyReplicas("default", 3, 1)
	})
}

func TestReplicasAreReportedReassignedAndReplaced(t *testing.T) {
	r := newCluster(t, 4)
	r.do(r.Broker(1), func(c *wire) {
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		assert.EqualValues(t, 2, c.replicated(wireTopic, 2))
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		lists := c.healthyReplicas(wireTopic, 2, 2)
		assert.Equal(t, lists, c.to(r.Broker(2)).healthyReplicas(wireTopic, 2, 2))
		follower := c.to(r.Broker(lists[0][1]))
		assert.EqualValues(t, 6, follower.Fetch(fetchOf(0)).ErrorCode)
		dir := ask[*kmsg.DescribeLogDirsResponse](follower, &kmsg.DescribeLogDirsRequest{Version: 4,
			Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: wireTopic, Partitions: []int32{0}}}}).Dirs[0]
		assert.Len(t, dir.Topics, 1)
		for n := range int32(4) {
			code, text := c.reassigned(1, wireTopic, n, []int32{2, 4, 1})
			assert.Zero(t, code, text)
		}
		c.Must(c.Host.Sleep(c.Scope, 2*time.Second))
		assert.Empty(t, c.reassignments(true))
		assert.Equal(t, slices.Repeat([][]int32{{2, 4, 1}}, 4), c.healthyReplicas(wireTopic, 3, 3))
	})
	for _, step := range []struct {
		gone int32
		want []int32
	}{{4, []int32{2, 1, 3}}, {3, []int32{2, 1, 2}}} {
		wal := r.WALOf(r.Broker(step.gone))
		r.Kill(r.Broker(step.gone))
		r.orphaned(wal.ID)
		r.do(r.Broker(1), func(c *wire) {
			c.Must(c.Host.Sleep(c.Scope, time.Second))
			assert.Equal(t, step.want, c.MetadataOf(wireTopic).Topics[0].Partitions[0].ISR)
		})
	}
}

func TestDelegationTokensAreListedAndRefused(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		versions := ask[*kmsg.ApiVersionsResponse](admin, &kmsg.ApiVersionsRequest{})
		assert.Regexp(t, `v(3\.9|4\.)`, kversion.FromApiVersionsResponse(versions).VersionGuess())
		alice := admin.as("alice")
		for key := kmsg.CreateDelegationToken; key <= kmsg.DescribeDelegationToken; key++ {
			req := key.Request()
			req.SetVersion(req.MaxVersion())
			assert.Equal(t, []int{61}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, req)), key.Name())
		}
		assert.EqualValues(t, 65, ask[*kmsg.CreateDelegationTokenResponse](alice, &kmsg.CreateDelegationTokenRequest{
			Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("bob"),
		}).ErrorCode)
		admin.CoordinatorFrom("team")
		assert.EqualValues(t, topicDenied, alice.Fetch(offsetsFetch(0, 0)).ErrorCode)
	})
}
