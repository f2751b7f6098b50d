package model

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The operations that only MQTT has.
const (
	Connect     Kind = "connect" // takes the session over if the client is connected
	Subscribe   Kind = "subscribe"
	Unsubscribe Kind = "unsubscribe"
)

// The expiry intervals of sessions and messages, in seconds.
const (
	shortExpiry = 2
	longExpiry  = 30 * 24 * 60 * 60
	// expirySlack allows for servers that count whole seconds, and look for what has expired once a second.
	expirySlack = 2 * time.Second
)

const (
	// A broker begins to store a session's progress within a second of an acknowledgement, and within a minute of a
	// delivery that has none. Its timer may add a second.
	savesAcknowledged = 2 * time.Second
	savesIdle         = 62 * time.Second
	// saveTime is how long one write of a session may take, also the one that the next has to wait for.
	saveTime = 5 * time.Second
)

var (
	mqttTopics  = []string{"a", "a/b", "a/b", "a/c", "a/b/c", "b", "a/", "/b"}
	mqttFilters = []string{"#", "a/#", "+", "a/+", "+/b", "a/b", "+/+/c", "a/b/#", "b"}
	mqttKinds   = slices.Concat(
		slices.Repeat([]Kind{Publish}, 9), slices.Repeat([]Kind{Subscribe}, 4),
		[]Kind{Unsubscribe, Disconnect, Disconnect, Connect, Wait})
)

// MQTTOp is one operation of one client.
type MQTTOp struct {
	Kind   Kind
	Client int

	ClientID  string
	V5, Clean bool
	Expiry    int // of a session or a message, in seconds

	Topic  string // or filter
	QoS    int
	ID     int // of a message; 0 stands for an empty one
	Retain bool
}

// MQTTDelivery is a message as a subscriber gets it.
type MQTTDelivery struct {
	Client, ID, QoS int
	Topic           string
	Retain          bool
	Broker          string // the address of the connection
}

// MQTT is the model of the MQTT sessions and retained messages of a namespace. The driver calls Begin, and End or
// Abandon after the operation. It then reports each delivery and each lost connection. Clients acknowledge at once.
type MQTT struct {
	Rules
	sessions    [Clients]*session
	identifiers int
	messages    []*mqttMessage
	began       time.Duration // the current operation
	// safety judges an exact program as if it ran under faults, and so finds what no slow server explains.
	safety *MQTT
}

type session struct {
	connect       MQTTOp
	online        bool
	stored        bool // the server has confirmed a subscription
	mayExist      bool
	connections   int
	leftAt        [2]time.Duration // the earliest and the latest time of its last Disconnect
	subscriptions []MQTTOp
	inbox         []*expected
}

type mqttMessage struct {
	MQTTOp
	publisher   *session
	confirmed   bool
	confirmedAt time.Duration
	replaced    bool // as the retained message of its topic
}

// expected is a message that a session may get.
type expected struct {
	*mqttMessage
	retained   bool
	levels     []int // the QoS that it may have
	copies     int   // that may still come
	owed, seen bool
	last       receipt
}

// receipt is a delivery, with what its client knows of the fate of the acknowledgement.
type receipt struct {
	MQTTDelivery
	connection int
	at         time.Duration
	// savedBy is when the broker must have begun to store the progress. It is 0 until the broker has responded to a
	// later packet, and so has read the acknowledgement.
	savedBy time.Duration
	// certain means that the connection has lasted until savedBy, or has ended with a DISCONNECT.
	certain bool
}

// NewMQTT returns the model of a namespace without sessions.
func NewMQTT(rules Rules) *MQTT {
	m := &MQTT{Rules: rules}
	if !rules.Faults {
		rules.Faults = true
		m.safety = NewMQTT(rules)
	}
	return m
}

// Draw returns the next operation.
func (m *MQTT) Draw(rng *rand.Rand) MQTTOp {
	op := MQTTOp{Kind: pick(rng, mqttKinds...), Client: rng.IntN(Clients), QoS: rng.IntN(3)}
	s := m.sessions[op.Client]
	switch {
	case s == nil:
		op = MQTTOp{Kind: Connect, Client: op.Client, V5: !oneIn(rng, 3), Expiry: pick(rng, 0, longExpiry, longExpiry)}
		op.ClientID = fmt.Sprint(m.Prefix, "c", m.identifiers)
		op.Clean = op.Expiry == 0
		if op.V5 && !op.Clean && !m.Faults && oneIn(rng, 2) {
			op.Expiry = shortExpiry
		}
	case !s.online && oneIn(rng, 2): // so that its messages pile up
		return m.Draw(rng)
	case !s.online || op.Kind == Connect:
		op = s.connect
		op.Clean = op.Expiry == 0 || op.V5 && oneIn(rng, 5)
	case op.Kind == Publish:
		op.Topic = m.Prefix + "/" + pick(rng, mqttTopics...)
		op.Retain = oneIn(rng, 3)
		if !op.Retain || !oneIn(rng, 4) {
			op.ID = len(m.messages) + 1
		}
		if s.connect.V5 && !op.Retain && oneIn(rng, 5) {
			op.Expiry = shortExpiry
		}
	case op.Kind == Unsubscribe && len(s.subscriptions) > 0:
		op.Topic = pick(rng, s.subscriptions...).Topic
	case op.Kind == Subscribe || op.Kind == Unsubscribe:
		op.Topic = m.Prefix + "/" + pick(rng, mqttFilters...)
	}
	return op
}

