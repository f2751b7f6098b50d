package mqttproto

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestSeekSkipsNoMatch(t *testing.T) {
	name := func(levels ...string) *rapid.Generator[string] {
		return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(levels), 1, 3), func(l []string) string {
			return strings.Join(l, "/")
		})
	}
	rapid.Check(t, func(t *rapid.T) {
		filter := name("", "a", "a!", "b", "+", "#").Filter(ValidFilter).Draw(t, "filter")
		topics := rapid.SliceOfN(name("", "a", "a!", "a0", "b", "$"), 60, 60).Draw(t, "topics")
		for _, at := range topics {
			for _, later := range topics {
				if later > at && !Matches(filter, at) && Matches(filter, later) {
					require.LessOrEqual(t, Seek(filter, at), later, "from %q", at)
				}
			}
		}
	})
	require.Equal(t, "site/d7", Seek("+/d7/state", "site/d1/state"))
	require.Equal(t, "site0", Seek("+/d7/state", "site/d8/state"))
}

func TestATreeRemovesAnyOfManyValues(t *testing.T) {
	var tree Tree[int]
	var want []int
	for i := range 200 {
		tree.Add("a", i)
		want = append(want, i)
		if i%3 == 0 {
			tree.Remove("a", want[len(want)/2])
			want = slices.Delete(want, len(want)/2, len(want)/2+1)
		}
	}
	require.ElementsMatch(t, want, tree.AppendMatches(nil, "a"))
}
