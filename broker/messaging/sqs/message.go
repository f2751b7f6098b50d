package sqs

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// The record format; see docs/internals/format/sqs-message.md.
const (
	// extrasHeader holds, as a URL query, what a record has no other place for: the type of each attribute that is not a
	// String, under the prefix extraType, and the system attributes, under extraSystem.
	extrasHeader = "weir.sqs"
	extraType    = "t."
	extraSystem  = "s."
	// encodingAttribute flags a body that is not text, and so arrives in base64.
	encodingAttribute = "weir.encoding"
	reservedPrefix    = "weir."
)

// The types of attributes, in SQS's notation, where a label may follow a period.
const (
	typeString  = "String"
	typeNumber  = "Number"
	typeBinary  = "Binary"
	typeBoolean = "String.Boolean"
)

const (
	nameBytesMax = 256 // of an attribute, and of its type
	// tokenBytesMax bounds a message group and a deduplication id.
	tokenBytesMax = 128
	// systemBytesMax bounds a system attribute, which does not count towards the size of a message. It is the limit of
	// W3C baggage.
	systemBytesMax = 8192
)

var numberFormat = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]{1,3})?$`)

// attribute is a message attribute of SQS, or a property of MNS.
type attribute struct {
	name, dataType string
	value          []byte
}

func baseType(dataType string) string {
	base, _, _ := strings.Cut(dataType, ".")
	return base
}

func (a *attribute) isBinary() bool { return baseType(a.dataType) == typeBinary }

// fitsType reports whether clients can parse the value as its type.
func (a *attribute) fitsType() bool {
	switch base := baseType(a.dataType); {
	case len(a.dataType) > nameBytesMax || !isText([]byte(a.dataType)):
		return false
	case base == typeNumber:
		return numberFormat.Match(a.value)
	default:
		return base == typeBinary || base == typeString && isText(a.value)
	}
}

func sortAttributes(list []attribute) {
	slices.SortStableFunc(list, func(a, b attribute) int { return cmp.Compare(a.name, b.name) })
}

// message is what a client sends or receives, in either protocol.
type message struct {
	body []byte
	// attributes belong to the user, and system to the protocol. Both are sorted by name.
	attributes, system []attribute
	group, dedupID     string
	delay              *time.Duration
	priority           int64 // of MNS; 0 if it names none
	// err is why the message cannot be sent. In a batch, the others still are.
	err error
}

// size is what counts towards a queue's maximum message size.
func (m *message) size() int {
	n := len(m.body)
	for _, a := range m.attributes {
		n += len(a.name) + len(a.dataType) + len(a.value)
	}
	return n
}

// check applies the rules that both protocols share.
func (m *message) check(maxBytes int) error {
	switch {
	case m.err != nil:
		return m.err
	case len(m.body) == 0:
		return codeMissing.errorf("the request must contain the parameter MessageBody")
	case m.size() > maxBytes:
		return codeInvalid.errorf("the message has %d bytes with its attributes; the maximum message size is %d",
			m.size(), maxBytes)
	case !isText(m.body):
		return codeContents.errorf("the message body has a character that XML does not allow; encode it in base64")
	case !isToken(m.group) || !isToken(m.dedupID):
		return codeInvalid.errorf("MessageGroupId and MessageDeduplicationId can have up to %d ASCII letters, digits "+
			"and punctuation marks", tokenBytesMax)
	}
	for _, a := range slices.Concat(m.attributes, m.system) {
		switch {
		case a.name == "" || len(a.name) > nameBytesMax || !isText([]byte(a.name)):
			return codeInvalid.errorf("the name of a message attribute must be text of 1 to %d bytes", nameBytesMax)
		case strings.HasPrefix(a.name, reservedPrefix) && a.name != encodingAttribute:
			return codeInvalid.errorf("message attribute %q: the prefix %q is reserved", a.name, reservedPrefix)
		case !a.fitsType():
			return codeInvalid.errorf("message attribute %q: the value is not of the type %.50q, or that type is unknown",
				a.name, a.dataType)
		}
	}
	return nil
}

// isText reports whether data consists of the characters of XML 1.0, which are those that both protocols carry.
func isText(data []byte) bool {
	for i := 0; i < len(data); {
		if c := data[i]; c >= ' ' && c < utf8.RuneSelf || c == '\n' || c == '\t' || c == '\r' {
			i++
			continue
		}
		r, size := utf8.DecodeRune(data[i:])
		if size == 1 || r == 0xFFFE || r == 0xFFFF {
			return false
		}
		i += size
	}
	return true
}

func isToken(s string) bool {
	return len(s) <= tokenBytesMax && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// isName reports whether s has 1 to limit characters, each of them an ASCII letter, a digit or a character of others.
func isName(s, others string, limit int) bool {
	return s != "" && len(s) <= limit && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(others, r)
	})
}

// record returns the message as the bus stores it.
func (m *message) record() bus.Message {
	r := bus.Message{Body: m.body, Delay: m.delay, DedupID: m.dedupID}
	if m.group != "" {
		r.Key = []byte(m.group)
	}
	if m.priority != 0 && m.priority != bus.DefaultPriority {
		r.Headers = append(r.Headers, batch.Header{Key: bus.HeaderPriority, Value: []byte(decimal(m.priority))})
	}
	extras := url.Values{}
	for _, a := range m.attributes {
		r.Headers = append(r.Headers, batch.Header{Key: a.name, Value: a.value})
		if a.dataType != typeString {
			extras.Set(extraType+a.name, a.dataType)
		}
	}
	for _, a := range m.system {
		extras.Set(extraSystem+a.name, string(a.value))
	}
	if len(extras) > 0 {
		r.Headers = append(r.Headers, batch.Header{Key: extrasHeader, Value: []byte(extras.Encode())})
	}
	return r
}

// messageOf returns a record as clients receive it. Any Kafka producer may have written the record, so nothing in it is
// trusted: one value that a client cannot parse would cost it the other messages of the response too.
func messageOf(d *bus.Delivery) message {
	// A stored deduplication id may begin with the message group and a space; see deduplicated.
	m := message{body: d.Body, dedupID: d.DedupID[strings.LastIndexByte(d.DedupID, ' ')+1:]}
	if isText(d.Key) {
		m.group = string(d.Key)
	}
	var extras url.Values
	for _, h := range slices.Backward(d.Headers) { // of those with one name, the last counts
		switch {
		case h.Key == extrasHeader:
			extras, _ = url.ParseQuery(string(h.Value)) // malformed pairs are left out
		case strings.HasPrefix(h.Key, reservedPrefix) && h.Key != encodingAttribute:
		case h.Key != "" && isText([]byte(h.Key)):
			m.attributes = append(m.attributes, attribute{name: h.Key, value: h.Value})
		}
	}
	m.attributes = distinct(m.attributes)
	for i := range m.attributes {
		a := &m.attributes[i]
		// The loop assigns to a.dataType, and so leaves it at the first type that fits the value. Binary fits any.
		for _, a.dataType = range []string{extras.Get(extraType + a.name), typeString, typeBinary} {
			if a.fitsType() {
				break
			}
		}
	}
	for _, name := range systemNames {
		if value := extras.Get(extraSystem + name); value != "" && isText([]byte(value)) {
			m.system = append(m.system, attribute{name, typeString, []byte(value)})
		}
	}
	if !isText(m.body) {
		m.flagEncoded(base64.StdEncoding.AppendEncode(nil, m.body))
	}
	return m
}

// traceHeader is the one system attribute that SQS clients can send.
const traceHeader = "AWSTraceHeader"

// systemNames has the system attributes of both protocols, sorted.
var systemNames = []string{traceHeader, "baggage", "traceparent", "tracestate"}

// distinct sorts attributes, and keeps the first of each name.
func distinct(list []attribute) []attribute {
	sortAttributes(list)
	return slices.CompactFunc(list, func(a, b attribute) bool { return a.name == b.name })
}

// flagEncoded replaces the body with its base64.
func (m *message) flagEncoded(encoded []byte) {
	m.body = encoded
	m.attributes = distinct(slices.Insert(m.attributes, 0, attribute{encodingAttribute, typeString, []byte("base64")}))
}

func md5Hex(data []byte) string {
	sum := md5.Sum(data)
	return hex.EncodeToString(sum[:])
}

func uuidText(id [16]byte) string {
	digits := hex.EncodeToString(id[:])
	return digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
}

const (
	// handlePrefix is the version of receipt handles. It also keeps them from looking like an option on a command line.
	handlePrefix = "w"
	receiptBytes = 32
)

// handleOf returns a receipt handle: the topic id, partition, offset, delivery count and a CRC, in base64. The alphabet
// is safe for URLs, because MNS clients put the handle in one without escaping it.
func handleOf(r bus.Receipt) string {
	b := append(make([]byte, 0, receiptBytes+crc32.Size), r.Topic[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(r.Partition))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Offset))
	b = binary.BigEndian.AppendUint32(b, uint32(r.Count))
	// Otherwise a damaged handle could delete another message.
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	return handlePrefix + base64.RawURLEncoding.EncodeToString(b)
}

func parseHandle(handle string) (r bus.Receipt, _ error) {
	encoded, versioned := strings.CutPrefix(handle, handlePrefix)
	b, err := base64.RawURLEncoding.DecodeString(encoded)
	if !versioned || err != nil || len(b) != receiptBytes+crc32.Size ||
		crc32.ChecksumIEEE(b[:receiptBytes]) != binary.BigEndian.Uint32(b[receiptBytes:]) {
		return r, codeReceipt.errorf("%.100q is not a receipt handle", handle)
	}
	b = b[copy(r.Topic[:], b):]
	r.Partition = int32(binary.BigEndian.Uint32(b))
	r.Offset = int64(binary.BigEndian.Uint64(b[4:]))
	r.Count = int32(binary.BigEndian.Uint32(b[12:]))
	return r, nil
}
