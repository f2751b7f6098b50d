package bus

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// defaultExchange is the ACL resource of the exchange "", which reaches every queue.
const defaultExchange = "amq.default"

var predefined = map[string]string{
	"amq.direct": queueing.Direct, "amq.fanout": queueing.Fanout, "amq.topic": queueing.Topic,
}

// PredefinedType returns the type of an exchange that needs no declaration, or "". It is stored with its first binding,
// and is ErrNotFound until then.
func PredefinedType(exchange string) string { return predefined[exchange] }

// Routes is queueing.Routes for one client.
type Routes struct {
	c      Client
	routes *queueing.Routes
}

// Routes returns the exchanges that route by key.
func (c Client) Routes() Routes { return Routes{c, c.service.Routes()} }

// authorizeDeadRoute keeps a client from publishing with the broker's authority.
func (c Client) authorizeDeadRoute(stored string, route DeadRoute) error {
	if !route.Enabled {
		return nil
	}
	names := c.service.Namespace(stored) // in which the queue's leader resolves the route
	resource := c.exchangeResource(names.Add(cmp.Or(route.Exchange, defaultExchange)))
	if route.Exchange == "" && route.ReplaceKey && route.Key != "" {
		resource = queueing.TopicName(names.Add(route.Key))
	}
	return c.authorize("DeclareQueue", acl.Write, resource)
}

// Declare creates an exchange unless it exists. One with another Routing is returned with ErrConflict. It needs Create.
func (r Routes) Declare(sc *host.Scope, name string, want Routing) (Routing, error) {
	name = r.c.stored(name)
	if err := r.c.beginCreation(sc, "DeclareExchange", r.c.exchangeResource(name)); err != nil {
		return Routing{}, err
	}
	found, err := r.routes.Declare(sc, name, want)
	return found, r.c.hide(err)
}

// Describe returns the Routing of an exchange. It needs Describe.
func (r Routes) Describe(sc *host.Scope, name string) (Routing, error) {
	name = r.c.stored(name)
	if err := r.c.begin(sc, "DescribeExchange", acl.Describe, r.c.exchangeResource(name)); err != nil {
		return Routing{}, err
	}
	found, err := r.routes.Describe(sc, name)
	return found, r.c.hide(err)
}

// Delete removes an exchange. With ifUnused, one that has bindings is ErrConflict. It needs Delete.
func (r Routes) Delete(sc *host.Scope, name string, ifUnused bool) error {
	name = r.c.stored(name)
	if err := r.c.begin(sc, "DeleteExchange", acl.Delete, r.c.exchangeResource(name)); err != nil {
		return err
	}
	return r.c.hide(r.routes.Delete(sc, name, ifUnused))
}

// beginBinding admits a change of the bindings from an exchange to a resource.
func (r Routes) beginBinding(sc *host.Scope, call, exchange, resource string) error {
	if err := r.c.begin(sc, call, acl.Read, r.c.exchangeResource(exchange)); err != nil {
		return err
	}
	return r.c.authorize(call, acl.Write, resource)
}

// Bind adds a binding. It needs Read on the exchange and Write on the queue.
func (r Routes) Bind(sc *host.Scope, queue, exchange, key string) error {
	queue, exchange = r.c.stored(queue), r.c.stored(exchange)
	if err := r.beginBinding(sc, "Bind", exchange, queueing.TopicName(queue)); err != nil {
		return err
	}
	if err := r.storePredefined(sc, exchange); err != nil {
		return err
	}
	return r.c.hide(r.routes.Bind(sc, queue, exchange, key))
}

// Unbind removes a binding. It needs what Bind does.
func (r Routes) Unbind(sc *host.Scope, queue, exchange, key string) error {
	queue, exchange = r.c.stored(queue), r.c.stored(exchange)
	if err := r.beginBinding(sc, "Unbind", exchange, queueing.TopicName(queue)); err != nil {
		return err
	}
	return r.c.hide(r.routes.Unbind(sc, queue, exchange, key))
}

// Link binds one exchange to another. It needs Read on the source and Write on the destination.
func (r Routes) Link(sc *host.Scope, destination, source, key string) error {
	destination, source = r.c.stored(destination), r.c.stored(source)
	if err := r.beginBinding(sc, "Bind", source, r.c.exchangeResource(destination)); err != nil {
		return err
	}
	if err := cmp.Or(r.storePredefined(sc, source), r.storePredefined(sc, destination)); err != nil {
		return err
	}
	return r.c.hide(r.routes.Link(sc, destination, source, key))
}

// Unlink undoes Link, and needs the same.
func (r Routes) Unlink(sc *host.Scope, destination, source, key string) error {
	destination, source = r.c.stored(destination), r.c.stored(source)
	if err := r.beginBinding(sc, "Unbind", source, r.c.exchangeResource(destination)); err != nil {
		return err
	}
	return r.c.hide(r.routes.Unlink(sc, destination, source, key))
}

// storePredefined does nothing for other exchanges.
func (r Routes) storePredefined(sc *host.Scope, stored string) error {
	kind := PredefinedType(r.c.visible(stored))
	if kind == "" {
		return nil
	}
	_, err := r.routes.Declare(sc, stored, Routing{Type: kind})
	return r.c.hide(err)
}

// AwaitQuota must precede each Publish. It waits however long that takes, so the caller should hold no request memory.
func (r Routes) AwaitQuota(sc *host.Scope) error { return r.c.client.AwaitQuota(sc, quota.Produce) }

// Sync must come between the arrival of a message and its Route. One call serves any number of messages.
func (r Routes) Sync(sc *host.Scope) error { return r.routes.Sync(sc) }

// Route is where a message goes. The zero value is nowhere.
type Route struct {
	resource string // that the client must be allowed to write
	queues   queueing.Targets
}

// Queues returns their number.
func (r Route) Queues() int { return len(r.queues) }

// Route is queueing.Routes.Route for the message's key. It needs Write on the exchange or, if that is "", on the queue.
func (r Routes) Route(exchange string, m *Message) (Route, error) {
	exchange, key := r.c.stored(exchange), string(m.Key)
	resource := r.c.exchangeResource(exchange)
	if exchange == "" {
		if key == "" { // no queue has that name
			return Route{}, nil
		}
		key = r.c.stored(key)
		resource = queueing.TopicName(key)
	}
	if err := r.Check(Route{resource: resource}); err != nil {
		return Route{}, err
	}
	queues, err := r.routes.Route(exchange, key, m)
	return Route{resource, queues}, r.c.hide(err)
}

// Check returns why the client may not use a Route any more.
func (r Routes) Check(route Route) error {
	if route.resource == "" {
		return nil
	}
	if err := r.c.authorize("Publish", acl.Write, route.resource); err != nil {
		return err
	}
	if err := r.c.client.CheckStorage(); err != nil {
		return replica.Explain(ErrLimit, err.Error())
	}
	return nil
}

// Publish is queueing.Routes.Publish. It charges the produce quota for each copy.
func (r Routes) Publish(route Route, m *Message, atOnce int, done func(error)) {
	report := done
	if r.c.namespace() != "" {
		report = func(err error) { done(r.c.hide(err)) }
	}
	r.routes.Publish(route.queues, m, atOnce, report)
	r.c.charge(quota.Produce, max(route.Queues(), 1)*sizeOf(m.Key, m.Body, m.Headers))
}
