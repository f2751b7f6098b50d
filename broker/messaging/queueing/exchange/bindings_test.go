package exchange

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// matchesSlowly is the definition of a topic exchange.
func matchesSlowly(pattern, key []string) bool {
	switch {
	case len(pattern) == 0:
		return len(key) == 0
	case pattern[0] == "#":
		return matchesSlowly(pattern[1:], key) || len(key) > 0 && matchesSlowly(pattern, key[1:])
	}
	return len(key) > 0 && (pattern[0] == "*" || pattern[0] == key[0]) && matchesSlowly(pattern[1:], key[1:])
}

func TestWildcardsMatchWords(t *testing.T) {
	words := func(t *rapid.T, from ...string) []string {
		list := rapid.SliceOfN(rapid.SampledFrom(from), 0, 6).Draw(t, "words")
		if strings.Join(list, ".") == "" {
			return nil
		}
		return list
	}
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			pattern, key := words(t, "a", "b", "", "*", "#", "#", "a*"), words(t, "a", "b", "", "#")
			require.Equal(t, matchesSlowly(pattern, key), matchesWords(strings.Join(pattern, "."), strings.Join(key, ".")))
		}
	})
}
