package bus

import (
	"cmp"

	"github.com/weirmq/weir/broker/internal/acl"
	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/broker/internal/quota"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
)

// defaultExchange is the ACL resource of the exchange "", which reaches every queue.
const defaultExchange = "amq.default"

// Routes is queueing.Routes for one client.
type Routes struct {
	c      Client
	routes *queueing.Routes
}

// Routes returns the exchanges that route by key.
func (c Client) Routes() Routes { return Routes{c, c.service.Routes()} }

// authorizeDeadRoute keeps a client from publishing with the broker's authority.
func (c Client) authorizeDeadRoute(stored string, route DeadRoute) error {
	names := tenant.Of(stored) // in which the queue's leader resolves the route
	resource := names.Add("exchange:" + cmp.Or(route.Exchange, defaultExchange))
	if route.Exchange == "" && route.ReplaceKey {
		resource = queueing.TopicName(names.Add(route.Key))
	}
	if !route.Enabled {
		return nil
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

func (r Routes) beginBinding(sc *host.Scope, call, queue, exchange string) error {
	if err := r.c.begin(sc, call, acl.Read, r.c.exchangeResource(exchange)); err != nil {
		return err
	}
	return r.c.authorize(call, acl.Write, queueing.TopicName(queue))
}

// Bind adds a binding. With a predefined type it creates the exchange too, for a protocol in which that always exists.
// It needs Read on the exchange and Write on the queue.
func (r Routes) Bind(sc *host.Scope, queue, exchange, key, predefined string) error {
	queue, exchange = r.c.stored(queue), r.c.stored(exchange)
	err := r.beginBinding(sc, "Bind", queue, exchange)
	if err == nil && predefined != "" {
		_, err = r.routes.Declare(sc, exchange, Routing{Type: predefined})
	}
	if err == nil {
		err = r.routes.Bind(sc, queue, exchange, key)
	}
	return r.c.hide(err)
}

// Unbind removes a binding. It needs what Bind does.
func (r Routes) Unbind(sc *host.Scope, queue, exchange, key string) error {
	queue, exchange = r.c.stored(queue), r.c.stored(exchange)
	if err := r.beginBinding(sc, "Unbind", queue, exchange); err != nil {
		return err
	}
	return r.c.hide(r.routes.Unbind(sc, queue, exchange, key))
}

// AwaitQuota must precede each Publish. It waits however long that takes, so the caller should hold no request memory.
func (r Routes) AwaitQuota(sc *host.Scope) error { return r.c.client.AwaitQuota(sc, quota.Produce) }

// Sync must come between the arrival of a message and its Publish. One call serves any number of messages.
func (r Routes) Sync(sc *host.Scope) error { return r.routes.Sync(sc) }

// Publish is queueing.Routes.Publish for the message's key. It charges the produce quota for each copy.
// It needs Write on the exchange or, if that is "", on the queue.
func (r Routes) Publish(exchange string, m *Message, done func(error)) (queues int, _ error) {
	exchange, key := r.c.stored(exchange), string(m.Key)
	resource := r.c.exchangeResource(exchange)
	if exchange == "" {
		if key == "" {
			return 0, nil
		}
		key = r.c.stored(key)
		resource = queueing.TopicName(key)
	}
	if err := r.c.authorize("Publish", acl.Write, resource); err != nil {
		return 0, err
	}
	if err := r.c.client.CheckStorage(); err != nil {
		return 0, replica.Explain(ErrLimit, err.Error())
	}
	queues, err := r.routes.Publish(exchange, key, m, done)
	r.c.charge(quota.Produce, max(queues, 1)*sizeOf(m.Key, m.Body, m.Headers))
	return queues, r.c.hide(err)
}
