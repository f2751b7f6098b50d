package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
)

// madeLog is a log of batches, and where each begins; the last place is the log's end.
type madeLog struct {
	raw     []byte
	at      []int
	offsets []int64
}

func makeLog(counts []int, from check.Value) (l madeLog) {
	var w batch.Builder
	offset := int64(0)
	for _, n := range counts {
		l.at, l.offsets = append(l.at, len(l.raw)), append(l.offsets, offset)
		for range n {
			w.Add(batch.Record{Timestamp: offset, Value: appendToken(nil, from+check.Value(offset), 5)})
			offset++
		}
		l.raw, _ = w.Append(l.raw)
		batch.Batch(l.raw[l.at[len(l.at)-1]:]).SetBaseOffset(l.offsets[len(l.offsets)-1])
	}
	l.at, l.offsets = append(l.at, len(l.raw)), append(l.offsets, offset)
	return l
}

// TestWhatIsRememberedIsWhatIsThere reads parts of two logs that are alike and not the same, in any order: a reader
// that remembers says what one says that has never read anything.
func TestWhatIsRememberedIsWhatIsThere(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		counts := rapid.SliceOfN(rapid.IntRange(1, 4), 1, 12).Draw(t, "records of the batches")
		logs := []madeLog{makeLog(counts, 1), makeLog(counts, 1)}
		differ := rapid.IntRange(0, len(counts)).Draw(t, "the logs differ from batch")
		copy(logs[1].raw[logs[1].at[differ]:], makeLog(counts, 1000).raw[logs[1].at[differ]:])
		var remembers batchReader
		for range rapid.IntRange(1, 30).Draw(t, "reads") {
			l := logs[rapid.IntRange(0, 1).Draw(t, "log")]
			i := rapid.IntRange(0, len(counts)-1).Draw(t, "first batch")
			j := rapid.IntRange(i, len(counts)).Draw(t, "end")
			from := rapid.Int64Range(l.offsets[i], l.offsets[i+1]-1).Draw(t, "from")
			data := l.raw[l.at[i]:l.at[j]]
			var fresh batchReader
			want, err := fresh.read(check.Partition{}, data, from)
			require.NoError(t, err)
			got, err := remembers.read(check.Partition{}, data, from)
			require.NoError(t, err)
			require.Equal(t, max(from, l.offsets[j]), got.next(from))
			require.Len(t, got.records, int(max(0, l.offsets[j]-from)))
			for k := range got.records {
				require.Equal(t, want.records[k], got.records[k])
				require.Equal(t, want.origins[k].time, got.origins[k].time)
			}
		}
	})
}

func TestAReaderRefusesWhatAClientWould(t *testing.T) {
	l := makeLog([]int{2, 3}, 1)
	flipped := append([]byte(nil), l.raw...)
	flipped[len(flipped)-1] ^= 1
	swapped := append(append([]byte(nil), l.raw[l.at[1]:]...), l.raw[:l.at[1]]...)
	for name, data := range map[string][]byte{
		"a flipped bit":            flipped,
		"half a batch":             l.raw[:l.at[1]+70],
		"batches in another order": swapped,
	} {
		t.Run(name, func(t *testing.T) {
			var r batchReader
			_, err := r.read(check.Partition{}, l.raw, 0)
			require.NoError(t, err)
			_, err = r.read(check.Partition{}, data, 0)
			require.Error(t, err)
			s, err := r.read(check.Partition{}, l.raw, 0)
			require.NoError(t, err)
			require.Len(t, s.records, 5)
		})
	}
}
