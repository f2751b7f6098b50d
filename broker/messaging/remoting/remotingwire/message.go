package remotingwire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net/netip"
	"strings"
)

// PropertyBytesMax bounds the encoded properties of a message, whose length clients read as a signed 16-bit integer.
const PropertyBytesMax = math.MaxInt16

// Properties are a message's names and values in RocketMQ's encoding: name, nameEnd, value, valueEnd, and so on.
type Properties string

const nameEnd, valueEnd = "\x01", "\x02"

// All yields each name and value. As RocketMQ does, it skips a property that lacks either.
func (p Properties) All(yield func(name, value string) bool) {
	for property := range strings.SplitSeq(string(p), valueEnd) {
		name, value, _ := strings.Cut(property, nameEnd)
		if name != "" && value != "" && !yield(name, value) {
			return
		}
	}
}

// Get returns "" for a property that is absent.
func (p Properties) Get(wanted string) string {
	for name, value := range p.All {
		if name == wanted {
			return value
		}
	}
	return ""
}

// AppendProperty leaves out a property that the encoding cannot carry, or that exceeds PropertyBytesMax.
func AppendProperty(b []byte, name, value string) []byte {
	if name == "" || value == "" || len(b)+len(name)+len(value)+2 > PropertyBytesMax ||
		strings.Contains(name, nameEnd) || strings.Contains(name, valueEnd) || strings.Contains(value, valueEnd) {
		return b
	}
	b = append(append(b, name...), nameEnd...)
	return append(append(b, value...), valueEnd...)
}

// Message is what a producer sends.
type Message struct {
	Flag       int32 // a number for the application's own use
	Body       []byte
	Properties Properties
}

// DecodeBatch decodes the body of a batch send. It fails if b is empty or has more than most messages. The bodies of
// the messages refer to b.
func DecodeBatch(b []byte, most int) (messages []Message, _ error) {
	for in := (cursor{rest: b}); len(in.rest) > 0 || len(messages) == 0; {
		if len(messages) == most {
			return nil, fmt.Errorf("a batch has at most %d messages", most)
		}
		in.take(12) // the size, and a magic number and a checksum that clients leave 0
		m := Message{Flag: int32(in.number(4)), Body: in.sized(4), Properties: Properties(in.sized(2))}
		if in.short {
			return nil, errors.New("the batch ends within a message")
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// Stored is a message as a consumer gets it. Times are Unix milliseconds.
type Stored struct {
	Message
	Topic            string
	Queue            int32
	Offset           int64
	Position         int64 // the number by which the client names the message in later requests
	BornAt, StoredAt int64
	BornHost         netip.Addr
	StoreHost        netip.AddrPort
	Retries          int32
}

// Append encodes the message.
func (m *Stored) Append(b []byte) []byte {
	// The magic number tells the client whether the length of the topic takes one byte or two.
	magic, topicWidth := uint32(0xdaa320a7), 1
	if len(m.Topic) > math.MaxInt8 { // a retry topic of RocketMQ 5
		magic, topicWidth = 0xdaa320ab, 2
	}
	start := len(b)
	b = appendNumber(b, 4, 0) // the size, which is filled in below
	b = appendNumber(b, 4, magic)
	b = appendNumber(b, 4, crc32.ChecksumIEEE(m.Body)&math.MaxInt32)
	b = appendNumber(b, 4, m.Queue)
	b = appendNumber(b, 4, m.Flag)
	b = appendNumber(b, 8, m.Offset)
	b = appendNumber(b, 8, m.Position)
	b = appendNumber(b, 4, 0) // the system flags: not compressed, and IPv4 hosts
	b = appendNumber(b, 8, m.BornAt)
	b = appendHost(b, netip.AddrPortFrom(m.BornHost, 0))
	b = appendNumber(b, 8, m.StoredAt)
	b = appendHost(b, m.StoreHost)
	b = appendNumber(b, 4, m.Retries)
	b = appendNumber(b, 8, 0) // the position of its half message
	b = appendSized(b, 4, m.Body)
	b = appendSized(b, topicWidth, m.Topic)
	b = appendSized(b, 2, string(m.Properties))
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start))
	return b
}

// appendHost appends four bytes of address and four of port. An address that is not IPv4 becomes 0.0.0.0.
func appendHost(b []byte, host netip.AddrPort) []byte {
	var ip [4]byte
	if host.Addr().Is4() {
		ip = host.Addr().As4()
	}
	return appendNumber(append(b, ip[:]...), 4, int(host.Port()))
}

// MessageID returns the id in the response to a send, from which clients parse the position.
func MessageID(storeHost netip.AddrPort, position int64) string {
	const idBytes, digits = 16, "0123456789ABCDEF"
	id := appendHost(make([]byte, 0, idBytes), storeHost)
	text := make([]byte, 0, 2*idBytes)
	for _, b := range binary.BigEndian.AppendUint64(id, uint64(position)) {
		text = append(text, digits[b>>4], digits[b&0xf])
	}
	return string(text)
}
