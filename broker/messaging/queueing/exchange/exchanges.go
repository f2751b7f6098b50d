package exchange

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// Exchange copies each message to the queues that are bound to it.
type Exchange struct {
	Name              string
	Attributes        map[string]string // of front ends; not interpreted
	Bindings          []Binding         // by name
	Created, Modified int64             // Unix milliseconds
}

// Binding subscribes a queue to an exchange. It outlives its queue, and reaches a new one of the same name.
type Binding struct {
	Name              string
	Queue             string
	Key               string            // for the front end to match, such as a filter tag
	Attributes        map[string]string // of front ends; not interpreted
	Created, Modified int64             // Unix milliseconds; set by Bind
}

// An exchange is an entity with one setting, whose value is JSON (docs/internals/format/queues.md).
const (
	exchangeKind    = metadatapb.EntityKind_ENTITY_KIND_EXCHANGE
	exchangeSetting = "exchange"
)

type storedExchange struct {
	Created    int64             `json:"created"`
	Modified   int64             `json:"modified"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Bindings   []storedBinding   `json:"bindings,omitempty"` // from below feature level 7, by name
	// BindingsID is the source id of the named bindings that are entities of their own. The first one sets it.
	BindingsID string `json:"bindingsId,omitempty"`

	// Only an exchange of Routes has the next three fields. Links are its bindings to other exchanges that were made below
	// feature level 7 (see legacy.go).
	ID      string                `json:"id,omitempty"`
	Routing Routing               `json:"routing,omitzero"`
	Links   []topicconfig.Binding `json:"links,omitempty"`

	// alternate is Routing.Alternate, or else that of the exchange's policy. Only Routes.cached sets it.
	alternate *alternate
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

// configs returns the settings of the exchange's entity. For a nil x it returns none, which deletes the entity.
func (x *storedExchange) configs() []metadata.Config {
	if x == nil {
		return nil
	}
	value, _ := json.Marshal(x) // it has only strings and numbers
	return []metadata.Config{{Key: exchangeSetting, Value: string(value)}}
}

// public returns the Exchange that callers see, without its bindings.
func (x *storedExchange) public(name string) Exchange {
	return Exchange{Name: name, Attributes: x.Attributes, Created: x.Created, Modified: x.Modified}
}

func merged(old, changes map[string]string) (map[string]string, error) {
	next := map[string]string{}
	maps.Copy(next, old)
	maps.Copy(next, changes)
	return next, queuedef.CheckLabels(next)
}

// Exchanges are the exchanges with named bindings, which are the topics of MNS. Routes also stores its own exchanges
// through one. It has no state: each call reads or changes the metadata, so it is safe for concurrent use.
type Exchanges struct {
	cluster *cluster.Client
	routes  *Routes // has the table of all bindings
	routed  bool    // it serves Routes. Both share one space of names, and neither sees the other's exchanges
}

func (e Exchanges) owns(x *storedExchange) bool { return x != nil && (x.ID != "") == e.routed }

// read returns an exchange with every change that was confirmed before, so that no message misses a new binding.
func (e Exchanges) read(sc *host.Scope, name string) (*storedExchange, error) {
	if err := e.cluster.CatchUp(sc); err != nil {
		return nil, err
	}
	return e.known(name)
}

// known is read without catching up: it uses this broker's copy of the metadata.
func (e Exchanges) known(name string) (*storedExchange, error) {
	if x := e.ofEitherKind(name); e.owns(x) {
		return x, nil
	}
	return nil, queuedef.NotFound("exchange", name)
}

func (e Exchanges) ofEitherKind(name string) *storedExchange {
	var configs []metadata.Config
	e.cluster.Member.Meta.Read(func(s *metadata.State) { configs = s.Entities().Get(exchangeKind, name) })
	return decodeExchange(configs)
}

// store atomically replaces an exchange with the result of change. change gets nil if the exchange does not exist, and
// returns nil to delete it. It may be called repeatedly and must not block; its error is returned unchanged.
func (e Exchanges) store(sc *host.Scope, name string, change func(*storedExchange) (*storedExchange, error)) error {
	sc, cancel := sc.Child(e.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	if err := e.cluster.CatchUp(sc); err != nil {
		return err
	}
	return e.alter(sc, func(table *metadata.Entities) ([]*metadatapb.Entity, error) {
		x := decodeExchange(table.Get(exchangeKind, name))
		if x != nil && !e.owns(x) {
			return nil, replica.Explain(queuedef.ErrConflict, fmt.Sprintf("the exchange %q belongs to another protocol", name))
		}
		x, err := change(x)
		return []*metadatapb.Entity{metadata.NewEntity(exchangeKind, name, x.configs())}, err
	})
}

// alter stores those of a plan's entities that differ from the table's. It returns the plan's error unchanged.
func (e Exchanges) alter(sc *host.Scope, plan func(*metadata.Entities) ([]*metadatapb.Entity, error)) error {
	sc, cancel := sc.Child(e.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	same := func(a metadata.Config, b *metadatapb.Config) bool {
		return a.Key == b.GetKey() && a.Value == b.GetValue()
	}
	var refused error
	err := e.cluster.Admin.AlterEntities(sc, func(table *metadata.Entities) (planned []*metadatapb.Entity, _ error) {
		planned, refused = plan(table)
		return slices.DeleteFunc(planned, func(next *metadatapb.Entity) bool {
			return slices.EqualFunc(table.Get(next.GetKind(), string(next.GetName())), next.GetConfigs(), same)
		}), refused
	})
	return cmp.Or(refused, cluster.Translate(err))
}

// update is store for an exchange that must exist, and stays.
func (e Exchanges) update(sc *host.Scope, name string, change func(*storedExchange) error) error {
	return e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if x == nil {
			return nil, queuedef.NotFound("exchange", name)
		}
		return x, change(x)
	})
}

// Declare creates an exchange, and reports whether it did. If one exists with other attributes, Declare returns that
// exchange with ErrConflict.
func (e Exchanges) Declare(sc *host.Scope, name string, attributes map[string]string) (Exchange, bool, error) {
	if err := cmp.Or(queuedef.CheckName("exchange", name), queuedef.CheckLabels(attributes)); err != nil {
		return Exchange{}, false, err
	}
	var out Exchange
	created := false
	now := e.cluster.Wall()
	err := e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		created = x == nil
		if created {
			x = &storedExchange{Created: now, Modified: now, Attributes: attributes}
		}
		out = x.public(name)
		if !maps.Equal(x.Attributes, attributes) {
			return nil, replica.Explain(queuedef.ErrConflict, fmt.Sprintf("the exchange %q exists with other attributes", name))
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
	out := x.public(name)
	for _, b := range e.bindings(x) {
		out.Bindings = append(out.Bindings, b.public())
	}
	return out, nil
}

// Alter sets some attributes, and keeps the others.
func (e Exchanges) Alter(sc *host.Scope, name string, attributes map[string]string) error {
	return e.update(sc, name, func(x *storedExchange) (err error) {
		x.Modified = e.cluster.Wall()
		x.Attributes, err = merged(x.Attributes, attributes)
		return err
	})
}

// Delete removes an exchange with its bindings.
func (e Exchanges) Delete(sc *host.Scope, name string) error {
	var id string
	err := e.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if x == nil {
			return nil, queuedef.NotFound("exchange", name)
		}
		id = x.BindingsID
		return nil, nil
	})
	if err == nil && id != "" {
		e.routes.unbindAll(sc, id)
	}
	return err
}

// List returns the exchanges whose names begin with prefix, sorted by name and without their bindings.
func (e Exchanges) List(sc *host.Scope, prefix string) (list []Exchange) {
	_ = e.cluster.CatchUp(sc) // without the controllers, nothing has changed
	names, rows := e.stored(prefix)
	for i, name := range names {
		if x := decodeExchange(rows[i]); e.owns(x) {
			list = append(list, x.public(name))
		}
	}
	return list
}

// CopiesAtOnce bounds the copies that Exchanges.Publish has in memory.
const CopiesAtOnce = 256

// routed is one copy of a published message.
type routed struct {
	to      *replica.Topic
	as      *topicconfig.Queue // the queue settings under which the copy is checked and stored
	message queuedef.Message
	err     error
}

// Publish calls route for each binding of an exchange, and sends the message that route returns with true to the
// binding's queue. It returns nil once all copies are durable. If one of the first CopiesAtOnce copies is invalid, none
// is sent.
func (e Exchanges) Publish(sc *host.Scope, exchange string, route func(*Binding) (queuedef.Message, bool)) error {
	x, err := e.read(sc, exchange)
	if err != nil {
		return err
	}
	stored := false
	bindings := e.bindings(x)
	for err == nil && len(bindings) > 0 {
		var copies []routed
		copies, bindings, err = e.route(bindings, route)
		e.send(sc, copies)
		for _, c := range copies {
			stored = stored || c.err == nil || errors.Is(c.err, replica.ErrUnknownOutcome)
			if !errors.Is(c.err, queuedef.ErrNotFound) { // its queue was deleted meanwhile
				err = cmp.Or(err, c.err)
			}
		}
	}
	if err != nil && stored {
		probe.Hit(probe.QueueFanOutPartial)
		return replica.Explain(replica.ErrUnknownOutcome, "only some queues may have the message: "+err.Error())
	}
	return err
}

func (e Exchanges) send(sc *host.Scope, copies []routed) {
	_ = fanout.Each(sc, e.cluster.Host, len(copies), cluster.CallsAtOnce, func(sc *host.Scope, i int) error {
		c := &copies[i]
		c.err = e.routes.queues.SendCopy(sc, c.to, c.as, c.message)
		return nil
	})
}

// route returns up to CopiesAtOnce copies, and the bindings that it has not reached.
func (e Exchanges) route(
	bindings []*storedBinding, route func(*Binding) (queuedef.Message, bool),
) (copies []routed, rest []*storedBinding, _ error) {
	for rest = bindings; len(rest) > 0 && len(copies) < CopiesAtOnce; rest = rest[1:] {
		b := rest[0].public()
		id := e.cluster.ResolveTarget(b.Queue, rest[0].QueueID, rest[0].Grantor, "")
		if !e.cluster.Exists(id) {
			e.cluster.Counters.Unroutable.Add(1)
			continue
		}
		m, wanted := route(&b)
		if !wanted {
			continue
		}
		t := e.cluster.Topics.ByID(id)
		if t == nil {
			return nil, nil, replica.Explain(forward.ErrUnavailable, fmt.Sprintf("the queue %q is still being created", b.Queue))
		}
		as := *queuedef.QueueOf(t)
		as.MaxBytes = queuedef.BodyMax // one subscriber's limit must not fail the others
		if err := queuedef.CheckMessage(&as, &m); err != nil {
			return nil, nil, fmt.Errorf("queue %q: %w", b.Queue, err)
		}
		copies = append(copies, routed{t, &as, m, forward.ErrUnavailable})
	}
	return copies, rest, nil
}
