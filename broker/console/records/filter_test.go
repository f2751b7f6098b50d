package records

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestUnescape(t *testing.T) {
	for text, want := range map[string]string{
		`{"name": "Jos\u00e9"}`: `{"name": "José"}`,
		`\ud83d\ude00\uD83D`:    `😀\uD83D`,
		`a\/b\n\"\\u00e9`:       "a/b\n\"\\u00e9",
		`C:\users\x\`:           `C:\users\x\`,
		"\xff\\u0041\\u00":      "\xffA\\u00",
	} {
		assert.Equal(t, want, string(unescape([]byte(text))), text)
	}
}

func FuzzUnescape(f *testing.F) {
	f.Add(`Jos\u00e9 \ud83d\ude00 \`)
	f.Fuzz(func(t *testing.T, text string) {
		require.LessOrEqual(t, len(unescape([]byte(text))), len(text))
		valid := string([]rune(text))
		quoted, err := json.Marshal(valid)
		require.NoError(t, err)
		require.Equal(t, `"`+valid+`"`, string(unescape(quoted)))
	})
}
