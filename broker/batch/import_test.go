package batch

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// sparseSource returns a transactional batch at offset 100, with a record after each run of skipped offsets.
func sparseSource(t require.TestingT, codec Codec, skips ...int32) Batch {
	var w Builder
	w.Start(Options{Codec: codec, ProducerID: 3, ProducerEpoch: 1, BaseSequence: 40, Transactional: true})
	for i, n := range skips {
		w.Skip(n)
		w.Add(Record{Timestamp: 1000 - int64(i), Value: []byte("v")})
	}
	data, err := w.Append(nil)
	require.NoError(t, err)
	b := Batch(data)
	b.SetBaseOffset(100)
	b.SetLeaderEpoch(7)
	return b
}

func TestImportedBatchesKeepTheirFormat(t *testing.T) {
	b := sparseSource(t, None, 2)
	require.EqualValues(t, -1, b.SourceEpoch())
	b.MarkImported()
	require.EqualValues(t, 7, b.SourceEpoch())
	want, err := os.ReadFile("testdata/imported.hex")
	require.NoError(t, err)
	require.Equal(t, string(want), hex.EncodeToString(slices.Concat(b, Gap(103, 103+GapMax, 7)))+"\n")
}

func TestACutBatchKeepsItsLaterRecords(t *testing.T) {
	whole, rest, scanner := NewFilter(1<<20), NewFilter(1<<20), NewScanner(4<<20)
	rapid.Check(t, func(t *rapid.T) {
		codec := rapid.SampledFrom([]Codec{None, Snappy}).Draw(t, "codec")
		b := sparseSource(t, codec, rapid.SliceOfN(rapid.Int32Range(0, 200), 1, 8).Draw(t, "skips")...)
		from := rapid.Int64Range(b.BaseOffset(), b.NextOffset()-1).Draw(t, "from")
		require.NoError(t, whole.Open(b))
		want := slices.DeleteFunc(slices.Collect(whole.Records), func(r KeyedRecord) bool { return r.Offset < from })
		cut, err := whole.Cut(from)
		require.NoError(t, err)
		_, err = ParseSource(cut)
		require.NoError(t, err)
		_, err = scanner.Scan(cut, 1<<20, nil)
		require.NoError(t, err)
		require.NoError(t, rest.Open(cut))
		require.Equal(t, want, slices.Collect(rest.Records))
		require.Equal(t, []int64{from, b.NextOffset()}, []int64{cut.BaseOffset(), cut.NextOffset()})
	})
}

// Whatever an import accepts, compaction must be able to read.
func FuzzParseSource(f *testing.F) {
	f.Add([]byte(sparseSource(f, None, 0, 3, 1)))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := Parse(slices.Clone(data))
		if err != nil {
			return
		}
		b.SetBaseOffset(0)
		binary.BigEndian.PutUint32(b[crcAt:], b.ComputeCRC())
		if _, err := ParseSource(b); err != nil || b.Codec() != None {
			return
		}
		b.MarkImported()
		require.True(t, b.Imported())
		if _, err := ScanUncompressed(b, nil); err == nil {
			require.NoError(t, NewFilter(DefaultUnpackLimit).Open(b))
		}
	})
}
