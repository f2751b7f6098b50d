package remotingwire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A frame is a prefix, a header and a body. Integers are big-endian, and the widths below are in bytes.
//
//	prefix         4 length of all that follows this field · 1 Encoding · 3 length of the header
//	JSON header    see jsonHeader
//	binary header  2 code · 1 language · 2 version · 4 id · 4 flags · 4 length, remark · 4 length, fields
//	binary field   2 length, name · 4 length, value

const (
	// PrefixBytes is the size of the prefix, which precedes the header.
	PrefixBytes = 8
	// HeaderBytesMax is the largest header. It leaves room for the properties of a message with JSON's escapes.
	HeaderBytesMax = 64 << 10
	// FrameBytesMax is the limit of RocketMQ's clients and servers.
	FrameBytesMax = 16 << 20
	fieldsMax     = 64
	// usualFields is the initial capacity of a JSON header's map. A send names its fields with single letters, and the
	// server adds each again under its full name. With this capacity, the map does not grow for that.
	usualFields = 28

	// version is the number by which RocketMQ 4.9.8 identifies itself. Clients use SQL filters only with 4.1 or later.
	version = 409
)

// Encoding is the format of a header. A response has the encoding of its request.
type Encoding uint8

// The encodings.
const (
	JSON Encoding = iota
	Binary
)

// The bits of Frame.Flags.
const (
	IsResponse = 1 << iota
	IsOneWay
)

// Language is the programming language of a client.
type Language uint8

// Java is the language of RocketMQ's own client.
const Java Language = 0

const otherLanguage Language = 7

// languages has the names that all of RocketMQ's tools know, by their number in a binary header.
var languages = []string{
	"JAVA", "CPP", "DOTNET", "PYTHON", "DELPHI", "ERLANG", "RUBY", "OTHER", "HTTP", "GO", "PHP", "OMS", "RUST",
}

func (l Language) String() string {
	if int(l) >= len(languages) {
		l = otherLanguage
	}
	return languages[l]
}

func languageNamed(name string) Language {
	if i := slices.Index(languages, name); i >= 0 {
		return Language(i)
	}
	return otherLanguage
}

// Fields are the arguments of a request, or the results of a response.
type Fields map[string]string

// Frame is a request or a response. Code is the operation of a request or the status of a response, and Remark is the
// text of an error.
type Frame struct {
	Encoding Encoding
	Code     int16
	ID       int32 // chosen by the sender of a request, and repeated in the response
	Flags    int32
	Remark   string
	Fields   Fields
	Body     []byte

	// Language and Version describe the sender of a decoded frame. Head writes those of the broker instead.
	Language Language
	Version  int32
}

// Prefix describes the rest of a frame.
type Prefix struct {
	Encoding               Encoding
	HeaderBytes, BodyBytes int
}

// DecodePrefix decodes the start of a frame. It fails if the encoding is unknown, a size exceeds its limit, or the
// frame is too short for its header.
func DecodePrefix(b [PrefixBytes]byte) (Prefix, error) {
	frame, header := binary.BigEndian.Uint32(b[:]), binary.BigEndian.Uint32(b[4:])&0xffffff
	if Encoding(b[4]) > Binary || frame > FrameBytesMax || header > HeaderBytesMax || frame < 4+header {
		return Prefix{}, fmt.Errorf("%q does not begin a frame of at most %d bytes with a header of at most %d",
			b[:], FrameBytesMax, HeaderBytesMax)
	}
	return Prefix{Encoding(b[4]), int(header), int(frame - 4 - header)}, nil
}

// jsonHeader is a header in the JSON encoding. V is string, or scalar for a header with values of other types.
type jsonHeader[V ~string] struct {
	Code     int16        `json:"code"`
	Language V            `json:"language"`
	Version  int32        `json:"version"`
	ID       int32        `json:"opaque"`
	Flags    int32        `json:"flag"`
	Remark   string       `json:"remark,omitempty"`
	Fields   map[string]V `json:"extFields"`
}

func (h *jsonHeader[V]) frame(fields Fields) *Frame {
	return &Frame{
		Code: h.Code, ID: h.ID, Flags: h.Flags, Remark: h.Remark, Fields: fields,
		Language: languageNamed(string(h.Language)), Version: h.Version,
	}
}

// scalar is a string that also decodes from the bare numbers and booleans that some clients write.
type scalar string

func (s *scalar) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"', 'n', '{', '[': // a string or null; json.Unmarshal refuses an object or an array
		return json.Unmarshal(b, (*string)(s))
	}
	*s = scalar(b)
	return nil
}

