package bus

import (
	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/host"
)

// Edge is queueing.Edge.
type Edge = queueing.Edge

// Walk is queueing.Routes.Walk for what the client may describe. A binding needs that for both its ends.
func (r Routes) Walk(sc *host.Scope, exchange func(name string, _ Routing), binding func(Edge)) error {
	c := r.c
	if err := c.admit(sc); err != nil {
		return err
	}
	r.routes.Walk(sc, c.storedPrefix(""), func(name string, routing Routing) {
		if c.mayDescribe(c.exchangeResource(name)) {
			routing.Alternate = c.visible(routing.Alternate)
			exchange(c.visible(name), routing)
		}
	}, func(e Edge) {
		destination := queueing.TopicName(e.Destination)
		if e.ToExchange {
			destination = c.exchangeResource(e.Destination)
		}
		if c.mayDescribe(c.exchangeResource(e.Exchange)) && c.mayDescribe(destination) {
			e.Exchange, e.Destination = c.visible(e.Exchange), c.visible(e.Destination)
			binding(e)
		}
	})
	return nil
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
