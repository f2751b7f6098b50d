package broker_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/controller/remote"
)

// keyedNow writes a record with the key "k" and the current time to a partition.
func (c *wire) keyedNow(topic string, partition int32, value []byte) {
	b, err := batch.Build(batch.Plain(), batch.Record{Key: []byte("k"), Value: value, Timestamp: c.h.Wall().UnixMilli()})
	c.must(err)
	req := produceOf(b)
	req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition = topic, partition
	assert.Zero(c.t, c.produced(req).ErrorCode)
}

func TestPeriodicTasksVisitNoIdlePartition(t *testing.T) {
	visitsBeside := func(idle int32) (visits uint64) {
		r := newWorld(t)
		r.do(func(c *wire) {
			c.topic(wireTopic, 1, "retention.ms", "3600000")
			for i, policy := range []string{"delete", "compact", "compact,delete"} {
				name := fmt.Sprint("idle", i)
				c.topic(name, idle, "cleanup.policy", policy, "retention.ms", "3600000", "retention.bytes", "1000000")
				for p := range idle / 2 {
					c.keyedNow(name, p, []byte("v"))
				}
			}
			c.idle(time.Minute)
			before := r.node.Broker().PartitionVisits()
			c.idle(time.Minute)
			assert.Equal(t, before, r.node.Broker().PartitionVisits())
			c.keyedNow(wireTopic, 0, []byte("v"))
			c.idle(time.Minute)
			visits = r.node.Broker().PartitionVisits() - before
		})
		return visits
	}
	assert.EqualValues(t, 2, visitsBeside(4), "one to scan the new record, and one to schedule its expiry")
	assert.EqualValues(t, 2, visitsBeside(40))
}

func TestAnIdlePartitionIsCompactedOnTime(t *testing.T) {
	for _, setting := range []string{"segment.ms", "max.compaction.lag.ms"} {
		r := newWorld(t)
		r.do(func(c *wire) {
			compactions := &r.node.Broker().Counters().Compactions
			c.topic(wireTopic, 1, "cleanup.policy", "compact", setting, "120000", "delete.retention.ms", "120000")
			c.keyedNow(wireTopic, 0, []byte("v"))
			c.keyedNow(wireTopic, 0, nil)
			last, err := batch.Build(batch.Plain(), batch.Record{Key: []byte("last"), Timestamp: c.h.Wall().UnixMilli()})
			c.must(err)
			assert.Zero(t, c.produced(produceOf(last)).ErrorCode)
			c.idle(100 * time.Second)
			assert.Zero(t, compactions.Load(), setting)
			c.idle(time.Minute)
			assert.EqualValues(t, 1, compactions.Load(), setting)
			c.idle(2 * time.Minute)
			assert.EqualValues(t, 2, compactions.Load(), "the tombstone has expired")
		})
	}
}

func TestAPartitionIsIdleAgainAfterAFailedTrim(t *testing.T) {
	for name, tc := range map[string]struct {
		err          error
		reconfigured bool
		logStart     int
	}{
		"it was never proposed":     {metadata.ErrNoLeader, false, 0},
		"its outcome is unknown":    {remote.ErrUnknown, false, 2},
		"and its settings outdated": {remote.ErrUnknown, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := clusterWithTopic(t, 1)
			m := r.owner()
			var lost *metadatapb.TrimStreams
			m.onPropose = func(cmd *metadatapb.Command) error {
				if cmd.GetTrimStreams() == nil {
					return nil
				}
				lost = cmd.GetTrimStreams()
				return tc.err
			}
			r.do(m, func(c *wire) {
				c.values("a", "b", "c")
				assert.Equal(t, [2]int64{7, -1}, c.deleteTo(wireTopic, 2), "REQUEST_TIMED_OUT")
				c.idle(retentionPass)
				if tc.reconfigured {
					c.setConfig("retention.bytes", "1000000")
				}
				m.onPropose = nil
				c.idle(2 * retentionPass)
				before := m.b.PartitionVisits()
				c.idle(time.Minute)
				assert.Equal(t, before, m.b.PartitionVisits())
				assert.EqualValues(t, tc.logStart, c.fetched(fetchOf(2)).LogStartOffset)
			})
			if errors.Is(tc.err, remote.ErrUnknown) {
				r.propose(m, lost)
			}
			assert.EqualValues(t, tc.logStart, r.partition(wireTopic, 0).LogStart, "a late copy changes nothing")
		})
	}
}
