package sqs

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/httpwire"
)

// The query protocol has the actions and fields of the JSON protocol, as a form in a request and as XML in a response.
// So both are derived from the same structs.

const queryNamespace = "http://queue.amazonaws.com/doc/2012-11-05/"

// isQuery reports whether a request uses the query protocol and not JSON. It is false for one that could not be parsed.
func isQuery(r *httpwire.Request) bool {
	return r.Method != "" && r.Header.Get(targetHeader) == "" && !strings.Contains(r.Header.Get("Content-Type"), "json")
}

func handleQuery(k *call) (*httpwire.Response, error) {
	if k.Method != "GET" && k.Method != "POST" {
		return nil, codeUnsupported.errorf("the query protocol of SQS uses GET and POST")
	}
	f, err := parseForm(k.Target, k.body)
	switch {
	case err != nil:
		return nil, err
	case f.action == "":
		return nil, codeNoAction.errorf("the request needs the parameter Action, or an X-Amz-Target header")
	case actions[f.action] == nil:
		return nil, codeUnknownAction.errorf("%.100q is not an action of SQS", f.action)
	case (f.action == "CreateQueue" || f.action == "ListQueues") && strings.HasPrefix(k.Target, "/"+account+"/"):
		return nil, codeUnknownAction.errorf("%s is not an action of a queue; send it to the path /", f.action)
	}
	return actions[f.action](k, f)
}

// queryName returns the name of a field, or of each item if it is a collection. It is empty if the field is not sent.
func queryName(action string, field *reflect.StructField) string {
	if field.Anonymous || !field.IsExported() {
		return ""
	}
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	name = cmp.Or(name, field.Name)
	switch name {
	case "Entries":
		return action + "RequestEntry"
	case "Successful", "Results":
		return action + "ResultEntry"
	case "Failed":
		return "BatchResultErrorEntry"
	case "queueUrls":
		return "QueueUrl"
	}
	if kind := field.Type.Kind(); kind == reflect.Slice || kind == reflect.Map {
		return strings.TrimSuffix(name, "s")
	}
	return name
}

// keyName returns what the entries of a map call their key.
func keyName(item string) string {
	if item == "Tag" {
		return "Key"
	}
	return "Name"
}

func queryResponse(action, requestID string, result any) *httpwire.Response {
	root := branch(action + "Response")
	if _, empty := result.(none); !empty {
		root.add(elementsOf(action, action+"Result", result)...)
	}
	root.add(branch("ResponseMetadata", leaf("RequestId", requestID)))
	return xmlResponse(statusOK, root, queryNamespace)
}

// elementsOf returns one element for a value, or one for each item of a collection.
func elementsOf(action, name string, value any) (list []*element) {
	switch value := value.(type) {
	case text:
		return []*element{{name: name, text: value}}
	case []byte:
		return []*element{leaf(name, base64.StdEncoding.EncodeToString(value))}
	case map[string]string:
		return entriesOf(action, name, value)
	case map[string]attributeValue:
		return entriesOf(action, name, value)
	}
	switch v := reflect.Indirect(reflect.ValueOf(value)); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, elementsOf(action, name, v.Index(i).Interface())...)
		}
		return list
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(v.Type()) {
			child, content := queryName(action, &field), v.FieldByIndex(field.Index)
			omitted := content.IsZero() && strings.Contains(field.Tag.Get("json"), ",omit")
			if child != "" && !omitted {
				list = append(list, elementsOf(action, child, content.Interface())...)
			}
		}
		return []*element{branch(name, list...)}
	default:
		return []*element{leaf(name, fmt.Sprint(v.Interface()))}
	}
}

func entriesOf[V any](action, name string, entries map[string]V) (list []*element) {
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, branch(name, leaf(keyName(name), key), elementsOf(action, "Value", entries[key])[0]))
	}
	return list
}
