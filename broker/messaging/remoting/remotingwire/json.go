package remotingwire

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// jsonHeader is a header in the JSON encoding.
type jsonHeader struct {
	Code     int16             `json:"code"`
	Language scalar            `json:"language"`
	Version  int32             `json:"version"`
	ID       int32             `json:"opaque"`
	Flags    int32             `json:"flag"`
	Remark   string            `json:"remark"`
	Fields   map[string]scalar `json:"extFields"`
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

// decodeJSON decodes any JSON header, or says what is wrong with it. scanJSON is faster for the usual ones.
func decodeJSON(b []byte) (*Frame, error) {
	var h jsonHeader
	if err := json.Unmarshal(b, &h); err != nil {
		return nil, fmt.Errorf("malformed header: %.200s", err)
	}
	if len(h.Fields) > fieldsMax {
		return nil, errFields
	}
	f := &Frame{
		Code: h.Code, ID: h.ID, Flags: h.Flags, Remark: h.Remark, Fields: make(Fields, 0, len(h.Fields)),
		Language: languageNamed(string(h.Language)), Version: h.Version,
	}
	for _, name := range slices.Sorted(maps.Keys(h.Fields)) {
		f.Fields = append(f.Fields, Field{name, string(h.Fields[name])})
	}
	return f, nil
}

func (f *Frame) appendJSON(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"code":`...), int64(f.Code), 10)
	b = strconv.AppendInt(append(b, `,"language":"JAVA","version":`...), version, 10)
	b = strconv.AppendInt(append(b, `,"opaque":`...), int64(f.ID), 10)
	b = strconv.AppendInt(append(b, `,"flag":`...), int64(f.Flags), 10)
	if f.Remark != "" {
		b = appendQuoted(append(b, `,"remark":`...), f.Remark)
	}
	b = append(b, `,"extFields":{`...) // clients expect it even without fields
	for i, field := range f.Fields {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendQuoted(b, field.Name)
		b = appendQuoted(append(b, ':'), field.Value)
	}
	return append(b, "}}"...)
}

// isLiteral reports whether a byte is an ASCII character that stands for itself in a JSON string.
func isLiteral(c byte) bool { return c >= ' ' && c <= '~' && c != '"' && c != '\\' }

func appendQuoted(b []byte, text string) []byte {
	for i := range len(text) {
		if !isLiteral(text[i]) {
			quoted, _ := json.Marshal(text) // it cannot fail for a string
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, text...)
	return append(b, '"')
}
