package remoting

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

func TestTheFormsOfPositionsAreGoldenAndDistinct(t *testing.T) {
	require.Equal(t, int64(0x3000_0070_0000_0005), numbering{partition: 3, stream: 7}.of(5))
	rapid.Check(t, func(t *rapid.T) {
		n := numbering{
			partition: rapid.Int32Range(0, metadata.MaxPartitions).Draw(t, "partition"),
			stream:    rapid.Uint64Max(2<<streamBits).Draw(t, "stream"),
		}
		offset := rapid.Int64Range(0, 1<<offsetBits-1).Draw(t, "offset")
		if at, marked := unpackStream(n.of(offset)); marked {
			require.Equal(t, streamPosition{n.stream, offset}, at)
		} else {
			require.Equal(t, position{partition: n.partition, offset: offset}, unpack(n.of(offset)))
		}
	})
}

func TestPendingRetriesHoldCommitsWithinTheirMemory(t *testing.T) {
	const poolBytes, end = 8 * pendingBytes, 30
	rapid.Check(t, func(t *rapid.T) {
		pool, p := clientmem.NewPool(poolBytes), emptyRetries()
		q, owed := queueName{group: "g"}, map[int64]bool{}
		for _, offset := range rapid.SliceOfN(rapid.Int64Range(0, end-1), 40, 40).Draw(t, "offsets") {
			r := &retry{queue: q, offset: offset, pulled: true, memory: pool.Share(clientmem.Subscriptions, 0)}
			p.begin(r, 0)
			p.failed(r)
			owed[offset] = true
			if rapid.Bool().Draw(t, "repeated") {
				r = p.next(q)
				p.stored(r)
				delete(owed, r.offset)
			}
			for below := range p.limit(q, end, 0) {
				require.False(t, owed[below])
			}
			require.LessOrEqual(t, pool.Used(), int64(poolBytes+pendingBytes))
		}
		if rapid.Bool().Draw(t, "abandoned") {
			p.limit(queueName{group: "other"}, 0, host.Time(0).Add(2*pendingIdleMax))
		} else {
			for r := p.next(q); r != nil; r = p.next(q) {
				p.stored(r)
			}
			p.reread(q, p.limit(q, end, 0))
		}
		require.EqualValues(t, end, p.limit(q, end, 0))
		require.Zero(t, pool.Used())
	})
}
