package bus

import (
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// Edge is exchange.Edge.
type Edge = exchange.Edge

// Walk is exchange.Routes.Walk for what the client may describe. A binding needs that for both its ends.
func (r Routes) Walk(sc *host.Scope, exchange func(name string, _ Routing), binding func(Edge)) error {
	c := r.c
	if err := c.admit(sc); err != nil {
		return err
	}
	visit := func(e Edge) {
		if r.mayDescribeEnds(e) {
			e.Exchange, e.Destination = c.visible(e.Exchange), c.visible(e.Destination)
			binding(e)
		}
	}
	if binding == nil {
		visit = nil
	}
	r.routes.Walk(sc, c.storedPrefix(""), func(name string, routing Routing) {
		if c.mayDescribe(c.exchangeResource(name)) {
			routing.Alternate = c.visible(routing.Alternate)
			exchange(c.visible(name), routing)
		}
	}, visit)
	return nil
}

func (r Routes) mayDescribeEnds(stored Edge) bool {
	destination := queuedef.Resource(stored.Destination)
	if stored.ToExchange {
		destination = r.c.exchangeResource(stored.Destination)
	}
	return r.c.mayDescribe(r.c.exchangeResource(stored.Exchange)) && r.c.mayDescribe(destination)
}

// Find is exchange.Routes.Find among the bindings that Walk visits.
func (r Routes) Find(sc *host.Scope, e Edge) ([]Edge, error) {
	e.Exchange, e.Destination = r.c.stored(e.Exchange), r.c.stored(e.Destination)
	if err := r.c.admit(sc); err != nil || !r.mayDescribeEnds(e) {
		return nil, err
	}
	found, err := r.routes.Find(sc, e)
	for i := range found {
		found[i].Exchange, found[i].Destination = r.c.visible(e.Exchange), r.c.visible(e.Destination)
	}
	return found, r.c.hide(err)
}

// Topics returns the dead-letter topics of consumer groups that the client may describe.
func (d DeadLetters) Topics() (list []Info) {
	c := Client(d)
	for _, info := range c.service.Groups.DeadLetterTopics() {
		if c.mayDescribe(info.Name) {
			list = append(list, c.visibleInfo(info))
		}
	}
	return list
}
