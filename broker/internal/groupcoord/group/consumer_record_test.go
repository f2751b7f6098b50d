package group

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newestRecords uses every kind and field that feature level 4 adds.
func newestRecords() [][]byte {
	return [][]byte{
		encodeOffsets("simple", []Offset{{Topic: "u", TopicID: idU, Offset: 4, Expires: 1_800_000_000_000}}),
		encodeConsumers("next", &consumerUpdate{since: 1_700_000_000_003, epoch: 4, members: []memberState{
			{
				id: "a", instance: "i", clientID: "app", clientHost: "/127.0.0.1", rack: "r1", assignor: "range", regex: "t.*",
				topics: []string{"t", "u"}, rebalance: time.Minute, epoch: 3, previousEpoch: 2,
				assigned: partitionSet{{Topic: idT}, {Topic: idT, Index: 1}, {Topic: idU}},
				revoking: partitionSet{{Topic: idU, Index: 1}},
			},
			{id: "b", epoch: 4},
		}}),
		encodeConsumers("next", &consumerUpdate{since: 1_700_000_000_004, epoch: 5, removed: []string{"b"},
			members: []memberState{{id: "c", epoch: 5, session: time.Minute, protocols: []Protocol{{"range", []byte{1}}}}}}),
	}
}

func newestStore(t testing.TB) *Store {
	s := sampleStore(t)
	require.NoError(t, s.Apply(bytes.Join(newestRecords(), nil)))
	return s
}

func TestVersion3BytesAreGolden(t *testing.T) {
	var text []byte
	for _, r := range newestRecords() {
		text = append(append(text, hexLines(r)...), '\n')
	}
	golden(t, "testdata/records-v3.hex", text)
	s := newestStore(t)
	golden(t, "testdata/snapshot-v3.hex", hexLines(s.Snapshot()))
	restored, err := Restore(unhex(t, "testdata/snapshot-v3.hex"))
	require.NoError(t, err)
	require.Equal(t, s, restored)

	require.NoError(t, s.Apply(append(encodeDeleted("next"), encodeDropped("simple", []Part{{"u", idU, 0}})...)))
	require.Equal(t, sampleStore(t), s)
	require.Equal(t, unhex(t, "testdata/snapshot-v2.hex"), s.Snapshot())
}

// FuzzEmbedded: what is decoded from a classic member is no larger than its bytes allow, and encodes back.
func FuzzEmbedded(f *testing.F) {
	f.Add(subscribing("t", "u"))
	f.Add(encodeAssignment([]TopicPartitions{{Topic: "t", Partitions: []int32{0, 2}}}))
	f.Fuzz(func(t *testing.T, p []byte) {
		if s, ok := decodeSubscription(p); ok {
			require.LessOrEqual(t, 2*len(s.topics)+4*len(s.owned), len(p))
		}
		parts, plain := decodeAssignment(p)
		if !plain || len(p) > 2000 {
			return
		}
		again, plain := decodeAssignment(encodeAssignment(oneTopicEach(parts)))
		require.True(t, plain)
		require.Equal(t, parts, again)
	})
}

func oneTopicEach(parts []Part) (topics []TopicPartitions) {
	for _, p := range parts {
		topics = append(topics, TopicPartitions{Topic: p.Topic, Partitions: []int32{p.Partition}})
	}
	return topics
}

func TestRemotingOffsetsAreGolden(t *testing.T) {
	free := Offset{Topic: "t", TopicID: idT, Offset: 7, LeaderEpoch: -1, Metadata: "weir.remoting:", Expires: 1<<63 - 1}
	locked := free
	locked.Partition, locked.Offset, locked.Metadata = 1, -1, "weir.remoting:10.0.0.1@app"
	golden(t, "testdata/records-remoting.hex", hexLines(encodeOffsets("billing", []Offset{free, locked})))
}
