package mqttproto

import (
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/weirmq/weir/internal/httpwire"
)

// upgradeBytesMax bounds the HTTP request that opens a WebSocket.
const upgradeBytesMax = 16 << 10

// Source is a buffered byte stream.
type Source interface {
	io.Reader
	io.ByteReader
}

// IsHTTP reports whether a connection that begins with this byte may be an HTTP request. CONNECT begins with 0x10.
func IsHTTP(first byte) bool { return first >= 'A' && first <= 'Z' }

// Upgrade reads the opening handshake of RFC 6455, for any path, and returns the HTTP response to send. If it refuses
// the request, or admit does, it returns both a response and an error. After an error from r there is no response.
func Upgrade(r io.ByteReader, admit func(httpwire.Header) error) (response []byte, _ error) {
	var request strings.Builder
	for !strings.HasSuffix(request.String(), "\r\n\r\n") {
		if request.Len() == upgradeBytesMax {
			return refuseUpgrade("431 Request Header Fields Too Large", "the request is too large")
		}
		b, err := r.ReadByte()
		if err != nil {
			return nil, err
		}
		request.WriteByte(b)
	}
	start, rest, _ := strings.Cut(request.String(), "\r\n")
	header := parseHeader(rest)
	key := header.Values("Sec-WebSocket-Key")
	switch {
	case !strings.HasPrefix(start, "GET ") || !hasToken(header, "Upgrade", "websocket") ||
		!hasToken(header, "Connection", "upgrade") || len(key) != 1:
		return refuseUpgrade("400 Bad Request", "this port serves MQTT, over TCP or WebSocket")
	case !hasToken(header, "Sec-WebSocket-Version", "13"):
		return refuseUpgrade("426 Upgrade Required", "only WebSocket version 13 is supported")
	case !hasToken(header, "Sec-WebSocket-Protocol", "mqtt"):
		return refuseUpgrade("400 Bad Request", "the request must offer the WebSocket subprotocol mqtt")
	}
	if err := admit(header); err != nil {
		return refuseUpgrade("403 Forbidden", err.Error())
	}
	accept := sha1.Sum([]byte(key[0] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	return []byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Protocol: mqtt\r\n" +
		"Sec-WebSocket-Accept: " + base64.StdEncoding.EncodeToString(accept[:]) + "\r\n\r\n"), nil
}

func refuseUpgrade(status, reason string) ([]byte, error) {
	return fmt.Appendf(nil, "HTTP/1.1 %s\r\nConnection: close\r\nSec-WebSocket-Version: 13\r\n"+
		"Content-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s\n", status, len(reason)+1, reason), errors.New(reason)
}

func parseHeader(lines string) httpwire.Header {
	header := httpwire.Header{}
	for line := range strings.SplitSeq(lines, "\r\n") {
		if name, value, found := strings.Cut(line, ":"); found {
			header.Add(name, strings.TrimSpace(value))
		}
	}
	return header
}

// hasToken reports whether the comma-separated values of the header lines with that name include token.
func hasToken(header httpwire.Header, name, token string) bool {
	for value := range strings.SplitSeq(strings.Join(header.Values(name), ","), ",") {
		if strings.EqualFold(strings.TrimSpace(value), token) {
			return true
		}
	}
	return false
}

// Opcode is the type of a WebSocket frame.
type Opcode byte

// The opcodes that MQTT allows.
const (
	opContinuation Opcode = 0
	OpBinary       Opcode = 2
	OpClose        Opcode = 8
	opPing         Opcode = 9
	OpPong         Opcode = 10
)

const (
	frameFinal      = 0x80
	frameMasked     = 0x80
	controlBytesMax = 125
)

// AppendFrameHead appends the header of an unfragmented frame from the server.
func AppendFrameHead(dst []byte, op Opcode, length int) []byte {
	dst = append(dst, frameFinal|byte(op))
	switch {
	case length <= controlBytesMax:
		return append(dst, byte(length))
	case length <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, 126), uint16(length))
	}
	return binary.BigEndian.AppendUint64(append(dst, 127), uint64(length))
}

// FrameReader is the Source of the bytes in a client's binary frames. It buffers none of them. A close frame is
// io.EOF, and a violation of RFC 6455 an *Error.
type FrameReader struct {
	From Source
	Ping func(payload []byte) // called for each ping; it must arrange the pong

	left       uint64 // unread bytes of the current frame
	mask       [4]byte
	position   int  // in mask
	fragmented bool // the latest data frame was not final, so a continuation must follow
	scratch    [8]byte
}

// ReadByte implements io.ByteReader.
func (f *FrameReader) ReadByte() (byte, error) {
	_, err := io.ReadFull(f, f.scratch[:1])
	return f.scratch[0], err
}

// Read implements io.Reader.
func (f *FrameReader) Read(p []byte) (int, error) {
	for f.left == 0 {
		if err := f.nextFrame(); err != nil {
			return 0, err
		}
	}
	n, err := f.From.Read(p[:min(uint64(len(p)), f.left)])
	f.unmask(p[:n])
	return n, err
}

func (f *FrameReader) unmask(p []byte) {
	for i := range p {
		p[i] ^= f.mask[(f.position+i)&3]
	}
	f.position = (f.position + len(p)) & 3
	f.left -= uint64(len(p))
}

func (f *FrameReader) number(size int) (n uint64, _ error) {
	_, err := io.ReadFull(f.From, f.scratch[:size])
	for _, b := range f.scratch[:size] {
		n = n<<8 | uint64(b)
	}
	return n, err
}

// nextFrame reads the header of a data frame, or a whole control frame.
func (f *FrameReader) nextFrame() error {
	head, err := f.number(2)
	if err != nil {
		return err
	}
	first, second := byte(head>>8), byte(head)
	op, final := Opcode(first&^frameFinal), first&frameFinal != 0 // a reserved bit makes the opcode unknown
	length := uint64(second &^ frameMasked)
	data := op == OpBinary && !f.fragmented || op == opContinuation && f.fragmented
	control := op >= OpClose && op <= OpPong && final && length <= controlBytesMax
	if second&frameMasked == 0 || !data && !control {
		return Errorf(Malformed, "a WebSocket frame is not masked, not binary or out of sequence")
	}
	switch length {
	case 126:
		length, err = f.number(2)
	case 127:
		length, err = f.number(8)
	}
	if err != nil {
		return err
	}
	if _, err := io.ReadFull(f.From, f.mask[:]); err != nil {
		return err
	}
	f.left, f.position = length, 0
	if control {
		return f.control(op)
	}
	f.fragmented = !final
	return nil
}

func (f *FrameReader) control(op Opcode) error {
	payload := make([]byte, f.left)
	if _, err := io.ReadFull(f.From, payload); err != nil {
		return err
	}
	f.unmask(payload)
	if op == OpClose {
		return io.EOF
	}
	if op == opPing {
		f.Ping(payload)
	}
	return nil
}
