package mqtt

import "github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"

// movableExpiry is the shortest session expiry, in seconds, that leaves a client enough time to connect again.
const movableExpiry = 60

// endsHarmlessly is the answer to frontend.Conn.MoveWhenSettled. A will, and a message of QoS 0 in either direction,
// pin the connection instead: nothing would tell of such a message that is lost on its way. c.mu is held.
func (c *conn) endsHarmlessly() bool {
	unfinished := len(c.in.received) + len(c.out.flights) + len(c.out.queue) + len(c.out.responses) +
		len(c.feed.retained.scans)
	if !c.serving || !c.isSettled() || unfinished > 0 {
		return false
	}
	for _, sub := range c.feed.subscriptions {
		// The subscription would end with the session, or miss what is published until the client is back.
		if c.expiry < movableExpiry || mqttproto.Options(sub.Options).QoS() == 0 {
			return false
		}
	}
	return true
}
