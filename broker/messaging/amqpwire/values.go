package amqpwire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
)

// Elements yields the values of an array, and nothing for another kind.
func (v Value) Elements(yield func(Value) bool) {
	for c := (codec{p: v.Data, reading: true}); v.Kind == KindArray && len(c.p) > 0; {
		var element Value
		c.value(&element)
		if c.bad || !yield(element) {
			return
		}
	}
}

// Without returns the table without the fields of a name, and leaves t unchanged.
func (t Table) Without(name string) Table {
	if t.Get(name).Kind == 0 {
		return t
	}
	rest := Table{}
	for key, v := range t.All {
		if string(key) != name {
			rest = rest.With(string(key), v)
		}
	}
	return rest
}

// Canonical sorts the fields, keeps the first of each name, and makes the values canonical.
func (t Table) Canonical() (sorted Table) {
	fields := map[string]Value{}
	for name, v := range t.All {
		if fields[string(name)].Kind == 0 {
			fields[string(name)] = v
		}
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		sorted = sorted.With(name, fields[name].Canonical())
	}
	return sorted
}

// Canonical gives equal values the same encoding. Client libraries choose different widths for the same number.
func (v Value) Canonical() Value {
	if n, isInt := v.Int(); isInt {
		return Number(KindInt, n)
	}
	switch v.Kind {
	case 'x':
		v.Kind = KindString
	case 'f':
		return number64(float64(math.Float32frombits(uint32(bigEndian(v.Data)))))
	case KindDouble:
		return number64(math.Float64frombits(bigEndian(v.Data)))
	case KindTable:
		return Table(v.Data).Canonical().Value()
	case KindArray:
		var elements []Value
		for element := range v.Elements {
			elements = append(elements, element.Canonical())
		}
		return Array(elements...)
	}
	return v
}

// number64 returns a whole number as an integer.
func number64(f float64) Value {
	if f == math.Trunc(f) && math.Abs(f) < 1<<63 {
		return Number(KindInt, int64(f))
	}
	return Number(KindDouble, int64(math.Float64bits(f)))
}

// MarshalJSON returns an object. Values that JSON lacks become numbers, or else null.
func (t Table) MarshalJSON() ([]byte, error) { return json.Marshal(t.Canonical().Value().plain()) }

func (v Value) plain() any {
	switch v.Kind {
	case KindBool:
		return v.IsTrue()
	case KindString:
		return string(v.Data)
	case KindInt, KindTime:
		return int64(bigEndian(v.Data))
	case 'D':
		return float64(int32(bigEndian(v.Data[1:]))) / math.Pow10(int(v.Data[0]))
	case KindDouble:
		if f := math.Float64frombits(bigEndian(v.Data)); math.Abs(f) <= math.MaxFloat64 {
			return f
		}
	case KindArray:
		list := []any{}
		for element := range v.Elements {
			list = append(list, element.plain())
		}
		return list
	case KindTable:
		object := map[string]any{}
		for name, field := range Table(v.Data).All {
			object[string(name)] = field.plain()
		}
		return object
	}
	return nil
}

// jsonBytesMax is the size of a frame, which bounds the tables that arrive over AMQP.
const jsonBytesMax = 128 << 10

// UnmarshalJSON reads an object. Erlang programs write an empty one as an empty list.
func (t *Table) UnmarshalJSON(text []byte) error {
	if len(text) > jsonBytesMax {
		return fmt.Errorf("arguments have at most %d bytes", jsonBytesMax)
	}
	var plain any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&plain); err != nil {
		return err
	}
	v, err := valueOf(plain, 0)
	if v.Kind != KindTable && len(v.Data) > 0 {
		return fmt.Errorf("arguments must be an object, not %.40s", text)
	}
	*t = v.Data
	return err
}

func valueOf(plain any, depth int) (Value, error) {
	if depth > depthMax {
		return Value{}, fmt.Errorf("arguments are nested more than %d deep", depthMax)
	}
	switch plain := plain.(type) {
	case bool:
		if plain {
			return True(), nil
		}
		return Value{KindBool, []byte{0}}, nil
	case string:
		return String(plain), nil
	case json.Number:
		if n, err := plain.Int64(); err == nil {
			return Number(KindInt, n), nil
		}
		f, err := plain.Float64()
		return number64(f), err
	case []any:
		var elements []Value
		for _, element := range plain {
			v, err := valueOf(element, depth+1)
			if err != nil {
				return Value{}, err
			}
			elements = append(elements, v)
		}
		return Array(elements...), nil
	case map[string]any:
		var table Table
		for _, name := range slices.Sorted(maps.Keys(plain)) {
			if len(name) > ShortMax {
				return Value{}, fmt.Errorf("the name of the argument %.40q exceeds %d bytes", name, ShortMax)
			}
			v, err := valueOf(plain[name], depth+1)
			if err != nil {
				return Value{}, err
			}
			table = table.With(name, v)
		}
		return table.Value(), nil
	}
	return Value{Kind: KindVoid}, nil
}
