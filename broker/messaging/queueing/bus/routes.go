package bus

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

var predefined = map[string]string{
	"amq.direct": exchange.Direct, "amq.fanout": exchange.Fanout, "amq.topic": exchange.Topic,
	"amq.headers": exchange.Headers, "amq.match": exchange.Headers,
}

// Predefined returns the names that have a PredefinedType.
func Predefined() []string { return slices.Sorted(maps.Keys(predefined)) }

// PredefinedType returns the type of an exchange that needs no declaration, or "". It is stored with its first binding,
// and is ErrNotFound until then.
func PredefinedType(exchange string) string { return predefined[exchange] }

// Routes is exchange.Routes for one client.
type Routes struct {
	c      Client
	routes *exchange.Routes
}

// Routes returns the exchanges that route by key.
func (c Client) Routes() Routes { return Routes{c, c.service.Routes()} }

// authorizeDeadRoute keeps a client from publishing with the broker's authority.
func (c Client) authorizeDeadRoute(call, stored string, route DeadRoute) error {
	if !route.Enabled {
		return nil
	}
	names := c.service.Namespace(stored) + tenant.Namespace(route.HostPrefix) // as the queue's leader resolves them
	resource := c.exchangeResource(names.Add(cmp.Or(route.Exchange, queuedef.DefaultExchange)))
	if route.Exchange == "" && route.ReplaceKey && route.Key != "" {
		resource = queuedef.Resource(names.Add(route.Key))
	}
	if err := c.authorize(call, acl.Write, resource); err != nil {
		return err
	}
	if route.IsOpen() {
		return c.authorizeAnyQueue(call, names)
	}
	return nil
}

// authorizeAnyQueue refuses a client that is denied Write on some queue of a namespace. Dead letters that keep their
// routing keys can name any of them, and would then stay in their queue.
func (c Client) authorizeAnyQueue(call string, names tenant.Namespace) error {
	if c.authorized {
		return nil
	}
	const anyQueue = "q"
	// The name of an imaginary queue shows which prefix users type for the namespace.
	typed := strings.TrimSuffix(c.service.NamesOf(names.Add(anyQueue)).Typed, anyQueue)
	rights := c.client.Permissions()
	for _, prefix := range []string{string(names), typed} { // ACLs may use either name of a virtual host
		if denial := rights.DenialUnder(acl.Write, prefix, queuedef.ExchangePrefix, acl.MQTTPrefix); denial != nil {
			rights.LogDenial(call, acl.Write, acl.Topic, denial.Name)
			return replica.Explain(ErrDenied, "the user is denied Write on some queues, which dead letters could reach "+
				"through the default exchange; set x-dead-letter-routing-key, or use another exchange")
		}
	}
	return nil
}

// Declare creates an exchange unless it exists. One with another Routing is returned with ErrConflict. It needs Create,
// and for an alternate exchange what a binding to that does.
func (r Routes) Declare(sc *host.Scope, name string, want Routing) (Routing, error) {
	name = r.c.stored(name)
	if err := r.c.beginCreation(sc, "DeclareExchange", r.c.exchangeResource(name)); err != nil {
		return Routing{}, err
	}
	want.Alternate = r.c.stored(want.Alternate)
	if want.Alternate != "" {
		link := Edge{Exchange: name, Destination: want.Alternate, ToExchange: true}
		if err := r.beginBinding(sc, "DeclareExchange", link); err != nil {
			return Routing{}, err
		}
	}
	if r.c.dryRun != nil {
		return Routing{}, r.c.hide(r.c.dryRun.DeclareExchange(name, want))
	}
	found, created, err := r.routes.Declare(sc, name, want)
	if created {
		r.c.logChange("CreateExchange", name, describeRouting(want), err)
	}
	found.Alternate = r.c.visible(found.Alternate)
	return found, r.c.hide(err)
}

// Describe returns the Routing of an exchange. It needs Describe.
func (r Routes) Describe(sc *host.Scope, name string) (Routing, error) {
	name = r.c.stored(name)
	if err := r.c.begin(sc, "DescribeExchange", acl.Describe, r.c.exchangeResource(name)); err != nil {
		return Routing{}, err
	}
	found, err := r.routes.Describe(sc, name)
	found.Alternate = r.c.visible(found.Alternate)
	return found, r.c.hide(err)
}

// Delete removes an exchange. With ifUnused, one that has bindings is ErrConflict. It needs Delete.
func (r Routes) Delete(sc *host.Scope, name string, ifUnused bool) error {
	name = r.c.stored(name)
	if err := r.c.begin(sc, "DeleteExchange", acl.Delete, r.c.exchangeResource(name)); err != nil {
		return err
	}
	err := r.routes.Delete(sc, name, ifUnused)
	r.c.logChange("DeleteExchange", name, "", err)
	return r.c.hide(err)
}

// beginBinding admits a change of a binding that has stored names.
func (r Routes) beginBinding(sc *host.Scope, call string, e Edge) error {
	if err := r.c.begin(sc, call, acl.Read, r.c.exchangeResource(e.Exchange)); err != nil {
		return err
	}
	if e.ToExchange {
		return r.c.authorize(call, acl.Write, r.c.exchangeResource(e.Destination))
	}
	return r.c.authorize(call, acl.Write, queuedef.Resource(e.Destination))
}

