package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/testtier"
)

func TestPackingChangesNoDecisionAndNoSnapshot(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		plain, packing := empty(t), empty(t)
		number := func(name string, most int64) int64 { return rapid.Int64Range(0, most).Draw(r, name) }
		clock := func() Clock { return Clock{number("wall", 9), number("steady", 9)} }
		plainShadow, packingShadow := plain.Shadow(), packing.Shadow()
		var pending []batch.Batch // that the shadows have not seen
		send := func(b batch.Batch) {
			granted := permit(plain, number("ordinal", 3))
			want, wantErr := plain.AppendPermitted(slices.Clone(b), granted)
			got, err := packing.AppendPermitted(b, granted)
			require.Equal(r, wantErr, err)
			require.Equal(r, want, got)
			if now := clock(); err == nil && !got.Duplicate {
				plain.StampNewest(now)
				packing.StampNewest(now)
				pending = append(pending, b)
			}
		}
		id := func() int64 { return number("id", 4) << 40 }
		write := func(*rapid.T) {
			send(from(t, id(), int16(number("epoch", 1)), int32(number("sequence", 6)), 1, number("time", 9)))
		}
		r.Repeat(map[string]func(*rapid.T){
			"transact": func(*rapid.T) { send(txnBatch(r, id(), int16(number("epoch", 1)), int32(number("sequence", 1)))) },
			"end": func(*rapid.T) {
				send(marker(r, plain, Marker{
					ProducerID: id(), ProducerEpoch: int16(number("epoch", 1)), Commit: number("commit", 1) == 1,
					CoordinatorEpoch: int32(number("coordinator", 2)), Ordinal: number("ordinal", 3),
				}))
			},
			"upload": func(*rapid.T) {
				count := number("batches", int64(len(pending)))
				for _, b := range pending[:count] {
					plainShadow.Apply(b.BaseOffset(), 1, b)
					packingShadow.Apply(b.BaseOffset(), 1, b)
				}
				pending = pending[count:]
			},
			"write": write, "write more": write, "write again": write, "pack": func(*rapid.T) { packing.PackProducers() },
			"stamp": func(*rapid.T) {
				now := clock()
				plain.State().Stamp(now)
				packing.State().Stamp(now)
			},
			"expire": func(*rapid.T) {
				e := Expiry{IdleSince: clock()}
				_, want := plain.Expire(e)
				_, got := packing.Expire(e)
				require.Equal(r, want, got)
			},
			"": func(*rapid.T) {
				require.Equal(r, plain.State().Snapshot(), packing.State().Snapshot())
				require.Equal(r, plainShadow.Snapshot(), packingShadow.Snapshot())
				require.Equal(r, plain.State().LastMarkers(), packing.State().LastMarkers())
				require.Equal(r, plain.State().Producers(), packing.State().Producers())
				require.Equal(r, plain.State().ProducerCount(), packing.State().ProducerCount())
			},
		})
	})
}

// A job with 120 subtasks takes a new transactional id for each at every minute's checkpoint.
func TestADayOfEndedTransactionsCostsNoMoreThanIdempotentProducers(t *testing.T) {
	const day, wall = 86_400_000, 1_800_000_000_000
	count := 120 * 1440 / testtier.Stride(10)
	apartMs := int64(day / count)
	idempotent, transactional := empty(t), empty(t)
	most := int64(0)
	for n := range int64(count) {
		id, now := 100_000+n, Clock{wall + n*apartMs, n * apartMs}
		appendTo(t, idempotent, from(t, id, 0, 0, 2, now.Wall))
		idempotent.StampNewest(now)
		data, err := batch.Build(batch.Options{ProducerID: id, Transactional: true}, batch.Record{Timestamp: now.Wall})
		require.NoError(t, err)
		_, err = transactional.AppendPermitted(data, permit(transactional, 1))
		require.NoError(t, err)
		commit, err := transactional.MarkerBatch(Marker{ProducerID: id, Commit: true, Ordinal: 1}, now.Wall)
		require.NoError(t, err)
		transactional.Durable(appendTo(t, transactional, commit).End)
		transactional.StampNewest(now)
		for _, l := range []*Log{idempotent, transactional} {
			if l.PackingIsDue() {
				l.PackProducers()
			}
		}
		most = max(most, transactional.State().ProducerMemory())
	}
	require.LessOrEqual(t, transactional.State().ProducerMemory(), idempotent.State().ProducerMemory())
	require.LessOrEqual(t, most/int64(count), int64(32), "bytes for each producer")
	require.Len(t, transactional.State().LastMarkers(), count)
	transactional.Expire(Expiry{IdleSince: Clock{2 * wall, day}})
	require.Zero(t, transactional.State().ProducerMemory())
}
