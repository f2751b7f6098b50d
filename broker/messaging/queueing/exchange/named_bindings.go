package exchange

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// The bindings of Exchanges are MNS's subscriptions. Each is an entity in the table of Routes, with its name as the
// key. One that was made below feature level 7 stays in its exchange's list (legacy.go).

// byName stands for the id of the destination, because these bindings outlive their queues.
const byName = "-"

type storedBinding struct {
	Name       string            `json:"name"`
	Queue      string            `json:"queue"`
	QueueID    []byte            `json:"id"`
	Key        string            `json:"key,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Created    int64             `json:"created"`
	Modified   int64             `json:"modified"`
	Grantor    queuedef.Grantor  `json:"grantor,omitzero"`
}

func (b *storedBinding) public() Binding {
	return Binding{b.Name, b.Queue, b.Key, b.Attributes, b.Created, b.Modified}
}

func (x *storedExchange) entityName(binding string) string {
	return (&tableEntry{source: x.BindingsID, destination: byName, key: binding}).name()
}

// binding returns a copy of the exchange's binding with a name, or nil if there is none.
func (x *storedExchange) binding(table *metadata.Entities, name string) *storedBinding {
	if at, listed := x.findListed(name); listed {
		return new(x.Bindings[at])
	}
	entity := x.entityName(name)
	return decodeEntry(entity, table.Get(bindingKind, entity)).named
}

// setBinding returns the entities that store b, or that remove the binding if b is nil. It may change x. newID becomes
// the exchange's BindingsID if it has none.
func (x *storedExchange) setBinding(exchange, name string, b *storedBinding, newID string) []*metadatapb.Entity {
	var entities []*metadatapb.Entity
	switch at, listed := x.findListed(name); {
	case listed && b == nil:
		x.Bindings = slices.Delete(x.Bindings, at, at+1)
	case listed:
		x.Bindings[at] = *b
	case x.BindingsID != "": // the exchange is not written, so that concurrent calls do not conflict
		return append(entities, x.bindingEntity(exchange, name, b))
	default:
		x.BindingsID = newID
		entities = append(entities, x.bindingEntity(exchange, name, b))
	}
	return append(entities, metadata.NewEntity(exchangeKind, exchange, x.configs()))
}

func (x *storedExchange) bindingEntity(exchange, name string, b *storedBinding) *metadatapb.Entity {
	var configs []metadata.Config
	if b != nil {
		value, _ := json.Marshal(b) // it has only strings and numbers
		configs = []metadata.Config{{Key: "source", Value: exchange}, {Key: namedSetting, Value: string(value)}}
	}
	return metadata.NewEntity(bindingKind, x.entityName(name), configs)
}

// bindings returns the named bindings of an exchange, sorted by name. The caller must not change them.
func (e Exchanges) bindings(x *storedExchange) (list []*storedBinding) {
	for i := range x.Bindings {
		list = append(list, &x.Bindings[i])
	}
	e.routes.withTable(func(t *bindingTable) {
		t.from(x.BindingsID, func(entry *tableEntry) bool {
			if entry.named != nil {
				list = append(list, entry.named)
			}
			return true
		})
	})
	slices.SortFunc(list, func(a, b *storedBinding) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// DescribeBinding returns a binding of an exchange, or nil if the exchange has none of that name.
func (e Exchanges) DescribeBinding(sc *host.Scope, exchange, name string) (*Binding, error) {
	x, err := e.read(sc, exchange)
	if err != nil {
		return nil, err
	}
	var b *storedBinding
	e.cluster.Member.Meta.Read(func(s *metadata.State) { b = x.binding(s.Entities(), name) })
	if b == nil {
		return nil, nil
	}
	return new(b.public()), nil
}

// bindingChange returns the new state of a binding. It gets nil if the binding does not exist, and returns nil to
// remove it, but must not return nil for nil without an error. It may be called repeatedly, and must not block.
type bindingChange func(*storedBinding) (*storedBinding, error)

// storeBinding changes a binding atomically. The caller has caught up with the controllers.
func (e Exchanges) storeBinding(sc *host.Scope, exchange, name string, change bindingChange) error {
	newID := hex.EncodeToString(e.cluster.Member.NewID()[:8])
	return e.alter(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		x := decodeExchange(table.Get(exchangeKind, exchange))
		if !e.owns(x) {
			return nil, queuedef.NotFound("exchange", exchange)
		}
		b, err := change(x.binding(table, name))
		if err != nil {
			return nil, err
		}
		return x.setBinding(exchange, name, b, newID), nil
	})
}

// Bind adds a binding, and reports whether it did. Repeating it binds a queue that was deleted and created anew.
func (e Exchanges) Bind(sc *host.Scope, exchange string, b Binding, by queuedef.Grantor) (created bool, _ error) {
	badLabels := queuedef.CheckLabels(b.Attributes, map[string]string{"": b.Key})
	if err := cmp.Or(queuedef.CheckName("binding", b.Name), badLabels); err != nil {
		return false, err
	}
	if _, err := e.read(sc, exchange); err != nil {
		return false, err
	}
	t, err := e.cluster.Find(sc, b.Queue)
	if errors.Is(err, queuedef.ErrNotFound) { // which would seem to mean the exchange
		err = replica.Explain(queuedef.ErrInvalid, err.Error())
	}
	if err != nil {
		return false, err
	}
	var hasRoom bool
	e.routes.withTable(func(t *bindingTable) { hasRoom = t.hasRoom(tenant.Of(exchange), 0) })
	now := e.cluster.Wall()
	by = e.cluster.GrantorToStore(b.Queue, by)
	err = e.storeBinding(sc, exchange, b.Name, func(old *storedBinding) (*storedBinding, error) {
		created = old == nil
		switch {
		case created && !hasRoom:
			return nil, errNoRoomForBindings
		case created:
			return &storedBinding{b.Name, b.Queue, t.ID[:], b.Key, b.Attributes, now, now, by}, nil
		case old.Queue != b.Queue || old.Key != b.Key || !maps.Equal(old.Attributes, b.Attributes):
			return nil, replica.Explain(queuedef.ErrConflict, fmt.Sprintf("the binding %q exists with other settings", b.Name))
		}
		old.QueueID = t.ID[:]
		old.Grantor = by
		return old, nil
	})
	return created && err == nil, err
}

// updateBinding changes a binding that exists, if mayWrite accepts its queue.
func (e Exchanges) updateBinding(
	sc *host.Scope, exchange, binding string, mayWrite func(queue string) error, change bindingChange,
) error {
	seen, err := e.DescribeBinding(sc, exchange, binding)
	if seen == nil {
		return cmp.Or(err, queuedef.NotFound("binding", binding))
	}
	if err := mayWrite(seen.Queue); err != nil { // it may read metadata, so it cannot be asked during the change
		return err
	}
	return e.storeBinding(sc, exchange, binding, func(b *storedBinding) (*storedBinding, error) {
		if b == nil || b.Queue != seen.Queue {
			return nil, queuedef.NotFound("binding", binding)
		}
		return change(b)
	})
}

// AlterBinding sets some attributes of a binding, and keeps the others.
func (e Exchanges) AlterBinding(
	sc *host.Scope, exchange, binding string, attributes map[string]string, mayWrite func(queue string) error,
) error {
	return e.updateBinding(sc, exchange, binding, mayWrite, func(b *storedBinding) (_ *storedBinding, err error) {
		b.Modified = e.cluster.Wall()
		b.Attributes, err = merged(b.Attributes, attributes)
		return b, err
	})
}

// Unbind removes a binding.
func (e Exchanges) Unbind(sc *host.Scope, exchange, binding string, mayWrite func(queue string) error) error {
	remove := func(*storedBinding) (*storedBinding, error) { return nil, nil }
	return e.updateBinding(sc, exchange, binding, mayWrite, remove)
}
