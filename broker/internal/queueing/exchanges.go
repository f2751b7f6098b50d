package queueing

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// An exchange is an entity with one setting, whose value is JSON (docs/format/queues.md).
const (
	exchangeKind    = metadatapb.EntityKind_ENTITY_KIND_EXCHANGE
	exchangeSetting = "exchange"
)

type storedExchange struct {
	Created    int64             `json:"created"`
	Modified   int64             `json:"modified"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Bindings   []storedBinding   `json:"bindings,omitempty"` // by name

	// Only an exchange of Routes has these. Its queues store their own bindings, and Links are those of exchanges.
	ID      string                `json:"id,omitempty"`
	Routing Routing               `json:"routing,omitzero"`
	Links   []topicconfig.Binding `json:"links,omitempty"`
}

type storedBinding struct {
	Name       string            `json:"name"`
	Queue      string            `json:"queue"`
	QueueID    []byte            `json:"id"`
	Key        string            `json:"key,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Created    int64             `json:"created"`
	Modified   int64             `json:"modified"`
	Grantor    Grantor           `json:"grantor,omitzero"`
}

// decodeExchange returns nil for one that does not exist.
func decodeExchange(configs []metadata.Config) *storedExchange {
	for _, c := range configs {
		if x := (&storedExchange{}); c.Key == exchangeSetting && json.Unmarshal([]byte(c.Value), x) == nil {
			return x
		}
	}
	return nil
}

func (x *storedExchange) public(name string) Exchange {
	out := Exchange{Name: name, Attributes: x.Attributes, Created: x.Created, Modified: x.Modified}
	for _, b := range x.Bindings {
		out.Bindings = append(out.Bindings, Binding{b.Name, b.Queue, b.Key, b.Attributes, b.Created, b.Modified})
	}
	return out
}

func (x *storedExchange) find(binding string) (int, bool) {
	return slices.BinarySearchFunc(x.Bindings, binding, func(b storedBinding, name string) int {
		return strings.Compare(b.Name, name)
	})
}

func merged(old, changes map[string]string) (map[string]string, error) {
	next := map[string]string{}
	maps.Copy(next, old)
	maps.Copy(next, changes)
	return next, checkLabels(next)
}

// Exchanges stores exchanges with their bindings, and routes messages through them.
type Exchanges struct {
	s      *Service
	routed bool // it serves Routes. Both share one space of names, and neither sees the other's exchanges
}

func (e Exchanges) owns(x *storedExchange) bool { return x != nil && (x.ID != "") == e.routed }

// Exchanges returns the exchanges of the cluster.
func (s *Service) Exchanges() Exchanges { return Exchanges{s: s} }

// read returns an exchange with every change that was confirmed before, so that no message misses a new binding.
func (e Exchanges) read(sc *host.Scope, name string) (*storedExchange, error) {
	if err := e.s.catchUp(sc); err != nil {
		return nil, err
	}
	return e.known(name)
}

// known is read from this broker's metadata.
func (e Exchanges) known(name string) (*storedExchange, error) {
	var configs []metadata.Config
	e.s.deps.Member.Meta.Read(func(s *metadata.State) { configs = s.Entities().Get(exchangeKind, name) })
	if x := decodeExchange(configs); e.owns(x) {
		return x, nil
	}
	return nil, notFound("exchange", name)
}

// store atomically replaces an exchange with what change makes of it. nil is none, on both sides. change may be called
// repeatedly and must not block; its error is returned unchanged.
func (e Exchanges) store(sc *host.Scope, name string, change func(*storedExchange) (*storedExchange, error)) error {
	sc, cancel := sc.Child(e.s.h.Now().Add(adminTimeout))
	defer cancel()
	if err := e.s.catchUp(sc); err != nil {
		return err
	}
	var refused error
	err := e.s.deps.Admin.AlterEntities(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		old := table.Get(exchangeKind, name)
		x := decodeExchange(old)
		if x != nil && !e.owns(x) {
			refused = replica.Explain(ErrConflict, fmt.Sprintf("the exchange %q belongs to another protocol", name))
			return nil, refused
		}
		if x, refused = change(x); refused != nil {
			return nil, refused
		}
		var next []metadata.Config
		if x != nil {
			value, _ := json.Marshal(x) // it has only strings and numbers
			next = []metadata.Config{{Key: exchangeSetting, Value: string(value)}}
		}
		if slices.Equal(old, next) {
			return nil, nil
		}
		return []*metadatapb.Entity{metadata.NewEntity(exchangeKind, name, next)}, nil
	})
	return cmp.Or(refused, translate(err))
}

