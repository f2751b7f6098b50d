package queueing

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// AMQPType is topicconfig.AMQPType.
const AMQPType = topicconfig.AMQPType

// The types of a Routing.
const (
	Direct = "direct" // a binding's key equals the message's
	Fanout = "fanout" // every binding matches
	Topic  = "topic"  // keys are words between dots; in a binding, * stands for one and # for any number
)

const (
	// bindingsBytesMax bounds the bindings of one queue, because each change stores them all. Each counts as its names
	// and bindingBytes.
	bindingsBytesMax = 128 << 10
	bindingBytes     = 48
)

// Routing defines an exchange of Routes.
type Routing struct {
	Type       string `json:"type"`
	AutoDelete bool   `json:"autoDelete,omitempty"` // it is deleted with its last binding
	Internal   bool   `json:"internal,omitempty"`   // it takes only dead letters
	Transient  bool   `json:"transient,omitempty"`  // as declared; not interpreted
}

// Routes are the exchanges that route by a message's key. Each queue stores its own bindings, so they vanish with it,
// and an exchange can have any number of queues.
type Routes struct {
	s         *Service
	exchanges Exchanges

	syncing host.Semaphore // held while catching up; guards the next two
	synced  uint64         // the latest round that has ended
	syncErr error          // its outcome
	begun   atomic.Uint64  // rounds

	mu      host.Mutex // guards the fields below
	index   bindingIndex
	cache   map[string]*storedExchange
	version uint64 // of the entities in cache
}

// Routes returns the routing exchanges of the cluster.
func (s *Service) Routes() *Routes { return &s.routes }

func (r *Routes) init(s *Service) {
	r.s, r.exchanges, r.cache = s, Exchanges{s: s, routed: true}, map[string]*storedExchange{}
	r.syncing.Init(s.h, 1)
	r.mu.Init(s.h)
}

// Sync makes Route see every declaration and binding that was confirmed before the call (rule 82). Callers that wait
// together share one request to the controllers.
func (r *Routes) Sync(sc *host.Scope) error {
	needed := r.begun.Load() + 1
	if err := r.syncing.Acquire(sc, 1); err != nil {
		return err
	}
	defer r.syncing.Release(1)
	if r.synced < needed {
		r.synced = r.begun.Add(1)
		r.syncErr = r.s.catchUp(r.s.deps.Supervisor.Root) // not sc, whose end would fail the others
	}
	return r.syncErr
}

// Declare creates an exchange unless it exists. One with another Routing is returned with ErrConflict.
func (r *Routes) Declare(sc *host.Scope, name string, want Routing) (found Routing, _ error) {
	if err := checkName("exchange", name); err != nil {
		return found, err
	}
	now, id := r.s.wall(), hex.EncodeToString(r.s.deps.Member.NewID()[:8])
	err := r.exchanges.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		x = cmp.Or(x, &storedExchange{Created: now, Modified: now, ID: id, Routing: want})
		found = x.Routing
		if found != want {
			return nil, replica.Explain(ErrConflict, fmt.Sprintf("the exchange %q exists with other settings", name))
		}
		return x, nil
	})
	return found, err
}

// Describe returns the Routing of an exchange.
func (r *Routes) Describe(sc *host.Scope, name string) (Routing, error) {
	x, err := r.exchanges.read(sc, name)
	if err != nil {
		return Routing{}, err
	}
	return x.Routing, nil
}

// Delete removes an exchange, which ends its bindings. With ifUnused, one that has any is ErrConflict.
func (r *Routes) Delete(sc *host.Scope, name string, ifUnused bool) error {
	seen, err := r.exchanges.read(sc, name)
	if err != nil {
		return err
	}
	inUse := replica.Explain(ErrConflict, fmt.Sprintf("the exchange %q is in use", name))
	if ifUnused {
		r.s.deps.Topics.Refresh(sc) // the index must be as new as seen
		if len(r.match(seen.ID, Fanout, "")) > 0 || slices.ContainsFunc(seen.Links, r.stands) {
			return inUse
		}
	}
	err = r.exchanges.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if ifUnused && x != nil && (x.ID != seen.ID || x.Modified != seen.Modified) {
			return nil, inUse
		}
		return nil, nil
	})
	if err == nil {
		r.deleteAbandoned(sc, r.sourcesOf(seen.ID))
	}
	return err
}

