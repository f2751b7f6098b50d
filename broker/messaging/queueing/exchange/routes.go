package exchange

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/policy"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// The types of a Routing.
const (
	Direct  = "direct"  // a binding's key equals the message's
	Fanout  = "fanout"  // every binding matches
	Topic   = "topic"   // keys are words between dots; in a binding, * stands for one and # for any number
	Headers = "headers" // a binding's arguments match the message's headers
)

// Routing defines an exchange of Routes.
type Routing struct {
	Type       string `json:"type"`
	AutoDelete bool   `json:"autoDelete,omitempty"` // it is deleted with its last binding
	Internal   bool   `json:"internal,omitempty"`   // it takes only dead letters
	Transient  bool   `json:"transient,omitempty"`  // as declared; not interpreted

	Delayed   bool   `json:"delayed,omitempty"`   // the header x-delay postpones a message
	Alternate string `json:"alternate,omitempty"` // the exchange for the messages that match no binding
}

// Routes are the exchanges that route by a message's keys or headers, as AMQP's do. Front ends declare, bind and
// publish through it, and leaders pass it dead letters and delayed messages. It is safe for concurrent use.
//
// It routes from caches of this broker's metadata, which may be behind. So a publisher calls Sync between receiving a
// message and routing it, or the message could miss a binding that was confirmed on another broker. Each binding is an
// entity (bind.go), unless it was made below feature level 7 (legacy.go).
type Routes struct {
	cluster   *cluster.Client
	queues    Queues
	exchanges Exchanges // the storage of its own kind of exchange
	admission admission

	syncing host.Semaphore // held while catching up; guards the next two
	synced  uint64         // the latest round that has ended
	syncErr error          // its outcome
	begun   atomic.Uint64  // the rounds of catching up that have begun

	mu       host.Mutex // guards the fields below
	index    bindingIndex
	table    bindingTable
	cache    map[string]*storedExchange
	version  uint64        // of the entities in cache
	policies *policy.Table // that cache reflects
}

// Queues is what exchanges need of the queues that they route to. Package queueing implements it.
type Queues interface {
	// List returns the declared queues whose names begin with prefix.
	List(sc *host.Scope, prefix string) []queuedef.Info
	// SendCopy stores a message in a topic as if that had the settings q, and returns once it is durable.
	SendCopy(sc *host.Scope, t *replica.Topic, q *topicconfig.Queue, m queuedef.Message) error
	// PlanQueue checks a declaration, and returns the topic that it would create.
	PlanQueue(sc *host.Scope, name string, set queuedef.Settings) (*admin.TopicSpec, error)
	// PlanOverflow turns dead, a copy of the record r that a full queue has refused, into a dead letter, and returns its
	// route.
	PlanOverflow(t *replica.Topic, r, dead *batch.Record) *queuedef.DeadLetterRoute
}

// New returns the Routes of one broker.
func New(c *cluster.Client, queues Queues) *Routes {
	r := &Routes{cluster: c, queues: queues, cache: map[string]*storedExchange{}, table: newBindingTable()}
	r.exchanges = Exchanges{cluster: c, routes: r, routed: true}
	r.admission.init(r)
	r.syncing.Init(c.Host, 1)
	r.mu.Init(c.Host)
	return r
}

// Exchanges returns the other kind of exchange, whose bindings have names.
func (r *Routes) Exchanges() Exchanges { return Exchanges{cluster: r.cluster, routes: r} }

// ForgetQueue removes the bindings of a deleted queue, and the exchanges that existed only for it.
func (r *Routes) ForgetQueue(sc *host.Scope, t *replica.Topic) {
	r.deleteAbandoned(sc, queuedef.DeclaredOf(t).Bindings)
	r.unbindAll(sc, hex.EncodeToString(t.ID[:]))
}

// Sync makes Route see every declaration and binding that was confirmed before the call (rule 82). Callers that wait
// together share one request to the controllers.
func (r *Routes) Sync(sc *host.Scope) error {
	needed := r.begun.Load() + 1 // a round that has already begun may miss a change
	if err := r.syncing.Acquire(sc, 1); err != nil {
		return err
	}
	defer r.syncing.Release(1)
	if r.synced < needed {
		r.synced = r.begun.Add(1)
		r.syncErr = r.cluster.CatchUp(r.cluster.Supervisor.Root) // not sc, whose end would fail the others
	}
	return r.syncErr
}

