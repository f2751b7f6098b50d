package group

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// The layout is drawn in docs/internals/format/group-log.md.
const (
	recordMagic   = 'G'
	recordVersion = 1
	recordHead    = 8 // magic, version, kind, zero, length of the body
	recordTail    = 4 // CRC

	kindNamedOffsets = 1  // offsets committed, of topics without their ids; read only
	kindMembership   = 2  // a generation that began, became stable, or is empty
	kindDeleted      = 3  // the group and its offsets are gone
	kindNamedDropped = 4  // single offsets of such topics are gone; read only
	kindOffsets      = 5  // offsets committed
	kindDropped      = 6  // single offsets are gone
	kindExpiring     = 7  // offsets committed, each with its expiry time
	kindConsumer     = 8  // a consumer group changed
	kindPending      = 9  // offsets committed in a transaction
	kindMarker       = 10 // a transaction ended
	kindShare        = 11 // a share group changed
	kindStreams      = 12 // a streams group changed

	kindConsumerEpochs = 13 // kindConsumer with assignment epochs
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Membership is what is stored of a group's members: its last generation.
type Membership struct {
	Since        int64 // Unix milliseconds
	Generation   int32
	ProtocolType string
	Protocol     string
	Leader       string
	Members      []StoredMember // in the order they joined
}

// StoredMember is what is stored of a member.
type StoredMember struct {
	ID, InstanceID       string
	ClientID, ClientHost string
	Session, Rebalance   time.Duration // whole milliseconds
	Metadata, Assignment []byte
}

// seal makes a record of body.
func seal(kind byte, body []byte) []byte {
	p := make([]byte, 0, recordHead+len(body)+recordTail)
	p = append(p, recordMagic, recordVersion, kind, 0)
	p = binary.BigEndian.AppendUint32(p, uint32(len(body)))
	p = append(p, body...)
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// open checks the first record in p and returns its kind, body and what follows it.
func open(p []byte) (kind byte, body, rest []byte, err error) {
	if len(p) < recordHead+recordTail || p[0] != recordMagic {
		return 0, nil, nil, fmt.Errorf("open group record of %d bytes: no header: %w", len(p), ErrDamaged)
	}
	if p[1] != recordVersion {
		return 0, nil, nil, fmt.Errorf("open group record of version %d, want %d: %w",
			p[1], recordVersion, ErrVersion)
	}
	n := int64(binary.BigEndian.Uint32(p[4:]))
	if n > int64(len(p)-recordHead-recordTail) {
		return 0, nil, nil, fmt.Errorf("open group record: body of %d bytes, %d left: %w", n, len(p), ErrDamaged)
	}
	at := recordHead + int(n)
	if got, want := crc32.Checksum(p[:at], castagnoli), binary.BigEndian.Uint32(p[at:]); got != want || p[3] != 0 {
		return 0, nil, nil, fmt.Errorf("open group record: stored CRC %08x, computed %08x: %w", want, got, ErrDamaged)
	}
	return p[2], p[recordHead:at], p[at+recordTail:], nil
}

func appendString[S ~string | ~[]byte](p []byte, s S) []byte {
	p = binary.AppendUvarint(p, uint64(len(s)))
	return append(p, s...)
}

func appendPart(p []byte, x Part) []byte {
	p = append(appendString(p, x.Topic), x.TopicID[:]...)
	return binary.AppendVarint(p, int64(x.Partition))
}

func appendOffset(p []byte, o Offset) []byte {
	p = appendPart(p, o.Part())
	p = binary.AppendVarint(p, o.Offset)
	p = binary.AppendVarint(p, int64(o.LeaderEpoch))
	p = binary.AppendVarint(p, o.Committed)
	return appendString(p, o.Metadata)
}

func appendMembership(p []byte, m *Membership) []byte {
	p = binary.AppendVarint(p, m.Since)
	p = binary.AppendVarint(p, int64(m.Generation))
	p = appendString(p, m.ProtocolType)
	p = appendString(p, m.Protocol)
	p = appendString(p, m.Leader)
	p = binary.AppendUvarint(p, uint64(len(m.Members)))
	for _, x := range m.Members {
		p = appendString(p, x.ID)
		p = appendString(p, x.InstanceID)
		p = appendString(p, x.ClientID)
		p = appendString(p, x.ClientHost)
		p = binary.AppendVarint(p, x.Session.Milliseconds())
		p = binary.AppendVarint(p, x.Rebalance.Milliseconds())
		p = appendString(p, x.Metadata)
		p = appendString(p, x.Assignment)
	}
	return p
}

func encodeOffsets(group string, offsets []Offset) []byte {
	p := appendString(nil, group)
	if slices.ContainsFunc(offsets, hasExpiry) {
		return seal(kindExpiring, appendOffsets(p, offsets, true))
	}
	return seal(kindOffsets, appendOffsets(p, offsets, false))
}

func hasExpiry(o Offset) bool { return o.Expires != 0 }

func appendOffsets(p []byte, offsets []Offset, withExpiry bool) []byte {
	p = binary.AppendUvarint(p, uint64(len(offsets)))
	for _, o := range offsets {
		if p = appendOffset(p, o); withExpiry {
			p = binary.AppendVarint(p, o.Expires)
		}
	}
	return p
}

func encodeMembership(group string, m *Membership) []byte {
	return seal(kindMembership, appendMembership(appendString(nil, group), m))
}

func encodeDeleted(group string) []byte { return seal(kindDeleted, appendString(nil, group)) }

func encodeDropped(group string, parts []Part) []byte {
	p := appendString(nil, group)
	p = binary.AppendUvarint(p, uint64(len(parts)))
	for _, x := range parts {
		p = appendPart(p, x)
	}
	return seal(kindDropped, p)
}

// membership is the group's now, with the assignments given in place of those held if not nil.
func (g *machine) membership(given map[string][]byte) *Membership {
	m := &Membership{
		Since: g.since, Generation: g.generation,
		ProtocolType: g.protocolType, Protocol: g.protocol, Leader: g.leader,
	}
	for _, x := range g.members {
		a := x.assignment
		if given != nil {
			a = given[x.id]
		}
		m.Members = append(m.Members, StoredMember{
			ID: x.id, InstanceID: x.instance, ClientID: x.clientID, ClientHost: x.clientHost,
			Session: x.session, Rebalance: x.rebalance, Metadata: x.metadata(g.protocol), Assignment: a,
		})
	}
	return m
}

// fields takes fields from p; after the first failure bad is set and everything reads as zero.
type fields struct {
	p   []byte
	bad bool
}

func (f *fields) int64() int64 {
	v, n := binary.Varint(f.p)
	if n <= 0 {
		f.bad, f.p = true, nil
		return 0
	}
	f.p = f.p[n:]
	return v
}

func (f *fields) int32() int32 {
	v := f.int64()
	f.bad = f.bad || v != int64(int32(v))
	return int32(v)
}

// millis reads a duration. One below 0 is none: logs hold such, from clients that asked for it.
func (f *fields) millis() time.Duration {
	v := max(0, f.int64())
	d := time.Duration(v) * time.Millisecond
	f.bad = f.bad || d.Milliseconds() != v
	return d
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.p)
	if n <= 0 {
		f.bad, f.p = true, nil
		return 0
	}
	f.p = f.p[n:]
	return v
}

// count reads a number of elements of which each takes a byte at least.
func (f *fields) count() int {
	n := f.uvarint()
	if n > uint64(len(f.p)) {
		f.bad, f.p = true, nil
		return 0
	}
	return int(n)
}

func (f *fields) bytes() []byte {
	n := f.count()
	if f.bad || n == 0 {
		return nil
	}
	b := append([]byte(nil), f.p[:n]...) // records come in buffers that are used again
	f.p = f.p[n:]
	return b
}

func (f *fields) string() string {
	n := f.count()
	s := string(f.p[:n])
	f.p = f.p[n:]
	return s
}

// part reads a partition; its topic has an id unless it is of the format before.
func (f *fields) part(named bool) Part {
	x := Part{Topic: f.string()}
	if !named {
		x.TopicID = f.id()
	}
	x.Partition = f.int32()
	return x
}

func (f *fields) id() (id [16]byte) {
	if len(f.p) < len(id) {
		f.bad, f.p = true, nil
		return id
	}
	f.p = f.p[copy(id[:], f.p):]
	return id
}

func (f *fields) offset(named bool) Offset {
	x := f.part(named)
	return Offset{
		Topic: x.Topic, TopicID: x.TopicID, Partition: x.Partition, Offset: f.int64(), LeaderEpoch: f.int32(),
		Committed: f.int64(), Metadata: f.string(),
	}
}

func (f *fields) expiringOffsets() (offsets []Offset) {
	for n := f.count(); n > 0 && !f.bad; n-- {
		o := f.offset(false)
		o.Expires = f.int64()
		offsets = append(offsets, o)
	}
	return offsets
}

func (f *fields) membership() *Membership {
	m := &Membership{
		Since: f.int64(), Generation: f.int32(),
		ProtocolType: f.string(), Protocol: f.string(), Leader: f.string(),
	}
	n := f.count()
	for i := 0; i < n && !f.bad; i++ {
		m.Members = append(m.Members, StoredMember{
			ID: f.string(), InstanceID: f.string(), ClientID: f.string(), ClientHost: f.string(),
			Session: f.millis(), Rebalance: f.millis(), Metadata: f.bytes(), Assignment: f.bytes(),
		})
	}
	return m
}
