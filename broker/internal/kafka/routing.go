package kafka

import (
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/zoneroute/tunnel"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/zone"
)

// This file is the Kafka side of zone routing, which keeps a client's traffic in its zone. For a broker in another
// zone, the client is given the address of an entry broker in its own, which relays the connection through a tunnel. A
// fallback is an extra broker in a Metadata response, with the id zone.FallbackIDBase plus a real broker's id and that
// broker's direct address.

const (
	// A consumer has one fetch in flight for each broker, and a tunnel makes its round trip about tunnelSlowdown times
	// as long. So its responses have to be larger for the same throughput.
	tunnelSlowdown       = 25
	tunnelPartitionBytes = 8 << 20

	// A direct connection that could be routed is closed after rerouteAfter to twice that, so that its client can move by
	// itself, and so that not all reconnect at once.
	rerouteAfter = 10 * time.Second
	rerouteSteps = 16
)

// errRerouted ends a connection after its responses have been written.
var errRerouted = errors.New("broker: the client has a zone route")

// clientZone returns the zone of the call's client, or "".
func (c *call) clientZone() string {
	if c.conn == nil {
		return ""
	}
	return c.conn.client.Zone()
}

// onFallback reports whether the client knows this broker by its fallback id. The client then takes it for a separate
// broker, so it must list no partitions or groups.
func (c *call) onFallback() bool { return c.conn != nil && c.conn.client.OnFallback() }

// addressedID returns the id by which the call's client knows this broker.
func addressedID(s *Server, c *call) int32 {
	if c.onFallback() {
		return zone.FallbackIDBase + s.Member.NodeID
	}
	return s.Member.NodeID
}

// namesThisBroker reports whether the name of a config resource is one of this broker's ids.
func namesThisBroker(s *Server, name string) bool {
	id := int(s.Member.NodeID)
	return name == strconv.Itoa(id) || s.Router != nil && name == strconv.Itoa(zone.FallbackIDBase+id)
}

// routedZone returns the zone whose routes apply to a call, or "".
func routedZone(s *Server, c *call) string {
	if !s.Router.Routes(c.identity.Listener) {
		return ""
	}
	return c.clientZone()
}

// fallbacksFor returns the extra brokers of a Metadata response.
func fallbacksFor(s *Server, c *call) []session.Endpoint {
	if clientZone := routedZone(s, c); clientZone != "" {
		return s.Router.Fallbacks(clientZone)
	}
	return nil
}

// asCoordinator returns a broker's fallback, if it has one. librdkafka looks up a coordinator's address only when its
// id changes, so it would keep dialling a former entry. Coordinators carry no records, so a tunnel saves nothing.
func asCoordinator(broker session.Endpoint, fallbacks []session.Endpoint) session.Endpoint {
	if fallback, found := session.FindEndpoint(fallbacks, zone.FallbackIDBase+broker.ID); found {
		return fallback
	}
	return broker
}

// keepsOtherAddresses reports whether a Fetch response must name new leaders without their addresses. A routed Java
// consumer may know a leader by another address than it would get now. It would apply the new one only to the moved
// partitions, and then run two fetches in that broker's one session, which fail until its next refresh of metadata.
func keepsOtherAddresses(s *Server, c *call) bool {
	return routedZone(s, c) != "" && c.conn.hints.facts().KeepsConnections()
}

// replicaSetsFor keeps replicas in the leader's rack wherever zones are in use. The assignors of classic groups take
// any replica in a member's rack for a local copy.
func replicaSetsFor(s *Server, c *call, live []session.Endpoint) replicaSets {
	return replicaSets{live: live, oneRack: s.Router.Routes(c.identity.Listener) || c.clientZone() != ""}
}

// quotaClientID leaves the zone in the id without routing, because older releases matched quotas on the whole id.
func quotaClientID(s *Server, c *call) string {
	if s.Router == nil {
		return c.clientID
	}
	return zone.TrimClientID(c.clientID)
}

func carriesRecords(key int16) bool {
	return key == int16(kmsg.Produce) || key == keyFetch || key == int16(kmsg.ShareFetch)
}

// checkRoute returns errRerouted once a direct connection has had a zone route for long enough. The broker has to close
// the connection, because Java's client keeps an open one whatever address it is given later. It runs after a request
// that carriesRecords has been queued.
func (c *conn) checkRoute(now host.Time) error {
	c.escape.carriedAt.Store(int64(now))
	router := c.srv.Router
	switch {
	case c.tunnel != nil || !router.Routes(c.client.Listener.Name):
	case !c.shouldReroute():
		c.rerouteAt = 0
	case c.rerouteAt == 0:
		step := time.Duration(c.client.Describe().Number % rerouteSteps)
		c.rerouteAt = now.Add(rerouteAfter + rerouteAfter/rerouteSteps*step)
	case now >= c.rerouteAt:
		c.srv.h.Log().Info("closing a direct connection that has a zone route", "client", c.nc.Peer().Addr)
		return errRerouted
	}
	return nil
}

// shouldReroute takes the age of a route into account, unless the client may have got the direct address from
// withEscape.
func (c *conn) shouldReroute() bool {
	router, clientZone := c.srv.Router, c.client.Zone()
	switch facts := c.hints.facts(); {
	case facts.KeepsConnections():
		return router.IsRouted(clientZone)
	case facts.IgnoresClose(), facts.RepeatsOnNewAddress(): // steer moves the second kind
		return false
	case router.PrefersDirect(clientZone): // older releases of franz-go name themselves only on their first connection
		return false
	}
	return router.ShouldReroute(clientZone, c.openedAt)
}

// bypassesEntry reports whether the client gets direct addresses although its zone has routes. If the zone's only
// broker disappears, the survivors can then wake the client with a hint. Clients that take no hint are better off with
// the entry, which closes their connections when a broker of another zone disappears.
func (c *conn) bypassesEntry(clientZone string) bool {
	return c.hints.facts().DropsUnlisted() && c.srv.Router.PrefersDirect(clientZone)
}

// writev sends the response of the latest call, after those that were gathered.
func (c *conn) writev(bufs [][]byte) (int64, error) {
	if c.tunnel != nil && c.out.calls[len(c.out.calls)-1].hasRecords {
		return c.tunnel.SendBuffers(bufs, tunnel.Records)
	}
	return c.nc.Writev(bufs)
}

// partitionBytes returns the byte limit for one partition of a Fetch: what the client asked for, but at least
// tunnelPartitionBytes through a tunnel.
func (c *conn) partitionBytes(asked int32) int {
	if c.tunnel != nil && asked > 0 {
		return max(int(asked), tunnelPartitionBytes)
	}
	return int(asked)
}

// pacedBytes returns the most bytes that pacing allows in the connection's next Fetch response.
func (c *conn) pacedBytes(partitions int) int {
	budget := c.pace.Budget(partitions)
	if c.tunnel != nil {
		return min(budget, math.MaxInt/tunnelSlowdown) * tunnelSlowdown
	}
	return budget
}
