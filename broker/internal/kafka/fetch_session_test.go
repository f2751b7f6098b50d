package kafka

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func sessionRequest(id, epoch int32, topic string, partitions int) *kmsg.FetchRequest {
	t := kmsg.FetchRequestTopic{Topic: topic}
	for i := range partitions {
		t.Partitions = append(t.Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(i)})
	}
	return &kmsg.FetchRequest{Version: 12, SessionID: id, SessionEpoch: epoch, Topics: []kmsg.FetchRequestTopic{t}}
}

func TestSessionCacheLimits(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		var c sessionCache
		c.init(h, func() int { return 2 }, 10)
		open := func(topic string, partitions int) *incrementalSession {
			use, code := c.begin(sessionRequest(0, 0, topic, partitions), access.Anonymous, "")
			assert.Zero(t, code)
			return use.session
		}
		add := func(s *incrementalSession, topic string, partitions int) Code {
			_, code := c.begin(sessionRequest(s.slot.id, s.epoch, topic, partitions), access.Anonymous, "")
			return code
		}
		assert.Nil(t, open("t", 11), "larger than the cache")
		assert.Nil(t, open(strings.Repeat("t", 250), 1))
		active := open("t", 4)
		assert.Nil(t, open("t", 7), "too many partitions")
		stale := open("t", 4)
		assert.Nil(t, open("t", 1), "too many sessions")

		_ = h.Sleep(sc, sessionEvictAfter+time.Second)
		active.epoch = math.MaxInt32
		assert.Zero(t, add(active, "t", 0))
		assert.EqualValues(t, 1, active.epoch, "the epoch wraps")
		third := open("t", 5)
		assert.Equal(t, codeFetchSessionIDNotFound, add(stale, "t", 0), "evicted")
		assert.Zero(t, add(third, "u", 1))
		assert.Equal(t, codeFetchSessionIDNotFound, add(third, "v", 1), "outgrew the cache")
		assert.Equal(t, 4, c.partitions)
		assert.Equal(t, codeFetchSessionIDNotFound, add(active, strings.Repeat("t", 250), 1))
		assert.Equal(t, []int{0, 0, 0}, []int{c.partitions, len(c.sessions), c.lru.Len()})
		return nil
	}))
}

// Two tenants in turn open as many sessions as they can. Each must leave a sixteenth, rounded down, of what the other
// does not hold (clientmem.TenantPart). So the first may have 30 of the 32 sessions and 1,500 of the 1,600 partitions.
func TestATenantLeavesFetchSessionsToOthers(t *testing.T) {
	const maxSessions, maxPartitions = 32, 1600
	cases := []struct {
		name                  string
		partitions            int // in each session
		wantFirst, wantSecond int // the sessions that each tenant can open
	}{
		// A sixteenth of the last two sessions rounds to zero, so the second tenant gets both.
		{name: "the sessions run out", partitions: 1, wantFirst: 30, wantSecond: 2},
		// In these two, the first tenant takes 1,500 partitions, and the second may have 94 of the last 100.
		{name: "the remaining partitions are too few for a session", partitions: 100, wantFirst: 15, wantSecond: 0},
		{name: "the remaining partitions are enough for a session", partitions: 60, wantFirst: 25, wantSecond: 1},
		// This session would fit in the cache, but not in a tenant's 1,500 partitions.
		{name: "one session needs the whole cache", partitions: maxPartitions, wantFirst: 0, wantSecond: 0},
	}
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		for _, tc := range cases {
			var c sessionCache
			c.init(h, func() int { return maxSessions }, maxPartitions)
			fill := func(n tenant.Namespace) (sessions int) {
				for c.open(sessionRequest(0, 0, "t", tc.partitions), "User:u", n) != nil {
					sessions++
				}
				return sessions
			}
			assert.Equal(t, tc.wantFirst, fill("ns.a."), "the first tenant, when %s", tc.name)
			assert.Equal(t, tc.wantSecond, fill("ns.b."), "the second tenant, when %s", tc.name)
		}
		return nil
	}))
}
