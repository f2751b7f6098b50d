package story

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	// listedMax is the longest list that is shown whole.
	listedMax = 4
	// textMax bounds a string in an event, such as a message body.
	textMax = 60
)

// Event is one thing that a client did or saw.
type Event struct {
	At     host.Time
	Source string // the client or the workload
	Text   string

	records []string // values, and offsets with their partition
	names   []string // of sessions, members, keys, users, queues and so on
}

// Values returns the records that the event names by their values.
func (e *Event) Values() (values []string) {
	for _, record := range e.records {
		if valuePattern.MatchString(record) {
			values = append(values, record)
		}
	}
	return values
}

// Note returns an event whose text names its records.
func Note(at host.Time, source, text string) Event {
	records := valuePattern.FindAllString(text, -1)
	return Event{At: at, Source: source, Text: text, records: records, names: []string{source}}
}

// Describe returns an event that lists the fields of some structs, except those that are zero.
func Describe(at host.Time, source, title string, structs ...reflect.Value) Event {
	e := Event{At: at, Source: source}
	var parts []string
	for _, v := range structs {
		parts = append(parts, e.fields(reflect.Indirect(v)))
	}
	e.Text = title + " " + strings.Join(parts, " -> ")
	return e
}

// fields also collects the records and names.
func (e *Event) fields(v reflect.Value) string {
	var parts []string
	for field, value := range v.Fields() {
		name := field.Name
		switch {
		case !field.IsExported(), slices.Contains(timeFields, name):
		case name == "Offset" && value.CanInt():
			e.records = append(e.records, offsetRecord(partitionOf(v), value.Int()))
			parts = append(parts, fmt.Sprint("offset=", value.Int()))
		case value.IsZero() && references[name] == "":
		case name == "Return" && value.Int() == check.NoReturn:
			parts = append(parts, "(no response)")
		case name == "Return":
			parts = append(parts, fmt.Sprintf("(after %v)", host.Time(value.Int()).Sub(e.At).Round(time.Microsecond)))
		case field.Anonymous && field.Type != reflect.TypeFor[check.Partition]():
			parts = append(parts, e.fields(value))
		default:
			parts = append(parts, strings.ToLower(name)+"="+e.value(value))
		}
	}
	return strings.Join(parts, " ")
}

func (e *Event) value(v reflect.Value) string {
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return "nil"
	}
	switch x := v.Interface().(type) {
	case check.Value:
		e.records = append(e.records, x.String())
		return x.String()
	case []byte:
		return fmt.Sprint(len(x), "B")
	case [16]byte:
		return fmt.Sprintf("%x", x[:4])
	case string:
		e.names = append(e.names, x)
		return fmt.Sprintf("%.*q", textMax, x)
	case fmt.Stringer:
		return x.String()
	}
	switch v.Kind() {
	case reflect.Struct:
		return "{" + e.fields(v) + "}"
	case reflect.Slice:
		return e.list(v)
	}
	return fmt.Sprint(v)
}

func (e *Event) list(v reflect.Value) string {
	items := make([]string, v.Len())
	for i := range items {
		items[i] = e.value(v.Index(i))
	}
	if n := len(items); n > listedMax {
		items = []string{items[0], fmt.Sprintf("(%d more)", n-2), items[n-1]}
	}
	return "[" + strings.Join(items, " ") + "]"
}

func partitionOf(v reflect.Value) (p check.Partition) {
	if field := v.FieldByName("Partition"); field.IsValid() {
		p, _ = field.Interface().(check.Partition)
	}
	return p
}

func offsetRecord(p check.Partition, offset int64) string { return fmt.Sprint(p, "@", offset) }

// timeFields are the names under which histories keep the beginning of an event.
var timeFields = []string{"Call", "At", "Sent", "Dialed", "CommitCall"}

// references has the fields that are an index into another list of the same history.
var references = map[string]string{"Connection": "Connections", "Delivery": "Deliveries"}

// FromHistory returns the events of the transactions and of every feature.
func FromHistory(h *check.History) (events []Event) {
	if h.Transactions != nil {
		events = eventsOf("transactions", reflect.ValueOf(*h.Transactions))
	}
	for field, history := range reflect.ValueOf(h.Features).Fields() {
		if !history.IsNil() {
			events = append(events, eventsOf(strings.ToLower(field.Name), history.Elem())...)
		}
	}
	return events
}

func eventsOf(source string, history reflect.Value) (events []Event) {
	for field, list := range history.Fields() {
		if !field.IsExported() || list.Kind() != reflect.Slice {
			continue
		}
		for i := range list.Len() {
			element := reflect.Indirect(list.Index(i))
			if at, timed := timeOf(element); timed {
				e := Describe(at, source, fmt.Sprintf("%s[%d]", strings.ToLower(field.Name), i), element)
				e.inherit(element, history)
				events = append(events, e)
			}
		}
	}
	return events
}

// timeOf dates a transaction that never committed by its first write.
func timeOf(element reflect.Value) (host.Time, bool) {
	if element.Kind() != reflect.Struct {
		return 0, false
	}
	if txn, ok := element.Interface().(check.Txn); ok && len(txn.Writes) > 0 {
		return host.Time(txn.Writes[0].Call), true
	}
	for _, name := range timeFields {
		if at := element.FieldByName(name); at.IsValid() && at.CanInt() {
			return host.Time(at.Int()), true
		}
	}
	return 0, false
}

// inherit gives an acknowledgement the record of its delivery, and a delivery the name of its connection's client.
func (e *Event) inherit(element, history reflect.Value) {
	for field, index := range element.Fields() {
		list := history.FieldByName(references[field.Name])
		if list.IsValid() && index.CanInt() && index.Int() >= 0 && int(index.Int()) < list.Len() {
			e.fields(reflect.Indirect(list.Index(int(index.Int()))))
		}
	}
}