// Drain yields operations that resume every persistent session.
func (m *MQTT) Drain(yield func(MQTTOp) bool) {
	for _, s := range m.sessions {
		if s == nil || s.online || s.connect.Expiry == 0 {
			continue
		}
		op := s.connect
		op.Clean = false
		if !yield(op) {
			return
		}
	}
}

func (op *MQTTOp) selects(topic string) bool {
	return matchWords(strings.Split(op.Topic, "/"), strings.Split(topic, "/"), "+")
}

// Begin notes all that an operation may do.
func (m *MQTT) Begin(op MQTTOp) {
	if m.safety != nil {
		m.safety.Begin(op)
	}
	m.began = m.Now()
	s := m.sessions[op.Client]
	switch op.Kind {
	case Connect:
		if s == nil {
			m.identifiers++
			m.sessions[op.Client] = &session{connect: op}
		}
	case Publish:
		message := &mqttMessage{MQTTOp: op, publisher: s}
		m.messages = append(m.messages, message)
		for _, subscriber := range m.sessions {
			if subscriber != nil {
				m.offer(subscriber, message, subscriber.subscriptions, false)
			}
		}
	case Subscribe, Unsubscribe:
		s.subscriptions = filter(s.subscriptions, func(old MQTTOp) bool { return old.Topic != op.Topic })
		for _, e := range s.inbox { // a server may drop what an earlier subscription has left
			e.owed = e.owed && !op.selects(e.Topic)
		}
		if op.Kind == Subscribe {
			m.subscribe(s, op)
		}
	}
}

func (m *MQTT) subscribe(s *session, op MQTTOp) {
	s.subscriptions = append(s.subscriptions, op)
	for _, message := range m.messages {
		if !message.confirmed { // it may still be on its way
			m.offer(s, message, []MQTTOp{op}, false)
		}
		if message.Retain && !message.replaced {
			m.offer(s, message, []MQTTOp{op}, true)
		}
	}
}

// offer lets a session get a message, if one of some subscriptions selects it.
func (m *MQTT) offer(s *session, message *mqttMessage, subscriptions []MQTTOp, retained bool) {
	e := &expected{mqttMessage: message, retained: retained}
	for _, subscription := range subscriptions {
		if subscription.selects(message.Topic) {
			e.levels = append(e.levels, min(subscription.QoS, message.QoS))
		}
	}
	if len(e.levels) == 0 || message.ID == 0 {
		return
	}
	highest := slices.Max(e.levels)
	if m.OneCopy {
		e.levels = []int{highest}
	}
	e.copies = len(e.levels)
	live := s.online && !m.Faults
	e.owed = live || highest > 0 && !retained && s.connect.Expiry > 0 && message.Expiry == 0
	s.inbox = append(s.inbox, e)
	if m.Faults && message.Retain && !retained { // a subscription may not have read its retained messages yet
		m.offer(s, message, subscriptions, true)
	}
}

// End judges the response to an operation. present is the flag of a CONNACK.
func (m *MQTT) End(op MQTTOp, present bool) error {
	if m.safety != nil {
		return cmp.Or(m.safety.End(op, present), Inexact(m.end(op, present)))
	}
	return m.end(op, present)
}

func (m *MQTT) end(op MQTTOp, present bool) error {
	s := m.sessions[op.Client]
	if op.Kind == Connect {
		return m.connected(s, op, present)
	}
	m.confirmReceipts(s, op.Kind == Disconnect)
	switch op.Kind {
	case Subscribe:
		s.stored = true
	case Disconnect:
		m.Lost(op.Client)
		s.leftAt = [2]time.Duration{m.began, m.Now()}
	case Publish:
		message := m.messages[len(m.messages)-1]
		if m.Faults && op.QoS == 0 {
			return nil
		}
		for _, old := range m.messages {
			old.replaced = old.replaced || op.Retain && old.confirmed && old.Topic == op.Topic
		}
		message.confirmed = true
		message.confirmedAt = m.Now()
	}
	return nil
}

// confirmReceipts follows a response, which shows that the broker has read all that the connection had sent before.
func (m *MQTT) confirmReceipts(s *session, disconnected bool) {
	for _, e := range s.inbox {
		r := &e.last
		if r.connection != s.connections {
			continue
		}
		interval := savesAcknowledged
		if r.QoS == 0 {
			interval = savesIdle
		}
		r.savedBy = cmp.Or(r.savedBy, m.Now()+interval)
		if disconnected {
			r.savedBy = min(r.savedBy, m.Now())
		}
		r.certain = disconnected || r.savedBy <= m.began
	}
}

