package msgcheck

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim/check/terms"
)

// The violations of MQTT, besides Phantom.
const (
	MQTTLost       ViolationKind = "MQTTLost"       // a message did not reach a session, or the log
	MQTTDuplicated ViolationKind = "MQTTDuplicated" // a message was stored or delivered more often than its QoS allows
	MQTTOrder      ViolationKind = "MQTTOrder"      // a message overtook one with the same publisher, topic and QoS
	MQTTUnwanted   ViolationKind = "MQTTUnwanted"   // no subscription explains a delivery or its QoS
	MQTTSession    ViolationKind = "MQTTSession"    // a session ended early, outlived a clean start or had two holders
	MQTTStale      ViolationKind = "MQTTStale"      // a subscriber was left with an old retained value
	MQTTWill       ViolationKind = "MQTTWill"       // a will was published without cause, or not at all
)

// The names in Findings.Work that MQTT counts.
const (
	WorkMQTTDelivered   = "MQTT messages delivered"
	WorkMQTTExactlyOnce = "MQTT messages of QoS 2 sent again and stored once"
	WorkMQTTShared      = "MQTT messages delivered to shared subscriptions"
	WorkMQTTResumed     = "MQTT sessions resumed"
	WorkMQTTRetained    = "MQTT retained values verified"
	WorkMQTTWills       = "MQTT wills published"
	WorkMQTTCancelled   = "MQTT wills cancelled"
)

// mqttChecker is an index of an MQTTHistory.
type mqttChecker struct {
	*MQTTHistory
	v         *Findings
	sessions  []*mqttSession
	sessionOf []*mqttSession // by connection; nil unless it was accepted
	published map[Value]*MQTTPublish
	byTopic   map[string][]*MQTTPublish
	seenAt    map[Value]int64 // when a subscriber or the Kafka consumer first had it, except as a retained message
}

// CheckMQTT checks the sessions, deliveries, retained messages and wills of a history.
func CheckMQTT(h *MQTTHistory) *Findings {
	v := &Findings{}
	if !h.wellFormed() {
		v.add(terms.Malformed, "an MQTT request names no connection, or one that was not accepted")
		return v
	}
	c := newMQTTChecker(h, v)
	for _, s := range c.sessions {
		c.checkDeliveries(s)
		c.checkRepeats(s)
		c.checkRetained(s)
	}
	c.checkSharedRepeats()
	c.checkDrains()
	for _, log := range h.Logs {
		c.checkLog(log)
	}
	c.checkWills()
	return v
}

// Undelivered reports whether a drained connection lacks a message or a retained value.
func (h *MQTTHistory) Undelivered() bool {
	c := newMQTTChecker(h, &Findings{})
	before := len(c.v.Violations)
	c.checkDrains()
	return len(c.v.Violations) > before
}

func newMQTTChecker(h *MQTTHistory, v *Findings) *mqttChecker {
	c := &mqttChecker{
		MQTTHistory: h, v: v, sessionOf: make([]*mqttSession, len(h.Connections)), published: map[Value]*MQTTPublish{},
		byTopic: map[string][]*MQTTPublish{}, seenAt: map[Value]int64{},
	}
	for i := range h.Connections {
		if h.Connections[i].Return != 0 {
			c.addConnection(i)
		}
	}
	for i := range h.Publishes {
		p := &h.Publishes[i]
		c.byTopic[p.Topic] = append(c.byTopic[p.Topic], p)
		if p.Value != 0 {
			c.published[p.Value] = p
		}
	}
	for i := range h.Subscriptions {
		c.addSubscription(&h.Subscriptions[i])
	}
	see := func(value Value, at int64) { c.seenAt[value] = min(cmp.Or(c.seenAt[value], at), at) }
	for i := range h.Deliveries {
		d := &h.Deliveries[i]
		s := c.sessionOf[d.Connection]
		s.deliveries = append(s.deliveries, d)
		if !d.Retained {
			see(d.Value, d.At)
		}
	}
	for _, r := range h.Tail {
		see(r.Value, r.At)
	}
	return c
}

func (c *mqttChecker) report(kind ViolationKind, who, format string, args ...any) {
	c.v.add(kind, "%s: %s", who, fmt.Sprintf(format, args...))
}

// addConnection finds the session of an accepted connection, and checks its Session Present flag.
func (c *mqttChecker) addConnection(i int) {
	conn := &c.Connections[i]
	var previous *mqttSession
	var failedBefore, mayHaveEnded, mayExist bool
	for j, earlier := range c.Connections[:i] {
		if earlier.Client != conn.Client {
			continue
		}
		mayExist = mayExist || earlier.Expiry > 0
		if earlier.Return != 0 {
			previous = c.sessionOf[j]
			continue
		}
		failedBefore = true
		mayHaveEnded = mayHaveEnded || earlier.Clean || earlier.Expiry < conn.Expiry
	}
	if previous != nil {
		last := previous.connections[len(previous.connections)-1]
		mayHaveEnded = mayHaveEnded || conn.Return-last.Call+conn.ClockError >= last.Expiry
	}
	switch {
	case conn.Present && (conn.Clean || !mayExist):
		c.report(MQTTSession, conn.Client, "connection %d found a session that must not exist", i)
	case !conn.Present && !conn.Clean && previous != nil && !mayHaveEnded:
		c.report(MQTTSession, conn.Client, "connection %d found no session, before its expiry", i)
	}
	s := previous
	if previous == nil || !conn.Present || mayHaveEnded && failedBefore {
		s = &mqttSession{client: conn.Client, earlier: either(conn.Present, previous, nil)}
		c.sessions = append(c.sessions, s)
	} else {
		c.v.Work.Add(WorkMQTTResumed, 1)
	}
	s.connections = append(s.connections, conn)
	c.sessionOf[i] = s
}

