package mqttsession

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/metadata"
)

// A frame is the magic, the version, its kind, a body and a CRC-32C. The kind of a command is its Kind.
const (
	magic        = 'M'
	version      = 1
	kindSnapshot = 16
	kindResult   = 17
	headBytes    = 3
)

// ErrCorrupt is the error of all decoding.
var ErrCorrupt = errors.New("corrupt MQTT session data")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// coder encodes or decodes, so that one function describes each type for both. Decoding copies what it keeps.
type coder struct {
	buf      []byte // written so far, or left to read
	decoding bool
	bad      bool
}

func encode(kind byte, body func(*coder)) []byte {
	c := &coder{buf: append(make([]byte, 0, 128), magic, version, kind)}
	body(c)
	return binary.BigEndian.AppendUint32(c.buf, crc32.Checksum(c.buf, castagnoli))
}

func decode(frame []byte, body func(kind byte, c *coder)) error {
	end := len(frame) - crc32.Size
	switch {
	case end < headBytes || frame[0] != magic || frame[1] != version:
		return fmt.Errorf("%w: not a frame of version %d", ErrCorrupt, version)
	case crc32.Checksum(frame[:end], castagnoli) != binary.BigEndian.Uint32(frame[end:]):
		return fmt.Errorf("%w: wrong checksum", ErrCorrupt)
	}
	c := &coder{buf: frame[headBytes:end], decoding: true}
	body(frame[2], c)
	if c.bad || len(c.buf) > 0 {
		return fmt.Errorf("%w: invalid frame of kind %d", ErrCorrupt, frame[2])
	}
	return nil
}

func (c *coder) require(ok bool) {
	if !ok && c.decoding {
		c.bad, c.buf = true, nil
	}
}

