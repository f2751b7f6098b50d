package records

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/schema"
)

// Filter selects records. The zero value selects all. It sees a field both as it is stored and as the console shows it:
// decoded with its schema, and without the escapes of JSON.
type Filter struct {
	Key      []byte // the whole key
	Contains []byte // a part of the key, the value or a header
}

func (f Filter) selective() bool { return len(f.Key) > 0 || len(f.Contains) > 0 }

func (f Filter) matchesKey(key []byte, decoded *schema.Decoded) bool {
	if len(f.Key) == 0 || bytes.Equal(f.Key, key) {
		return true
	}
	text := jsonOf(decoded)
	if bytes.Equal(f.Key, text) {
		return true
	}
	isString := len(text) > 0 && text[0] == '"'
	return isString && bytes.Equal(f.Key, unescape(text[1:len(text)-1]))
}

func (f Filter) matchesContent(r *batch.Record, key, value *schema.Decoded) bool {
	return f.isIn(r.Value) || f.isIn(r.Key) || f.isIn(jsonOf(value)) || f.isIn(jsonOf(key)) ||
		slices.ContainsFunc(r.Headers, func(h batch.Header) bool {
			return f.isIn(h.Value) || bytes.Contains([]byte(h.Key), f.Contains)
		})
}

func (f Filter) isIn(field []byte) bool {
	return bytes.Contains(field, f.Contains) ||
		bytes.IndexByte(field, '\\') >= 0 && bytes.Contains(unescape(field), f.Contains)
}

func jsonOf(decoded *schema.Decoded) []byte {
	if decoded == nil {
		return nil
	}
	return decoded.JSON
}

// unescape replaces each of JSON's escapes with its character, and keeps all other bytes.
func unescape(text []byte) []byte {
	out := make([]byte, 0, len(text))
	var quoted []byte
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return append(out, text...)
		}
		out = append(out, text[:at]...)
		escape := text[at : at+escapeLength(text[at:])]
		text = text[at+len(escape):]
		if len(escape) == 1 {
			out = append(out, '\\')
			continue
		}
		quoted = append(append(append(quoted[:0], '"'), escape...), '"')
		unquoted, err := jsontext.AppendUnquote(out, quoted)
		if err != nil {
			unquoted = append(out, escape...)
		}
		out = unquoted
	}
}

// escapeLength takes text that begins with a backslash. It returns 1 if no escape does.
func escapeLength(text []byte) int {
	const unit = len(`\u0000`)
	switch {
	case len(text) >= 2 && strings.IndexByte(`"\/bfnrt`, text[1]) >= 0:
		return 2
	case len(text) < unit || text[1] != 'u':
		return 1
	case len(text) >= 2*unit && text[unit] == '\\' && text[unit+1] == 'u' &&
		strings.IndexByte("dD", text[2]) >= 0 && strings.IndexByte("89abAB", text[3]) >= 0: // a surrogate pair
		return 2 * unit
	}
	return unit
}
