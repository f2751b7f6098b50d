package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"
)

// Part is the key or the value of a record.
type Part string

// The parts of a record.
const (
	Key   Part = "key"
	Value Part = "value"
)

// Header returns the name of the record header that may name the part's schema.
func (p Part) Header() string {
	if p == Key {
		return "__key_schema_id"
	}
	return "__value_schema_id"
}

// Info describes the schema that a field names, and says why the field is not decoded.
type Info struct {
	ID      int    `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Type    string `json:"type,omitempty"`    // Avro, Protobuf or JSON
	Message string `json:"message,omitempty"` // the full name of a Protobuf message
	// UnknownFields counts the fields of a Protobuf message that its schema lacks, and so its JSON too.
	UnknownFields int    `json:"unknownFields,omitempty"`
	Error         string `json:"error,omitempty"`
}

// Decoded is a field that names a schema.
type Decoded struct {
	Info
	JSON []byte // on one line; nil if Err is set
	Err  error  // the cause of Info.Error
}

// identity names a schema by a number or by a GUID.
type identity struct {
	number int
	guid   string
}

func (id identity) String() string { return "schema " + cmp.Or(id.guid, strconv.Itoa(id.number)) }

// frame is a field without the identity of its schema.
type frame struct {
	payload  []byte
	inHeader bool   // the identity was in a header
	rest     []byte // of that header
}

var framing sr.ConfluentHeader

// unframe reports false for a field that names no schema.
func unframe(field, header []byte) (id identity, f frame, named bool) {
	var err error
	switch {
	case field == nil:
		return id, f, false
	case header != nil:
		f = frame{payload: field, inHeader: true}
		id.number, id.guid, f.rest, err = framing.DecodeIDOrGUID(header)
	default:
		id.number, f.payload, err = framing.DecodeID(field)
	}
	// No registry gives out the id 0, with which every small 64-bit integer would begin.
	return id, f, err == nil && id != identity{}
}

// Names reports whether a field names a schema. header is as for Decode.
func Names(field, header []byte) bool {
	_, _, named := unframe(field, header)
	return named
}

// Decode returns nil for a field that names no schema. header is the value of the record's last header with the name
// Part.Header, or nil.
func (r *Registry) Decode(ctx context.Context, field, header []byte) *Decoded {
	id, f, named := unframe(field, header)
	if !named {
		return nil
	}
	d := &Decoded{Info: Info{ID: id.number, GUID: id.guid}}
	text, err := r.decode(ctx, id, f, &d.Info)
	if err != nil {
		d.Err = fmt.Errorf("%s: %w", id, err)
		d.Error = d.Err.Error()
		return d
	}
	d.JSON = text
	return d
}

func (r *Registry) decode(ctx context.Context, id identity, f frame, info *Info) (_ []byte, err error) {
	defer contain(&err)
	if r.absent != nil {
		return nil, r.absent
	}
	err = r.checkSize(f.payload)
	if err != nil {
		return nil, err
	}
	e := r.cache.get(ctx, id, r.load)
	info.Type = e.kind
	if e.err != nil {
		return nil, e.err
	}
	room := budget(expansionMax * r.fieldBytesMax)
	text, err := e.decoder.decode(f, &room, info)
	switch {
	case errors.Is(err, errExpands):
		return nil, errExpands
	case err != nil:
		return nil, fmt.Errorf("the data does not fit this %s schema: %s", e.kind, oneLine(err))
	}
	return text, nil
}

func (r *Registry) checkSize(field []byte) error {
	if len(field) > r.fieldBytesMax {
		return fmt.Errorf("the data exceeds the limit of %d KiB for a schema", r.fieldBytesMax>>10)
	}
	return nil
}

func (r *Registry) load(ctx context.Context, id identity) entry {
	root, err := r.fetch(ctx, id)
	if err != nil {
		return entry{err: err}
	}
	e := entry{kind: typeNames[root.Type]}
	e.decoder, e.bytes, e.err = r.compileDecoder(ctx, root)
	return e
}
