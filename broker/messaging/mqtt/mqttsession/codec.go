package mqttsession

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/fieldcodec"
)

// A frame is the magic, the version, its kind, a body and a CRC-32C. The kind of a command is its Kind.
const (
	magic           = 'M'
	version         = 1
	versionExtended = 2 // the body is followed by its extensions
	versionAuthored = 3 // the extensions also have the authors of wills, and Command.Revoked
	kindSnapshot    = 16
	kindResult      = 17
	headBytes       = 3
)

// ErrCorrupt is the error of all decoding.
var ErrCorrupt = errors.New("corrupt MQTT session data")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// extension points to the fields of a command or a session that came with feature level 7 or 8. They are encoded after
// the body, and only in frames of a later version.
type extension struct {
	user     *string
	progress *Progress // may be nil
	will     *Will     // may be nil
	revoked  *Holder   // nil for a session
}

// version returns the lowest frame version that can carry the fields.
func (e extension) version() byte {
	switch {
	case e.will != nil && e.will.Author != nil, e.revoked != nil && *e.revoked != (Holder{}):
		return versionAuthored
	case *e.user != "", e.progress != nil && e.progress.Origin != nil:
		return versionExtended
	}
	return version
}

func (e extension) code(c *fieldcodec.Coder, frameVersion byte) {
	if frameVersion < versionExtended {
		return
	}
	c.String(e.user)
	if e.progress != nil {
		fieldcodec.Optional(c, &e.progress.Origin, func(c *fieldcodec.Coder, o *Origin) {
			c.Fixed(o.Retained[:])
			fieldcodec.List(c, &o.Epochs, fieldcodec.Number)
		})
	}
	if frameVersion < versionAuthored {
		return
	}
	if e.will != nil {
		fieldcodec.Optional(c, &e.will.Author, func(c *fieldcodec.Coder, a *Author) {
			codeHolder(c, &a.Holder)
			c.String(&a.Host)
			c.Flag(&a.StoredUser)
		})
	}
	if e.revoked != nil {
		codeHolder(c, e.revoked)
	}
}

func (s *Session) extension() extension {
	return extension{user: &s.User, progress: &s.Progress, will: s.Will}
}

func (m *Command) extensions() []extension {
	return []extension{{&m.User, m.Progress, m.Will, &m.Revoked}}
}

func (r *Result) extensions() []extension {
	if r.Session == nil {
		return nil
	}
	return []extension{r.Session.extension()}
}

func (s *snapshot) extensions() []extension {
	list := make([]extension, len(s.sessions))
	for i, n := range s.sessions {
		list[i] = n.session.extension()
	}
	return list
}

// encode returns a frame of the lowest version that can carry the contents.
func encode(kind byte, extensions []extension, body func(*fieldcodec.Coder)) []byte {
	frameVersion := byte(version)
	for _, e := range extensions {
		frameVersion = max(frameVersion, e.version())
	}
	c := fieldcodec.NewEncoder(append(make([]byte, 0, 128), magic, frameVersion, kind))
	body(c)
	for _, e := range extensions {
		e.code(c, frameVersion)
	}
	frame := c.Encoded()
	return binary.BigEndian.AppendUint32(frame, crc32.Checksum(frame, castagnoli))
}

func decode(frame []byte, extensions func() []extension, body func(kind byte, c *fieldcodec.Coder)) error {
	end := len(frame) - crc32.Size
	switch {
	case end < headBytes || frame[0] != magic || frame[1] < version || frame[1] > versionAuthored:
		return fmt.Errorf("%w: not a frame of version %d to %d", ErrCorrupt, version, versionAuthored)
	case crc32.Checksum(frame[:end], castagnoli) != binary.BigEndian.Uint32(frame[end:]):
		return fmt.Errorf("%w: wrong checksum", ErrCorrupt)
	}
	c := fieldcodec.NewDecoder(frame[headBytes:end])
	body(frame[2], c)
	if frame[1] >= versionExtended {
		for _, e := range extensions() {
			e.code(c, frame[1])
		}
	}
	if !c.Complete() {
		return fmt.Errorf("%w: invalid frame of kind %d", ErrCorrupt, frame[2])
	}
	return nil
}

func codeHolder(c *fieldcodec.Coder, h *Holder) {
	fieldcodec.Number(c, &h.ID)
	fieldcodec.Number(c, &h.Epoch)
	fieldcodec.Number(c, &h.Conn)
}

func codeMessage(c *fieldcodec.Coder, m *Message) {
	c.Flag(&m.Retain)
	fieldcodec.Number(c, &m.Timestamp)
	c.CopiedBytes(&m.Key)
	c.CopiedBytes(&m.Value)
	fieldcodec.List(c, &m.Headers, func(c *fieldcodec.Coder, h *batch.Header) {
		c.String(&h.Key)
		c.CopiedBytes(&h.Value)
	})
}

func codeWill(c *fieldcodec.Coder, w *Will) {
	fieldcodec.Number(c, &w.Delay)
	codeMessage(c, &w.Message)
}

func codeSubscription(c *fieldcodec.Coder, s *Subscription) {
	c.String(&s.Filter)
	fieldcodec.Number(c, &s.Options)
	fieldcodec.Number(c, &s.ID)
	fieldcodec.List(c, &s.From, fieldcodec.Number)
}

