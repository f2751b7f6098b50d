package mqttconn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Version is the protocol level in CONNECT.
type Version byte

// The versions.
const (
	V31  Version = 3
	V311 Version = 4
	V5   Version = 5
)

// Type is the type of a packet.
type Type byte

// The packet types.
const (
	TypeConnect Type = iota + 1
	TypeConnack
	TypePublish
	TypePuback
	TypePubrec
	TypePubrel
	TypePubcomp
	TypeSubscribe
	TypeSuback
	TypeUnsubscribe
	TypeUnsuback
	TypePingreq
	TypePingresp
	TypeDisconnect
)

// String returns the name that the specification uses.
func (t Type) String() string {
	if t < TypeConnect || t > TypeDisconnect {
		return fmt.Sprintf("type %d", byte(t))
	}
	return [...]string{
		"CONNECT", "CONNACK", "PUBLISH", "PUBACK", "PUBREC", "PUBREL", "PUBCOMP",
		"SUBSCRIBE", "SUBACK", "UNSUBSCRIBE", "UNSUBACK", "PINGREQ", "PINGRESP", "DISCONNECT",
	}[t-TypeConnect]
}

// ErrMalformed means that a server's bytes are no packet that it may send.
var ErrMalformed = errors.New("malformed packet")

// A fixed header has one byte of type and flags, and the length of the body in one to four bytes. That variable byte
// integer has the encoding of Go's uvarint.
const (
	headerMin = 2
	headerMax = 5
)

// Frame is a packet whose body is not decoded.
type Frame struct {
	Type  Type
	Flags byte
	Body  []byte
}

// Encode returns the fixed header and the body.
func (f Frame) Encode() []byte {
	header := binary.AppendUvarint([]byte{byte(f.Type)<<4 | f.Flags}, uint64(len(f.Body)))
	return append(header, f.Body...)
}

func newFrame(first byte, body []byte) Frame { return Frame{Type(first >> 4), first & 0x0f, body} }

// measure returns the sizes of the parts of the first packet in data. Both are 0 if the header is incomplete.
func measure(data []byte) (headerSize, bodySize int, _ error) {
	if len(data) < headerMin {
		return 0, 0, nil
	}
	length, lengthBytes := binary.Uvarint(data[1:min(len(data), headerMax)])
	switch {
	case lengthBytes > 0:
		return 1 + lengthBytes, int(length), nil
	case len(data) >= headerMax:
		return 0, 0, ErrMalformed
	default:
		return 0, 0, nil
	}
}

// ReadFrame reads one packet and nothing beyond it.
func ReadFrame(r io.Reader) (Frame, error) {
	var header [headerMax]byte
	_, err := io.ReadFull(r, header[:headerMin])
	for n := headerMin; err == nil; n++ {
		headerSize, bodySize, malformed := measure(header[:n])
		if malformed != nil {
			return Frame{}, malformed
		}
		if headerSize > 0 {
			frame := newFrame(header[0], make([]byte, bodySize))
			_, err = io.ReadFull(r, frame.Body)
			return frame, err
		}
		_, err = io.ReadFull(r, header[n:n+1])
	}
	return Frame{}, err
}
