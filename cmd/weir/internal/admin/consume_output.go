package admin

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/schema"
)

// recordFormat appends a record's output.
type recordFormat func([]byte, shownRecord) []byte

func (o *consumeOptions) recordFormat() (recordFormat, error) {
	if o.json {
		return appendRecordJSON, nil
	}
	if o.format != "" {
		formatter, err := kgo.NewRecordFormatter(o.format)
		if err != nil {
			return nil, fmt.Errorf("--format %q: %w; see weir consume --help", o.format, err)
		}
		return func(out []byte, r shownRecord) []byte { return formatter.AppendRecord(out, r.Record) }, nil
	}
	separator := unescape(o.separator)
	return func(out []byte, r shownRecord) []byte {
		if o.offsets {
			out = fmt.Appendf(out, "%d:%d\t", r.Partition, r.Offset)
		}
		if separator != "" {
			out = append(append(out, r.Key...), separator...)
		}
		return append(append(out, r.Value...), '\n')
	}, nil
}

// unescape interprets escapes such as \t and \x00. Text with an invalid escape is returned as it is.
func unescape(s string) string {
	if text, err := strconv.Unquote(`"` + strings.ReplaceAll(s, `"`, `\"`) + `"`); err == nil {
		return text
	}
	return s
}

// recordJSON is a line of consume --json. Bytes that are not UTF-8 are null, and in base64 beside it.
type recordJSON struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Timestamp int64   `json:"timestamp"`
	Key       *string `json:"key"`
	KeyBase64 []byte  `json:"keyBase64,omitempty"`
	valueJSON
	Headers     []headerJSON `json:"headers"`
	KeySchema   *schema.Info `json:"keySchema,omitempty"`
	ValueSchema *schema.Info `json:"valueSchema,omitempty"`
}

type valueJSON struct {
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

type headerJSON struct {
	Key string `json:"key"`
	valueJSON
}

func encodeValue(p []byte) valueJSON {
	if p == nil || !utf8.Valid(p) {
		return valueJSON{ValueBase64: p}
	}
	return valueJSON{Value: new(string(p))}
}

func appendRecordJSON(out []byte, r shownRecord) []byte {
	key := encodeValue(r.Key)
	record := recordJSON{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(),
		Key: key.Value, KeyBase64: key.ValueBase64, valueJSON: encodeValue(r.Value), Headers: []headerJSON{},
		KeySchema: r.keySchema, ValueSchema: r.valueSchema,
	}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, headerJSON{h.Key, encodeValue(h.Value)})
	}
	line, _ := json.Marshal(record) //nolint:errchkjson // strings, bytes and integers always encode
	return append(append(out, line...), '\n')
}
