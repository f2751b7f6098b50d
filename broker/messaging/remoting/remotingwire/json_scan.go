package remotingwire

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// scanJSON decodes a header in one pass, if it has the form that nearly all clients write: no white space, only known
// keys, and strings as the values of fields. It returns nil for anything else, valid or not, which is left to
// decodeJSON. A frame that it returns equals that of decodeJSON, except for the order of the fields.
func scanJSON(b []byte) *Frame {
	f := &Frame{Language: otherLanguage, Fields: make(Fields, 0, usualFields)}
	s := scanner{rest: b}
	for more := s.beginObject(); more; more = s.nextMember() {
		s.expect('"')
		key := s.literal()
		s.expect('"')
		s.expect(':')
		switch string(key) {
		case "code":
			f.Code = int16(s.integer(16))
		case "language":
			f.Language = languageNamed(s.text())
		case "version":
			f.Version = int32(s.integer(32))
		case "opaque":
			f.ID = int32(s.integer(32))
		case "flag":
			f.Flags = int32(s.integer(32))
		case "remark":
			f.Remark = s.text()
		case "extFields":
			s.fields(&f.Fields)
		case "serializeTypeCurrentRPC": // the Java client repeats the prefix's encoding
			s.text()
		default:
			return nil
		}
	}
	if s.failed || len(s.rest) > 0 {
		return nil
	}
	return f
}

// scanner reads JSON. After anything unexpected it sets failed and has no more input, so the caller checks only once,
// at the end.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) fail() { *s = scanner{failed: true} }

// skip reads c if it comes next, and reports whether it did.
func (s *scanner) skip(c byte) bool {
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *scanner) expect(c byte) {
	if !s.skip(c) {
		s.fail()
	}
}

func (s *scanner) take(n int) []byte {
	if n > len(s.rest) {
		s.fail()
		return nil
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

// beginObject reads the start of an object, and reports whether a member follows.
func (s *scanner) beginObject() bool {
	s.expect('{')
	return !s.skip('}')
}

// nextMember reads what follows a member, and reports whether there is another.
func (s *scanner) nextMember() bool {
	if s.skip(',') {
		return true
	}
	s.expect('}')
	return false
}

func (s *scanner) fields(into *Fields) {
	for more := s.beginObject(); more; more = s.nextMember() {
		name := s.text()
		s.expect(':')
		into.Set(name, s.text())
		if len(*into) > fieldsMax {
			s.fail()
		}
	}
}

// integer reads a signed integer that fits in so many bits, which are at most 32.
func (s *scanner) integer(bits int) (n int64) {
	limit := int64(1) << (bits - 1)
	negative := s.skip('-')
	if s.skip('0') { // JSON allows no digit after a leading zero
		return 0
	}
	for n <= limit && len(s.rest) > 0 && s.rest[0] >= '0' && s.rest[0] <= '9' {
		n = 10*n + int64(s.rest[0]-'0')
		s.rest = s.rest[1:]
	}
	if negative {
		n = -n
	}
	if n == 0 || n < -limit || n >= limit {
		s.fail()
	}
	return n
}

// literal reads the part of a string up to its end, an escape or a character that is not ASCII.
func (s *scanner) literal() []byte {
	for i, c := range s.rest {
		if !isLiteral(c) {
			return s.take(i)
		}
	}
	s.fail()
	return nil
}

// text reads a string. The result is a copy, so that a name which the broker keeps does not keep a whole header alive.
func (s *scanner) text() string {
	s.expect('"')
	start := s.literal()
	if s.skip('"') {
		return string(start)
	}
	text := append(make([]byte, 0, usualHeaderBytes), start...)
	for !s.failed && !s.skip('"') {
		text = utf8.AppendRune(text, s.character())
		text = append(text, s.literal()...)
	}
	return string(text)
}

// character reads one character of a string, which may be escaped. It fails for half of a surrogate pair.
func (s *scanner) character() rune {
	if !s.skip('\\') {
		r, size := utf8.DecodeRune(s.rest) // as in encoding/json, an invalid byte becomes U+FFFD
		s.take(size)
		if r < ' ' {
			s.fail()
		}
		return r
	}
	if s.skip('u') {
		code, err := strconv.ParseUint(string(s.take(4)), 16, 16)
		if err != nil || utf16.IsSurrogate(rune(code)) {
			s.fail()
		}
		return rune(code)
	}
	const escapes, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	i := strings.Index(escapes, string(s.take(1)))
	if i < 0 {
		s.fail()
		return 0
	}
	return rune(meanings[i])
}