// mayRepeat reports whether a session can have been resumed without the progress of a delivery.
func (m *MQTT) mayRepeat(s *session, r receipt) bool {
	if !m.Faults || r.connection == s.connections {
		return false
	}
	return !r.certain || m.Interrupted(Handling{
		ClientID: s.connect.ClientID, Broker: r.Broker, From: r.at - saveTime, Until: r.savedBy + saveTime,
	})
}

func (m *MQTT) connected(s *session, op MQTTOp, present bool) error {
	must, may := s.stored && !op.Clean, s.mayExist && !op.Clean
	expiry := seconds(op.Expiry)
	if op.Expiry == shortExpiry && !s.online {
		must = must && m.Now()+expirySlack/2 < s.leftAt[0]+expiry
		may = may && (m.Faults || m.began < s.leftAt[1]+expiry+expirySlack)
	}
	if present && !may || !present && must && m.Skew() < expiry/2 {
		return fmt.Errorf("%s connected, and the session was present=%t", op.ClientID, present)
	}
	if !present {
		s.stored = false
		s.subscriptions = nil
		s.inbox = nil
	}
	for _, e := range s.inbox {
		if e.Expiry > 0 && !m.Faults && m.began > e.confirmedAt+seconds(e.Expiry)+expirySlack {
			e.copies = 0
		}
	}
	s.online = true
	s.mayExist = true
	s.connections++
	return nil
}

// Abandon notes that an operation has no response, and so may take effect at any time. If that leaves the state of a
// session unknown, its client goes on under another identifier.
func (m *MQTT) Abandon(op MQTTOp) {
	m.Lost(op.Client)
	m.sessions[op.Client].mayExist = true
	if op.Clean || op.Kind == Subscribe || op.Kind == Unsubscribe {
		m.sessions[op.Client] = nil
	}
}

// Lost notes the end of a client's connection.
func (m *MQTT) Lost(client int) {
	if s := m.sessions[client]; s != nil {
		s.online = false
	}
}

// Delivered judges a delivery, which the client has acknowledged.
func (m *MQTT) Delivered(d MQTTDelivery) error {
	if m.safety != nil {
		return cmp.Or(m.safety.Delivered(d), Inexact(m.delivered(d)))
	}
	return m.delivered(d)
}

func (m *MQTT) delivered(d MQTTDelivery) error {
	s := m.sessions[d.Client]
	if s == nil {
		return nil
	}
	offers := filter(s.inbox, func(e *expected) bool {
		// Under faults, a backlog may be delivered after its subscription has changed.
		level := slices.Contains(e.levels, d.QoS) || m.Faults && d.QoS <= e.QoS
		return e.ID == d.ID && e.Topic == d.Topic && e.retained == d.Retain && level
	})
	got := receipt{MQTTDelivery: d, connection: s.connections, at: m.Now()}
	e := find(offers, func(e *expected) bool { return e.copies > 0 })
	if e == nil {
		repeated := find(offers, func(e *expected) bool { return m.mayRepeat(s, e.last) })
		// At QoS 0 a session keeps only what was published as retained, and at QoS 2 it knows what it has delivered.
		if repeated == nil || d.QoS == 0 && !repeated.Retain || d.QoS == 2 && !d.Retain {
			return fmt.Errorf("%s may not get %s, or not again", s.connect.ClientID, Describe(d))
		}
		repeated.last = got
		return nil
	}
	passed := find(s.inbox, func(other *expected) bool {
		sameStream := other.publisher == e.publisher && other.QoS == e.QoS && slices.Equal(other.levels, e.levels)
		return sameStream && other.ID < e.ID && other.isDue() && !other.retained && !e.retained
	})
	if passed != nil {
		return fmt.Errorf("%s got message %d before message %d", s.connect.ClientID, e.ID, passed.ID)
	}
	e.copies--
	e.seen = true
	e.last = got
	return nil
}

func (e *expected) isDue() bool { return e.owed && e.confirmed && !e.seen }

// Owed returns an error that names a message which a session must still get, if there is one.
func (m *MQTT) Owed() error { return m.owed(func(*session) bool { return true }) }

// OwedOnline is Owed for the clients that are connected.
func (m *MQTT) OwedOnline() error { return m.owed(func(s *session) bool { return s.online }) }

func (m *MQTT) owed(counts func(*session) bool) error {
	for _, s := range m.sessions {
		if s == nil || !counts(s) {
			continue
		}
		if e := find(s.inbox, (*expected).isDue); e != nil {
			return fmt.Errorf("%s has not got message %d on %s, retained=%t", s.connect.ClientID, e.ID, e.Topic, e.retained)
		}
	}
	return nil
}
