package sqs

import (
	"cmp"
	"encoding/base64"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// form is the parameters of a request in the query protocol. Their names are paths, such as Attribute.1.Name.
type form struct {
	action string
	values url.Values
	names  []string // sorted
}

// parseForm joins the parameters of the URL and the body. It refuses malformed pairs and conflicting values, because
// a signature covers neither those pairs nor the order of values.
func parseForm(target string, body []byte) (*form, error) {
	path, query, _ := strings.Cut(target, "?")
	query += "&" + string(body)
	if strings.Count(query, "&") > valuesMax {
		return nil, codeMalformedForm.errorf("the request has more than %d parameters", valuesMax)
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, codeMalformedForm.errorf("the parameters are not URL-encoded: %.200s", err)
	}
	if !values.Has("QueueUrl") && strings.Trim(path, "/") != "" { // the oldest SDKs post to the queue's URL
		values.Set("QueueUrl", path)
	}
	f := &form{action: values.Get("Action"), values: values, names: slices.Sorted(maps.Keys(values))}
	for _, name := range f.names {
		if len(slices.Compact(values[name])) > 1 {
			return nil, codeInvalid.errorf("the parameter %.100q has several values", name)
		}
	}
	return f, nil
}

// items returns the paths of a collection's items, such as Attribute.1 and Attribute.2, in numerical order. A single
// item may come without a number, and then has the path of the collection.
func (f *form) items(path string) (paths []string) {
	if f.values.Get(path) != "" { // SDKs send an empty value for an empty list
		paths = append(paths, path)
	}
	prefix := path + "."
	at, _ := slices.BinarySearch(f.names, prefix)
	for ; at < len(f.names) && strings.HasPrefix(f.names[at], prefix); at++ {
		number, _, _ := strings.Cut(f.names[at][len(prefix):], ".")
		if strings.Trim(number, "0123456789") == "" {
			paths = append(paths, prefix+number)
		} else {
			paths = append(paths, path)
		}
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	return slices.Compact(paths)
}

// decode fills a request. It leaves the form without parameters, so that a long poll does not keep them.
func (f *form) decode(request any) error {
	err := f.decodeStruct("", reflect.ValueOf(request).Elem())
	f.values, f.names = nil, nil
	return err
}

func (f *form) decodeStruct(prefix string, v reflect.Value) error {
	for _, field := range reflect.VisibleFields(v.Type()) {
		name := queryName(f.action, &field)
		if name == "" {
			continue
		}
		if err := f.decodeValue(prefix+name, v.FieldByIndex(field.Index)); err != nil {
			return err
		}
	}
	return nil
}

// decodeValue fills v from the parameters at path. The recursion follows v's type and not the input, so its depth is
// bounded.
func (f *form) decodeValue(path string, v reflect.Value) error {
	switch {
	case v.Kind() == reflect.Struct:
		return f.decodeStruct(path+".", v)
	case v.Kind() == reflect.Map:
		return f.decodeMap(path, v)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i, item := range f.items(path) {
			v.Grow(1)
			v.SetLen(i + 1)
			if err := f.decodeValue(item, v.Index(i)); err != nil {
				return err
			}
		}
	case f.values.Has(path):
		return decodeScalar(path, f.values.Get(path), v.Addr().Interface())
	}
	return nil
}

func (f *form) decodeMap(path string, v reflect.Value) error {
	for _, item := range f.items(path) {
		keyPath := item + "." + keyName(path)
		if !f.values.Has(keyPath) {
			return codeMissing.errorf("the request must contain the parameter %.200s", keyPath)
		}
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if err := cmp.Or(f.decodeValue(keyPath, key), f.decodeValue(item+".Value", value)); err != nil {
			return err
		}
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

func decodeScalar(path, value string, into any) error {
	switch into := into.(type) {
	case *text:
		*into = text(value)
	case *string:
		if !utf8.ValidString(value) {
			return codeInvalid.errorf("%.200s is not UTF-8", path)
		}
		*into = strings.Clone(value) // or it would keep the whole request in memory
	case *[]byte:
		decoded, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return codeInvalid.errorf("%.200s is not base64", path)
		}
		*into = decoded
	case **int64:
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return codeInvalid.errorf("%.200s is %.40q; it must be an integer", path, value)
		}
		*into = &n
	default:
		return codeInternal.errorf("the query protocol cannot decode %.200s", path)
	}
	return nil
}