func codeProgress(c *fieldcodec.Coder, p *Progress) {
	c.Fixed(p.Topic[:])
	fieldcodec.List(c, &p.Next, fieldcodec.Number)
	fieldcodec.List(c, &p.Flights, func(c *fieldcodec.Coder, f *Flight) {
		fieldcodec.Number(c, &f.ID)
		fieldcodec.Number(c, &f.QoS)
		c.Flag(&f.Retain)
		c.Flag(&f.Released)
		fieldcodec.Number(c, &f.Partition)
		fieldcodec.Number(c, &f.Offset)
	})
	fieldcodec.List(c, &p.Scans, func(c *fieldcodec.Coder, s *Scan) {
		c.String(&s.Filter)
		c.String(&s.After)
		fieldcodec.Number(c, &s.Below)
	})
}

func codeBatch(c *fieldcodec.Coder, b *Batch) {
	c.Flag(&b.Retained)
	c.Fixed(b.Topic[:])
	fieldcodec.Number(c, &b.Partition)
	fieldcodec.Number(c, &b.ProducerID)
	fieldcodec.Number(c, &b.ProducerEpoch)
	fieldcodec.List(c, &b.Numbers, fieldcodec.Number)
}

func codeSession(c *fieldcodec.Coder, s *Session) {
	codeHolder(c, &s.Holder)
	fieldcodec.Number(c, &s.Sequence)
	c.Flag(&s.Resumed)
	fieldcodec.Number(c, &s.Expiry)
	fieldcodec.Number(c, &s.OfflineAt)
	fieldcodec.Optional(c, &s.Will, codeWill)
	fieldcodec.List(c, &s.Subscriptions, codeSubscription)
	fieldcodec.List(c, &s.Received, fieldcodec.Number)
	codeProgress(c, &s.Progress)
}

func codeCommand(c *fieldcodec.Coder, m *Command) {
	fieldcodec.Number(c, &m.Now)
	c.String(&m.Client)
	codeHolder(c, &m.Holder)
	fieldcodec.Number(c, &m.Sequence)
	c.Flag(&m.Clean)
	fieldcodec.Number(c, &m.Expiry)
	fieldcodec.Optional(c, &m.Will, codeWill)
	fieldcodec.List(c, &m.Changes.Unsubscribe, (*fieldcodec.Coder).String)
	fieldcodec.List(c, &m.Changes.Subscribe, codeSubscription)
	fieldcodec.List(c, &m.Changes.Release, fieldcodec.Number)
	fieldcodec.List(c, &m.Changes.Receive, fieldcodec.Number)
	fieldcodec.List(c, &m.Changes.Publish, codeMessage)
	fieldcodec.Optional(c, &m.Progress, codeProgress)
	fieldcodec.Optional(c, &m.Batch, codeBatch)
}

// Encode returns the command as an entry of the log.
func (m *Command) Encode() []byte {
	return encode(byte(m.Kind), m.extensions(), func(c *fieldcodec.Coder) { codeCommand(c, m) })
}

// DecodeCommand undoes Command.Encode.
func DecodeCommand(frame []byte) (*Command, error) {
	m := &Command{}
	return m, decode(frame, m.extensions, func(kind byte, c *fieldcodec.Coder) {
		m.Kind = Kind(kind)
		codeCommand(c, m)
		c.Require(m.Kind >= Connect && m.Kind <= Evict)
		c.Require((m.Batch != nil) == (m.Kind == Seal || m.Kind == Forwarded))
		c.Require(m.Holder.Conn != 0 || m.Batch != nil || m.Kind == Expire)
	})
}

func codeResult(c *fieldcodec.Coder, r *Result) {
	fieldcodec.Number(c, &r.Verdict)
	fieldcodec.Number(c, &r.Ticket)
	codeHolder(c, &r.Previous)
	fieldcodec.Optional(c, &r.Session, codeSession)
}

// Encode returns the result as a response to another broker.
func (r *Result) Encode() []byte {
	return encode(kindResult, r.extensions(), func(c *fieldcodec.Coder) { codeResult(c, r) })
}

// DecodeResult undoes Result.Encode.
func DecodeResult(frame []byte) (Result, error) {
	var r Result
	err := decode(frame, r.extensions, func(kind byte, c *fieldcodec.Coder) {
		c.Require(kind == kindResult)
		codeResult(c, &r)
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

func codeSnapshot(c *fieldcodec.Coder, s *snapshot) {
	fieldcodec.List(c, &s.sessions, func(c *fieldcodec.Coder, n *namedSession) {
		if c.Decoding() {
			n.session = &Session{}
		}
		c.String(&n.client)
		codeSession(c, n.session)
	})
	fieldcodec.Number(c, &s.numbered)
	fieldcodec.List(c, &s.outbox, func(c *fieldcodec.Coder, o *Outgoing) {
		fieldcodec.Number(c, &o.Number)
		c.String(&o.Client)
		codeMessage(c, &o.Message)
	})
	fieldcodec.Optional(c, &s.sealed, codeBatch)
}

// Snapshot encodes the store.
func (st *Store) Snapshot() []byte {
	s := snapshot{numbered: st.numbered, outbox: st.outbox, sealed: st.sealed}
	for _, client := range st.Keys() {
		s.sessions = append(s.sessions, namedSession{client, st.sessions[client]})
	}
	return encode(kindSnapshot, s.extensions(), func(c *fieldcodec.Coder) { codeSnapshot(c, &s) })
}

// Restore undoes Store.Snapshot. nil is the empty store.
func Restore(frame []byte) (*Store, error) {
	st := NewStore()
	if frame == nil {
		return st, nil
	}
	var s snapshot
	if err := decode(frame, s.extensions, func(kind byte, c *fieldcodec.Coder) {
		c.Require(kind == kindSnapshot)
		codeSnapshot(c, &s)
		for i := 1; i < len(s.sessions); i++ {
			c.Require(s.sessions[i-1].client < s.sessions[i].client)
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