// addSubscription leaves out a request of a connection that has lost its session, which must have no effect.
func (c *mqttChecker) addSubscription(sub *MQTTSubscription) {
	conn, s := &c.Connections[sub.Connection], c.sessionOf[sub.Connection]
	takenOver := slices.ContainsFunc(c.Connections[sub.Connection:], func(later MQTTConnection) bool {
		return later.Client == conn.Client && later.Call > conn.Return && later.Return != 0 && later.Return < sub.Call
	})
	switch {
	case !takenOver || conn.Expiry == 0:
		s.subscriptions = append(s.subscriptions, sub)
	case sub.Return != 0 && !sub.Remove:
		c.report(MQTTSession, s.client, "connection %d subscribed to %s after another had taken the session",
			sub.Connection, sub.Filter)
	}
}

// origin returns the message that arrived somewhere at a time, or reports that nobody had published it.
func (c *mqttChecker) origin(who string, value Value, topic string, at int64) *MQTTPublish {
	for _, p := range c.byTopic[topic] {
		if p.Value == value && p.Call < at {
			return p
		}
	}
	c.report(terms.Phantom, who, "got %s on %s, where nobody had published it", value, topic)
	return nil
}

func (c *mqttChecker) checkDeliveries(s *mqttSession) {
	arrived, exactlyOnce := map[Value]bool{}, map[Value]bool{}
	for _, d := range s.deliveries {
		p := c.origin(s.client, d.Value, d.Topic, d.At)
		if p == nil {
			continue
		}
		c.checkEntitled(s, d, p)
		switch {
		case d.Value == 0:
			continue
		case d.Retained:
			c.checkStoredOrder(s, d, p, arrived)
			continue
		case s.shares(d.Topic): // see checkSharedRepeats
			c.v.Work.Add(WorkMQTTShared, 1)
			continue
		case d.QoS == 2 && exactlyOnce[d.Value] && c.copiesMax(p) == 1:
			c.report(MQTTDuplicated, s.client, "got %s twice at QoS 2, again on connection %d", d.Value, d.Connection)
		case !arrived[d.Value]:
			c.checkOrder(s.client, p, arrived, func(earlier *MQTTPublish) bool { return s.owes(earlier, false) })
			c.v.Work.Add(WorkMQTTDelivered, 1)
		}
		arrived[d.Value], exactlyOnce[d.Value] = true, exactlyOnce[d.Value] || d.QoS == 2
	}
}

// checkRepeats requires that one connection gets each stored copy of a message once, whatever the QoS.
func (c *mqttChecker) checkRepeats(s *mqttSession) {
	type arrival struct {
		connection int
		value      Value
	}
	times := map[arrival]int{}
	for _, d := range s.deliveries {
		p, key := c.published[d.Value], arrival{d.Connection, d.Value}
		if p == nil || d.Retained {
			continue
		}
		times[key]++
		if times[key] == 1 || times[key] <= c.copiesMax(p) {
			continue
		}
		if s.shares(d.Topic) && interrupted(c.Interruptions, c.Connections[d.Connection].Broker, p.Call, d.At) {
			continue
		}
		c.report(MQTTDuplicated, s.client, "got %s %d times on connection %d", d.Value, times[key], d.Connection)
	}
}

// checkEntitled requires a subscription that had not been removed before the message was published.
func (c *mqttChecker) checkEntitled(s *mqttSession, d *MQTTDelivery, p *MQTTPublish) {
	requests := s.requests(d.Topic)
	for i, sub := range requests {
		removed := slices.ContainsFunc(requests[i:], func(later *MQTTSubscription) bool {
			return later.Remove && later.Filter == sub.Filter && later.Return != 0 && later.Return < p.Call
		})
		if !sub.Remove && !removed && sub.Call < d.At && d.QoS <= min(sub.QoS, p.QoS) && (p.Retain || !d.Retained) {
			return
		}
	}
	c.report(MQTTUnwanted, s.client, "no subscription explains %+v, which was published as %+v", *d, *p)
}

