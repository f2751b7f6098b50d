package queueing

import (
	"encoding/binary"
	"errors"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/metadata"
)

// operation is what a request asks of a leader. The numbers are those of docs/format/queues.md.
type operation uint8

const (
	opReceive operation = iota + 1
	opPeek
	opAwait
	opSettle
	opStats
	opPurge
	opSendFIFO
)

const (
	opUse operation = iota + 16
	opPurgeUnleased
	opCountVisible
	opMoveDeadLetters
)

// request is a call at a leader. Each operation leaves the fields of the others zero.
type request struct {
	op    operation
	topic metadata.UUID
	// partitions are those that the caller takes the leader to have. It must lead the first. Only opReceive, opPeek and
	// opAwait name more.
	partitions []int32
	group      string // as package share stores it
	filter     Filter
	consumer   consumerRules // zero for other groups

	max, maxBytes   int
	leaseMs, waitMs int64
	end             int64 // of a purge
	acks            []Ack
	records         []batch.Record
	usage           Use
}

type response struct {
	deliveries []Delivery
	ready      bool
	verdicts   []verdict
	stats      Stats
	sent       []Sent // only Offset and Duplicate
	consumers  int
}

// verdict is the outcome of an Ack.
type verdict uint8

const (
	settled verdict = iota
	badReceipt
	notInFlight
)

var errMalformed = errors.New("malformed queue message")

// codec reads or writes a message, so that one function defines both directions.
type codec struct {
	p            []byte
	reading, bad bool
}

func number[T ~uint8 | ~int | ~int32 | ~int64](c *codec, v *T) {
	if !c.reading {
		c.p = binary.AppendVarint(c.p, int64(*v))
		return
	}
	x, n := binary.Varint(c.p)
	if n <= 0 || int64(T(x)) != x {
		c.bad = true
		return
	}
	*v, c.p = T(x), c.p[n:]
}

func (c *codec) flag(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	number(c, &n)
	*v = n != 0
}

// take returns the next n bytes of a message that is being read.
func (c *codec) take(n int) []byte {
	if n < 0 || n > len(c.p) {
		c.bad = true
		return nil
	}
	p := c.p[:n:n]
	c.p = c.p[n:]
	return p
}

func (c *codec) fixed(v []byte) {
	if c.reading {
		copy(v, c.take(len(v)))
	} else {
		c.p = append(c.p, v...)
	}
}

// bytes keeps nil apart from empty. What it reads refers to the message.
func (c *codec) bytes(v *[]byte) {
	n := len(*v)
	if *v == nil {
		n = -1
	}
	number(c, &n)
	if !c.reading {
		c.p = append(c.p, *v...)
	} else if n != -1 {
		*v = c.take(n)
	}
}

func (c *codec) string(v *string) {
	n := len(*v)
	number(c, &n)
	if c.reading {
		*v = string(c.take(n))
	} else {
		c.p = append(c.p, *v...)
	}
}

func list[T any](c *codec, v *[]T, each func(*codec, *T)) {
	n := len(*v)
	number(c, &n)
	if c.reading && n > 0 {
		*v = make([]T, 0, min(n, len(c.p), BatchMax))
	}
	for i := 0; i < n && !c.bad; i++ {
		if c.reading {
			*v = append(*v, *new(T))
		}
		each(c, &(*v)[i])
	}
}

func (c *codec) header(h *batch.Header) {
	c.string(&h.Key)
	c.bytes(&h.Value)
}

func (c *codec) record(r *batch.Record) {
	c.bytes(&r.Key)
	c.bytes(&r.Value)
	list(c, &r.Headers, (*codec).header)
}

// receipt leaves out the topic, which the request names.
func (c *codec) receipt(r *Receipt) {
	number(c, &r.Partition)
	number(c, &r.Offset)
	number(c, &r.Count)
}

func (c *codec) ack(a *Ack) {
	c.receipt(&a.Receipt)
	c.flag(&a.Accept)
	number(c, &a.Hide)
	c.flag(&a.Reject)
	c.flag(&a.Return)
}

func (c *codec) delivery(d *Delivery) {
	c.receipt(&d.Receipt)
	c.fixed(d.ID[:])
	c.bytes(&d.Key)
	c.bytes(&d.Body)
	list(c, &d.Headers, (*codec).header)
	c.string(&d.DedupID)
	c.string(&d.Source)
	number(c, &d.SentAt)
	number(c, &d.FirstReceivedAt)
	number(c, &d.LeasedUntil)
}

func (c *codec) sent(s *Sent) {
	number(c, &s.Offset)
	c.flag(&s.Duplicate)
}

func (c *codec) request(r *request) {
	number(c, &r.op)
	c.fixed(r.topic[:])
	list(c, &r.partitions, number[int32])
	c.string(&r.group)
	c.string(&r.filter.Kind)
	c.string(&r.filter.Expression)
	c.string(&r.consumer.deadLetters)
	number(c, &r.consumer.maxReceives)
	c.flag(&r.consumer.onePerKey)
	number(c, &r.max)
	number(c, &r.maxBytes)
	number(c, &r.leaseMs)
	number(c, &r.waitMs)
	number(c, &r.end)
	list(c, &r.acks, (*codec).ack)
	list(c, &r.records, (*codec).record)
	number(c, &r.usage.Action)
	number(c, &r.usage.Consumer)
	c.flag(&r.usage.Exclusive)
}

func (c *codec) response(r *response) {
	list(c, &r.deliveries, (*codec).delivery)
	c.flag(&r.ready)
	list(c, &r.verdicts, number[verdict])
	number(c, &r.stats.Visible)
	number(c, &r.stats.InFlight)
	number(c, &r.stats.Delayed)
	list(c, &r.sent, (*codec).sent)
	number(c, &r.consumers)
}

func (c *codec) finish() error {
	if c.bad || len(c.p) > 0 {
		return errMalformed
	}
	return nil
}

// fieldBytes is room for the small fields of a message or a delivery.
const fieldBytes = 96

func (r *request) encode() []byte {
	size := fieldBytes + 16*len(r.acks)
	for i := range r.records {
		size += sizeOf(&r.records[i])
	}
	c := codec{p: make([]byte, 0, size)}
	c.request(r)
	return c.p
}

func decodeRequest(p []byte) (*request, error) {
	c, r := codec{p: p, reading: true}, &request{}
	c.request(r)
	c.bad = c.bad || len(r.partitions) == 0 || r.end > queue.MaxOffset
	return r, c.finish()
}

func (r *response) encode() []byte {
	size := fieldBytes
	for i := range r.deliveries {
		d := &r.deliveries[i]
		size += fieldBytes + sizeOf(&batch.Record{Key: d.Key, Value: d.Body, Headers: d.Headers})
	}
	c := codec{p: make([]byte, 0, size)}
	c.response(r)
	return c.p
}

func decodeResponse(p []byte) (*response, error) {
	c, r := codec{p: p, reading: true}, &response{}
	c.response(r)
	return r, c.finish()
}
