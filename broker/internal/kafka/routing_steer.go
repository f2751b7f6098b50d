package kafka

import "time"

// A producer that RepeatsOnNewAddress closes its connection when it learns another address for this broker, and sends
// again whatever was not acknowledged. So the broker appends nothing more from a connection whose address is outdated.
// It holds the client's next request while the change has its notice, and then refuses its batches, which makes the
// client refresh its metadata.

// steerTime bounds the refusals on one connection. A client that has not moved by then is not given the route, as
// happens behind source NAT, and has to be served where it is.
const steerTime = 3 * time.Second

// steer runs in the reader task before a Produce request begins, and reports whether its batches are to be refused.
func (c *conn) steer() bool {
	router, facts := c.srv.Router, c.hints.facts()
	if !router.Routes(c.client.Listener.Name) || !facts.RepeatsOnNewAddress() {
		return false
	}
	h, clientZone := c.srv.h, c.client.Zone()
	for {
		changesAt := router.AddressChangesAt(clientZone, facts.DropsUnlisted())
		if changesAt == 0 {
			break
		}
		wait := max(changesAt.Sub(h.Now()), 0)
		c.steeredUntil = h.Now().Add(wait + steerTime)
		if wait == 0 || c.srv.sup.Draining() || h.Sleep(c.sc, wait) != nil {
			return true
		}
	}
	switch {
	case h.Now() < c.steeredUntil:
		return true
	case !c.isOutdated(clientZone):
		c.steeredUntil = 0
	case c.steeredUntil == 0:
		c.steeredUntil = h.Now().Add(steerTime)
		return true
	}
	return false
}

// isOutdated reports whether the client would now be given another address for this broker than the one that it has
// dialled. An entry that has lost its route closes its connections itself.
func (c *conn) isOutdated(clientZone string) bool {
	bypasses := c.bypassesEntry(clientZone)
	if c.tunnel != nil {
		return bypasses
	}
	return !bypasses && c.srv.Router.ShouldReroute(clientZone, c.openedAt)
}
