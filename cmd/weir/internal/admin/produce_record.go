package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/schema"
)

// recordTemplate turns lines into records.
type recordTemplate struct {
	topic      string
	partition  int32
	separator  string
	key        string
	headers    []kgo.RecordHeader
	timestamp  timestampFlag
	tombstones bool
	batchMax   int // the topic's max.message.bytes

	keyOptional bool // a line may lack the separator

	keyEncoder, valueEncoder *schema.Encoder // nil writes the text as it is
}

// Upper bounds of what a batch of one record, and each header, adds to the keys and values.
const batchOverhead, headerOverhead = 100, 10

func (t *recordTemplate) complete(topic string, headers []string) error {
	t.topic, t.separator = topic, unescape(t.separator)
	for _, header := range headers {
		key, value, ok := strings.Cut(header, "=")
		if !ok {
			return fmt.Errorf("--header %q: expected key=value", header)
		}
		t.headers = append(t.headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return nil
}

func (t *recordTemplate) record(in line) (*kgo.Record, error) {
	if errors.Is(in.err, bufio.ErrTooLong) {
		return nil, fmt.Errorf("MESSAGE_TOO_LARGE: line %d has more than %d MiB, which no topic accepts; split it",
			in.number, bufferedBytesMax>>20)
	}
	if in.err != nil {
		return nil, fmt.Errorf("read line %d of standard input: %w", in.number, in.err)
	}
	r := &kgo.Record{
		Topic: t.topic, Partition: max(t.partition, 0), Value: []byte(in.text), Headers: t.headers,
		Timestamp: t.timestamp.time,
	}
	switch key, value, found := strings.Cut(in.text, t.separator); {
	case t.separator != "" && found:
		r.Key = []byte(key)
		r.Value = []byte(value)
	case t.separator != "" && !t.keyOptional: // the whole line would be stored as a value without a key
		return nil, fmt.Errorf("line %d has no key separator %q; correct the line or -K, or give such lines a key with -k",
			in.number, t.separator)
	case t.key != "":
		r.Key = []byte(t.key)
	}
	if t.tombstones && len(r.Value) == 0 {
		r.Value = nil
	}
	var keyErr, valueErr error
	r.Key, keyErr = encodePart(t.keyEncoder, schema.Key, in, r.Key)
	r.Value, valueErr = encodePart(t.valueEncoder, schema.Value, in, r.Value)
	err := cmp.Or(keyErr, valueErr)
	if err != nil {
		return nil, err
	}
	room := t.batchMax - batchOverhead
	for _, h := range t.headers {
		room -= headerOverhead + len(h.Key) + len(h.Value)
	}
	if size := len(r.Key) + len(r.Value); size > room {
		return nil, fmt.Errorf("MESSAGE_TOO_LARGE: line %d has %d bytes; the record size limit is %d, so raise the topic's "+
			"max.message.bytes", in.number, size, room)
	}
	return r, nil
}

// batchLimit returns a topic's max.message.bytes, within the client's bounds. A topic that does not exist yet will get
// the brokers' default. It assumes Kafka's if the user may describe neither.
func batchLimit(ctx context.Context, client *kgo.Client, topic string) int {
	const kafkaDefault, clientMin, clientMax = 1048588, 512, 100<<20 - 1024
	configs := permittedTopicConfigs(ctx, kadm.NewClient(client), topic)
	if len(configs) == 0 {
		configs = permittedBrokerConfigs(ctx, client)
	}
	for _, c := range configs {
		n, err := strconv.Atoi(c.MaybeValue())
		if err == nil && (c.Key == "max.message.bytes" || c.Key == "message.max.bytes") {
			return min(max(n, clientMin), clientMax)
		}
	}
	return kafkaDefault
}

// timestampFlag is the value of --timestamp. The zero value leaves the time to the client.
type timestampFlag struct{ time time.Time }

func (f *timestampFlag) String() string {
	if f.time.IsZero() {
		return ""
	}
	return f.time.Format(time.RFC3339Nano)
}

// Type names the flag's value in --help.
func (*timestampFlag) Type() string { return "time" }

// Set parses RFC 3339 or Unix milliseconds.
func (f *timestampFlag) Set(s string) (err error) {
	if millis, err := strconv.ParseUint(s, 10, 63); err == nil {
		f.time = time.UnixMilli(int64(millis))
		return nil
	}
	if f.time, err = time.Parse(time.RFC3339, s); err != nil {
		return errors.New("expected a time such as 2026-01-31T12:00:00Z, or Unix milliseconds")
	}
	return nil
}