// copiesMax is how often a message may be stored: once in each session at QoS 2, and otherwise each time it was sent.
// A further copy is excused only if it appeared so late that the partition can have forgotten its producer.
func (c *mqttChecker) copiesMax(p *MQTTPublish) int {
	allowed := len(p.Connections)
	if p.QoS == 2 {
		sameSession := func(a, b int) bool { return c.sessionOf[a] == c.sessionOf[b] }
		allowed = len(slices.CompactFunc(slices.Clone(p.Connections), sameSession))
	}
	if c.ProducerExpiration == 0 {
		return allowed
	}
	copies := 0
	for _, r := range c.Tail {
		if r.Value != p.Value {
			continue
		}
		copies++
		if copies > allowed && r.At-p.Call >= c.ProducerExpiration {
			allowed++
		}
	}
	return allowed
}

// ordered reports whether a publisher's earlier message on a topic must be stored before its later one. A client sends
// unacknowledged messages again, in order, for as long as it has its session.
func (c *mqttChecker) ordered(earlier, later *MQTTPublish) bool {
	a, b := earlier.Connections[0], later.Connections[0]
	return earlier.Call < later.Call && earlier.QoS == later.QoS && !earlier.Will && !later.Will &&
		(a == b || earlier.QoS > 0 && c.sessionOf[a] == c.sessionOf[b])
}

// checkOrder is called when a message first arrives somewhere. owed says which messages must arrive there.
func (c *mqttChecker) checkOrder(who string, p *MQTTPublish, arrived map[Value]bool, owed func(*MQTTPublish) bool) {
	for _, other := range c.byTopic[p.Topic] {
		switch {
		case other.Value == 0:
		case c.ordered(p, other) && arrived[other.Value] && (c.copiesMax(p) == 1 || owed(p)):
			c.report(MQTTOrder, who, "got %s on %s after the later %s", p.Value, p.Topic, other.Value)
		case c.ordered(other, p) && !arrived[other.Value] && other.Return != 0 && owed(other):
			c.report(MQTTLost, who, "got %s on %s without the earlier %s", p.Value, p.Topic, other.Value)
		}
	}
}

// checkWillOrder requires that a will without a delay is stored before the messages of its client's next connection.
func (c *mqttChecker) checkWillOrder(who string, will *MQTTPublish, arrived map[Value]bool) {
	own := &c.Connections[will.Connections[0]]
	if !will.Will || will.Delay > 0 || own.Return == 0 {
		return
	}
	for _, p := range c.byTopic[will.Topic] {
		next := &c.Connections[p.Connections[0]]
		if !p.Will && arrived[p.Value] && next.Client == own.Client && next.Call > own.Return {
			c.report(MQTTOrder, who, "got the will %s of %s after %s of its next connection", will.Value, own.Client, p.Value)
		}
	}
}

// checkDrains requires that each drained session has every message that was known to be stored by then.
func (c *mqttChecker) checkDrains() {
	shared := map[Value]bool{}
	for _, s := range c.sessions {
		for _, d := range s.deliveries {
			shared[d.Value] = shared[d.Value] || s.shares(d.Topic)
		}
	}
	for _, s := range c.sessions {
		for _, conn := range s.connections {
			if conn.Drained != 0 {
				c.checkDrained(s, conn.Drained, shared)
			}
		}
	}
}

func (c *mqttChecker) checkDrained(s *mqttSession, at int64, shared map[Value]bool) {
	arrived := map[Value]bool{}
	for _, d := range s.deliveries {
		arrived[d.Value] = true
	}
	for i := range c.Publishes {
		p := &c.Publishes[i]
		if p.Retain && c.certainValue(p.Topic, at, at) == p {
			c.checkValue(s, p, at, at)
		}
		stored := p.ackedBefore(at) || c.seenAt[p.Value] != 0 && c.seenAt[p.Value] < at
		awaitedByGroup := !shared[p.Value] && p.Call > c.LeasesOverrun
		if stored && !arrived[p.Value] && (s.owes(p, false) || awaitedByGroup && s.owes(p, true)) {
			c.report(MQTTLost, s.client, "never got %+v", *p)
		}
	}
}

// checkLog requires each acknowledged message in the log, in order and no more often than its QoS allows.
func (c *mqttChecker) checkLog(log []MQTTRecord) {
	const who = "the Kafka consumer"
	arrived, copies := map[Value]bool{}, map[Value]int{}
	for _, r := range log {
		p := c.origin(who, r.Value, r.Topic, r.At)
		if p != nil && !arrived[r.Value] {
			c.checkOrder(who, p, arrived, func(*MQTTPublish) bool { return true })
			c.checkWillOrder(who, p, arrived)
		}
		arrived[r.Value] = true
		copies[r.Value]++
	}
	for i := range c.Publishes {
		p := &c.Publishes[i]
		switch n := copies[p.Value]; {
		case p.Value == 0:
		case n > c.copiesMax(p):
			c.report(MQTTDuplicated, who, "got %d copies of %+v", n, *p)
		case n == 0 && p.Return != 0:
			c.report(MQTTLost, who, "never got %+v", *p)
		case n == 0 && c.willIsDue(p):
			c.report(MQTTWill, who, "never got %+v", *p)
		case n == 1 && p.QoS == 2 && len(p.Connections) > 1:
			c.v.Work.Add(WorkMQTTExactlyOnce, 1)
		}
	}
}
