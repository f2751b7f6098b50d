package mqttproto

import (
	"fmt"
	"io"
)

// Version is a protocol level.
type Version byte

// The supported versions.
const (
	V311 Version = 4
	V5   Version = 5
)

// Type is a packet type.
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
	TypeAuth
)

// Code is a reason code of MQTT 5. The encoders translate it for 3.1.1.
type Code byte

// The reason codes in use.
const (
	Success          Code = 0x00
	NoSubscription   Code = 0x11
	Malformed        Code = 0x81
	ProtocolError    Code = 0x82
	Unsupported      Code = 0x83
	BadVersion       Code = 0x84
	BadClientID      Code = 0x85
	BadCredentials   Code = 0x86
	NotAuthorized    Code = 0x87
	Unavailable      Code = 0x88
	Busy             Code = 0x89
	ShuttingDown     Code = 0x8b
	BadAuthMethod    Code = 0x8c
	KeepAliveTimeout Code = 0x8d
	TakenOver        Code = 0x8e
	BadFilter        Code = 0x8f
	BadTopic         Code = 0x90
	UnknownPacketID  Code = 0x92
	BadTopicAlias    Code = 0x94
	TooLarge         Code = 0x95
	QuotaExceeded    Code = 0x97
	Administrative   Code = 0x98
	ConnectTimeMax   Code = 0xa0
)

// Failed reports whether the code is an error.
func (c Code) Failed() bool { return c >= 0x80 }

const (
	// ListMax bounds the user properties of a packet, and the filters of a SUBSCRIBE or UNSUBSCRIBE.
	ListMax = 10_000
	// PacketBytesMax is the size of the largest packet that the format can express.
	PacketBytesMax = 1<<28 - 1
)

// Error is a refusal with the code that reports it to the client.
type Error struct {
	Code   Code
	Reason string
}

// Errorf returns an Error.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Reason: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Reason }

// Header is the fixed header of a packet.
type Header struct {
	Type   Type
	Flags  byte
	Length int // of the body
}

// Size returns the size of the whole packet.
func (h Header) Size() int { return 1 + varintSize(h.Length) + h.Length }

// ReadHeader reads a fixed header. An error is an *Error, or that of r.
func ReadHeader(r io.ByteReader) (Header, error) { return readHeader(r, true) }

// ReadLegacyHeader is ReadHeader for MQTT 3.1, which reserves no flags, and sets DUP on any packet that it repeats.
func ReadLegacyHeader(r io.ByteReader) (Header, error) { return readHeader(r, false) }

func readHeader(r io.ByteReader, strict bool) (Header, error) {
	first, err := r.ReadByte()
	if err != nil {
		return Header{}, err
	}
	h := Header{Type: Type(first >> 4), Flags: first & 0x0f}
	if strict && h.Type != TypePublish && h.Flags != fixedFlags(h.Type) {
		return h, Errorf(Malformed, "a packet of type %d has the reserved flags %#x", h.Type, h.Flags)
	}
	for shift := 0; shift < 28; shift += 7 {
		b, err := r.ReadByte()
		if err != nil {
			return h, err
		}
		h.Length |= int(b&0x7f) << shift
		if b < 0x80 {
			return h, nil
		}
	}
	return h, Errorf(Malformed, "the remaining length has more than four bytes")
}

func fixedFlags(t Type) byte {
	if t == TypePubrel || t == TypeSubscribe || t == TypeUnsubscribe {
		return 2
	}
	return 0
}

// Connect is a CONNECT packet.
type Connect struct {
	Version    Version
	Legacy     bool // it is MQTT 3.1, whose packets are those of V311
	Bridge     bool // the client is a mosquitto bridge
	CleanStart bool
	KeepAlive  uint16 // seconds
	ClientID   string
	User       string
	Password   []byte

	Will      *Message
	WillDelay uint32 // seconds

	SessionExpiry uint32 // seconds
	ReceiveMax    uint16 // 0 = not given
	PacketMax     uint32 // 0 = not given
	NoProblemInfo bool   // acknowledgements must have no reason string
}

// UserProperty is a name and a value that accompany a message.
type UserProperty struct{ Name, Value string }

// Message is an application message. The fields after Retain exist in MQTT 5 only.
type Message struct {
	Topic   string
	Payload []byte
	QoS     byte
	Retain  bool

	UTF8          bool // the payload format indicator
	Expires       bool
	Expiry        uint32 // seconds, if Expires
	ContentType   string
	ResponseTopic string
	Correlation   []byte
	User          []UserProperty
}

// Publish is a PUBLISH packet.
type Publish struct {
	Message
	ID              uint16
	Duplicate       bool
	Alias           uint16   // from the client only; 0 = none
	SubscriptionIDs []uint32 // to the client only
}

// Ack is a PUBACK, PUBREC, PUBREL or PUBCOMP packet.
type Ack struct {
	Type   Type
	Code   Code
	ID     uint16
	Reason string // to the client only
}

// Options are the options of a subscription, as MQTT 5 encodes them.
type Options byte

// QoS returns the highest QoS at which messages are delivered.
func (o Options) QoS() byte { return byte(o & 3) }

// WithQoS returns the options with another QoS.
func (o Options) WithQoS(qos byte) Options { return o&^3 | Options(qos) }

// ForBridge adds No Local and Retain As Published.
func (o Options) ForBridge() Options { return o | 4 | 8 }

// NoLocal reports whether the client's own messages are not delivered to it.
func (o Options) NoLocal() bool { return o&4 != 0 }

// RetainAsPublished reports whether forwarded messages keep their retain flag.
func (o Options) RetainAsPublished() bool { return o&8 != 0 }

// SendsRetained reports whether subscribing sends the retained messages. Bits 4 and 5 say so: 0 is always, 1 only for a
// new subscription, and 2 never.
func (o Options) SendsRetained(isNew bool) bool { return o>>4 == 0 || o>>4 == 1 && isNew }

// Subscribe is a SUBSCRIBE or UNSUBSCRIBE packet. The latter has only ID and Filters.
type Subscribe struct {
	ID             uint16
	SubscriptionID uint32 // 0 = none
	Filters        []string
	Options        []Options // one for each filter
}

// Disconnect is a DISCONNECT packet from a client.
type Disconnect struct {
	Code          Code
	SetsExpiry    bool
	SessionExpiry uint32
}

// Connack is a CONNACK packet that accepts a connection. The fields after SessionPresent are sent in MQTT 5 only.
type Connack struct {
	SessionPresent bool

	AssignedID    string // "" = none
	SessionExpiry uint32 // 0 = as the client asked
	KeepAlive     uint16 // seconds; 0 = as the client asked
	ReceiveMax    uint16
	PacketMax     uint32
	AliasMax      uint16
}
