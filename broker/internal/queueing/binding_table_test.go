package queueing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/amqpwire"
)

func TestTheTableFindsEveryMatchingBinding(t *testing.T) {
	keys := rapid.Map(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "", "*", "#", "a* "}), 0, 3),
		func(words []string) string { return strings.Join(words, ".") })
	rapid.Check(t, func(t *rapid.T) {
		table, key := newBindingTable(), keys.Draw(t, "key")
		kind := rapid.SampledFrom([]string{Direct, Fanout, Topic, Topic}).Draw(t, "kind")
		want, got := map[string]bool{}, map[string]bool{}
		for i := range 60 {
			e := tableEntry{source: fmt.Sprint(i % 2), destination: fmt.Sprint(i / 4), key: keys.Draw(t, "binding")}
			table.set(e.name(), e.configs())
			if i < 8 {
				table.set(e.name(), nil)
			} else if e.source == "0" && matches(kind, e.key, key) {
				want[e.destination] = true
			}
		}
		for _, e := range table.match("0", kind, &envelope{keys: []string{key}}) {
			got[e.destination] = true
		}
		require.Equal(t, want, got)
	})
}

func TestHeadersMatch(t *testing.T) {
	headers := map[string]amqpwire.Value{"a": amqpwire.Number(amqpwire.KindInt, 1), "x-b": amqpwire.String("b")}
	for text, want := range map[string]bool{
		`{}`: true, `{"x-match":"any"}`: false, `{"a":1.0}`: true, `{"a":"1"}`: false, `{"a":null}`: true,
		`{"c":null}`: false, `{"a":1,"c":1}`: false, `{"x-match":"any","a":1,"c":1}`: true, `{"x-b":"other"}`: true,
		`{"x-match":"all-with-x","x-b":"other"}`: false, `{"x-match":"any-with-x","x-b":"b"}`: true,
	} {
		var args amqpwire.Table
		require.NoError(t, args.UnmarshalJSON([]byte(text)))
		require.Equal(t, want, matchesHeaders(args, headers), text)
	}
}

func TestEveryTopicOfAVirtualHostHasItsPrefix(t *testing.T) {
	names := rapid.StringOfN(rapid.RuneFrom([]rune("a-_./é")), 2, 100, -1)
	rapid.Check(t, func(t *rapid.T) {
		prefix := HostPrefix(names.Draw(t, "host"))
		require.Equal(t, prefix, HostPrefixOf(TopicName(prefix+names.Draw(t, "queue"))))
	})
}
