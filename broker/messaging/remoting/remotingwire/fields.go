package remotingwire

import (
	"slices"
	"strings"
)

// Field is a named value in a header.
type Field struct{ Name, Value string }

// Fields are the arguments of a request, or the results of a response. No name occurs twice. A header has so few that
// searching a list costs less than building a map.
type Fields []Field

func (f Fields) index(name string) int {
	for i := range f {
		if f[i].Name == name {
			return i
		}
	}
	return -1
}

// Has reports whether a field is present, even with an empty value.
func (f Fields) Has(name string) bool { return f.index(name) >= 0 }

// Get returns "" for a field that is absent.
func (f Fields) Get(name string) string {
	if i := f.index(name); i >= 0 {
		return f[i].Value
	}
	return ""
}

// Set adds a field, or replaces its value.
func (f *Fields) Set(name, value string) {
	if i := f.index(name); i >= 0 {
		(*f)[i].Value = value
		return
	}
	*f = append(*f, Field{name, value})
}

// Sort orders the fields by name, which is the order in which a signature covers them.
func (f Fields) Sort() {
	slices.SortFunc(f, func(a, b Field) int { return strings.Compare(a.Name, b.Name) })
}

// Expand gives the fields a, b, c and so on the given names, in that order. A value that is already there under its
// full name takes precedence.
func (f Fields) Expand(names []string) {
	for i, field := range f {
		if len(field.Name) != 1 || int(field.Name[0]-'a') >= len(names) {
			continue
		}
		name := names[field.Name[0]-'a']
		switch full := f.index(name); {
		case full < 0:
			f[i].Name = name
		case f[full].Value == "":
			f[full].Value = field.Value
		}
	}
}
