package amqpwire

import (
	"encoding/binary"
	"math/bits"
)

// codec reads or writes fields, so that one function defines both directions.
type codec struct {
	p            []byte
	reading, bad bool
}

func (c *codec) finish(what string) error {
	if c.bad || len(c.p) > 0 {
		return Errorf(FrameError, "malformed %s", what)
	}
	return nil
}

func (c *codec) take(n uint64) []byte {
	if n > uint64(len(c.p)) {
		c.bad = true
		return nil
	}
	p := c.p[:n:n]
	c.p = c.p[n:]
	return p
}

type unsigned interface {
	~uint8 | ~uint16 | ~uint32 | ~uint64
}

func number[T unsigned](c *codec, v *T) {
	width := bits.Len64(uint64(^T(0)))
	if c.reading {
		*v = T(bigEndian(c.take(uint64(width / 8))))
		return
	}
	for shift := width - 8; shift >= 0; shift -= 8 {
		c.p = append(c.p, byte(uint64(*v)>>shift))
	}
}

func bigEndian(p []byte) (n uint64) {
	for _, b := range p {
		n = n<<8 | uint64(b)
	}
	return n
}

func (c *codec) fixed(v *[]byte, n uint64) {
	if c.reading {
		*v = c.take(n)
	} else {
		c.p = append(c.p, *v...)
	}
}

// sized is bytes after their length, which must fit a Length.
func sized[Length unsigned](c *codec, v *[]byte) {
	n := Length(len(*v))
	number(c, &n)
	c.fixed(v, uint64(n))
}

// shorts are strings of at most ShortMax bytes. Longer ones are cut.
func (c *codec) shorts(list ...*string) {
	for _, v := range list {
		n := uint8(min(len(*v), ShortMax))
		number(c, &n)
		if c.reading {
			*v = string(c.take(uint64(n)))
		} else {
			c.p = append(c.p, (*v)[:n]...)
		}
	}
}

func (c *codec) bits(list ...*bool) {
	var packed uint8
	for i, v := range list {
		if *v {
			packed |= 1 << i
		}
	}
	number(c, &packed)
	for i, v := range list {
		*v = packed&(1<<i) != 0
	}
}

func (c *codec) table(t *Table) {
	sized[uint32](c, (*[]byte)(t))
	c.bad = c.bad || c.reading && !valid(*t, KindTable, 0)
}

// Table is the encoded fields of a table, without its length.
type Table []byte

// The kinds of values that this package interprets.
const (
	KindBool   = 't'
	KindInt    = 'l'
	KindTime   = 'T'
	KindString = 'S'
	KindArray  = 'A'
	KindTable  = 'F'
	KindDouble = 'd'
	KindVoid   = 'V'
)

// Value is a value of a table or an array. Data is without a length.
type Value struct {
	Kind byte
	Data []byte
}

// depthMax bounds the nesting of tables and arrays, and so the stack.
const depthMax = 64

func (c *codec) value(v *Value) {
	number(c, &v.Kind)
	switch v.Kind {
	case KindString, KindArray, KindTable, 'x':
		sized[uint32](c, &v.Data)
	case KindVoid:
	case KindBool, 'b', 'B':
		c.fixed(&v.Data, 1)
	case 's', 'u':
		c.fixed(&v.Data, 2)
	case 'I', 'i', 'f':
		c.fixed(&v.Data, 4)
	case 'D':
		c.fixed(&v.Data, 5)
	case KindInt, 'L', KindDouble, KindTime:
		c.fixed(&v.Data, 8)
	default:
		c.bad = true
	}
}

func valid(p []byte, kind byte, depth int) bool {
	c := codec{p: p, reading: true, bad: depth > depthMax}
	for len(c.p) > 0 && !c.bad {
		var name []byte
		var v Value
		if kind == KindTable {
			sized[uint8](&c, &name)
		}
		c.value(&v)
		if v.Kind == KindTable || v.Kind == KindArray {
			c.bad = c.bad || !valid(v.Data, v.Kind, depth+1)
		}
	}
	return !c.bad
}

// All yields the fields in order, up to the first that is malformed.
func (t Table) All(yield func(name []byte, v Value) bool) {
	for c := (codec{p: t, reading: true}); len(c.p) > 0; {
		var name []byte
		var v Value
		sized[uint8](&c, &name)
		c.value(&v)
		if c.bad || !yield(name, v) {
			return
		}
	}
}

// Get returns the zero Value for a field that is missing.
func (t Table) Get(name string) Value {
	for key, v := range t.All {
		if string(key) == name {
			return v
		}
	}
	return Value{}
}

// With appends a field.
func (t Table) With(name string, v Value) Table {
	c := codec{p: t}
	c.shorts(&name)
	c.value(&v)
	return c.p
}

// Int returns the value of any kind of integer.
func (v Value) Int() (n int64, ok bool) {
	switch v.Kind {
	case 'B', 'u', 'i':
		return int64(bigEndian(v.Data)), true
	case 'b', 's', 'I', KindInt, 'L':
		unused := 64 - 8*len(v.Data)
		return int64(bigEndian(v.Data)) << unused >> unused, true
	}
	return 0, false
}

// IsTrue reports whether v is the boolean true.
func (v Value) IsTrue() bool { return v.Kind == KindBool && v.Data[0] != 0 }

// True returns the boolean true.
func True() Value { return Value{KindBool, []byte{1}} }

// String returns a long string.
func String(s string) Value { return Value{KindString, []byte(s)} }

// Number returns a value of KindInt or KindTime.
func Number(kind byte, n int64) Value {
	return Value{kind, binary.BigEndian.AppendUint64(nil, uint64(n))}
}

// Value returns the table as a value.
func (t Table) Value() Value { return Value{KindTable, t} }

// Array returns an array.
func Array(values ...Value) Value {
	var c codec
	for i := range values {
		c.value(&values[i])
	}
	return Value{KindArray, c.p}
}
