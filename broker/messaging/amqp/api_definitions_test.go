package amqp

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzDefinitions(f *testing.F) {
	f.Add([]byte(`{"vhosts": [{"name":"a\",]\\", "tags":"b,c"}, 1, []], "\u0071":[ ], "n":null}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		sections, err := sectionsOf(bytes.TrimSpace(body))
		if err != nil {
			return
		}
		var want map[string]json.RawMessage
		require.NoError(t, json.Unmarshal(bytes.TrimSpace(body), &want))
		require.Len(t, sections, len(want))
		for name, text := range sections {
			require.Equal(t, string(want[name]), string(text))
			if !isList(text) {
				continue
			}
			var list []json.RawMessage
			require.NoError(t, json.Unmarshal(text, &list))
			got := []json.RawMessage{}
			for _, member := range members(text) {
				got = append(got, member)
				for _, into := range []any{&hostDefinition{}, &queueDefinition{}, &bindingDefinition{}} {
					if err := decodeJSON(member, into); err != nil {
						require.Equal(t, statusBadRequest, apiErrorOf(err).status)
					}
				}
			}
			require.Equal(t, list, got)
		}
	})
}

func TestManyDefinitionsAreSplitWithoutMemory(t *testing.T) {
	body := []byte(`{"vhosts":[` + strings.Repeat(`{"name":"a"},`, 100_000) + `{}]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sections, err := sectionsOf(body)
	n := 0
	for range members(sections["vhosts"]) {
		n++
	}
	runtime.ReadMemStats(&after)
	require.NoError(t, err)
	require.Equal(t, 100_001, n)
	require.Less(t, int(after.TotalAlloc-before.TotalAlloc), len(body)/10)
}
