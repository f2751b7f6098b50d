package kafka

import (
	"bytes"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// field describes the wire format of one field of a request, or of a run of fixed-size fields.
type field struct {
	kind byte    // s: string, b: bytes, [: list of structures, (: list of single values, ?: nullable structure, 0: fixed
	size int     // of a fixed-size field
	list []field // what an element of a list consists of
}

// laidOut gives each API the layouts of its versions. kmsg exports no schemas, so they are derived from its encoder:
// its structs list fields in wire order, and changing a field shows whether a version encodes it.
func laidOut(apis []api) []api {
	for i := range apis {
		a := &apis[i]
		for version := a.min; version <= a.max; version++ {
			req := a.newRequest(version)
			a.layouts = append(a.layouts, structLayout(req, reflect.ValueOf(req).Elem()))
		}
	}
	return apis
}

// structLayout returns the untagged fields of v, a structure within req that holds default values. It assumes that a
// directly nested structure is a tagged field; TestEveryRequestIsCheckedToItsEnd fails for an API where that is wrong.
func structLayout(req kmsg.Request, v reflect.Value) (fields []field) {
	for i := range v.NumField() {
		isVersion := i == 0 && v.Type() == reflect.TypeOf(req).Elem()
		if isVersion || v.Field(i).Kind() == reflect.Struct || !isEncodedInline(req, v.Field(i)) {
			continue
		}
		f := valueLayout(req, v.Field(i))
		if last := len(fields) - 1; f.kind == 0 && last >= 0 && fields[last].kind == 0 {
			fields[last].size += f.size
		} else {
			fields = append(fields, f)
		}
	}
	return fields
}

func valueLayout(req kmsg.Request, v reflect.Value) field {
	switch t := v.Type(); {
	case t.Kind() == reflect.String || t == reflect.TypeFor[*string]():
		return field{kind: 's'}
	case t == reflect.TypeFor[[]byte]():
		return field{kind: 'b'}
	case t.Kind() == reflect.Pointer:
		vary(v, 1)
		defer v.SetZero()
		return field{kind: '?', list: structLayout(req, v.Elem())}
	case t.Kind() != reflect.Slice:
		return field{size: int(t.Size())}
	}
	vary(v, 1)
	defer v.SetZero()
	if v.Index(0).Kind() == reflect.Struct {
		return field{kind: '[', list: structLayout(req, v.Index(0))}
	}
	return field{kind: '(', list: []field{valueLayout(req, v.Index(0))}}
}

// isEncodedInline reports whether req encodes v outside a tag section. Such a field grows by the same amount with each
// step away from its default, whereas the first step of a tagged field also adds the tag.
func isEncodedInline(req kmsg.Request, v reflect.Value) bool {
	defer v.Set(reflect.ValueOf(v.Interface()))
	base := req.AppendTo(nil)
	vary(v, 1)
	one := req.AppendTo(nil)
	if v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.Struct { // no request has a tagged nullable structure
		return !bytes.Equal(base, one)
	}
	vary(v, 2)
	return !bytes.Equal(base, one) && len(one)-len(base) == len(req.AppendTo(nil))-len(one)
}

// vary changes a fixed-size value, or gives a string or a list the length n.
func vary(v reflect.Value, n int) {
	switch kind := v.Kind(); {
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	case v.CanFloat():
		v.SetFloat(v.Float() + 1)
	case kind == reflect.Bool:
		v.SetBool(!v.Bool())
	case kind == reflect.Array:
		vary(v.Index(0), n)
	case kind == reflect.String:
		v.SetString(strings.Repeat("x", n))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		vary(v.Elem(), n)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			if element, ok := v.Index(i).Addr().Interface().(interface{ Default() }); ok {
				element.Default()
			}
		}
	}
}
