package remoting

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
)

func emptyRetries() *pendingRetries {
	return &pendingRetries{groups: map[string][]*retry{}, lists: map[queueName]storedList{}}
}

func TestAListOfRetriesIsGolden(t *testing.T) {
	require.Equal(t, "5/-1/0,12/3/16,9+", formatRetries([]*retry{
		{offset: 12, level: 3, limit: 16}, {offset: 9, state: retryOverflowed}, {offset: 5, level: -7, limit: -1},
	}))
}

func TestAnotherBrokerHoldsBackEveryFailedRetry(t *testing.T) {
	const end, metadataBytesMax = math.MaxInt64 - 1, 4096 - 300 // the rest is the mark and a lock's owner
	rapid.Check(t, func(t *rapid.T) {
		memory := clientmem.NewPool(1<<20).Share(clientmem.Subscriptions, 0)
		first, second, q := emptyRetries(), emptyRetries(), queueName{group: "g"}
		count := rapid.IntRange(1, 2*listedMax).Draw(t, "count")
		owed := map[int64]bool{}
		for _, offset := range rapid.SliceOfN(rapid.Int64Range(end-1000, end-1), count, count).Draw(t, "offsets") {
			r := &retry{queue: q, offset: offset, level: math.MaxInt64, limit: math.MaxInt64, pulled: true, memory: memory}
			first.begin(r, 0)
			first.failed(r)
			owed[offset] = true
		}
		list := first.listChange(q, forward.Partition{}).To
		require.Less(t, len(list), metadataBytesMax)
		second.adopt(q, list, memory, 0)
		change := second.listChange(q, forward.Partition{})
		require.Equal(t, list, change.From)
		require.Equal(t, list, change.To)
		for r := second.next(q); r != nil; r = second.next(q) {
			require.True(t, owed[r.offset])
			second.stored(r)
			delete(owed, r.offset)
		}
		limit := second.limit(q, end, 0)
		for offset := range owed {
			require.GreaterOrEqual(t, offset, limit)
		}
		second.reread(q, limit)
		require.Empty(t, second.listChange(q, forward.Partition{}).To)
	})
}

func FuzzListOfRetries(f *testing.F) {
	f.Add("5/-1/0,12/3/16,9+")
	f.Add("-1/0/0,+,1/2,x")
	f.Fuzz(func(t *testing.T, text string) {
		list := formatRetries(parseRetries(text))
		require.Equal(t, list, formatRetries(parseRetries(list)))
	})
}