// update is store for an exchange that must exist, and stays.
func (e Exchanges) update(sc *host.Scope, name string, change func(*storedExchange) error) error {
	return e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if x == nil {
			return nil, notFound("exchange", name)
		}
		return x, change(x)
	})
}

// Declare creates an exchange, and reports whether it did. If one exists with other attributes, it returns that with
// ErrConflict.
func (e Exchanges) Declare(sc *host.Scope, name string, attributes map[string]string) (Exchange, bool, error) {
	if err := cmp.Or(checkName("exchange", name), checkLabels(attributes)); err != nil {
		return Exchange{}, false, err
	}
	var out Exchange
	created, now := false, e.s.wall()
	err := e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		created = x == nil
		if created {
			x = &storedExchange{Created: now, Modified: now, Attributes: attributes}
		}
		out = x.public(name)
		if !maps.Equal(x.Attributes, attributes) {
			return nil, replica.Explain(ErrConflict, fmt.Sprintf("the exchange %q exists with other attributes", name))
		}
		return x, nil
	})
	return out, created && err == nil, err
}

// Describe returns an exchange with its bindings.
func (e Exchanges) Describe(sc *host.Scope, name string) (Exchange, error) {
	x, err := e.read(sc, name)
	if err != nil {
		return Exchange{}, err
	}
	return x.public(name), nil
}

// Alter sets some attributes, and keeps the others.
func (e Exchanges) Alter(sc *host.Scope, name string, attributes map[string]string) error {
	return e.update(sc, name, func(x *storedExchange) (err error) {
		x.Modified = e.s.wall()
		x.Attributes, err = merged(x.Attributes, attributes)
		return err
	})
}

// Delete removes an exchange with its bindings.
func (e Exchanges) Delete(sc *host.Scope, name string) error {
	return e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if x == nil {
			return nil, notFound("exchange", name)
		}
		return nil, nil
	})
}

// List returns by name, and without bindings, the exchanges that begin with prefix.
func (e Exchanges) List(sc *host.Scope, prefix string) (list []Exchange) {
	_ = e.s.catchUp(sc) // without the controllers, nothing has changed
	names, rows := e.stored(prefix)
	for i, name := range names {
		if x := decodeExchange(rows[i]); e.owns(x) {
			x.Bindings = nil
			list = append(list, x.public(name))
		}
	}
	return list
}

// Bind adds a binding, and reports whether it did. Repeating it binds a queue that was deleted and created anew.
func (e Exchanges) Bind(sc *host.Scope, exchange string, b Binding, by Grantor) (created bool, _ error) {
	if err := cmp.Or(checkName("binding", b.Name), checkLabels(b.Attributes, map[string]string{"": b.Key})); err != nil {
		return false, err
	}
	if _, err := e.read(sc, exchange); err != nil {
		return false, err
	}
	t, err := e.s.find(sc, b.Queue)
	if errors.Is(err, ErrNotFound) { // which would seem to mean the exchange
		err = replica.Explain(ErrInvalid, err.Error())
	}
	if err != nil {
		return false, err
	}
	now := e.s.wall()
	by = e.s.targets.grantorToStore(b.Queue, by)
	err = e.update(sc, exchange, func(x *storedExchange) error {
		at, found := x.find(b.Name)
		created = !found
		if created {
			x.Bindings = slices.Insert(x.Bindings, at, storedBinding{b.Name, b.Queue, nil, b.Key, b.Attributes, now, now, by})
		}
		old := &x.Bindings[at]
		if old.Queue != b.Queue || old.Key != b.Key || !maps.Equal(old.Attributes, b.Attributes) {
			return replica.Explain(ErrConflict, fmt.Sprintf("the binding %q exists with other settings", b.Name))
		}
		old.QueueID, old.Grantor = t.ID[:], by
		return nil
	})
	return created && err == nil, err
}

