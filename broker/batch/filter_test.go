package batch_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
)

func filterSample(t testing.TB, codec batch.Codec) batch.Batch {
	b, err := batch.Build(batch.Options{Codec: codec, ProducerID: 7, ProducerEpoch: 2, BaseSequence: 40},
		batch.Record{Timestamp: 30, Key: []byte("a"), Value: []byte("1")},
		batch.Record{Timestamp: 10, Key: []byte("b"), Headers: []batch.Header{{Key: "h", Value: []byte("x")}}},
		batch.Record{Timestamp: 20, Key: []byte("c"), Value: []byte("3")})
	require.NoError(t, err)
	b.SetBaseOffset(100)
	b.SetLeaderEpoch(5)
	return b
}

func TestRetainKeepsOffsetsAndProducerFields(t *testing.T) {
	identity := func(b batch.Batch) []int64 {
		return []int64{b.BaseOffset(), b.NextOffset(), int64(b.LeaderEpoch()), b.ProducerID(), int64(b.ProducerEpoch()),
			int64(b.BaseSequence()), int64(b.LastSequence())}
	}
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		for _, appendTime := range []bool{false, true} {
			in, f := filterSample(t, codec), batch.NewFilter(1<<20)
			want := batch.KeyedRecord{Offset: 101, Timestamp: 10, Key: []byte("b"), NullValue: true}
			if appendTime {
				want.Timestamp = 99
				in.SetLogAppendTime(want.Timestamp)
			}
			require.NoError(t, f.Open(in))
			out, err := f.Retain(func(r batch.KeyedRecord) bool { return r.Offset == 101 })
			require.NoError(t, err)
			out = bytes.Clone(out)
			require.Equal(t, identity(in), identity(out))
			require.Equal(t, in.Attributes(), out.Attributes())
			require.Equal(t, want.Timestamp, out.MaxTimestamp())
			require.NoError(t, f.Open(out))
			got := slices.Collect(f.Records)
			require.Len(t, got, 1)
			require.EqualExportedValues(t, want, got[0])

			empty, err := f.Retain(func(batch.KeyedRecord) bool { return false })
			require.NoError(t, err)
			require.Len(t, empty, batch.HeaderSize)
			require.Equal(t, identity(in), identity(empty))
			require.Equal(t, batch.None, empty.Codec())
			require.Equal(t, empty.ComputeCRC(), empty.CRC())
		}
	}
}

func TestARecordThatLosesItsValueKeepsTheRest(t *testing.T) {
	headers := []batch.Header{{Key: "h", Value: []byte("x")}}
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		build := func(value []byte) batch.Batch {
			b, err := batch.Build(batch.Options{Codec: codec, ProducerID: -1},
				batch.Record{Timestamp: 30, Key: []byte("a"), Value: []byte("1")},
				batch.Record{Timestamp: 10, Key: []byte("b"), Value: value, Headers: headers})
			require.NoError(t, err)
			return b
		}
		f := batch.NewFilter(1 << 20)
		require.NoError(t, f.Open(build(nil)))
		var want []string
		for r := range f.Records {
			want = append(want, fmt.Sprint(r))
		}

		require.NoError(t, f.Open(build(make([]byte, 1000))))
		out, err := f.Rewrite(func(r batch.KeyedRecord) batch.Fate {
			if key, value := r.FirstHeader(); string(key) == "h" && string(value) == "x" {
				return batch.DropValue
			}
			return batch.Keep
		})
		require.NoError(t, err)
		require.Equal(t, out.ComputeCRC(), out.CRC())
		require.NoError(t, f.Open(bytes.Clone(out)))
		var got []string
		for r := range f.Records {
			got = append(got, fmt.Sprint(r))
		}
		require.Equal(t, want, got)
	}
}

func FuzzFilter(f *testing.F) {
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		f.Add([]byte(filterSample(f, codec)))
	}
	filter := batch.NewFilter(1 << 20)
	f.Fuzz(func(t *testing.T, p []byte) {
		b, err := batch.Parse(p)
		if err != nil || filter.Open(b) != nil {
			return
		}
		var want, got []int64
		out, err := filter.Retain(func(r batch.KeyedRecord) bool {
			if r.Offset%2 == 0 {
				want = append(want, r.Offset)
			}
			return r.Offset%2 == 0
		})
		require.NoError(t, err)
		require.NoError(t, filter.Open(bytes.Clone(out)))
		for r := range filter.Records {
			got = append(got, r.Offset)
		}
		require.Equal(t, want, got)
	})
}
