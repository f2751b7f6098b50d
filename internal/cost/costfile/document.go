package costfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const (
	// fileBytesMax is several times the size of a workload with a rate for every minute.
	fileBytesMax = 256 << 10
	textRunesMax = 300
	errorsMax    = 10
)

// readFile reads one byte more than parse accepts, so that an endless file is refused too.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, fileBytesMax+1))
}

// value is a YAML node, with the name and line under which errors report it.
type value struct {
	name string
	line int
	node *yaml.Node // nil if the key is absent
}

func newValue(name string, node *yaml.Node) value {
	v := value{name, node.Line, node}
	if node.Kind == yaml.AliasNode {
		v.node = node.Alias
	}
	return v
}

// String describes the value for an error message.
func (v value) String() string {
	switch {
	case v.node.Kind == yaml.SequenceNode:
		return fmt.Sprintf("a list of %d", len(v.node.Content))
	case v.node.Kind == yaml.MappingNode:
		return "a mapping"
	case v.null():
		return "no value"
	}
	return fmt.Sprintf("%.40q", v.node.Value)
}

func (v value) null() bool { return v.node.ShortTag() == "!!null" }

// document is a file's top-level mapping. Its accessors collect errors and return zero for a bad or absent value.
type document struct {
	file   string
	keys   []value // in file order; name is the key and node its value
	known  []string
	errors []error
}

// parse reads a file that holds one mapping. kind names the format in errors.
func parse(file, kind string, data []byte) (*document, error) {
	if len(data) > fileBytesMax {
		return nil, fmt.Errorf("%s: larger than the limit of %d KiB for a %s", file, fileBytesMax>>10, kind)
	}
	if utf8.Valid(data) { // text copied from a web page often has no-break spaces
		data = bytes.ReplaceAll(data, []byte("\u00a0"), []byte(" "))
	}
	var root *yaml.Node
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var next yaml.Node
		if err := decoder.Decode(&next); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, syntaxError(file, data, err)
		}
		if len(next.Content) == 0 || next.Content[0].ShortTag() == "!!null" {
			continue
		}
		if root != nil {
			return nil, fmt.Errorf("%s:%d: a second YAML document; keep one %s per file", file, next.Line, kind)
		}
		root = next.Content[0]
	}
	if root == nil {
		return nil, fmt.Errorf("%s: empty; expected a %s", file, kind)
	}
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected a %s, with one \"key: value\" per line", file, root.Line, kind)
	}
	d := &document{file: file}
	for pair := range slices.Chunk(root.Content, 2) {
		v := newValue(pair[0].Value, pair[1])
		v.line = pair[0].Line
		d.keys = append(d.keys, v)
	}
	return d, nil
}

var syntaxLine = regexp.MustCompile(`^line (\d+): `)

// syntaxError restates an error of the YAML library with the file's name, and the line's number and text.
func syntaxError(file string, data []byte, err error) error {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	lines := strings.Split(string(data), "\n")
	index := 0 // the library names no line for an error in the first
	switch m := syntaxLine.FindStringSubmatch(message); {
	case m != nil:
		line, _ := strconv.Atoi(m[1])
		index, message = line-1, message[len(m[0]):]
	case strings.Contains(message, "anchor"):
		index = slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, "*") })
	case strings.Contains(message, "UTF-8"):
		index = slices.IndexFunc(lines, func(l string) bool { return !utf8.ValidString(l) })
		message = "save the file as UTF-8"
	case strings.Contains(message, "control characters"):
		index = slices.IndexFunc(lines, func(l string) bool {
			return strings.ContainsFunc(l, func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\r' })
		})
	}
	index = min(max(index, 0), len(lines)-1)
	return fmt.Errorf("%s:%d: invalid YAML near %.60q: %.200s", file, index+1, strings.TrimSpace(lines[index]), message)
}

func (d *document) fail(v value, problem string) {
	d.errors = append(d.errors, fmt.Errorf("%s:%d: %s: %s", d.file, v.line, v.name, problem))
}

