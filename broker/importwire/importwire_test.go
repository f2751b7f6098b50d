package importwire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidRequestsAreRefused(t *testing.T) {
	for want, request := range map[string]string{
		"unknown field": `{"op":"promote","only":"a"}`,
		"twice":         `{"op":"seal","topics":[{"name":"a"},{"name":"a"}]}`,
		"the limit is":  `{"topics":[` + strings.Repeat("{},", TopicsMax) + `{}]}`,
		"fewer topics":  strings.Repeat(" ", RequestBytesMax+1),
	} {
		_, err := DecodeRequest([]byte(request))
		require.ErrorContains(t, err, want)
	}
}

func FuzzDecodeRequest(f *testing.F) {
	f.Add([]byte(`{"op":"create","topics":[{"name":"a","starts":[7],"configs":{"k":"v"},"note":""}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := DecodeRequest(data)
		encoded, _ := Field(&r.Kafka().UnknownTags)
		if err != nil || len(encoded) > RequestBytesMax {
			return
		}
		again, err := DecodeRequest(encoded)
		require.NoError(t, err)
		require.Equal(t, r.Kafka(), again.Kafka())
	})
}

func FuzzDecodeAppend(f *testing.F) {
	encode := func(a Append) []byte {
		p := a.Partition(0, nil)
		data, _ := Field(&p.UnknownTags)
		return data
	}
	f.Add(encode(Append{TopicID: [16]byte{1}, From: 1 << 33, To: 1 << 34, SourceEpoch: -1}))
	f.Add(encode(Append{From: 5, To: 5}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if a, err := DecodeAppend(data); err == nil {
			require.Less(t, a.From, a.To)
			require.Equal(t, data, encode(a))
		}
	})
}
