package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"
)

// ChoiceHelp lists the forms of Choice.Schema.
const ChoiceHelp = "SUBJECT, SUBJECT:VERSION or an id"

// Choice selects the schema with which to write.
type Choice struct {
	Schema  string `json:"schema"`  // see ChoiceHelp; a subject alone means its latest version
	Message string `json:"message"` // of a Protobuf schema; the default is its first
}

// Subject returns the subject under which Confluent's serializers register the part of a topic's records by default.
func (p Part) Subject(topic string) string { return topic + "-" + string(p) }

// Encoder writes fields with one schema.
type Encoder struct {
	Info
	registry *Registry
	prefix   []byte
	encode   encodeFunc
}

// String describes the schema, as in "Protobuf schema 7 (shop.Order)".
func (e *Encoder) String() string {
	text := fmt.Sprintf("%s schema %d", e.Type, e.ID)
	if e.Message != "" {
		text += " (" + e.Message + ")"
	}
	return text
}

// ErrNoSubject is the error for a subject that the registry does not have. It wraps ErrNotFound, which may also mean a
// version, an id or a reference.
var ErrNoSubject = fmt.Errorf("%w", ErrNotFound)

// Encoder looks up a schema. It does not use the cache, because a subject's latest version changes.
func (r *Registry) Encoder(ctx context.Context, c Choice) (*Encoder, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	e, err := r.newEncoder(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("schema %.200q: %w", c.Schema, err)
	}
	return e, nil
}

func (r *Registry) newEncoder(ctx context.Context, c Choice) (_ *Encoder, err error) {
	defer contain(&err)
	if r.absent != nil {
		return nil, r.absent
	}
	root, err := r.choose(ctx, c.Schema)
	if err != nil {
		return nil, err
	}
	e := &Encoder{Info: Info{ID: root.ID, Type: typeNames[root.Type]}, registry: r}
	if c.Message != "" && root.Type != sr.TypeProtobuf {
		return nil, fmt.Errorf("it is %s, and only Protobuf has messages to choose from; name no message", e)
	}
	s, err := r.withReferences(ctx, root.Schema)
	if err != nil {
		return nil, err
	}
	var indexes []int
	switch root.Type {
	case sr.TypeProtobuf:
		indexes, err = e.useProtobuf(ctx, s, c.Message)
	case sr.TypeJSON:
		err = e.useJSON(s)
	default:
		err = e.useAvro(s)
	}
	if err != nil {
		return nil, err
	}
	e.prefix, err = framing.AppendEncode(nil, e.ID, indexes)
	return e, err
}

// choicePattern matches an id, or a subject with an optional version. A subject may have colons of its own.
var choicePattern = regexp.MustCompile(`^(?:(\d{1,10})|(.+?)(?::(?:(\d{1,9})|latest))?)$`)

func (r *Registry) choose(ctx context.Context, choice string) (sr.SubjectSchema, error) {
	match := choicePattern.FindStringSubmatch(choice)
	if match == nil {
		return sr.SubjectSchema{}, errors.New("expected " + ChoiceHelp)
	}
	id, subject, version := match[1], match[2], match[3]
	number, err := strconv.Atoi(cmp.Or(id, version, "-1")) // the client takes -1 for the latest version
	if err != nil {
		return sr.SubjectSchema{}, err
	}
	if id != "" {
		root, err := r.fetch(ctx, identity{number: number})
		return sr.SubjectSchema{ID: number, Schema: root}, err
	}
	found, err := r.client.SchemaByVersion(ctx, subject, number)
	if err != nil {
		err = explain(err)
	}
	switch {
	case errors.Is(err, ErrNotFound) && version == "":
		return found, ErrNoSubject
	case err == nil && found.ID <= 0:
		return found, fmt.Errorf("%w: its response has no schema id; check --schema-registry", ErrUnavailable)
	}
	return found, err
}

// Encode converts a JSON text to a field in Confluent's framing.
func (e *Encoder) Encode(text []byte) (_ []byte, err error) {
	defer contain(&err)
	err = e.registry.checkSize(text)
	if err != nil {
		return nil, err
	}
	err = checkJSON(text, budget(expansionMax*e.registry.fieldBytesMax))
	if err != nil {
		return nil, fmt.Errorf("%s takes JSON, in which text has quotation marks: %s", e, oneLine(err))
	}
	out := append(make([]byte, 0, len(e.prefix)+len(text)), e.prefix...)
	field, err := e.encode(out, text)
	if err != nil {
		return nil, fmt.Errorf("it does not fit %s: %s", e, oneLine(err))
	}
	return field, nil
}
