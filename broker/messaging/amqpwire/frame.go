package amqpwire

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// ProtocolHeader begins a connection.
const ProtocolHeader = "AMQP\x00\x00\x09\x01"

// The types of frames.
const (
	FrameMethod    = 1
	FrameHeader    = 2
	FrameBody      = 3
	FrameHeartbeat = 8
)

const (
	// PrefixBytes precede the payload of a frame, and FrameOverhead also counts the byte that follows it.
	PrefixBytes   = 7
	FrameOverhead = PrefixBytes + 1
	// FrameMin is the lowest limit on frames that peers may agree on.
	FrameMin = 4096
	// ShortMax is the length of the longest short string.
	ShortMax = 255

	frameEnd = 0xCE
)

// Code is a reply code.
type Code uint16

// The codes.
const (
	NoRoute            Code = 312
	ConnectionForced   Code = 320
	AccessRefused      Code = 403
	NotFound           Code = 404
	ResourceLocked     Code = 405
	PreconditionFailed Code = 406
	FrameError         Code = 501
	SyntaxError        Code = 502
	CommandInvalid     Code = 503
	ChannelError       Code = 504
	UnexpectedFrame    Code = 505
	ResourceError      Code = 506
	NotAllowed         Code = 530
	NotImplemented     Code = 540
	InternalError      Code = 541
)

var codeNames = map[Code]string{
	NoRoute: "NO_ROUTE", ConnectionForced: "CONNECTION_FORCED", AccessRefused: "ACCESS_REFUSED", NotFound: "NOT_FOUND",
	ResourceLocked: "RESOURCE_LOCKED", PreconditionFailed: "PRECONDITION_FAILED", FrameError: "FRAME_ERROR",
	SyntaxError: "SYNTAX_ERROR", CommandInvalid: "COMMAND_INVALID", ChannelError: "CHANNEL_ERROR",
	UnexpectedFrame: "UNEXPECTED_FRAME", ResourceError: "RESOURCE_ERROR", NotAllowed: "NOT_ALLOWED",
	NotImplemented: "NOT_IMPLEMENTED", InternalError: "INTERNAL_ERROR",
}

// Name returns the name with which a reply text begins.
func (c Code) Name() string { return codeNames[c] }

// ClosesChannel reports whether the connection can go on after an error with this code.
func (c Code) ClosesChannel() bool { return AccessRefused <= c && c <= PreconditionFailed }

// Error is why a channel or a connection is closed.
type Error struct {
	Code   Code
	Reason string
}

// Errorf returns an Error.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Code.Name() + " - " + e.Reason }

// Close returns the ChannelClose or ConnectionClose that reports e.
func (e *Error) Close(id, cause MethodID) *Method {
	text := e.Error()
	return &Method{ID: id, Code: e.Code, Cause: cause, Text: strings.ToValidUTF8(text[:min(len(text), ShortMax)], "")}
}

// Frame is a frame without its length.
type Frame struct {
	Type    byte
	Channel uint16
	Payload []byte
}

// FrameSize returns the size of the frame that begins with a prefix of PrefixBytes.
func FrameSize(prefix []byte) int64 {
	return FrameOverhead + int64(binary.BigEndian.Uint32(prefix[3:]))
}

// DecodeFrame takes FrameSize bytes.
func DecodeFrame(p []byte) (Frame, error) {
	if p[len(p)-1] != frameEnd {
		return Frame{}, Errorf(FrameError, "the frame does not end where its size says")
	}
	return Frame{p[0], binary.BigEndian.Uint16(p[1:]), p[PrefixBytes : len(p)-1]}, nil
}

func beginFrame(dst []byte, kind byte, channel uint16) []byte {
	return append(dst, kind, byte(channel>>8), byte(channel), 0, 0, 0, 0)
}

func endFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start+3:], uint32(len(dst)-start-PrefixBytes))
	return append(dst, frameEnd)
}

// Append appends the frame.
func (f Frame) Append(dst []byte) []byte {
	return endFrame(append(beginFrame(dst, f.Type, f.Channel), f.Payload...), len(dst))
}

// The indexes of Properties.
const (
	ContentType = iota
	ContentEncoding
	Headers
	DeliveryMode
	Priority
	CorrelationID
	ReplyTo
	Expiration
	MessageID
	Timestamp
	Type
	UserID
	AppID
	ClusterID
	properties
)

// Properties are the values of a content header without their lengths. One that is nil is absent.
type Properties [properties][]byte

const basicClass = 60

func (c *codec) properties(p *Properties) {
	const first = 1 << 15
	var flags uint16
	for i, value := range p {
		if value != nil {
			flags |= first >> i
		}
	}
	number(c, &flags)
	c.bad = c.bad || flags&(first>>(properties-1)-1) != 0
	for i := range p {
		switch {
		case flags&(first>>i) == 0:
		case i == Headers:
			c.table((*Table)(&p[i]))
		case i == DeliveryMode, i == Priority:
			c.fixed(&p[i], 1)
		case i == Timestamp:
			c.fixed(&p[i], 8)
		default:
			sized[uint8](c, &p[i])
		}
	}
}

// Append appends the flags and values, as a content header has them.
func (p *Properties) Append(dst []byte) []byte {
	c := codec{p: dst}
	c.properties(p)
	return c.p
}

// Decode is the inverse of Append.
func (p *Properties) Decode(encoded []byte) error {
	*p = Properties{}
	c := codec{p: encoded, reading: true}
	c.properties(p)
	return c.finish("content header")
}

// DecodeHeader returns the size of the body that a header frame announces, and its encoded Properties.
func DecodeHeader(payload []byte) (size uint64, encoded []byte, _ error) {
	c := codec{p: payload, reading: true}
	var class, weight uint16
	number(&c, &class)
	number(&c, &weight)
	number(&c, &size)
	if c.bad {
		return 0, nil, Errorf(FrameError, "malformed content header")
	}
	if class != basicClass {
		return 0, nil, Errorf(UnexpectedFrame, "the content header is of class %d, and its method of %d", class, basicClass)
	}
	return size, c.p, nil
}

// AppendContent appends a header frame, and body frames of at most frameMax bytes.
func AppendContent(dst []byte, channel uint16, p *Properties, body []byte, frameMax int) []byte {
	start := len(dst)
	dst = append(beginFrame(dst, FrameHeader, channel), 0, basicClass, 0, 0)
	dst = endFrame(p.Append(binary.BigEndian.AppendUint64(dst, uint64(len(body)))), start)
	for part := range slices.Chunk(body, frameMax-FrameOverhead) {
		dst = Frame{FrameBody, channel, part}.Append(dst)
	}
	return dst
}