// Bind adds a binding. It needs Read on the exchange and Write on the destination.
func (r Routes) Bind(sc *host.Scope, e Edge) error {
	e.Exchange, e.Destination = r.c.stored(e.Exchange), r.c.stored(e.Destination)
	if err := r.beginBinding(sc, "Bind", e); err != nil {
		return err
	}
	if r.c.dryRun != nil {
		return r.c.hide(r.c.dryRun.Bind(e))
	}
	err := r.storePredefined(sc, e.Exchange)
	if err == nil && e.ToExchange {
		err = r.storePredefined(sc, e.Destination)
	}
	if err != nil {
		return err
	}
	isNew, err := r.routes.Bind(sc, e)
	if isNew {
		r.c.logChange("Bind", e.Exchange, describeEdge(e), err)
	}
	return r.c.hide(err)
}

// Unbind removes a binding. It needs what Bind does.
func (r Routes) Unbind(sc *host.Scope, e Edge) error {
	e.Exchange, e.Destination = r.c.stored(e.Exchange), r.c.stored(e.Destination)
	if err := r.beginBinding(sc, "Unbind", e); err != nil {
		return err
	}
	existed, err := r.routes.Unbind(sc, e)
	if existed {
		r.c.logChange("Unbind", e.Exchange, describeEdge(e), err)
	}
	return r.c.hide(err)
}

// storePredefined creates a predefined exchange, such as amq.topic, unless it exists. It does nothing for other
// exchanges.
func (r Routes) storePredefined(sc *host.Scope, stored string) error {
	kind := PredefinedType(r.c.visible(stored))
	if kind == "" {
		return nil
	}
	_, _, err := r.routes.Declare(sc, stored, Routing{Type: kind})
	return r.c.hide(err)
}

// AwaitQuota must precede each Publish. It waits however long that takes, so the caller should hold no request memory.
func (r Routes) AwaitQuota(sc *host.Scope) error { return r.c.client.AwaitQuota(sc, quota.Produce) }

// Sync must come between the arrival of a message and its Route. One call serves any number of messages.
func (r Routes) Sync(sc *host.Scope) error { return r.routes.Sync(sc) }

// Route is where a message goes. The zero value is nowhere.
type Route struct {
	resources []string // that the client must be allowed to write
	queues    exchange.Targets
}

// ReachesQueue is false if the message goes nowhere, or only waits for a delay.
func (r Route) ReachesQueue() bool { return r.queues.ReachQueue() }

// Queues returns the number of copies.
func (r Route) Queues() int { return r.queues.Len() }

// Targets returns where the copies go.
func (r Route) Targets() exchange.Targets { return r.queues }

// Route is exchange.Routes.Route. It needs Write on the exchange or, if name is "", on the queue of each key.
func (r Routes) Route(name string, m *Message) (route Route, err error) {
	name = r.c.stored(name)
	if name != "" {
		route.resources = []string{r.c.exchangeResource(name)}
	} else {
		for _, key := range exchange.RoutingKeys(m) {
			if key != "" { // no queue has that name
				route.resources = append(route.resources, queuedef.Resource(r.c.stored(key)))
			}
		}
	}
	if err := r.Check(route); err != nil {
		return Route{}, err
	}
	route.queues, err = r.routes.Route(r.c.namespace(), name, m)
	if err == nil && route.queues.HasOpenRoute {
		if err := r.authorizeKeys(m); err != nil {
			return Route{}, err
		}
	}
	return route, r.c.hide(err)
}

// authorizeKeys keeps a publisher from using another user's dead-letter route to reach a queue that it is denied.
func (r Routes) authorizeKeys(m *Message) error {
	if r.c.authorized {
		return nil
	}
	rights := r.c.client.Permissions()
	for _, key := range exchange.RoutingKeys(m) {
		resource := queuedef.Resource(r.c.stored(key))
		if key != "" && rights.IsDenied(acl.Write, resource) {
			return r.c.authorize("Publish", acl.Write, resource)
		}
	}
	return nil
}

// Check returns why the client may not use a Route any more.
func (r Routes) Check(route Route) error {
	if len(route.resources) == 0 {
		return nil
	}
	for _, resource := range route.resources {
		if err := r.c.authorize("Publish", acl.Write, resource); err != nil {
			return err
		}
	}
	if err := r.c.client.CheckStorage(); err != nil {
		return replica.Explain(ErrLimit, err.Error())
	}
	return nil
}

// Publish is exchange.Routes.Publish. It charges the produce quota for each copy.
func (r Routes) Publish(route Route, m *Message, pace Pace, report exchange.Outcomes) {
	if done := report.Message; r.c.namespace() != "" {
		report.Message = func(err error) { done(r.c.hide(err)) }
	}
	r.routes.Publish(route.queues, m, pace, report)
	r.c.charge(quota.Produce, max(route.Queues(), 1)*sizeOf(m.Key, m.Body, m.Headers))
}
