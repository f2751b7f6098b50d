package acl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// ResourceType, PatternType, Operation and Permission have the values of the Kafka protocol.
type (
	ResourceType int8
	PatternType  int8
	Operation    int8
	Permission   int8
)

// Any matches every value of an enumeration in a Filter.
const Any = 1

// The resource types.
const (
	Topic ResourceType = iota + 2
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// The pattern types. Match is for filters: it selects the ACLs that apply to a name.
const (
	Match PatternType = iota + 2
	Literal
	Prefixed
)

// The operations.
const (
	All Operation = iota + 2
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// The permissions.
const (
	Deny Permission = iota + 2
	Allow
)

// Names with a special meaning.
const (
	Wildcard           = "*" // as a literal resource name or a host
	WildcardPrincipal  = "User:*"
	AnonymousPrincipal = "User:ANONYMOUS"
	ClusterName        = "kafka-cluster"
)

// FieldBytesMax bounds the resource name, the principal and the host of an ACL.
const FieldBytesMax = 4096

func (t ResourceType) String() string {
	return nameOf(t, "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User")
}

func (p PatternType) String() string { return nameOf(p, "Match", "Literal", "Prefixed") }

func (p Permission) String() string { return nameOf(p, "Deny", "Allow") }

func (o Operation) String() string {
	return nameOf(o, "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs",
		"AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit")
}

// nameOf returns the name of an enumeration's value, or its number if it has none. names begins with the value after
// Any.
func nameOf[E ~int8](value E, names ...string) string {
	if value > Any && int(value)-Any <= len(names) {
		return names[value-Any-1]
	}
	return fmt.Sprint(int8(value))
}

// Pattern selects resources.
type Pattern struct {
	Type ResourceType
	Kind PatternType
	Name string
}

// Binding is one ACL.
type Binding struct {
	Pattern
	Principal  string
	Host       string // an IP address, a CIDR block or Wildcard
	Operation  Operation
	Permission Permission
}

func (b Binding) String() string {
	return fmt.Sprintf("%s %.200q from %.60q to %s %s %s %.260q",
		b.Permission, b.Principal, b.Host, b.Operation, b.Kind, b.Type, b.Name)
}

// Validate explains why b cannot be stored.
func (b Binding) Validate() error {
	switch {
	case b.Type < Topic || b.Type > User:
		return fmt.Errorf("invalid resource type %s", b.Type)
	case b.Kind != Literal && b.Kind != Prefixed:
		return fmt.Errorf("invalid pattern type %s; use literal or prefixed", b.Kind)
	case b.Operation < All || b.Operation > TwoPhaseCommit:
		return fmt.Errorf("invalid operation %s", b.Operation)
	case b.Permission != Allow && b.Permission != Deny:
		return fmt.Errorf("invalid permission type %s; use allow or deny", b.Permission)
	case b.Name == "":
		return errors.New("the resource name is empty")
	case b.Type == Cluster && b.Name != ClusterName:
		return errors.New("the name of the cluster resource must be " + ClusterName)
	case !strings.Contains(b.Principal, ":"):
		return fmt.Errorf("principal %.100q has no type; write it as User:NAME", b.Principal)
	case max(len(b.Name), len(b.Principal), len(b.Host)) > FieldBytesMax:
		return fmt.Errorf("the resource name, principal and host may have at most %d bytes each", FieldBytesMax)
	case strings.Contains(b.Host, "/") && !networkOf(b.Host).IsValid():
		return fmt.Errorf("host %.100q is not a CIDR block such as 10.0.0.0/8", b.Host)
	}
	return nil
}

// networkOf returns the addresses that a host stands for. The result is invalid for other text.
func networkOf(host string) netip.Prefix {
	if ip := addressOf(host); ip.IsValid() {
		return netip.PrefixFrom(ip, ip.BitLen())
	}
	if network, err := netip.ParsePrefix(host); err == nil && !network.Addr().Is4In6() {
		return network
	}
	return netip.Prefix{}
}

func addressOf(host string) netip.Addr {
	ip, _ := netip.ParseAddr(host) // the zero value is in no network
	return ip.Unmap().WithZone("")
}

// Encode returns the name of the entity that stores b. The ACLs of one pattern sort together. The layout is the
// resource type and pattern type, a byte each; the name, principal and host, each after a 16-bit length; and the
// operation and permission, a byte each.
func (b Binding) Encode() string {
	p := []byte{byte(b.Type), byte(b.Kind)}
	for _, s := range []string{b.Name, b.Principal, b.Host} {
		p = append(binary.BigEndian.AppendUint16(p, uint16(len(s))), s...)
	}
	return string(append(p, byte(b.Operation), byte(b.Permission)))
}

// Decode is the inverse of Encode.
func Decode(name string) (b Binding, err error) {
	malformed := errors.New("malformed ACL")
	if len(name) < 2 {
		return Binding{}, malformed
	}
	b.Type, b.Kind, name = ResourceType(name[0]), PatternType(name[1]), name[2:]
	for _, field := range []*string{&b.Name, &b.Principal, &b.Host} {
		if len(name) < 2 {
			return Binding{}, malformed
		}
		end := 2 + int(name[0])<<8 + int(name[1])
		if end > len(name) {
			return Binding{}, malformed
		}
		*field, name = name[2:end], name[end:]
	}
	if len(name) != 2 {
		return Binding{}, malformed
	}
	b.Operation, b.Permission = Operation(name[0]), Permission(name[1])
	return b, b.Validate()
}
