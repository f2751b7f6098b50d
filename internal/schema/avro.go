package schema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
)

// avroCodec decodes with a hook that charges each container to a budget. The library binds the hook to the schema, so
// the fields of one schema take turns.
type avroCodec struct {
	schema  *avro.Schema
	bare    bool // see isBare
	records map[avroName]recordType

	mu   sync.Mutex
	room *budget // of the field that is being decoded
}

func parseAvro(s *source, opts ...avro.SchemaOpt) (*avro.Schema, error) {
	opts = append(opts, avro.WithLaxNames(nil)) // the registry has accepted the names
	var types avro.SchemaCache
	parsed := map[string]bool{} // one schema may be imported under the name of each of its types
	for _, i := range s.imports {
		if parsed[i.text] {
			continue
		}
		parsed[i.text] = true
		_, err := types.Parse(i.text, opts...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", i.name, err)
		}
	}
	return types.Parse(s.Schema.Schema, opts...)
}

func compileAvro(s *source) (*avroCodec, error) {
	c := &avroCodec{records: map[avroName]recordType{}}
	var err error
	c.schema, err = parseAvro(s,
		avro.CustomType{AvroType: "record,array,map,enum", Decode: c.convert},
		avro.CustomType{LogicalType: "decimal", Decode: c.convert},
		avro.CustomType{LogicalType: "big-decimal", Decode: c.convert},
		avro.CustomType{AvroType: "int,long"}, // dates and times stay numbers
	)
	if err != nil {
		return nil, err
	}
	c.bare = isBare(c.schema)
	c.findRecords(c.schema.Root())
	return c, nil
}

type avroName struct{ namespace, name string }

func nameOf(node *avro.SchemaNode) avroName {
	namespace, name, isFull := strings.CutLast(node.Name, ".")
	if !isFull {
		return avroName{node.Namespace, node.Name}
	}
	return avroName{namespace, name}
}

// recordType has what the library does not tell the hook.
type recordType struct {
	fields    []string
	nameBytes int // of all the fields
}

func (c *avroCodec) findRecords(node *avro.SchemaNode) {
	if node == nil {
		return
	}
	c.findRecords(node.Items)
	c.findRecords(node.Values)
	for i := range node.Branches {
		c.findRecords(&node.Branches[i])
	}
	if node.Type != "record" && node.Type != "error" {
		return
	}
	var record recordType
	for _, field := range node.Fields {
		record.fields = append(record.fields, field.Name)
		record.nameBytes += len(field.Name)
		c.findRecords(&field.Type)
	}
	c.records[nameOf(node)] = record
}

// isBare reports whether the schema is "bytes", whose values Confluent's serializers write without Avro's length.
func isBare(schema *avro.Schema) bool {
	return schema.Root().Type == "bytes"
}

// convert charges a value to the budget, and returns it as appendAvro takes it. It counts the names that come from the
// schema, because the JSON repeats them.
func (c *avroCodec) convert(value any, node *avro.SchemaNode) (any, error) {
	var bytes int
	switch v := value.(type) {
	case map[string]any:
		bytes = containerBytes + len(v)*valueBytes
		record, isRecord := c.records[nameOf(node)]
		if isRecord && node.Type != "map" {
			bytes += record.nameBytes
			value = avroRecord{record.fields, v}
		}
	case []any:
		bytes = (1 + len(v)) * valueBytes
	case string: // a symbol of an enum
		bytes = len(v)
	case []byte:
		if !node.OkLogicalType() {
			return v, nil
		}
		number, err := decimalOf(v, node)
		if err != nil {
			return nil, err
		}
		value, bytes = number, len(number)
	}
	return value, c.room.spend(bytes)
}

func (c *avroCodec) decode(f frame, room *budget, _ *Info) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.room = room
	if c.bare {
		f.payload = append(binary.AppendVarint(nil, int64(len(f.payload))), f.payload...)
	}
	var value any
	rest, err := c.schema.Decode(f.payload, &value)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, errors.New("bytes are left over after the value")
	}
	return appendAvro(make([]byte, 0, 4*len(f.payload)), value)
}

func (e *Encoder) useAvro(s *source) error {
	schema, err := parseAvro(s)
	if err != nil {
		return invalidSchema(err)
	}
	bare := isBare(schema)
	mayHaveDecimals := strings.Contains(schema.String(), "decimal")
	e.encode = func(out, text []byte) ([]byte, error) {
		var value any
		err := schema.DecodeJSON(text, &value, avro.TaggedUnions(), avro.RejectUnknownKeys())
		if err != nil {
			return nil, err
		}
		if mayHaveDecimals {
			var given any
			if json.Unmarshal(text, &given) == nil && hasQuotedDecimal(value, given) {
				return nil, errors.New("a decimal is in quotation marks; write it as a number")
			}
		}
		field, err := schema.AppendEncode(out, value)
		if err != nil || !bare {
			return field, err
		}
		_, lengthBytes := binary.Varint(field[len(out):])
		return slices.Delete(field, len(out), len(out)+lengthBytes), nil
	}
	return nil
}