// Declare creates an exchange, and reports whether it did. If it exists with another Routing, Declare returns that
// Routing with ErrConflict.
func (r *Routes) Declare(sc *host.Scope, name string, want Routing) (found Routing, created bool, _ error) {
	if err := cmp.Or(queuedef.CheckName("exchange", name), want.check()); err != nil {
		return found, false, err
	}
	fresh := r.newExchange(want)
	err := r.exchanges.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		x = cmp.Or(x, fresh)
		created = x == fresh
		found = x.Routing
		if found != want {
			return nil, replica.Explain(queuedef.ErrConflict, fmt.Sprintf("the exchange %q exists with other settings", name))
		}
		return x, nil
	})
	return found, created, err
}

func (r *Routes) newExchange(routing Routing) *storedExchange {
	now := r.cluster.Wall()
	id := hex.EncodeToString(r.cluster.Member.NewID()[:8])
	return &storedExchange{Created: now, Modified: now, ID: id, Routing: routing}
}

func (r Routing) check() error {
	if r.Alternate == "" {
		return nil
	}
	return queuedef.CheckName("alternate exchange", r.Alternate)
}

// Describe returns the Routing of an exchange.
func (r *Routes) Describe(sc *host.Scope, name string) (Routing, error) {
	x, err := r.exchanges.read(sc, name)
	if err != nil {
		return Routing{}, err
	}
	return x.Routing, nil
}

// Delete removes an exchange, which ends its bindings. If ifUnused is set and the exchange has bindings, Delete fails
// with ErrConflict.
func (r *Routes) Delete(sc *host.Scope, name string, ifUnused bool) error {
	seen, err := r.exchanges.read(sc, name)
	if err != nil {
		return err
	}
	return r.deleteSeen(sc, name, seen, ifUnused)
}

// deleteSeen is Delete for an exchange that the caller has read after catching up.
func (r *Routes) deleteSeen(sc *host.Scope, name string, seen *storedExchange, ifUnused bool) error {
	conflict := &queuedef.NamedError{Err: queuedef.ErrConflict, Kind: "exchange", Name: name}
	inUse := replica.Explain(conflict, fmt.Sprintf("the exchange %q is in use", name))
	if ifUnused {
		r.cluster.Topics.Refresh(sc) // the index must be as new as seen
		if len(r.match(seen.ID, Fanout, "")) > 0 || slices.ContainsFunc(seen.Links, r.stands) || r.hasBindings(seen.ID) {
			return inUse
		}
	}
	err := r.exchanges.store(sc, name, func(x *storedExchange) (*storedExchange, error) {
		if ifUnused && x != nil && (x.ID != seen.ID || x.Modified != seen.Modified) {
			return nil, inUse
		}
		return nil, nil
	})
	if err == nil {
		r.deleteAbandoned(sc, r.sourcesOf(seen.ID))
		r.unbindAll(sc, seen.ID)
	}
	return err
}

// deleteAbandoned deletes the auto-delete exchanges that have no binding left now that the bindings in removed are
// gone. It makes one attempt, so that the client sees the effect, and leaves a failure to the reconciling loop.
func (r *Routes) deleteAbandoned(sc *host.Scope, removed []topicconfig.Binding) {
	tried := map[string]bool{}
	for _, b := range removed {
		if x := r.current(b); x != nil && x.Routing.AutoDelete && !tried[x.ID] {
			tried[x.ID] = true
			if r.deleteIfUnbound(sc, b) != nil {
				r.cluster.Reconciler.Wake(abandonedExchanges)
			}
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
	version := r.cluster.Topics.EntitiesVersion()
	r.mu.Lock()
	policies := r.cluster.PolicyTable() // they change a moment after the version
	if version > r.version || policies != r.policies {
		r.version = max(r.version, version)
		r.policies = policies
		clear(r.cache)
	}
	x := r.cache[name]
	r.mu.Unlock()
	if x != nil {
		return x, nil
	}
	x, err := r.exchanges.known(name)
	if err != nil {
		return nil, err
	}
	x.alternate = &alternate{exchange: name, declared: x.Routing.Alternate, policies: policies}
	r.mu.Lock()
	defer r.mu.Unlock()
	if version == r.version && policies == r.policies {
		r.cache[name] = x
	}
	return x, nil
}

func (r *Routes) match(exchangeID, kind, key string) []*replica.Topic {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index.update(r.cluster.Topics.All())
	return r.index.match(exchangeID, kind, key)
}

var (
	errRoutedToFIFO = queuedef.Invalid("a FIFO queue takes messages through SQS only")
	// ErrInternalExchange refuses a client's message for an exchange with Routing.Internal.
	ErrInternalExchange = errors.New("the exchange is internal")
)
