package mqttconn

import (
	"encoding/binary"
	"io"
)

// The reason codes that clients tell apart.
const (
	CodeFailure     byte = 0x80 // every higher code is a failure too
	CodeUnavailable byte = 0x88
	CodeServerBusy  byte = 0x89
	CodeTakenOver   byte = 0x8e
)

// Packet is a packet that a server sends. The fields that its type lacks are zero.
type Packet struct {
	Frame
	ID             uint16
	Code           byte // the reason code, or the QoS that a SUBACK grants to its first filter
	SessionPresent bool

	// The fields of PUBLISH.
	Topic             string
	Payload           []byte
	QoS               byte
	Retain, Duplicate bool
	EncodedProperties []byte // see [DecodeProperties]
}

// Refuses reports whether the packet has a reason code of failure.
func (p *Packet) Refuses() bool { return p.Code >= CodeFailure || p.Type == TypeConnack && p.Code != 0 }

// Read reads one packet and nothing beyond it. An error loses what it has read, so a client that goes on after a
// timeout needs a [Conn].
func (v Version) Read(r io.Reader) (Packet, error) {
	frame, err := ReadFrame(r)
	if err != nil {
		return Packet{}, err
	}
	return v.decodeBody(frame)
}

func (v Version) decodeBody(frame Frame) (Packet, error) {
	p := Packet{Frame: frame}
	f := fields{rest: frame.Body}
	switch p.Type {
	case TypeConnack:
		p.SessionPresent = f.take(1)[0]&1 != 0
		p.Code = f.take(1)[0]
	case TypePublish:
		p.QoS = p.Flags >> publishQoSShift & 3
		p.Retain = p.Flags&publishRetain != 0
		p.Duplicate = p.Flags&publishDuplicate != 0
		p.Topic = string(f.take(uint64(f.uint16())))
		if p.QoS > 0 {
			p.ID = f.uint16()
		}
		p.EncodedProperties = f.properties(v)
		p.Payload = f.rest
	case TypePuback, TypePubrec, TypePubrel, TypePubcomp:
		p.ID = f.uint16()
		p.Code = f.optionalCode()
	case TypeSuback, TypeUnsuback:
		p.ID = f.uint16()
		f.properties(v)
		p.Code = f.optionalCode()
	case TypeDisconnect:
		p.Code = f.optionalCode()
	case TypePingresp:
	default:
		return p, ErrMalformed
	}
	wrongFlags := p.Type != TypePublish && p.Flags != flagIf(p.Type == TypePubrel, reservedFlags)
	if f.short || p.QoS > 2 || wrongFlags {
		return p, ErrMalformed
	}
	return p, nil
}

// fields reads the body of a packet. A read beyond its end sets short and returns zeros.
type fields struct {
	rest  []byte
	short bool
}

func (f *fields) take(n uint64) (taken []byte) {
	if n > uint64(len(f.rest)) {
		f.rest = nil
		f.short = true
		return make([]byte, 2)
	}
	taken, f.rest = f.rest[:n], f.rest[n:]
	return taken
}

func (f *fields) uint16() uint16 { return binary.BigEndian.Uint16(f.take(2)) }

// optionalCode reads a reason code that may be left out if it is 0.
func (f *fields) optionalCode() byte {
	if len(f.rest) == 0 {
		return 0
	}
	return f.take(1)[0]
}

func (f *fields) properties(v Version) []byte {
	if v != V5 {
		return nil
	}
	length, n := binary.Uvarint(f.rest)
	f.short = f.short || n <= 0
	f.take(uint64(max(n, 0)))
	return f.take(length)
}