// lookup declares a key and returns its value.
func (d *document) lookup(key string) value {
	d.known = append(d.known, key)
	found := value{name: key}
	for _, v := range d.keys {
		if v.name == key && found.node != nil {
			d.fail(v, fmt.Sprintf("already set on line %d", found.line))
			break
		}
		if v.name == key {
			found = v
		}
	}
	return found
}

// optional is lookup for a key that may be absent or have no value.
func (d *document) optional(key string) value {
	v := d.lookup(key)
	if v.node != nil && v.null() {
		v.node = nil
	}
	return v
}

// required is lookup for a key that must be present.
func (d *document) required(key string) value {
	v := d.lookup(key)
	if v.node == nil {
		d.errors = append(d.errors, fmt.Errorf("%s: %s: required key is missing", d.file, key))
	}
	return v
}

// decimal admits no hexadecimal, NaN or infinity. A leading zero does not mean octal, so 08 is a valid hour.
var decimal = regexp.MustCompile(`^[+-]?(\d+(_\d+)*\.?\d*|\.\d+)([eE][+-]?\d+)?$`)

func (v value) float() (float64, bool) {
	if v.node.Kind != yaml.ScalarNode || !decimal.MatchString(v.node.Value) {
		return 0, false
	}
	x, err := strconv.ParseFloat(strings.ReplaceAll(v.node.Value, "_", ""), 64)
	if x == 0 {
		x = 0 // not -0
	}
	return x, err == nil
}

func (d *document) outOfRange(v value, kind string, low, high float64) {
	problem := fmt.Sprintf("expected %s from %s to %s, found %s", kind,
		strconv.FormatFloat(low, 'f', -1, 64), strconv.FormatFloat(high, 'f', -1, 64), v)
	if _, ok := v.float(); !ok && strings.ContainsAny(v.node.Value, "0123456789") {
		problem += "; use a decimal point, and no unit or thousands separator"
	}
	d.fail(v, problem)
}

func (d *document) number(v value, low, high float64) float64 {
	if v.node == nil {
		return 0
	}
	x, ok := v.float()
	if !ok || x < low || x > high {
		d.outOfRange(v, "a number", low, high)
		return 0
	}
	return x
}

var dottedThousands = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)

// ambiguousCount refuses a count such as 50.000, which is fifty thousand in some locales.
func (d *document) ambiguousCount(v value) bool {
	if v.node == nil || !dottedThousands.MatchString(v.node.Value) {
		return false
	}
	d.fail(v, fmt.Sprintf("%s is ambiguous; write %s if the point separates thousands", v,
		strings.Replace(v.node.Value, ".", "", 1)))
	return true
}

func (d *document) integer(v value, low, high float64) int {
	if v.node == nil || d.ambiguousCount(v) {
		return 0
	}
	x, ok := v.float()
	if !ok || x < low || x > high || x != math.Trunc(x) {
		d.outOfRange(v, "a whole number", low, high)
		return 0
	}
	return int(x)
}

// text returns a scalar as one line that is safe to print.
func (d *document) text(v value) string {
	if v.node == nil {
		return ""
	}
	s := strings.Join(strings.Fields(v.node.Value), " ")
	if v.node.Kind != yaml.ScalarNode || utf8.RuneCountInString(s) > textRunesMax ||
		strings.ContainsFunc(s, unicode.IsControl) {
		d.fail(v, fmt.Sprintf("expected text of at most %d printable characters, found %s", textRunesMax, v))
		return ""
	}
	return s
}

// finish returns the collected errors. Undeclared keys come first, since a misspelt key is also a missing one.
func (d *document) finish() error {
	var all []error
	for _, v := range d.keys {
		if !slices.Contains(d.known, v.name) {
			all = append(all, fmt.Errorf("%s:%d: unknown key %.40q", d.file, v.line, v.name))
		}
	}
	unknown := len(all) > 0
	if all = append(all, d.errors...); len(all) > errorsMax {
		all = append(all[:errorsMax], fmt.Errorf("%s: %d more errors", d.file, len(all)-errorsMax))
	}
	if unknown {
		all = append(all, fmt.Errorf("valid keys: %s", strings.Join(d.known, ", ")))
	}
	return errors.Join(all...)
}
