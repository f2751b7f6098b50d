package exchange

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/controller/metadata"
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
		for _, e := range table.match("0", kind, &queuedef.Envelope{Keys: []string{key}}) {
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

func TestBindingsAndVirtualHostsKeepTheirFormat(t *testing.T) {
	var golden []struct {
		Name    string
		Configs []metadata.Config
	}
	text, err := os.ReadFile("testdata/topology-v7.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &golden))
	args := amqpwire.Table{}.With("x-match", amqpwire.String("any")).With("n", amqpwire.Value{Kind: 'b', Data: []byte{7}})
	for i, e := range []*tableEntry{
		{
			source: "0123456789abcdef", destination: "00112233445566778899aabbccddeeff", args: args.Canonical(),
			key: "a b.#", stem: "a b.#", sourceName: "ns.red.vhost-shop--x",
		},
		{source: "0123456789abcdef", destination: "fedcba9876543210", args: []byte{}, sourceName: "x", exchange: "y"},
	} {
		require.Equal(t, golden[i].Name, e.name())
		require.Equal(t, golden[i].Configs, e.configs())
		require.Equal(t, e, decodeEntry(golden[i].Name, golden[i].Configs))
	}
	hosts := []Hosts{{names: "ns.red."}, {}}
	for i, v := range []VirtualHost{{"shop", "d", []string{"t"}, "quorum"}, {Name: "/dev.1"}} {
		want := golden[2+i]
		require.Equal(t, want.Name, hosts[i].entity(v.Name))
		require.Equal(t, want.Configs[0].Value, v.encode())
		require.Equal(t, v, decodeHost(want.Configs))
	}
}

func FuzzTopologyEntities(f *testing.F) {
	f.Add("01 02 AW5sAAAAAAAAAAc a.#", `{"name":"shop","tags":["t"]}`)
	f.Fuzz(func(t *testing.T, name, value string) {
		configs := []metadata.Config{{Key: "source", Value: value}}
		v := decodeHost(configs)
		require.Equal(t, v.encode(), decodeHost([]metadata.Config{{Value: v.encode()}}).encode())
		e := decodeEntry(name, configs)
		if e == nil {
			return
		}
		require.Equal(t, e, decodeEntry(e.name(), e.configs()))
		table := newBindingTable()
		table.set(name, configs)
		m := queuedef.EnvelopeOf([]byte(e.key), []batch.Header{{Key: queuedef.HeaderProperties, Value: []byte(value)}})
		require.Len(t, table.match(e.source, Topic, m), 1)
		require.LessOrEqual(t, len(table.match(e.source, Headers, m)), 1)
		require.GreaterOrEqual(t, m.Delay(), int64(0))
	})
}

func TestASweepVisitsEachPairOfEndsOnce(t *testing.T) {
	table := newBindingTable()
	for i := range 600 {
		e := tableEntry{source: fmt.Sprint(i % 2), destination: fmt.Sprint(i % 3), key: fmt.Sprint(i)}
		table.set(e.name(), e.configs())
	}
	pairs := slices.Collect(table.oneOfEachPair)
	require.Len(t, pairs, 6)
	for _, e := range pairs {
		require.Len(t, table.between(e.source, e.destination), 100)
	}
}
