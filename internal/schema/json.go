package schema

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonDecoder does not validate: a record that breaks its schema is one that its reader wants to see.
type jsonDecoder struct{}

func (jsonDecoder) decode(f frame, _ *budget, _ *Info) ([]byte, error) {
	if !utf8.Valid(f.payload) {
		return nil, errors.New("it is not UTF-8")
	}
	return compact(f.payload)
}

func compact(text []byte) ([]byte, error) {
	var out bytes.Buffer
	err := json.Compact(&out, text)
	return out.Bytes(), err
}

// Validation computes with exact numbers, whose cost grows with their digits and their exponent.
const numberBytesMax, exponentDigitsMax = 1000, 3

// checkJSON accepts one JSON value without duplicate names that is within the limits.
func checkJSON(text []byte, room budget) error {
	in := jsontext.NewDecoder(bytes.NewBuffer(text))
	for more := true; more; more = in.StackDepth() > 0 {
		token, err := in.ReadToken()
		if errors.Is(err, io.EOF) {
			return errors.New("it is empty")
		}
		if err != nil {
			return err
		}
		cost := valueBytes
		switch {
		case in.StackDepth() > depthMax:
			return errTooDeep
		case token.Kind() == '0' && isHuge(token.String()):
			return fmt.Errorf("the number %.20s is too long or too large", token)
		case token.Kind() == '{':
			cost = containerBytes
		}
		err = room.spend(cost)
		if err != nil {
			return err
		}
	}
	if len(bytes.Trim(text[in.InputOffset():], " \t\r\n")) > 0 {
		return errors.New("more follows the first value")
	}
	return nil
}

func isHuge(number string) bool {
	_, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	return len(number) > numberBytesMax || len(strings.TrimLeft(exponent, "+-0")) > exponentDigitsMax
}

// rootURL is the address against which a schema without an $id resolves its references.
const rootURL = "registry:///"

func (e *Encoder) useJSON(s *source) error {
	root, err := jsonschema.UnmarshalJSON(strings.NewReader(s.Schema.Schema))
	if err != nil {
		return invalidSchema(err)
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft7) // as in Confluent's serializers
	compiler.UseLoader(referenceLoader(s.imports))
	err = compiler.AddResource(rootURL, root)
	if err != nil {
		return invalidSchema(err)
	}
	schema, err := compiler.Compile(rootURL)
	if err != nil {
		return invalidSchema(err)
	}
	e.encode = func(out, text []byte) ([]byte, error) {
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		err = schema.Validate(value)
		if err != nil {
			_, causes, _ := strings.Cut(err.Error(), "\n- ") // the first line only names rootURL
			return nil, errors.New(strings.ReplaceAll(causes, "\n- ", "; "))
		}
		return append(out, text...), nil
	}
	return nil
}

// referenceLoader resolves $ref among a schema's references in the registry. It replaces the library's loader, which
// would read local files.
type referenceLoader []imported

// Load implements jsonschema.URLLoader. The library has resolved a relative name against the $id of its user, so the
// reference is the one with the longest name that ends the address.
func (l referenceLoader) Load(address string) (any, error) {
	var best imported
	for _, i := range l {
		name := strings.TrimSuffix(i.name, "#")
		matches := name == address || strings.HasSuffix(address, path.Join("/", name))
		if matches && len(i.name) > len(best.name) {
			best = i
		}
	}
	if best.name == "" {
		return nil, errors.New("it is not among the schema's references in the registry")
	}
	return jsonschema.UnmarshalJSON(strings.NewReader(best.text))
}
