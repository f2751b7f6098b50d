package forward

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
)

// compactedResponse has one batch with the offsets 0 and 3.
func compactedResponse(t testing.TB) []byte {
	t.Helper()
	var w batch.Builder
	w.Add(batch.Record{Value: []byte("a"), Headers: []batch.Header{{Key: "first"}}})
	w.Skip(2)
	w.Add(batch.Record{Value: []byte("b"), Headers: []batch.Header{{Key: "second"}}})
	response, err := w.Append(appendNumbers(nil, 4, 0, 4))
	require.NoError(t, err)
	return response
}

func TestACompactedBatchIsDecodedFromAnOffset(t *testing.T) {
	for from, want := range [][]string{{"first", "second"}, {"second"}} {
		got, skipped, err := decodeFetched(compactedResponse(t), int64(from), 1)
		require.NoError(t, err)
		require.NoError(t, skipped)
		var headers []string
		for _, r := range got.Records {
			headers = append(headers, r.Headers[0].Key)
		}
		require.Equal(t, want, headers)
		require.EqualValues(t, 3, got.Records[len(got.Records)-1].Offset)
	}
}

func FuzzDecodeFetched(f *testing.F) {
	f.Add(compactedResponse(f), int64(1))
	f.Fuzz(func(t *testing.T, response []byte, from int64) {
		got, _, _ := decodeFetched(response, from, 1<<10)
		for _, r := range got.Records {
			require.GreaterOrEqual(t, r.Offset, from)
		}
	})
}

func TestReadsKeepTheirFormat(t *testing.T) {
	want, err := os.ReadFile("testdata/read.hex")
	require.NoError(t, err)
	plain := readRequest{from: Partition{Topic: [16]byte{1}, Index: 2}, offset: 4, maxBytes: 5, wait: 6}
	admitted := plain
	admitted.room = 7
	withheld := encodeWithheld(Fetched{Next: 4, Start: 1, End: 9}, 8)
	require.Equal(t, string(want), fmt.Sprintf("%x\n%x\n%x\n", plain.encode(3), admitted.encode(3), withheld))
}

func TestDecodedRecordsKeepTheirOwnHeaders(t *testing.T) {
	records := make([]batch.Record, 2*reservedMax)
	for i := range records {
		records[i].Offset = int64(i)
		for k := range i % 4 {
			header := batch.Header{Key: string(rune('a' + (i/3+k)%26)), Value: []byte{byte(i)}}
			records[i].Headers = append(records[i].Headers, header)
		}
	}
	b, err := batch.Build(batch.Plain(), records...)
	require.NoError(t, err)
	got, skipped, err := decodeFetched(append(appendNumbers(nil, 0, 0, 0), b...), 0, len(b))
	require.NoError(t, err)
	require.NoError(t, skipped)
	require.Equal(t, records, got.Records)
	for _, r := range got.Records {
		require.Len(t, r.Headers, cap(r.Headers), "an append must not reach the next record's headers")
	}
}
