package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/wal/stream"
)

// txnLog returns a log with a batch for each word of script, and its abort index. A letter is a record of that
// producer; followed by + or - it is a commit or an abort, and by ! a fence. A dot is a plain record.
func txnLog(t *testing.T, script string) (log []stream.Chunk, index partition.AbortIndex) {
	l, err := partition.Open(0, 0, 0, partition.NewState())
	require.NoError(t, err)
	sequences, ordinals := map[int64]int32{}, map[int64]int64{}
	for word := range strings.FieldsSeq(script) {
		id := int64(word[0])
		options := batch.Options{ProducerID: id, BaseSequence: sequences[id], Transactional: true}
		if word == "." {
			options = batch.Plain()
		}
		b, err := batch.Build(options, batch.Record{})
		permit := partition.Permit{Granted: true, Ordinal: ordinals[id]}
		if len(word) > 1 {
			m := partition.Marker{ProducerID: id, Commit: word[1] == '+', Ordinal: ordinals[id]}
			if word[1] == '!' {
				m.CoordinatorEpoch = -1
			}
			b, err = l.MarkerBatch(m, 0)
			ordinals[id]++
		} else {
			sequences[id]++
		}
		require.NoError(t, err)
		d, err := l.AppendPermitted(b, permit)
		require.NoError(t, err)
		log = append(log, stream.Chunk{Base: d.Base, Count: 1, Data: b})
	}
	return log, l.State().Aborts()
}

func TestListAborted(t *testing.T) {
	const three = "a a- a a+ a a-"
	for name, c := range map[string]struct {
		script       string
		read, firsts []int64
		keep         int
	}{
		"all":                            {three, []int64{0, 1, 2, 3, 4, 5}, []int64{0, 4}, 6},
		"ends before the marker":         {three, []int64{2, 3, 4}, []int64{4}, 3},
		"records compacted":              {three, []int64{1, 2, 3}, []int64{0}, 3},
		"marker compacted during a read": {three, []int64{0, 2, 3}, []int64{0}, 1},
		"records and marker compacted":   {". a a- a a+", []int64{0, 3, 4}, nil, 3},
		"begins after the records":       {"a . a-", []int64{1, 2}, []int64{0}, 2},
		"between records and marker":     {"a . a-", []int64{1}, []int64{0}, 1},
		"ends before the records":        {". a a-", []int64{0}, nil, 1},
		"in the order of their batches":  {"a b c b a- b- c-", []int64{3, 4}, []int64{1, 0, 2}, 2},
		"an abort without records":       {"a- b b-", []int64{0, 1, 2}, []int64{1}, 3},
		"a fence":                        {"a! b b-", []int64{0, 1, 2}, []int64{0, 1}, 3},
	} {
		log, index := txnLog(t, c.script)
		log = slices.DeleteFunc(log, func(ch stream.Chunk) bool { return !slices.Contains(c.read, ch.Base) })
		list, keep := listAborted(log, index.Find(c.read[0], slices.Max(c.read)+1, nil))
		var firsts []int64
		for _, a := range list {
			firsts = append(firsts, a.First)
		}
		require.Equal(t, c.firsts, firsts, name)
		require.Equal(t, c.keep, keep, name)
	}
}

// Release 4b0234f left logs that end in emptied batches.
func TestHideEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		script  string
		emptied []int
		limit   int64
		want    string
	}{
		"within the log":        {"a a+ . .", []int{1, 2}, 4, "0:record 3:record"},
		"before the end":        {". a a+", []int{1, 2}, 9, "0:record"},
		"a record at the end":   {". . .", []int{1, 2}, 3, "0:record 2:empty"},
		"a commit at the end":   {"a a- a a+", []int{0, 1, 2, 3}, 4, "3:commit"},
		"an abort at the end":   {"a a+ a a-", []int{2, 3}, 4, "0:record 1:commit 3:abort"},
		"nothing but empty yet": {"a a+", []int{0, 1}, 3, ""},
	} {
		log, index := txnLog(t, c.script)
		for _, i := range c.emptied {
			filter := batch.NewFilter(1 << 10)
			require.NoError(t, filter.Open(log[i].Data))
			empty, err := filter.Retain(func(batch.KeyedRecord) bool { return false })
			require.NoError(t, err)
			log[i].Data = empty
		}
		read := &stream.Read{Chunks: log}
		hideEmpty(read, c.limit, &index)
		var got []string
		for _, ch := range read.Chunks {
			b := batch.Batch(ch.Data)
			require.Equal(t, b.ComputeCRC(), b.CRC(), name)
			kind := []string{"empty", "record"}[b.Count()]
			if m, ok := partition.DecodeMarker(b); ok {
				kind = map[bool]string{true: "commit", false: "abort"}[m.Commit]
			}
			got, read.Bytes = append(got, fmt.Sprint(b.BaseOffset(), ":", kind)), read.Bytes-len(b)
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
		require.Zero(t, read.Bytes, name)
	}
}

func TestAMarkerThatExceedsTheLimitIsLeftToTheNextFetch(t *testing.T) {
	marker := stream.Chunk{Count: 1, Data: gapMarker(batch.Empty(0, 0))}
	records := stream.Chunk{Count: 1, Data: batch.Empty(0, 0)}
	both := len(records.Data) + len(marker.Data)
	for _, c := range []struct {
		chunks         []stream.Chunk
		maxBytes, kept int
	}{
		{[]stream.Chunk{records, marker}, both, 2},
		{[]stream.Chunk{records, marker}, both - 1, 1},
		{[]stream.Chunk{marker}, 1, 1},
	} {
		read := &stream.Read{Chunks: c.chunks}
		for _, ch := range c.chunks {
			read.Bytes += len(ch.Data)
		}
		dropExcessMarker(read, c.maxBytes)
		require.Len(t, read.Chunks, c.kept)
	}
}