// updateBinding changes the binding at an index, if mayWrite accepts its queue.
func (e Exchanges) updateBinding(
	sc *host.Scope, exchange, binding string, mayWrite func(queue string) error, change func(*storedExchange, int) error,
) error {
	seen, err := e.read(sc, exchange)
	if err != nil {
		return err
	}
	at, found := seen.find(binding)
	if !found {
		return notFound("binding", binding)
	}
	queue := seen.Bindings[at].Queue
	if err := mayWrite(queue); err != nil { // it may read metadata, so it cannot be asked in update
		return err
	}
	return e.update(sc, exchange, func(x *storedExchange) error {
		if at, found := x.find(binding); found && x.Bindings[at].Queue == queue {
			return change(x, at)
		}
		return notFound("binding", binding)
	})
}

// AlterBinding sets some attributes of a binding, and keeps the others.
func (e Exchanges) AlterBinding(
	sc *host.Scope, exchange, binding string, attributes map[string]string, mayWrite func(queue string) error,
) error {
	return e.updateBinding(sc, exchange, binding, mayWrite, func(x *storedExchange, at int) (err error) {
		b := &x.Bindings[at]
		b.Modified = e.s.wall()
		b.Attributes, err = merged(b.Attributes, attributes)
		return err
	})
}

// Unbind removes a binding.
func (e Exchanges) Unbind(sc *host.Scope, exchange, binding string, mayWrite func(queue string) error) error {
	return e.updateBinding(sc, exchange, binding, mayWrite, func(x *storedExchange, at int) error {
		x.Bindings = slices.Delete(x.Bindings, at, at+1)
		return nil
	})
}

// routed is one copy of a published message.
type routed struct {
	to      *replica.Topic
	as      *topicconfig.Queue
	message Message
	err     error
}

// Publish sends what route returns to the queue of each binding, and returns nil once all copies are durable. If any
// copy is invalid, none is sent.
func (e Exchanges) Publish(sc *host.Scope, exchange string, route func(*Binding) (Message, bool)) error {
	copies, err := e.route(sc, exchange, route)
	if err != nil {
		return err
	}
	_ = fanout.Each(sc, e.s.h, len(copies), callsAtOnce, func(sc *host.Scope, i int) error {
		c := &copies[i]
		c.err = e.s.send(sc, c.to, c.as, []Message{c.message})[0].Err
		return nil
	})
	stored := false
	for _, c := range copies {
		stored = stored || c.err == nil || errors.Is(c.err, replica.ErrUnknownOutcome)
		if !errors.Is(c.err, ErrNotFound) { // its queue was deleted meanwhile
			err = cmp.Or(err, c.err)
		}
	}
	if err != nil && stored {
		return replica.Explain(replica.ErrUnknownOutcome, "only some queues may have the message: "+err.Error())
	}
	return err
}

func (e Exchanges) route(sc *host.Scope, name string, route func(*Binding) (Message, bool)) (copies []routed, _ error) {
	x, err := e.read(sc, name)
	if err != nil {
		return nil, err
	}
	for i, b := range x.public(name).Bindings {
		id := e.s.targets.resolve(b.Queue, x.Bindings[i].QueueID, x.Bindings[i].Grantor, "")
		if !e.s.exists(id) {
			e.s.Counters.Unroutable.Add(1)
			continue
		}
		m, wanted := route(&b)
		if !wanted {
			continue
		}
		t := e.s.deps.Topics.ByID(id)
		if t == nil {
			return nil, replica.Explain(forward.ErrUnavailable, fmt.Sprintf("the queue %q is still being created", b.Queue))
		}
		as := *queueOf(t)
		as.MaxBytes = BodyMax // one subscriber's limit must not fail the others
		if err := checkMessage(&as, &m); err != nil {
			return nil, fmt.Errorf("queue %q: %w", b.Queue, err)
		}
		copies = append(copies, routed{t, &as, m, forward.ErrUnavailable})
	}
	return copies, nil
}
