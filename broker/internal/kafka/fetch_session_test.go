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
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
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

func TestATenantLeavesFetchSessionsToOthers(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		for partitions, want := range map[int][2]int{1: {30, 2}, 100: {15, 0}, 60: {25, 1}, 1600: {}} {
			var c sessionCache
			c.init(h, func() int { return 32 }, 1600)
			fill := func(n tenant.Namespace) (sessions int) {
				for c.open(sessionRequest(0, 0, "t", partitions), "User:u", n) != nil {
					sessions++
				}
				return sessions
			}
			assert.Equal(t, want, [2]int{fill("ns.a."), fill("ns.b.")}, "of %d partitions", partitions)
		}
		return nil
	}))
}
