package schema

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/twmb/avro"
)

// This file writes the JSON of an Avro value. The library's own has a decimal as a string of bytes, and the keys of a
// map in a random order.

// avroRecord is a decoded record with the order of its fields.
type avroRecord struct {
	fields []string
	values map[string]any
}

// avroNumber is the text of a decimal.
type avroNumber string

// decimalOf takes the bytes of the logical type decimal or big-decimal.
func decimalOf(raw []byte, node *avro.SchemaNode) (avroNumber, error) {
	scale := int64(node.Scale)
	if node.LogicalType == "big-decimal" { // a length, the digits, and the scale
		length, size := binary.Varint(raw)
		if size <= 0 || length < 0 || length >= int64(len(raw)-size) {
			return "", errors.New("a big-decimal is malformed")
		}
		scale, _ = binary.Varint(raw[size:][length:])
		raw = raw[size:][:length]
	}
	if len(raw) > numberBytesMax || scale > numberBytesMax || scale < -numberBytesMax {
		return "", errors.New("a decimal has too many digits")
	}
	return avroNumber(avro.RatFromBytes(raw, int(scale)).FloatString(int(scale))), nil
}

func appendAvro(out []byte, value any) ([]byte, error) {
	switch v := value.(type) {
	case nil:
		return append(out, "null"...), nil
	case bool:
		return strconv.AppendBool(out, v), nil
	case int32:
		return strconv.AppendInt(out, int64(v), 10), nil
	case int64:
		return strconv.AppendInt(out, v, 10), nil
	case float32:
		return appendFloat(out, float64(v), 32), nil
	case float64:
		return appendFloat(out, v, 64), nil
	case avroNumber:
		return append(out, v...), nil
	case string:
		return jsontext.AppendQuote(out, v)
	case []byte:
		return appendBytes(out, v)
	case [16]byte:
		return appendBytes(out, v[:])
	case avro.Duration:
		raw := v.Bytes()
		return appendBytes(out, raw[:])
	case []any:
		return appendList(out, "[]", v, appendAvro)
	case map[string]any:
		return appendAvro(out, avroRecord{slices.Sorted(maps.Keys(v)), v})
	case avroRecord:
		return appendList(out, "{}", v.fields, v.appendMember)
	}
	return nil, fmt.Errorf("a value of type %T has no JSON", value)
}

func appendFloat(out []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(out, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(out, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(out, `"-Infinity"`...)
	}
	return jsontext.AppendFloat(out, f, bits)
}

// appendBytes writes each byte as the character with its number, as Avro's specification does.
func appendBytes(out, raw []byte) ([]byte, error) {
	characters := make([]rune, len(raw))
	for i, b := range raw {
		characters[i] = rune(b)
	}
	return jsontext.AppendQuote(out, string(characters))
}

func appendList[T any](out []byte, brackets string, items []T, add func([]byte, T) ([]byte, error)) ([]byte, error) {
	out = append(out, brackets[0])
	for i, item := range items {
		if i > 0 {
			out = append(out, ',')
		}
		var err error
		out, err = add(out, item)
		if err != nil {
			return nil, err
		}
	}
	return append(out, brackets[1]), nil
}

func (r avroRecord) appendMember(out []byte, name string) ([]byte, error) {
	out, err := jsontext.AppendQuote(out, name)
	if err != nil {
		return nil, err
	}
	return appendAvro(append(out, ':'), r.values[name])
}

// hasQuotedDecimal reports whether JSON has a string where its Avro value has a decimal. The library takes the
// characters for the decimal's bytes, so "1.5" would be stored as quite another number.
func hasQuotedDecimal(value, given any) bool {
	switch v := value.(type) {
	case *big.Rat:
		_, quoted := given.(string)
		return quoted
	case []any:
		items, _ := given.([]any)
		for i := range min(len(v), len(items)) {
			if hasQuotedDecimal(v[i], items[i]) {
				return true
			}
		}
	case map[string]any:
		members, _ := given.(map[string]any)
		for name, inner := range v {
			member, found := members[name]
			if !found && len(v) == 1 { // the name is that of a union's branch, which the JSON may leave out
				member = given
			}
			if hasQuotedDecimal(inner, member) {
				return true
			}
		}
	}
	return false
}
