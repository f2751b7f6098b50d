package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestACorrectedClockDelaysNeitherRetentionNorTheExpiryOfProducers(t *testing.T) {
	for name, moved := range map[string]bool{"the same leader": false, "a new leader": true} {
		t.Run(name, func(t *testing.T) {
			r := expiringCluster(t, 0)
			owner := r.owner()
			wrong := owner.m
			wrong.SetWall(24 * time.Hour)
			r.do(owner, func(c *wire) {
				c.idle(5 * time.Second) // the step has ended the lease
				c.setConfig("message.timestamp.type", "LogAppendTime")
				c.setConfig("retention.ms", "60000")
				c.passingProducers(0, 1)
				c.idle(20 * time.Second)
			})
			wrong.SetWall(0)
			remaining := 40 * time.Second
			if moved {
				owner = r.other(owner)
				r.moveTo(owner)
				remaining = time.Minute
			}
			r.do(owner, func(c *wire) {
				c.idle(remaining - 3*time.Second)
				assert.Zero(t, c.offsetAt(-2))
				assert.Zero(t, owner.b.Counters().ProducersExpired.Load())
				c.idle(2 * retentionPass)
				assert.Equal(t, 1, c.offsetAt(-2))
				assert.EqualValues(t, 1, owner.b.Counters().ProducersExpired.Load())
			})
		})
	}
}

func TestACorrectedClockDoesNotKeepRecordsWithoutTimestamps(t *testing.T) {
	r := newWorld(t)
	r.m.SetWall(24 * time.Hour)
	r.do(func(c *wire) {
		c.topic(wireTopic, 1, "retention.ms", "60000")
		assert.Zero(t, c.produceStamped(-1))
		c.idle(20 * time.Second)
		r.m.SetWall(0)
		c.idle(37 * time.Second)
		assert.Zero(t, c.offsetAt(-2))
		c.idle(2 * retentionPass)
		assert.Equal(t, 1, c.offsetAt(-2))
	})
}

func TestACorrectedClockDelaysNeitherRetentionNorCompaction(t *testing.T) {
	tests := map[string]struct {
		settings []string
		left     int
	}{
		"retention": {[]string{"retention.ms", "60000"}, 0},
		"compaction": {
			[]string{"cleanup.policy", "compact", "min.compaction.lag.ms", "60000", "max.compaction.lag.ms", "60000"}, 1,
		},
		"compaction with LogAppendTime": {[]string{
			"cleanup.policy", "compact", "min.compaction.lag.ms", "60000", "max.compaction.lag.ms", "60000",
			"message.timestamp.type", "LogAppendTime",
		}, 1},
		"retention of a timestamp that the topic allows": {
			[]string{"retention.ms", "60000", "message.timestamp.after.max.ms", "90000000"}, 2,
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := newWorld(t)
			r.m.SetWall(24 * time.Hour)
			r.do(func(c *wire) {
				c.topic(wireTopic, 1, test.settings...)
				ahead := c.h.Wall().Add(24 * time.Hour).UnixMilli()
				assert.Zero(t, c.produceStamped(ahead))
				r.m.SetWall(0)
				assert.Zero(t, c.produceStamped(c.h.Wall().UnixMilli()))
				c.idle(55 * time.Second)
				assert.Equal(t, 2, c.recordsLeft())
				c.idle(time.Minute)
				assert.Equal(t, test.left, c.recordsLeft())
			})
		})
	}
}

func (c *wire) recordsLeft() int {
	return len(recordsOf(c.fetched(fetchOf(int64(c.offsetAt(-2)))).RecordBatches))
}
