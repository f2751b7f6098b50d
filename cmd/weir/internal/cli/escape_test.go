package cli

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestEscapingWriter(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb é 日本\n":          "a\tb é 日本\n",
		"\x1b[2J\r\a":          `\x1b[2J\x0d\x07`,
		"\u009b\x9b\x7f\u202e": `\u009b\x9b\u007f\u202e`,
	} {
		var out strings.Builder
		n, err := io.WriteString(EscapingWriter{&out}, text)
		require.NoError(t, err)
		require.Len(t, text, n)
		require.Equal(t, want, out.String())
	}
}

func TestEscapingKeepsTheMeaningOfJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.String().Draw(t, "text") + "\\\u009b"
		var out strings.Builder
		require.NoError(t, json.NewEncoder(EscapingWriter{&out}).Encode(text))
		var decoded string
		require.NoError(t, json.Unmarshal([]byte(out.String()), &decoded))
		require.Equal(t, text, decoded)
	})
}
