package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// Each case writes a record of 100 bytes every second for five seconds, under its limits.
func TestTheTrimOracleRefusesOneRecordTooMany(t *testing.T) {
	for name, x := range map[string]struct {
		ms, bytes, deleted int64
		replacedAfter      int // seconds
		allowed            int64
		brokerAhead        time.Duration
	}{
		"no limit": {-1, -1, 0, 0, 0, 0}, "DeleteRecords": {-1, -1, 2, 0, 2, 0}, "age": {2500, -1, 0, 0, 3, 0},
		"size": {-1, 250, 0, 0, 2, 0}, "replaced age": {2500, -1, 0, 3, 1, 0}, "replaced size": {-1, 250, 0, 2, 0, 0},
		"a clock is a second ahead": {2500, -1, 0, 0, 4, time.Second}, "a clock is behind": {2500, -1, 0, 0, 3, -time.Hour},
	} {
		c := NewCrowd(&Plan{Settings: Settings{Clients: []Client{{Role: RoleTrimmer}}}})
		c.w = sim.New(sim.Config{Seed: 1})
		c.trims.allowDeletion(0, x.deleted)
		c.w.Machine(nodeMachine).SetWall(x.brokerAhead)
		c.trims.retentionAcknowledged(c.trims.allowRetention(x.ms, x.bytes))
		for i := range 5 {
			op := check.Op{Kind: check.Produce, Outcome: check.OK, Partition: check.Partition{Topic: topicName},
				Offset: int64(i), Values: []check.Value{check.Value(i + 1)}}
			c.trims.built(&op, 100, c.w.Wall())
			c.trims.recorded(&op)
			require.NoError(t, c.w.RunUntil(c.w.Now().Add(time.Second)))
			if i+1 == x.replacedAfter {
				c.trims.retentionAcknowledged(c.trims.allowRetention(-1, -1))
			}
		}
		c.trims.observe(0, x.allowed)
		require.NoError(t, c.w.Err(), name)
		c.trims.observe(0, x.allowed+1)
		require.Equal(t, oracleTrim, oracleOf(c.w.Close()), name)
	}
}
