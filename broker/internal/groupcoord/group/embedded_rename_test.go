package group

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzRenamingEmbeddedTopics requires that a client gets back exactly the bytes that it sent, whatever its protocol,
// and that the coordinator decodes the new names.
func FuzzRenamingEmbeddedTopics(f *testing.F) {
	f.Add(encodeAssignment([]TopicPartitions{{Topic: "orders", Partitions: []int32{0, 3}}}))
	f.Add([]byte("\x00\x01\x00\x00\x00\x01\x00\x01a\xff\xff\xff\xff\x00\x00\x00\x01\x00\x01a\x00\x00\x00\x00rest"))
	f.Add([]byte(`{"host":"registry"}`))
	add, strip := func(s string) string { return "p." + s }, func(s string) string { return s[len("p."):] }
	f.Fuzz(func(t *testing.T, sent []byte) {
		sent = sent[:min(len(sent), 1<<14)]
		for _, rename := range []func([]byte, func(string) string) []byte{RenameSubscription, RenameAssignment} {
			if stored := rename(sent, add); !bytes.Equal(stored, sent) {
				require.Equal(t, sent, rename(stored, strip))
			}
		}
		before, valid := decodeSubscription(sent)
		after, stillValid := decodeSubscription(RenameSubscription(sent, add))
		require.Equal(t, valid, stillValid)
		for i := 0; valid && i < len(before.topics); i++ {
			require.Equal(t, add(before.topics[i]), after.topics[i])
		}
		for i := 0; valid && i < len(before.owned); i++ {
			require.Equal(t, add(before.owned[i].Topic), after.owned[i].Topic)
		}
	})
}