type integer interface {
	~int | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// number codes any integer as a zigzag varint.
func number[N integer](c *coder, n *N) {
	if !c.decoding {
		c.buf = binary.AppendVarint(c.buf, int64(*n))
		return
	}
	v, size := binary.Varint(c.buf)
	c.require(size > 0 && int64(N(v)) == v)
	if !c.bad {
		*n, c.buf = N(v), c.buf[size:]
	}
}

func (c *coder) flag(b *bool) {
	var n uint8
	if *b {
		n = 1
	}
	number(c, &n)
	c.require(n <= 1)
	if c.decoding {
		*b = n == 1
	}
}

// count codes the length of something whose elements take at least a byte each.
func (c *coder) count(n int) int {
	number(c, &n)
	c.require(n >= 0 && n <= len(c.buf))
	if c.bad {
		return 0
	}
	return n
}

func (c *coder) bytes(b *[]byte) {
	n := c.count(len(*b))
	if !c.decoding {
		c.buf = append(c.buf, *b...)
		return
	}
	*b, c.buf = bytes.Clone(c.buf[:n]), c.buf[n:]
}

func (c *coder) string(s *string) {
	n := c.count(len(*s))
	if !c.decoding {
		c.buf = append(c.buf, *s...)
		return
	}
	*s, c.buf = string(c.buf[:n]), c.buf[n:]
}

func (c *coder) uuid(id *metadata.UUID) {
	if !c.decoding {
		c.buf = append(c.buf, id[:]...)
		return
	}
	c.require(len(c.buf) >= len(id))
	c.buf = c.buf[copy(id[:], c.buf):]
}

func list[E any](c *coder, elements *[]E, element func(*coder, *E)) {
	n := c.count(len(*elements))
	for i := 0; i < n && !c.bad; i++ {
		if c.decoding {
			*elements = append(*elements, *new(E))
		}
		element(c, &(*elements)[i])
	}
}

func optional[E any](c *coder, p **E, element func(*coder, *E)) {
	present := *p != nil
	c.flag(&present)
	if !present {
		return
	}
	if c.decoding {
		*p = new(E)
	}
	element(c, *p)
}

func (c *coder) holder(h *Holder) {
	number(c, &h.ID)
	number(c, &h.Epoch)
	number(c, &h.Conn)
}

func (c *coder) message(m *Message) {
	c.flag(&m.Retain)
	number(c, &m.Timestamp)
	c.bytes(&m.Key)
	c.bytes(&m.Value)
	list(c, &m.Headers, func(c *coder, h *batch.Header) {
		c.string(&h.Key)
		c.bytes(&h.Value)
	})
}

func (c *coder) will(w *Will) {
	number(c, &w.Delay)
	c.message(&w.Message)
}

func (c *coder) subscription(s *Subscription) {
	c.string(&s.Filter)
	number(c, &s.Options)
	number(c, &s.ID)
	list(c, &s.From, number)
}

func (c *coder) progress(p *Progress) {
	c.uuid(&p.Topic)
	list(c, &p.Next, number)
	list(c, &p.Flights, func(c *coder, f *Flight) {
		number(c, &f.ID)
		number(c, &f.QoS)
		c.flag(&f.Retain)
		c.flag(&f.Released)
		number(c, &f.Partition)
		number(c, &f.Offset)
	})
	list(c, &p.Scans, func(c *coder, s *Scan) {
		c.string(&s.Filter)
		c.string(&s.After)
		number(c, &s.Below)
	})
}

func (c *coder) batch(b *Batch) {
	c.flag(&b.Retained)
	c.uuid(&b.Topic)
	number(c, &b.Partition)
	number(c, &b.ProducerID)
	number(c, &b.ProducerEpoch)
	list(c, &b.Numbers, number)
}

func (c *coder) session(s *Session) {
	c.holder(&s.Holder)
	number(c, &s.Sequence)
	c.flag(&s.Resumed)
	number(c, &s.Expiry)
	number(c, &s.OfflineAt)
	optional(c, &s.Will, (*coder).will)
	list(c, &s.Subscriptions, (*coder).subscription)
	list(c, &s.Received, number)
	c.progress(&s.Progress)
}

func (c *coder) command(m *Command) {
	number(c, &m.Now)
	c.string(&m.Client)
	c.holder(&m.Holder)
	number(c, &m.Sequence)
	c.flag(&m.Clean)
	number(c, &m.Expiry)
	optional(c, &m.Will, (*coder).will)
	list(c, &m.Changes.Unsubscribe, (*coder).string)
	list(c, &m.Changes.Subscribe, (*coder).subscription)
	list(c, &m.Changes.Release, number)
	list(c, &m.Changes.Receive, number)
	list(c, &m.Changes.Publish, (*coder).message)
	optional(c, &m.Progress, (*coder).progress)
	optional(c, &m.Batch, (*coder).batch)
}

// Encode returns the command as an entry of the log.
func (m *Command) Encode() []byte { return encode(byte(m.Kind), func(c *coder) { c.command(m) }) }

// DecodeCommand undoes Command.Encode.
func DecodeCommand(frame []byte) (*Command, error) {
	m := &Command{}
	return m, decode(frame, func(kind byte, c *coder) {
		m.Kind = Kind(kind)
		c.command(m)
		c.require(m.Kind >= Connect && m.Kind <= Evict)
		c.require((m.Batch != nil) == (m.Kind == Seal || m.Kind == Forwarded))
		c.require(m.Holder.Conn != 0 || m.Batch != nil || m.Kind == Expire)
	})
}

func (c *coder) result(r *Result) {
	number(c, &r.Verdict)
	number(c, &r.Ticket)
	c.holder(&r.Previous)
	optional(c, &r.Session, (*coder).session)
}

// Encode returns the result as a response to another broker.
func (r *Result) Encode() []byte { return encode(kindResult, func(c *coder) { c.result(r) }) }

// DecodeResult undoes Result.Encode.
func DecodeResult(frame []byte) (Result, error) {
	var r Result
	err := decode(frame, func(kind byte, c *coder) {
		c.require(kind == kindResult)
		c.result(&r)
	})
	return r, err
}

// snapshot is the stored form of a Store.
type snapshot struct {
	sessions []namedSession // by client
	numbered uint64
	outbox   []Outgoing
	sealed   *Batch
}

type namedSession struct {
	client  string
	session *Session
}

func (c *coder) snapshot(s *snapshot) {
	list(c, &s.sessions, func(c *coder, n *namedSession) {
		if c.decoding {
			n.session = &Session{}
		}
		c.string(&n.client)
		c.session(n.session)
	})
	number(c, &s.numbered)
	list(c, &s.outbox, func(c *coder, o *Outgoing) {
		number(c, &o.Number)
		c.string(&o.Client)
		c.message(&o.Message)
	})
	optional(c, &s.sealed, (*coder).batch)
}

// Snapshot encodes the store.
func (st *Store) Snapshot() []byte {
	s := snapshot{numbered: st.numbered, outbox: st.outbox, sealed: st.sealed}
	for _, client := range slices.Sorted(maps.Keys(st.sessions)) {
		s.sessions = append(s.sessions, namedSession{client, st.sessions[client]})
	}
	return encode(kindSnapshot, func(c *coder) { c.snapshot(&s) })
}

// Restore undoes Store.Snapshot. nil is the empty store.
func Restore(frame []byte) (*Store, error) {
	st := NewStore()
	if frame == nil {
		return st, nil
	}
	var s snapshot
	if err := decode(frame, func(kind byte, c *coder) {
		c.require(kind == kindSnapshot)
		c.snapshot(&s)
		for i := 1; i < len(s.sessions); i++ {
			c.require(s.sessions[i-1].client < s.sessions[i].client)
		}
	}); err != nil {
		return nil, err
	}
	st.numbered, st.sealed = s.numbered, s.sealed
	for _, n := range s.sessions {
		st.put(n.client, n.session)
	}
	for _, o := range s.outbox {
		st.enqueue(o)
	}
	return st, nil
}
