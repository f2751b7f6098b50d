//go:build integration && kafka

package conformance

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// node is a response or a part of one. Structures and lists of structures have children; the rest has a value.
type node struct {
	value    string
	children map[string]node
}

// keyFields identify an element of a list, because brokers may order lists differently.
var keyFields = []string{
	"ResourceType", "Type", "ResourceName", "Topic", "Name", "Partition", "Group", "Key", "ApiKey", "Feature",
	"TransactionalID", "GroupID", "ProducerID",
}

func treeOf(v reflect.Value) node {
	if !v.IsValid() {
		return node{value: "closed"}
	}
	if (v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice) && v.IsNil() && !isStructList(v) {
		return node{value: "null"}
	}
	n := node{value: "present", children: map[string]node{}}
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; !strings.HasSuffix(name, "ErrorMessage") && name != "UnknownTags" {
				n.children["."+name] = treeOf(v.Field(i))
			}
		}
	case isStructList(v):
		for i := range v.Len() {
			key := keyOf(v.Index(i))
			for n.children[key].value != "" {
				key += "+"
			}
			n.children[key] = treeOf(v.Index(i))
		}
	case v.CanInt():
		return node{value: fmt.Sprint(v.Int())}
	case v.Kind() == reflect.String:
		return node{value: fmt.Sprintf("%q", v)}
	case v.Kind() != reflect.Bool && v.Type() != reflect.TypeFor[[]int32]() && !v.CanUint():
		return node{value: fmt.Sprintf("0x%x", v)}
	default:
		return node{value: fmt.Sprint(v)}
	}
	return n
}

func isStructList(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct
}

func keyOf(element reflect.Value) string {
	var parts []string
	for _, name := range keyFields {
		if f := reflect.Indirect(element.FieldByName(name)); f.IsValid() {
			parts = append(parts, fmt.Sprint(f))
		}
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// diff describes each field that differs as "PATH: kafka VALUE, weir VALUE". If an error code differs, it omits the
// other fields of that structure.
func diff(path string, kafka, weir node) (lines []string) {
	if kafka.value != weir.value {
		show := func(n node) string {
			if code := n.children[".ErrorCode"].value; code != "" && code != "0" {
				return "error " + code
			} else if n.value == "" {
				return "absent"
			}
			return n.value
		}
		return []string{fmt.Sprintf("%s: kafka %.80s, weir %.80s", path, show(kafka), show(weir))}
	}
	if lines = diffCodes(path, kafka, weir); lines != nil {
		return lines
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(kafka.children)), maps.Keys(weir.children))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		lines = append(lines, diff(path+name, kafka.children[name], weir.children[name])...)
	}
	return lines
}

func diffCodes(path string, kafka, weir node) []string {
	const name = ".ErrorCode"
	if kafka.children[name].value == weir.children[name].value {
		return nil
	}
	return diff(path+name, kafka.children[name], weir.children[name])
}