// deleteAbandoned follows the removal of bindings. After a failure an exchange stays, which no client can rule out.
func (r *Routes) deleteAbandoned(sc *host.Scope, removed []topicconfig.Binding) {
	tried := map[string]bool{}
	for _, b := range removed {
		if x := r.current(b); x != nil && x.Routing.AutoDelete && !tried[x.ID] {
			tried[x.ID] = true
			_ = r.Delete(sc, b.Exchange, true)
		}
	}
}

// current returns the exchange of a binding, or nil if that was deleted.
func (r *Routes) current(b topicconfig.Binding) *storedExchange {
	if x, err := r.cached(b.Exchange); err == nil && x.ID == b.ExchangeID {
		return x
	}
	return nil
}

func (r *Routes) cached(name string) (*storedExchange, error) {
	version := r.s.deps.Topics.EntitiesVersion()
	r.mu.Lock()
	if version > r.version {
		r.version = version
		clear(r.cache)
	}
	x := r.cache[name]
	r.mu.Unlock()
	if x != nil {
		return x, nil
	}
	x, err := r.exchanges.known(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && version == r.version {
		r.cache[name] = x
	}
	return x, err
}

// resolve returns the queue and the exchange of a binding.
func (r *Routes) resolve(sc *host.Scope, queue, exchange string) (*replica.Topic, *storedExchange, error) {
	x, err := r.exchanges.read(sc, exchange)
	if err != nil {
		return nil, nil, err
	}
	t, err := r.s.find(sc, queue)
	return t, x, err
}

// Bind adds a binding unless it exists.
func (r *Routes) Bind(sc *host.Scope, queue, exchange, key string) error {
	t, x, err := r.resolve(sc, queue, exchange)
	if err != nil {
		return err
	}
	added := topicconfig.Binding{Exchange: exchange, ExchangeID: x.ID, Key: key}
	switch q := queueOf(t); {
	case !utf8.ValidString(key):
		return errBindingKey
	case q.FIFO:
		return errRoutedToFIFO
	case slices.Contains(q.Bindings, added):
		return nil
	}
	err = r.s.rewrite(sc, t, func(q *topicconfig.Queue) error {
		r.s.deps.Topics.Refresh(sc) // or a binding that is newer than the cache would seem to have lost its exchange
		q.Bindings = append(r.without(q.Bindings, added), added)
		return checkBindings(q.Bindings)
	})
	if err != nil || !x.Routing.AutoDelete {
		return err
	}
	// A deletion that has not seen this binding must fail, or else this call.
	return r.exchanges.update(sc, exchange, func(now *storedExchange) error {
		if now.ID != x.ID {
			return notFound("exchange", exchange)
		}
		now.Modified++
		return nil
	})
}

// without removes a binding, and those whose exchange was deleted.
func (r *Routes) without(bindings []topicconfig.Binding, removed topicconfig.Binding) []topicconfig.Binding {
	return slices.DeleteFunc(bindings, func(b topicconfig.Binding) bool { return b == removed || r.current(b) == nil })
}

func checkBindings(bindings []topicconfig.Binding) error {
	size := 0
	for _, b := range bindings {
		size += bindingBytes + len(b.Exchange) + len(b.Key)
	}
	if size > bindingsBytesMax {
		return replica.Explain(ErrLimit, fmt.Sprintf("the queue's %d bindings exceed %d bytes; "+
			"use a topic exchange with wildcards, or more queues", len(bindings), bindingsBytesMax))
	}
	return nil
}

// Unbind removes a binding if it exists.
func (r *Routes) Unbind(sc *host.Scope, queue, exchange, key string) error {
	t, x, err := r.resolve(sc, queue, exchange)
	if err != nil {
		return err
	}
	removed := topicconfig.Binding{Exchange: exchange, ExchangeID: x.ID, Key: key}
	if !slices.Contains(queueOf(t).Bindings, removed) {
		return nil
	}
	err = r.s.rewrite(sc, t, func(q *topicconfig.Queue) error {
		q.Bindings = slices.DeleteFunc(q.Bindings, func(b topicconfig.Binding) bool { return b == removed })
		return nil
	})
	if err == nil {
		r.deleteAbandoned(sc, []topicconfig.Binding{removed})
	}
	return err
}

func (r *Routes) match(exchangeID, kind, key string) []*replica.Topic {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index.update(r.s.deps.Topics.All())
	return r.index.match(exchangeID, kind, key)
}

var (
	errBindingKey   = invalid("a binding key must be UTF-8")
	errRoutedToFIFO = invalid("a FIFO queue takes messages through SQS only")
	// ErrInternalExchange refuses a client's message for an exchange with Routing.Internal.
	ErrInternalExchange = errors.New("the exchange is internal")
)

// targets returns the queues for a message. The exchange "" has the one that key names.
func (r *Routes) targets(exchange, key string, byClient bool) ([]*replica.Topic, error) {
	if exchange != "" {
		x, err := r.cached(exchange)
		if err != nil {
			return nil, err
		}
		if x.Routing.Internal && byClient {
			return nil, ErrInternalExchange
		}
		return r.reach(x, key), nil
	}
	name := TopicName(key)
	switch t := r.s.deps.Topics.Live(name); {
	case t == nil:
		if _, pending := r.s.deps.Topics.PendingID(name); pending {
			return nil, replica.Explain(forward.ErrUnavailable, "the queue is still being created")
		}
		return nil, nil
	case t.Internal:
		return nil, nil
	case queueOf(t).FIFO && byClient:
		return nil, errRoutedToFIFO
	default:
		return []*replica.Topic{t}, nil
	}
}

// Targets are queues, by the ids of their topics.
type Targets []metadata.UUID

// Route checks a client's message, and returns the queues that an exchange routes key to. Call Sync after
// the message has arrived, and before this.
func (r *Routes) Route(exchange, key string, m *Message) (Targets, error) {
	if err := checkMessage(plainQueue, m); err != nil {
		return nil, err
	}
	targets, err := r.targets(exchange, key, true)
	return idsOf(targets), err
}

func idsOf(topics []*replica.Topic) Targets {
	ids := make(Targets, len(topics))
	for i, t := range topics {
		ids[i] = t.ID
	}
	return ids
}

// Publish begins to store a message in the queues that Route has returned, after the messages that were published
// before. Each copy takes memory of its own, so they go atOnce at a time; with more queues than that, a later message
// can overtake this one until done. Unless there are no queues, done is called once, with nil when every copy is
// durable. It must not block.
func (r *Routes) Publish(queues Targets, m *Message, atOnce int, done func(error)) {
	recordFor := func(q *topicconfig.Queue) batch.Record {
		r.s.Counters.Sent.Add(1)
		return r.s.recordOf(q, m)
	}
	if len(queues) == 0 {
		r.s.Counters.Unroutable.Add(1)
	}
	g := &gathering{s: r.s, waiting: queues, atOnce: atOnce, recordFor: recordFor, done: done}
	g.scatter()
}

// gathering sends the copies of one message in rounds, and collects their outcomes. As in RabbitMQ, a queue that
// fails does not keep the message from the others.
type gathering struct {
	s         *Service
	waiting   Targets // for later rounds
	atOnce    int
	recordFor func(*topicconfig.Queue) batch.Record
	done      func(error)

	left    atomic.Int32 // of this round
	failure atomic.Pointer[error]
}

func (g *gathering) copied(_ int, _ int64, err error) {
	if err != nil && !errors.Is(err, replica.ErrUnknownPartition) { // that copy goes with its queue
		g.failure.Store(new(translate(err)))
	}
	if g.left.Add(-1) > 0 {
		return
	}
	switch failure := g.failure.Load(); {
	case len(g.waiting) > 0:
		g.scatter()
	case failure != nil:
		g.done(*failure)
	default:
		g.done(nil)
	}
}

// scatter begins a round.
func (g *gathering) scatter() {
	round := g.waiting[:min(len(g.waiting), g.atOnce)]
	g.waiting = g.waiting[len(round):]
	g.left.Store(int32(len(round)))
	for _, id := range round {
		settings, partitions := plainQueue, 1 // of a queue that was deleted since, as the Forwarder will find
		if t := g.s.deps.Topics.ByID(id); t != nil {
			settings, partitions = queueOf(t), len(t.Partitions)
		}
		record := g.recordFor(settings)
		to := forward.Partition{Topic: id, Index: forward.PartitionOf(record.Key, partitions)}
		g.s.deps.Forwarder.Publish(&forward.Publication{To: to, Records: []batch.Record{record}, Done: g.copied})
	}
}