var errFields = fmt.Errorf("the header has more than %d fields", fieldsMax)

// DecodeHeader returns a frame without its body. It keeps no reference to b.
func DecodeHeader(encoding Encoding, b []byte) (*Frame, error) {
	if encoding == Binary {
		return decodeBinary(b)
	}
	// Nearly all clients write only strings, which decode faster. decodeScalars handles the rest: other types of values,
	// "extFields": null, and the errors for a malformed header or too many fields.
	h := jsonHeader[string]{Fields: make(Fields, usualFields)}
	if json.Unmarshal(b, &h) != nil || h.Fields == nil || len(h.Fields) > fieldsMax {
		return decodeScalars(b)
	}
	return h.frame(h.Fields), nil
}

func decodeScalars(b []byte) (*Frame, error) {
	var h jsonHeader[scalar]
	if err := json.Unmarshal(b, &h); err != nil {
		return nil, fmt.Errorf("malformed header: %.200s", err)
	}
	if len(h.Fields) > fieldsMax {
		return nil, errFields
	}
	f := h.frame(make(Fields, len(h.Fields)))
	for _, name := range slices.Sorted(maps.Keys(h.Fields)) {
		f.Fields[name] = string(h.Fields[name])
	}
	return f, nil
}

func decodeBinary(b []byte) (*Frame, error) {
	in := cursor{rest: b}
	f := &Frame{Encoding: Binary, Code: int16(in.number(2)), Fields: Fields{}}
	f.Language = Language(in.number(1))
	f.Version = int32(in.number(2))
	f.ID = int32(in.number(4))
	f.Flags = int32(in.number(4))
	f.Remark = string(in.sized(4))
	fields := cursor{rest: in.sized(4)}
	for len(fields.rest) > 0 {
		if len(f.Fields) == fieldsMax {
			return nil, errFields
		}
		name := string(fields.sized(2))
		f.Fields[name] = string(fields.sized(4))
	}
	if in.short || fields.short {
		return nil, errors.New("malformed header: it ends within a field")
	}
	return f, nil
}

// Head returns the encoded prefix and header, which the caller writes before f.Body.
func (f *Frame) Head() []byte {
	b := make([]byte, PrefixBytes, 256)
	if f.Encoding == Binary {
		b = f.appendBinary(b)
	} else {
		h := jsonHeader[string]{f.Code, "JAVA", version, f.ID, f.Flags, f.Remark, f.Fields}
		if h.Fields == nil { // clients do not expect null
			h.Fields = Fields{}
		}
		header, _ := json.Marshal(h) // it has only integers and strings
		b = append(b, header...)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4+len(f.Body)))
	binary.BigEndian.PutUint32(b[4:], uint32(f.Encoding)<<24|uint32(len(b)-PrefixBytes))
	return b
}

func (f *Frame) appendBinary(b []byte) []byte {
	b = appendNumber(b, 2, f.Code)
	b = appendNumber(b, 3, version) // one byte of language, 0 for Java, and two of version
	b = appendNumber(b, 4, f.ID)
	b = appendNumber(b, 4, f.Flags)
	b = appendSized(b, 4, f.Remark)
	var fields []byte
	for _, name := range slices.Sorted(maps.Keys(f.Fields)) {
		fields = appendSized(fields, 2, name)
		fields = appendSized(fields, 4, f.Fields[name])
	}
	return appendSized(b, 4, fields)
}

// cursor reads consecutive fields. If the input ends within a field, it sets short, and that read and all later ones
// return nothing. So the caller checks only once, at the end.
type cursor struct {
	rest  []byte
	short bool
}

func (c *cursor) take(n uint64) (b []byte) {
	if n > uint64(len(c.rest)) {
		c.rest, c.short = nil, true
		return nil
	}
	b, c.rest = c.rest[:n:n], c.rest[n:]
	return b
}

func (c *cursor) number(width uint64) (n uint64) {
	for _, b := range c.take(width) {
		n = n<<8 | uint64(b)
	}
	return n
}

// sized reads a length of width bytes, and then that many bytes.
func (c *cursor) sized(width uint64) []byte { return c.take(c.number(width)) }

// appendNumber appends the lowest width bytes of n in big-endian order.
func appendNumber[N int | int16 | int32 | int64 | uint32](b []byte, width int, n N) []byte {
	for i := width - 1; i >= 0; i-- {
		b = append(b, byte(uint64(n)>>(8*i)))
	}
	return b
}

// appendSized appends the length of value in width bytes, and then value.
func appendSized[T string | []byte](b []byte, width int, value T) []byte {
	return append(appendNumber(b, width, len(value)), value...)
}
