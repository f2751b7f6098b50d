package tenant

import (
	"fmt"
	"strings"
)

// NameMax bounds the name of a tenant, because its prefix takes room from the 249 characters of a topic name.
const NameMax = 32

const prefixStart = "ns."

// CheckName returns why no tenant can have a name. Names have neither '.' nor '_', which are equal in topic names, so
// that no tenant's prefix begins with that of another or collides with it.
func CheckName(name string) error {
	if !validName(name) {
		return fmt.Errorf("invalid tenant name %.100q: use 1 to %d lowercase letters, digits and '-', and no '-' first",
			name, NameMax)
	}
	return nil
}

func validName(name string) bool {
	illegal := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' }
	return name != "" && len(name) <= NameMax && name[0] != '-' && !strings.ContainsFunc(name, illegal)
}

// Namespace is the prefix under which a tenant's names are stored, "ns.NAME.". The zero value is that of clients
// without a tenant: it changes no name and owns all.
type Namespace string

// NamespaceOf returns the namespace of a tenant.
func NamespaceOf(name string) Namespace { return Namespace(prefixStart + name + ".") }

// Of returns the namespace that a stored name begins with, or none. Its tenant need not exist.
func Of(stored string) Namespace {
	rest, prefixed := strings.CutPrefix(stored, prefixStart)
	if !prefixed {
		return ""
	}
	name, _, ended := strings.Cut(rest, ".")
	if !ended || !validName(name) {
		return ""
	}
	return Namespace(stored[:len(prefixStart)+len(name)+1])
}

// Name returns the name of the tenant, or "".
func (n Namespace) Name() string {
	return strings.TrimSuffix(strings.TrimPrefix(string(n), prefixStart), ".")
}

// Add returns the stored form of a client's name. The empty name stands for none, and stays empty.
func (n Namespace) Add(name string) string {
	if name == "" {
		return ""
	}
	return string(n) + name
}

// Strip is the inverse of Add.
func (n Namespace) Strip(stored string) string { return strings.TrimPrefix(stored, string(n)) }

// Owns reports whether a stored name is in the namespace.
func (n Namespace) Owns(stored string) bool { return strings.HasPrefix(stored, string(n)) }

// Hide removes the prefix from the names in a message.
func (n Namespace) Hide(text string) string {
	if n == "" {
		return text
	}
	return strings.ReplaceAll(text, string(n), "")
}
