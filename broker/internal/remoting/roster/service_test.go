package roster

import (
	"encoding/hex"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/internal/fieldcodec"
)

func TestMessagesAreGolden(t *testing.T) {
	reply := response{sample.report.members, sample.positions}
	for name, got := range map[string][]byte{
		"request":  sample.code(fieldcodec.NewEncoder(nil)).Encoded(),
		"response": reply.code(fieldcodec.NewEncoder(nil)).Encoded(),
	} {
		want, err := os.ReadFile("testdata/" + name + "-v1.hex")
		require.NoError(t, err)
		require.Equal(t, string(want), hex.Dump(got), name)
	}
}

var sample = request{
	op: opUnlock, group: "billing", client: "a", broker: 4, known: 7, wait: 8,
	positions: []Position{{forward.Partition{Topic: [16]byte{1}, Index: 2}, 3}},
	report:    report{epoch: 5, number: 6, members: []string{"a", "b"}},
}

func FuzzMessages(f *testing.F) {
	f.Add(sample.code(fieldcodec.NewEncoder(nil)).Encoded())
	f.Fuzz(func(t *testing.T, p []byte) {
		new(response).code(fieldcodec.NewDecoder(p))
		var r, again request
		if r.code(fieldcodec.NewDecoder(p)).Complete() {
			require.True(t, again.code(fieldcodec.NewDecoder(r.code(fieldcodec.NewEncoder(nil)).Encoded())).Complete())
			require.Equal(t, r, again)
		}
	})
}
