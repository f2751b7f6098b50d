package quota

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// EntityKind is the kind of quotas in the metadata entity table.
const EntityKind = metadatapb.EntityKind_ENTITY_KIND_QUOTA

// Kafka's entity types.
const (
	TypeUser     = "user"
	TypeClientID = "client-id"
	TypeIP       = "ip"
)

const (
	nameBytesMax = 1024
	defaultName  = "<default>" // escaping removes angle brackets from real names
)

// Name is one part of an entity: absent (the zero value), the default, or a specific name.
type Name struct {
	Present bool
	Value   string // "" for the default
}

// NameOf returns the part for a name of the Kafka protocol, where null is the default.
func NameOf(name *string) Name {
	if name == nil {
		return Name{Present: true}
	}
	return Name{true, *name}
}

// Nullable is the inverse of NameOf.
func (n Name) Nullable() *string {
	if n.Value == "" {
		return nil
	}
	return &n.Value
}

// Entity is whom a quota is set for.
type Entity struct{ User, ClientID Name }

// Set adds one part to the entity.
func (e *Entity) Set(entityType string, name *string) error {
	part := e.part(entityType)
	switch {
	case entityType == TypeIP:
		return errors.New("quotas for IP addresses are not supported; limit connections in a firewall or load balancer")
	case part == nil:
		return fmt.Errorf("unknown entity type %.100q; use user or client-id", entityType)
	case part.Present:
		return fmt.Errorf("entity type %s is given twice", entityType)
	case name != nil && (*name == "" || len(*name) > nameBytesMax):
		return fmt.Errorf("a %s name must have 1 to %d bytes, or be null for the default", entityType, nameBytesMax)
	}
	*part = NameOf(name)
	return nil
}

func (e *Entity) part(entityType string) *Name {
	switch entityType {
	case TypeUser:
		return &e.User
	case TypeClientID:
		return &e.ClientID
	}
	return nil
}

// Parts yields the types and names of the parts that are present.
func (e Entity) Parts(yield func(entityType string, name Name) bool) {
	if e.User.Present && !yield(TypeUser, e.User) {
		return
	}
	if e.ClientID.Present {
		yield(TypeClientID, e.ClientID)
	}
}

// String returns the entity's name in the entity table, such as "user=alice,client-id=<default>".
func (e Entity) String() string {
	var parts []string
	for entityType, name := range e.Parts {
		if name.Value == "" {
			parts = append(parts, entityType+"="+defaultName)
		} else {
			parts = append(parts, entityType+"="+url.QueryEscape(name.Value))
		}
	}
	return strings.Join(parts, ",")
}

// ParseEntity is the inverse of Entity.String.
func ParseEntity(stored string) (e Entity, ok bool) {
	for part := range strings.SplitSeq(stored, ",") {
		entityType, escaped, _ := strings.Cut(part, "=")
		value, err := url.QueryUnescape(escaped)
		name := &value
		if escaped == defaultName {
			name = nil
		}
		if err != nil || e.Set(entityType, name) != nil {
			return Entity{}, false
		}
	}
	return e, e.String() == stored
}
