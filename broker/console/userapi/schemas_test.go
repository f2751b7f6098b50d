package userapi

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/internal/schema"
	"github.com/weirmq/weir/internal/schema/schematest"
)

func (r *rig) addRegistry(tenants ...string) *schematest.Registry {
	server := schematest.Start(r.t)
	registry, err := schema.Open(schema.Config{URLs: server.URL, FieldBytesMax: records.DecodedBytesMax})
	require.NoError(r.t, err)
	r.api.cfg.Schemas = Schemas{Registry: registry, Tenants: tenants}
	return server
}

func TestRecordsAreShownAndSearchedDecoded(t *testing.T) {
	t.Parallel()
	r := startRig(t, t.TempDir(), nodeConfig())
	registry := r.addRegistry()
	b := r.browser()
	b.create("t", 1, nil)
	order, refund := registry.Sample("avro"), registry.Sample("protobuf-header")
	unknown := []byte("\x00\x00\x00\x03\xe7?")
	r.produce(r.client(""),
		&kgo.Record{Topic: "t", Key: registry.Sample("avro-string").Value, Value: order.Value},
		&kgo.Record{Topic: "t", Value: refund.Value, Headers: []kgo.RecordHeader{
			{Key: schema.Value.Header(), Value: refund.Header},
		}},
		&kgo.Record{Topic: "t", Value: []byte(`{"name": "Jos\u00e9"}`)},
		&kgo.Record{Topic: "t", Value: unknown})
	for _, c := range []struct {
		filter, text string
		offsets      []int64
	}{
		{"contains", "4611686018427387905", []int64{0}},
		{"contains", `"reason":"late"`, []int64{1}},
		{"contains", "José", []int64{2, 0}},
		{"contains", `Jos\u00e9`, []int64{2}},
		{"key", "José", []int64{0}},
		{"key", `"José"`, []int64{0}},
		{"key", "Jos", nil},
	} {
		var offsets []int64
		for _, found := range ask[records.Page](b, "records?topic=t&"+c.filter+"="+url.QueryEscape(c.text), nil).Records {
			offsets = append(offsets, found.Offset)
		}
		assert.Equal(t, c.offsets, offsets, c)
	}
	const reason = "schema 999: the registry does not have it"
	assert.Equal(t, reason, ask[records.Page](b, "records?topic=t&contains=absent", nil).Undecoded)
	assert.Equal(t, &records.Bytes{Size: 6, Data: unknown, Schema: &schema.Info{ID: 999, Error: reason}},
		ask[records.Record](b, "record?topic=t&partition=0&offset=3", nil).Value)
	value := ask[records.Record](b, "record?topic=t&partition=0&offset=0", nil).Value
	assert.Equal(t, order.JSON, string(value.Decoded.Data))
	assert.Equal(t, order.Value, b.send("download?topic=t&partition=0&offset=0&field=value", nil).Body.Bytes())
}

func TestProducingWithASchema(t *testing.T) {
	t.Parallel()
	r := startRig(t, t.TempDir(), nodeConfig())
	b := r.browser()
	b.create("avro", 1, nil)
	require.Equal(t, "null", b.send("schemas?topic=avro", nil).Body.String())
	registry := r.addRegistry()
	order := registry.Sample("avro")
	require.Regexp(t, `^{"key":{},"value":{"schema":"Avro schema \d+"}}$`, b.send("schemas?topic=avro", nil).Body.String())

	b.fails("produce?topic=avro", object{"value": []byte(`{}`), "valueSchema": object{}},
		http.StatusBadRequest, "the value: it does not fit Avro schema")
	b.fails("produce?topic=avro", object{"key": []byte(`1`), "keySchema": object{}},
		http.StatusBadRequest, `the key's schema "avro-key": the registry does not have it`)
	registry.Override(http.NotFound)
	whole := object{"value": []byte(order.JSON), "valueSchema": object{}}
	b.fails("produce?topic=avro", whole, http.StatusServiceUnavailable, "nothing was stored")
	require.Regexp(t, `"key":{"error":.*"value":{"error":`, b.send("schemas?topic=avro", nil).Body.String())
	registry.Override(nil)
	require.Equal(t, map[string]int{"partition": 0, "offset": 0}, ask[map[string]int](b, "produce?topic=avro", whole))
	require.Equal(t, order.Value, ask[records.Record](b, "record?topic=avro&partition=0&offset=0", nil).Value.Data)
}

func TestOnlyListedTenantsAndWritersReachTheRegistry(t *testing.T) {
	t.Parallel()
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	registry := r.addRegistry("shop")
	field := []byte(registry.Add("t-value", sr.Schema{Schema: `"int"`}) + "\x0e")
	r.addTenant("shop", "bob")
	r.addTenant("rival", "eve")
	r.setPassword("reader", passwordOf("reader"))
	r.allow(kadm.NewACLs().Allow("User:reader").AllowHosts("*").Topics("t").Operations(kadm.OpRead))
	for _, user := range []string{"admin", "bob", "eve"} {
		r.loggedIn(user).create("t", 1, nil)
		r.produce(r.client(user), &kgo.Record{Topic: "t", Value: field})
	}
	const record = "record?topic=t&partition=0&offset=0"
	withSchema := object{"value": []byte("7"), "valueSchema": object{}}
	eve, reader := r.loggedIn("eve"), r.loggedIn("reader")
	eve.fails("produce?topic=t", withSchema, http.StatusBadRequest, "your tenant may not use")
	reader.fails("produce?topic=t", withSchema, http.StatusForbidden, "Write on the topic")
	reader.fails("schemas?topic=t", nil, http.StatusForbidden, "Write on the topic")
	require.Contains(t, ask[records.Record](eve, record, nil).Value.Schema.Error, "your tenant may not use")
	require.Empty(t, registry.Requests())

	require.Equal(t, "7", string(ask[records.Record](r.loggedIn("bob"), record, nil).Value.Decoded.Data))
	require.Equal(t, "7", string(ask[records.Record](reader, record, nil).Value.Decoded.Data))
	require.Nil(t, ask[records.Record](eve, record, nil).Value.Decoded, "it is in the cache now")
}
