package userapi

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/internal/schema"
)

func (q *request) topic() (*records.Topic, error) {
	name, err := q.name("topic")
	if err != nil {
		return nil, err
	}
	return records.Open(q.ctx, q.kafka, q.schemas, name)
}

func parseNumber(name, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		return 0, refuse(http.StatusBadRequest, "invalid %s %.40q: expected a number from %d to %d", name, text, least, most)
	}
	return n, nil
}

// partitions parses a list such as "0, 2".
func (q *request) partitions() (ids []int32, _ error) {
	for text := range strings.FieldsFuncSeq(q.params.Get("partition"), func(r rune) bool { return r == ',' || r == ' ' }) {
		id, err := parseNumber("partition", text, 0, math.MaxInt32)
		if err != nil {
			return nil, err
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}

func (q *request) position(param string) (*kafkaops.Position, error) {
	p, text := &kafkaops.Position{}, strings.TrimSpace(q.params.Get(param))
	if err := p.Set(text); err != nil {
		return nil, refuse(http.StatusBadRequest, "invalid position %.40q: %v", text, err)
	}
	return p, nil
}

// search parses the parameters of the route "records".
func (q *request) search() (s records.Query, err error) {
	limit, err := parseNumber("limit", cmp.Or(q.params.Get("limit"), "50"), 1, records.LimitMax)
	if err != nil {
		return s, err
	}
	s.Limit, s.Uncommitted = int(limit), q.params.Get("uncommitted") == "true"
	s.Key, s.Contains = []byte(q.params.Get("key")), []byte(q.params.Get("contains"))
	if text := q.params.Get("keyHex"); text != "" {
		if s.Key, err = hex.DecodeString(strings.Join(strings.Fields(text), "")); err != nil {
			return s, refuse(http.StatusBadRequest, "invalid key: expected pairs of hex digits, such as 00 ff")
		}
	}
	if q.params.Get("from") != "" {
		if s.From, err = q.position("from"); err != nil {
			return s, err
		}
	}
	s.Partitions, err = q.partitions()
	return s, err
}

// serveRecords takes cursors in the body, because those of thousands of partitions do not fit in a URL.
func serveRecords(q *request) error {
	search, err := q.search()
	if err != nil {
		return err
	}
	var body struct{ Next, Newer *records.Cursor }
	if err := readJSON(q.r, bodyBytesMax, &body); err != nil {
		return err
	}
	search.Cursor, search.After = body.Next, body.Newer
	topic, err := q.topic()
	if err != nil {
		return err
	}
	page, err := topic.Search(q.ctx, search)
	if err != nil {
		return err
	}
	return writeJSON(q.w, page)
}

func (q *request) record(clip records.Clip) (*records.Record, error) {
	partition, partitionErr := parseNumber("partition", q.params.Get("partition"), 0, math.MaxInt32)
	offset, offsetErr := parseNumber("offset", q.params.Get("offset"), 0, math.MaxInt64)
	if err := cmp.Or(partitionErr, offsetErr); err != nil {
		return nil, err
	}
	topic, err := q.topic()
	if err != nil {
		return nil, err
	}
	return topic.Lookup(q.ctx, int32(partition), offset, clip)
}

func serveRecord(q *request) error {
	r, err := q.record(records.ClipDetail)
	if err != nil {
		return err
	}
	return writeJSON(q.w, r)
}

// serveDownload sends a whole key or value as a file, which a browser never renders.
func serveDownload(q *request) error {
	name := q.params.Get("field")
	if name != "key" && name != "value" {
		return refuse(http.StatusBadRequest, "invalid field %.40q: expected key or value", name)
	}
	r, err := q.record(records.ClipFields)
	if err != nil {
		return err
	}
	field := r.Value
	if name == "key" {
		field = r.Key
	}
	if field == nil {
		return refuse(http.StatusNotFound, "the %s is null, or its batch is too large for the console", name)
	}
	q.w.Header().Set("Content-Type", "application/octet-stream")
	q.w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%d-%d-%s.bin", r.Partition, r.Offset, name))
	_, _ = q.w.Write(field.Data) // it fails only if the client has gone
	return nil
}

// serveProduce takes keys and values in base64, or null. One with a schema is JSON.
func serveProduce(q *request) error {
	var body struct {
		Partition  *int32
		Key, Value []byte
		Headers    []batch.Header

		KeySchema, ValueSchema *schema.Choice
	}
	if err := readJSON(q.r, bodyBytesMax, &body); err != nil {
		return err
	}
	topic, err := q.writableTopic()
	if err != nil {
		return err
	}
	record := batch.Record{Headers: body.Headers}
	record.Key, err = q.encode(topic.Topic, schema.Key, body.KeySchema, body.Key)
	if err != nil {
		return err
	}
	record.Value, err = q.encode(topic.Topic, schema.Value, body.ValueSchema, body.Value)
	if err != nil {
		return err
	}
	partition, offset, err := topic.Produce(q.ctx, body.Partition, record)
	if err != nil {
		return err
	}
	return writeJSON(q.w, map[string]int64{"partition": int64(partition), "offset": offset})
}
