package schema

import (
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weirmq/weir/internal/schema/schematest"
)

const testBytesMax = 64 << 10

func start(t testing.TB) (*Registry, *schematest.Registry) {
	server := schematest.Start(t)
	r, err := Open(Config{URLs: server.URL, FieldBytesMax: testBytesMax})
	require.NoError(t, err)
	return r, server
}

func avroSchema(text string) sr.Schema { return sr.Schema{Schema: text} }

func jsonSchema(text string, refs ...sr.SchemaReference) sr.Schema {
	return sr.Schema{Type: sr.TypeJSON, Schema: text, References: refs}
}

func protoSchema(text string, refs ...sr.SchemaReference) sr.Schema {
	return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; ` + text, References: refs}
}

func ref(name, subject string) sr.SchemaReference {
	return sr.SchemaReference{Name: name, Subject: subject, Version: 1}
}

func TestAgreesWithConfluentsSerializers(t *testing.T) {
	r, server := start(t)
	for _, sample := range server.Samples {
		t.Run(sample.Topic, func(t *testing.T) {
			decoded := r.Decode(t.Context(), sample.Value, sample.Header)
			require.NoError(t, decoded.Err)
			require.JSONEq(t, sample.JSON, string(decoded.JSON))
			require.Equal(t, sample.Message, decoded.Message)
			if sample.Header != nil {
				return
			}
			e, err := r.Encoder(t.Context(), Choice{Schema: Value.Subject(sample.Topic), Message: sample.Message})
			require.NoError(t, err)
			field, err := e.Encode(decoded.JSON)
			require.NoError(t, err)
			require.Equal(t, sample.Value, field)
		})
	}
}

// roundTrip is JSON that comes back as want.
type roundTrip struct {
	name              string
	schema            sr.Schema
	message, in, want string
}

func checkRoundTrips(t *testing.T, r *Registry, server *schematest.Registry, cases []roundTrip) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			server.Add(c.name, c.schema)
			e, err := r.Encoder(t.Context(), Choice{Schema: c.name, Message: c.message})
			require.NoError(t, err)
			field, err := e.Encode([]byte(c.in))
			require.NoError(t, err)
			decoded := r.Decode(t.Context(), field, nil)
			require.NoError(t, decoded.Err)
			require.Equal(t, c.want, string(decoded.JSON))
			require.Equal(t, e.Info, decoded.Info)
		})
	}
}

func TestAvroRoundTrips(t *testing.T) {
	r, server := start(t)
	server.Add("inner", avroSchema(`{"type":"record","name":"I","namespace":"a.b","fields":[
		{"name":"z","type":{"type":"record","name":"J","fields":[{"name":"y","type":"int"},{"name":"x","type":"int"}]}},
		{"name":"a","type":"J"}]}`))
	const ordered = `[{"z":{"y":1,"x":2},"a":{"y":3,"x":4}}]`
	const logical = `{"d":-1.5,"e":2.0,"u":"0123456789abcdef","p":"abcdefghijkl","t":20000}`
	checkRoundTrips(t, r, server, []roundTrip{
		{"a long keeps its digits", avroSchema(`"long"`), "", `9007199254740993`, `9007199254740993`},
		{
			"a default", avroSchema(`{"type":"record","name":"R","fields":[{"name":"b","type":"int","default":1},
				{"name":"a","type":"int"}]}`), "", `{"a":2}`, `{"b":1,"a":2}`,
		},
		{
			"the order of imported fields",
			sr.Schema{Schema: `{"type":"array","items":"a.b.I"}`, References: []sr.SchemaReference{
				ref("a.b.I", "inner"), ref("a.b.J", "inner"),
			}}, "", ordered, ordered,
		},
		{"a tagged union", avroSchema(`["null","int","string"]`), "", `{"string":"x"}`, `"x"`},
		{"a bare decimal", avroSchema(`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`), "", `1.5`, `1.50`},
		{"a big-decimal", avroSchema(`{"type":"bytes","logicalType":"big-decimal"}`), "", `-0.125`, `-0.125`},
		{"no decimal", avroSchema(`{"type":"fixed","name":"F","size":1,"logicalType":"big-decimal"}`), "", `"a"`, `"a"`},
		{"a map", avroSchema(`{"type":"map","values":"float"}`), "", `{"b":0.1,"a":"NaN"}`, `{"a":"NaN","b":0.1}`},
		{
			"the other logical types", avroSchema(`{"type":"error","name":"R","fields":[
				{"name":"d","type":["null",
					{"type":"fixed","name":"D","size":2,"logicalType":"decimal","precision":4,"scale":1}]},
				{"name":"e","type":"D"},
				{"name":"u","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}},
				{"name":"p","type":{"type":"fixed","name":"P","size":12,"logicalType":"duration"}},
				{"name":"t","type":{"type":"int","logicalType":"date"}}]}`), "", logical, logical,
		},
	})
}

func TestJSONAndProtobufRoundTrips(t *testing.T) {
	r, server := start(t)
	server.Add("base", protoSchema(`package p; message Base { int32 n = 1; }`))
	server.Add("left", protoSchema(`import "base.proto"; message Left { p.Base b = 1; }`, ref("base.proto", "base")))
	server.Add("name", jsonSchema(`{"type":"string"}`))
	checkRoundTrips(t, r, server, []roundTrip{
		{"JSON on one line", jsonSchema(`{}`), "", "{\n \"z\": 1.10, \"a\": \"<\"\n}", `{"z":1.10,"a":"<"}`},
		{
			"a reference below an $id",
			jsonSchema(`{"$id":"https://example.com/a/b.json","items":{"$ref":"../name.json"}}`, ref("../name.json", "name")),
			"", `["x"]`, `["x"]`,
		},
		{
			"a diamond of imports", protoSchema(`import "left.proto"; import "base.proto";
				message M { Left l = 1; p.Base b = 2; }`, ref("left.proto", "left"), ref("base.proto", "base")),
			"", `{"l":{"b":{"n":1}}}`, `{"l":{"b":{"n":1}}}`,
		},
		{
			"a map as registries print it", protoSchema(`message M { repeated .M.TagsEntry tags = 1;
				message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } }`),
			"", `{"tags":{"b":1,"a":2}}`, `{"tags":{"a":2,"b":1}}`,
		},
		{
			"a message after a map", protoSchema(`package p; message M { map<string, int32> m = 1; message N { bool b = 1; } }`),
			"M.N", `{}`, `{"b":false}`,
		},
		{
			"Confluent's imports", protoSchema(`import "confluent/meta.proto"; import "confluent/type/decimal.proto";
				message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = {tags: ["PII"]}]; }`),
			"", `{"d":{"value":"AQ=="}}`, `{"d":{"value":"AQ==","precision":0,"scale":0}}`,
		},
		{
			"an Any", protoSchema(`import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; int32 n = 2; }`),
			"", `{"a":{"@type":"x/M","n":3}}`, `{"a":{"@type":"x/M","n":3},"n":0}`,
		},
	})
}

func TestFieldsThatNameNoSchemaAreLeftAlone(t *testing.T) {
	r, server := start(t)
	for _, field := range [][]byte{nil, {}, []byte("text"), {0, 0, 0, 7}, binary.BigEndian.AppendUint64(nil, 42)} {
		assert.Nil(t, r.Decode(t.Context(), field, nil), "%q", field)
	}
	assert.Nil(t, r.Decode(t.Context(), nil, server.Sample("avro-header").Header), "a tombstone")
	assert.Empty(t, server.Requests())
}

// nested returns a message whose field 1 holds what wrap makes of the next level.
func nested(levels int, wrap func(inner []byte) []byte) string {
	var message []byte
	for range levels {
		message = protowire.AppendBytes([]byte{1<<3 | 2}, wrap(message))
	}
	return string(message)
}

func TestAFieldThatCannotBeDecodedHasAReason(t *testing.T) {
	r, server := start(t)
	tree := protoSchema(`message M { repeated M m = 1; }`)
	anyTree := protoSchema(`import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`)
	inAny := func(inner []byte) []byte { return protowire.AppendBytes([]byte("\x0a\x03x/M\x12"), inner) }
	count := func(n int64) string { return string(binary.AppendVarint(nil, n)) }
	long := strings.Repeat("x", 1000)
	for _, c := range []struct {
		name            string
		schema          sr.Schema
		payload, reason string
	}{
		{"cut short", avroSchema(`"string"`), "\x08a", "does not fit this Avro schema"},
		{"too long", avroSchema(`"int"`), "\x02\x02", "left over"},
		{"too large", avroSchema(`"bytes"`), strings.Repeat("x", testBytesMax+1), "limit of 64 KiB"},
		{"invalid", avroSchema(`{"type":"rec"}`), "", "the schema is invalid"},
		{"a lost reference", protoSchema(``, ref("a", "gone")), "", `version 1 of "gone": the registry does not have it`},
		{"a file", protoSchema(`import "codec_test.go";`), "", "not among the schema's references"},
		{
			"empty records", avroSchema(`{"type":"array","items":{"type":"record","name":"R","fields":[]}}`),
			count(1<<19) + "\x00", "expands",
		},
		{
			"long symbols", avroSchema(`{"type":"array","items":{"type":"enum","name":"E","symbols":["` + long + `"]}}`),
			count(10_000) + strings.Repeat("\x00", 10_001), "expands",
		},
		{
			"long enum names", protoSchema(`enum E { ` + long + ` = 0; } message M { repeated E e = 1; }`),
			"\x00" + string(protowire.AppendBytes([]byte{0x0a}, make([]byte, 10_000))), "expands",
		},
		{"empty messages", tree, "\x00" + strings.Repeat("\x0a\x00", 30_000), "expands"},
		{"deep messages", tree, "\x00" + nested(200, func(inner []byte) []byte { return inner }), "100 levels"},
		{"deep Anys", anyTree, "\x00" + nested(200, inAny), "100 levels"},
		{"no indexes", tree, "", "indexes of its message are malformed"},
		{"no such message", tree, "\x02\x0e", "no message at the indexes [7]"},
		{"a negative index", tree, "\x02\x01", "no message at the indexes [-1]"},
		{"not JSON", jsonSchema(`{}`), "{", "does not fit this JSON schema"},
		{"not UTF-8", jsonSchema(`{}`), "\"\xff\"", "not UTF-8"},
	} {
		decoded := r.Decode(t.Context(), []byte(server.Add(c.name, c.schema)+c.payload), nil)
		assert.Contains(t, decoded.Error, c.reason, c.name)
		assert.Nil(t, decoded.JSON, c.name)
		assert.NotErrorIs(t, decoded.Err, ErrUnavailable, c.name)
	}
}

func TestIndexesCountOnlyTheMapEntriesThatASchemaDeclares(t *testing.T) {
	r, server := start(t)
	const implied = `map<string, int32> m = 1;`
	const declared = `repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; int32 value = 2; }`
	for _, c := range []struct{ field, indexes, want string }{
		{implied, "\x04\x00\x00", "M.A"},
		{implied, "\x04\x00\x04", "M.B"}, // from a serializer that counts the entry
		{declared, "\x04\x00\x02", "M.A"},
	} {
		prefix := server.Add("m", protoSchema(`message M { `+c.field+` message A {} message B {} }`))
		assert.Equal(t, c.want, r.Decode(t.Context(), []byte(prefix+c.indexes), nil).Message, c)
	}
}

func TestProtobufFieldsThatTheSchemaLacksAreCounted(t *testing.T) {
	r, server := start(t)
	prefix := server.Add("m", protoSchema(`message M { int32 n = 1; string s = 2; }`))
	decoded := r.Decode(t.Context(), []byte(prefix+"\x00\x08\x05\x10\x01\x18\x01"), nil) // s as a number, and field 3
	require.JSONEq(t, `{"n":5,"s":""}`, string(decoded.JSON))
	require.Equal(t, 2, decoded.UnknownFields)
}

func TestJSONThatDoesNotFitIsRefused(t *testing.T) {
	r, server := start(t)
	server.Add("prices", avroSchema(`{"type":"array","items":["null",
		{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}]}`))
	for _, c := range []struct{ subject, text, reason string }{
		{"avro-value", `{"id":1}`, "customer"},
		{"avro-value", `{"id":1,"customer":{"name":"a"},"nots":"x"}`, "nots"},
		{"avro-value", `{"id":1.5,"customer":{"name":"a"}}`, "id"},
		{"avro-value", `{"id":1,"id":2}`, "duplicate"},
		{"prices", `[1.5,"1.5"]`, "write it as a number"},
		{"prices", `[{"bytes":"1.5"}]`, "write it as a number"},
		{"prices", `[1.555]`, "scale"},
		{"avro-string-value", `tea`, "text has quotation marks"},
		{"avro-string-value", ``, "it is empty"},
		{"avro-string-value", `"a" "b"`, "more follows"},
		{"avro-string-value", "\"caf\xe9\"", "UTF-8"},
		{"protobuf-value", `{"order":1}`, `unknown field "order"`},
		{"json-value", `{"customer":{"name":1}}`, "at '/customer/name': got number, want string"},
		{"json-value", `{"id":1e999999}`, "too long or too large"},
		{"json-value", strings.Repeat("[", 101), "100 levels"},
		{"json-value", strings.Repeat(" ", testBytesMax+1), "limit of 64 KiB"},
	} {
		e, err := r.Encoder(t.Context(), Choice{Schema: c.subject})
		require.NoError(t, err)
		_, err = e.Encode([]byte(c.text))
		assert.ErrorContains(t, err, c.reason, "%.50s", c.text)
	}
}

func TestChoosingASchema(t *testing.T) {
	r, server := start(t)
	local := filepath.Join(t.TempDir(), "local.json")
	require.NoError(t, os.WriteFile(local, []byte(`{}`), 0o600))
	server.Add("file", jsonSchema(`{"$ref":"file://`+local+`"}`))
	server.Add(":.shop:a/b", avroSchema(`"int"`))
	server.Add(":.shop:a/b", jsonSchema(`{}`))
	for choice, want := range map[Choice]string{
		{Schema: ":.shop:a/b"}:                        "JSON schema",
		{Schema: ":.shop:a/b:latest"}:                 "JSON schema",
		{Schema: ":.shop:a/b:1"}:                      "Avro schema",
		{Schema: "1"}:                                 "Avro schema 1",
		{Schema: "protobuf-value"}:                    "(shop.Order)",
		{Schema: "protobuf-value", Message: "Refund"}: "(shop.Refund)",
	} {
		e, err := r.Encoder(t.Context(), choice)
		require.NoError(t, err, choice)
		assert.Contains(t, e.String(), want, choice)
	}
	for choice, want := range map[Choice]string{
		{Schema: ""}:                             "expected SUBJECT",
		{Schema: "avro-value:9"}:                 "does not have it",
		{Schema: "999"}:                          "does not have it",
		{Schema: "file"}:                         "not among the schema's references",
		{Schema: "avro-value", Message: "M"}:     "only Protobuf has messages",
		{Schema: "protobuf-value", Message: "M"}: "choose one of shop.Order, shop.Order.Line, shop.Refund",
	} {
		_, err := r.Encoder(t.Context(), choice)
		assert.ErrorContains(t, err, want, choice)
		assert.NotErrorIs(t, err, ErrNoSubject, choice)
	}
	_, err := r.Encoder(t.Context(), Choice{Schema: "absent"})
	require.ErrorIs(t, err, ErrNoSubject)
}

const contained = "the library for this format has failed"

// fuzzFormat checks that any payload gives a line of JSON or a reason, and that what is encoded can be decoded.
func fuzzFormat(f *testing.F, topic string) {
	r, server := start(f)
	sample := server.Sample(topic)
	e, err := r.Encoder(f.Context(), Choice{Schema: Value.Subject(topic)})
	require.NoError(f, err)
	const prefixBytes = 5
	f.Add(sample.Value[prefixBytes:])
	f.Add([]byte(sample.JSON))
	f.Fuzz(func(t *testing.T, data []byte) {
		decoded := r.Decode(t.Context(), append(sample.Value[:prefixBytes:prefixBytes], data...), nil)
		require.NotContains(t, decoded.Error, contained)
		require.Equal(t, decoded.Err == nil, json.Valid(decoded.JSON))
		require.NotContains(t, string(decoded.JSON)+decoded.Error, "\n")
		field, err := e.Encode(data)
		if err != nil {
			require.NotContains(t, err.Error(), contained)
			return
		}
		require.NoError(t, r.Decode(t.Context(), field, nil).Err)
	})
}

func FuzzAvro(f *testing.F)     { fuzzFormat(f, "avro-types") }
func FuzzProtobuf(f *testing.F) { fuzzFormat(f, "protobuf") }
func FuzzJSON(f *testing.F)     { fuzzFormat(f, "json") }

func FuzzFraming(f *testing.F) {
	r, server := start(f)
	for _, sample := range server.Samples {
		f.Add(sample.Value, sample.Header)
	}
	f.Fuzz(func(t *testing.T, field, header []byte) {
		decoded := r.Decode(t.Context(), field, header)
		require.Equal(t, Names(field, header), decoded != nil)
		if decoded != nil {
			require.NotContains(t, decoded.Error, contained)
			require.Equal(t, decoded.Err == nil, json.Valid(decoded.JSON))
		}
	})
}
