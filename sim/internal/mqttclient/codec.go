package mqttclient

import (
	"encoding/binary"
	"errors"
)

// Version is the protocol level in CONNECT.
type Version byte

// The versions.
const (
	V311 Version = 4
	V5   Version = 5
)

// The packet types.
const (
	typeConnect byte = iota + 1
	typeConnack
	typePublish
	typePuback
	typePubrec
	typePubrel
	typePubcomp
	typeSubscribe
	typeSuback
	typeUnsubscribe
	typeUnsuback
	typePingreq
	typePingresp
	typeDisconnect
)

// The properties that a client sends.
const (
	propertySessionExpiry  = 0x11
	propertyWillDelay      = 0x18
	propertyReceiveMaximum = 0x21
)

// The reason codes.
const (
	codeUnavailable311 = 0x03
	codeKeepWill       = 0x04
	codeFailure        = 0x80 // and all above
	codeUnavailable    = 0x88
)

var errMalformed = errors.New("malformed packet")

// packet is one that a server sends.
type packet struct {
	kind    byte
	id      uint16
	code    byte
	present bool // of CONNACK

	// Of PUBLISH.
	topic   string
	qos     byte
	retain  bool
	payload []byte
	encoded []byte // its properties
}

// frame returns a packet with its fixed header. MQTT's variable byte integer is Go's uvarint.
func frame(kind, flags byte, body []byte) []byte {
	return append(binary.AppendUvarint([]byte{kind<<4 | flags}, uint64(len(body))), body...)
}

func appendBytes[T string | []byte](dst []byte, field T) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(field))), field...)
}

func (v Version) appendProperties(dst, properties []byte) []byte {
	if v == V311 {
		return dst
	}
	return append(binary.AppendUvarint(dst, uint64(len(properties))), properties...)
}

func bit(set bool, position int) byte {
	if set {
		return 1 << position
	}
	return 0
}

func (p *Profile) encodeConnect(clean bool, will *Will, keepAlive byte) []byte {
	flags := bit(clean, 1) | bit(p.User != "", 6) | bit(p.User != "", 7)
	if will != nil {
		flags |= 1<<2 | will.QoS<<3
	}
	body := append(appendBytes(nil, "MQTT"), byte(p.Version), flags, 0, keepAlive)
	properties := binary.BigEndian.AppendUint32([]byte{propertySessionExpiry}, p.Expiry)
	if p.Window > 0 {
		properties = binary.BigEndian.AppendUint16(append(properties, propertyReceiveMaximum), p.Window)
	}
	body = appendBytes(p.Version.appendProperties(body, properties), p.ID)
	if will != nil {
		body = p.Version.appendProperties(body, binary.BigEndian.AppendUint32([]byte{propertyWillDelay}, will.Delay))
		body = appendBytes(appendBytes(body, will.Topic), will.Payload)
	}
	if p.User != "" {
		body = appendBytes(appendBytes(body, p.User), p.Password)
	}
	return frame(typeConnect, 0, body)
}

func (v Version) encodePublish(m *Message, id uint16, duplicate bool) []byte {
	body := appendBytes(nil, m.Topic)
	if m.QoS > 0 {
		body = binary.BigEndian.AppendUint16(body, id)
	}
	body = append(v.appendProperties(body, m.encode()), m.Payload...)
	return frame(typePublish, bit(duplicate, 3)|m.QoS<<1|bit(m.Retain, 0), body)
}

func (v Version) encodeSubscription(f Filter, id uint16, remove bool) []byte {
	body := appendBytes(v.appendProperties(binary.BigEndian.AppendUint16(nil, id), nil), f.Pattern)
	if remove {
		return frame(typeUnsubscribe, 2, body)
	}
	return frame(typeSubscribe, 2, append(body, f.QoS))
}

func encodeAck(kind byte, id uint16) []byte {
	return frame(kind, bit(kind == typePubrel, 1), binary.BigEndian.AppendUint16(nil, id))
}

// fields reads the body of a packet. After the end of it, it is short and returns zeros.
type fields struct {
	rest  []byte
	short bool
}

func (f *fields) take(n uint64) (taken []byte) {
	if n > uint64(len(f.rest)) {
		f.rest, f.short = nil, true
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
	if v == V311 {
		return nil
	}
	length, n := binary.Uvarint(f.rest)
	f.short = f.short || n <= 0
	f.take(uint64(max(n, 0)))
	return f.take(length)
}

// decode returns the first packet in data and its size, which is 0 if it is incomplete.
func (v Version) decode(data []byte) (p packet, size int, _ error) {
	if len(data) < 2 {
		return p, 0, nil
	}
	length, n := binary.Uvarint(data[1:min(len(data), 5)])
	if n == 0 && len(data) >= 5 {
		return p, 0, errMalformed
	}
	size = 1 + n + int(length)
	if n == 0 || size > len(data) {
		return p, 0, nil
	}
	f := fields{rest: data[1+n : size]}
	p.kind = data[0] >> 4
	switch p.kind {
	case typeConnack:
		head := f.take(2)
		p.present, p.code = head[0]&1 != 0, head[1]
	case typePublish:
		p.qos, p.retain = data[0]>>1&3, data[0]&1 != 0
		p.topic = string(f.take(uint64(f.uint16())))
		if p.qos > 0 {
			p.id = f.uint16()
		}
		p.encoded = f.properties(v)
		p.payload = f.rest
	case typePuback, typePubrec, typePubrel, typePubcomp:
		p.id = f.uint16()
		p.code = f.optionalCode()
	case typeSuback, typeUnsuback:
		p.id = f.uint16()
		f.properties(v)
		p.code = f.optionalCode()
	case typeDisconnect:
		p.code = f.optionalCode()
	case typePingresp:
	default:
		return p, 0, errMalformed
	}
	if f.short || p.qos > 2 {
		return p, 0, errMalformed
	}
	return p, size, nil
}
