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
	reply := response{members: sample.report.members, positions: sample.positions}
	for name, got := range map[string][]byte{
		"request":  sample.code(fieldcodec.NewEncoder(nil)).Encoded(),
		"response": reply.code(fieldcodec.NewEncoder(nil)).Encoded(),
	} {
		want, err := os.ReadFile("testdata/" + name + "-v1.hex")
		require.NoError(t, err)
		require.Equal(t, string(want), hex.Dump(got), name)
	}
}

func TestMessagesWithRetriesAreGolden(t *testing.T) {
	at := sample.positions[0]
	change := request{op: opChangeRetries, positions: sample.positions, changes: []RetryChange{{at.Queue, "3+", "4+"}}}
	conflict := response{unknown: []Progress{{at, "3/0/16", true}}}
	const queue = "01000000000000000000000000000000" + "04"
	require.Equal(t, "0c0000"+"02"+queue+"06"+"000000000000"+"02"+queue+"04332b"+"04342b",
		hex.EncodeToString(change.code(fieldcodec.NewEncoder(nil)).Encoded()))
	require.Equal(t, "0000"+"02"+queue+"06"+"0c332f302f3136"+"02",
		hex.EncodeToString(conflict.code(fieldcodec.NewEncoder(nil)).Encoded()))
}

func TestNotesAreGolden(t *testing.T) {
	for text, want := range map[string]note{
		"weir.remoting:":              {},
		"weir.remoting:10.0.0.1:80":   {lockOwner: "10.0.0.1:80"},
		"weir.remoting!:a":            {reset: true, lockOwner: "a"},
		"weir.remoting+4+!:":          {retries: "4+", reset: true},
		"weir.remoting+3/0/16,4+:a+b": {retries: "3/0/16,4+", lockOwner: "a+b"},
	} {
		got, marked := parseNote(text)
		require.True(t, marked, text)
		require.Equal(t, want, got)
		require.Equal(t, text, got.String())
	}
	for _, text := range []string{"", "weir.remoting", "weir.remotingx:a", "weir.remoting+3+"} {
		_, marked := parseNote(text)
		require.False(t, marked, text)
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
