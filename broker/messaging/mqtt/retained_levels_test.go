package mqtt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/btree"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
)

// topicStore is a retainedStore with topics but no messages.
type topicStore struct{ retainedStore }

func newTopicStore(pool *clientmem.Pool) *topicStore {
	s := &topicStore{}
	s.byTopic = btree.NewG(32, func(a, b retainedEntry) bool { return a.topic < b.topic })
	s.levels = levelIndexes{topics: s.byTopic, memory: pool.Share(clientmem.Subscriptions, 0)}
	return s
}

func (s *topicStore) toggle(topic string) {
	if _, found := s.byTopic.Delete(retainedEntry{topic: topic}); found {
		s.levels.remove(topic)
		return
	}
	s.byTopic.ReplaceOrInsert(retainedEntry{topic: topic})
	s.levels.insert(topic)
}

func (s *topicStore) scan(filter string) (matches []string, steps int) {
	for scan := (mqttsession.Scan{Filter: filter, Below: 1}); steps == 0 || scan.After != ""; steps++ {
		var offset int64
		offset, scan.After = s.step(&scan)
		if offset >= 0 {
			matches = append(matches, scan.After)
		}
	}
	return matches, steps
}

func TestLevelIndexesSkipNoMatch(t *testing.T) {
	name := func(levels ...string) *rapid.Generator[string] {
		return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(levels), 1, 3), func(l []string) string {
			return strings.Join(l, "/")
		})
	}
	topics := name("", "a", "a!", "b", "$").Filter(mqttproto.ValidTopic)
	filters := name("+", "", "a", "a!", "b", "#").Filter(mqttproto.ValidFilter)
	rapid.Check(t, func(t *rapid.T) {
		pool := clientmem.NewPool(0)
		s := newTopicStore(pool)
		for range 100 {
			topic, filter := topics.Draw(t, "topic"), filters.Draw(t, "filter")
			s.toggle(topic)
			s.levels.build(levelTerms(filter), topic, rapid.IntRange(1, 8).Draw(t, "limit"))
			var want []string
			s.byTopic.Ascend(func(e retainedEntry) bool {
				if mqttproto.Matches(filter, e.topic) {
					want = append(want, e.topic)
				}
				return true
			})
			got, _ := s.scan(filter)
			require.Equal(t, want, got)
		}
		for s.byTopic.Len() > 0 {
			e, _ := s.byTopic.Min()
			s.toggle(e.topic)
		}
		require.Zero(t, pool.Used())
	})
}

func TestAScanDoesNotVisitEveryNameAtAPlus(t *testing.T) {
	const poolBytes = 8 << 20
	for filter, want := range map[string]int{"site/+/d7/up": 1, "+/+/d7/#": 1, "site/+/+/down": 0, "site/+": 0} {
		pool := clientmem.NewPool(poolBytes)
		s := newTopicStore(pool)
		for i := range 5000 {
			s.toggle(fmt.Sprintf("site/s%d/d%d/up", i, i))
		}
		s.scan(filter)
		matches, steps := s.scan(filter)
		require.Len(t, matches, want, filter)
		require.Equal(t, want+1, steps, filter)

		pool.Share(clientmem.Subscriptions, 0).Add(poolBytes)
		s.levels.shed()
		matches, _ = s.scan(filter)
		require.Len(t, matches, want, filter)
		require.EqualValues(t, poolBytes, pool.Used(), "a full pool has no index")
	}
}
