package schema

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// decoder turns the payloads of one schema into JSON. It returns the text, and adds what it learns to info.
type decoder interface {
	decode(f frame, room *budget, info *Info) ([]byte, error)
}

// encodeFunc appends the payload for a valid JSON text.
type encodeFunc func(out, text []byte) ([]byte, error)

// typeNames are the values of Info.Type.
var typeNames = map[sr.SchemaType]string{sr.TypeAvro: "Avro", sr.TypeProtobuf: "Protobuf", sr.TypeJSON: "JSON"}

// A few bytes can stand for many values, each of which takes memory. A field may take expansionMax times
// Config.FieldBytesMax, by these estimates of a container and of a value in it.
const (
	expansionMax   = 32
	containerBytes = 320
	valueBytes     = 48
	depthMax       = 100 // of JSON and of Protobuf messages
)

var (
	errExpands = errors.New("it expands to more values than the limit allows")
	errTooDeep = fmt.Errorf("it is nested more than %d levels deep", depthMax)
)

// budget is the memory that the decoding of one field may still take.
type budget int

func (b *budget) spend(bytes int) error {
	*b -= budget(bytes)
	if *b < 0 {
		return errExpands
	}
	return nil
}

// compileDecoder fetches the references that decoding needs.
func (r *Registry) compileDecoder(ctx context.Context, root sr.Schema) (_ decoder, bytes int, err error) {
	defer contain(&err)
	if root.Type == sr.TypeJSON {
		return jsonDecoder{}, 0, nil
	}
	s, err := r.withReferences(ctx, root)
	if err != nil {
		return nil, 0, err
	}
	var d decoder
	if root.Type == sr.TypeProtobuf {
		d, err = compileProtobuf(ctx, s)
	} else {
		d, err = compileAvro(s)
	}
	if err != nil {
		return nil, 0, invalidSchema(err)
	}
	return d, s.bytes, nil
}

func invalidSchema(err error) error { return fmt.Errorf("the schema is invalid: %s", oneLine(err)) }

// oneLine shortens the error of a library, which may quote any amount of its input.
func oneLine(err error) string {
	return strings.Join(strings.Fields(fmt.Sprintf("%.400s", err.Error())), " ")
}

// contain turns a library's panic into an error, because the console runs in a broker.
func contain(err *error) {
	cause := recover()
	if cause != nil {
		*err = fmt.Errorf("the library for this format has failed: %.200v", cause)
	}
}
