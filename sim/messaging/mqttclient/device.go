package mqttclient

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
)

const (
	keepAliveSeconds = 4
	// Patience is how long a device waits for CONNACK, for PINGRESP and for room to write.
	Patience = 3 * time.Second
	// unfinishedMax bounds the messages that a device has under way.
	unfinishedMax = 16
)

// Observer is the run that devices take part in.
type Observer interface {
	History() *msgcheck.MQTTHistory
	// Stamp returns the time of an event in the history.
	Stamp() int64
	// ClockError is msgcheck.MQTTConnection.ClockError for the period from a stamp until now.
	ClockError(since int64) int64
	// Identify returns the value in a payload.
	Identify(payload []byte) (check.Value, bool)
	// Acknowledged is called with each PUBACK and PUBREC.
	Acknowledged(*Message)
	// Misbehaved is called when a broker breaks the protocol.
	Misbehaved(format string, args ...any)
}

// Profile is what a device is configured with.
type Profile struct {
	ID             string
	Version        mqttconn.Version
	User, Password string
	// Expiry is in seconds; with 0 the session ends with the connection. For V311 it is what the broker documents.
	Expiry  uint32
	Window  uint16   // the Receive Maximum of V5; 0 is the default
	Filters []Filter // that it subscribes to in every session
}

// Filter is a topic filter with its QoS.
type Filter struct {
	Pattern string
	QoS     byte
}

// Message is what a device publishes. Value is 0 if the payload is empty.
type Message struct {
	Topic   string
	QoS     byte
	Retain  bool
	Value   check.Value
	Payload []byte
	mqttconn.Properties
}

// Will is a message that is not retained, with the delay of V5 in seconds.
type Will struct {
	Message
	Delay uint32
}

// Device is a client with its session state and at most one connection.
type Device struct {
	Profile
	// HoldsAcks delays the acknowledgements of deliveries. Those that a connection has not sent are lost with it.
	HoldsAcks bool
	// OnMessage gets each message that reaches the application, which lasts until it returns. It may be nil.
	OnMessage func(*Message)

	observer   Observer
	link       *link // nil while it is not connected
	lastCall   int64 // of the last connection that was accepted
	unfinished []*outbound
	receiver   mqttconn.Receiver
	subscribed []string // patterns that the broker has confirmed
}

// outbound is a message of QoS 1 or 2, until PUBACK or PUBCOMP.
type outbound struct {
	Message
	id       uint16
	index    int  // in the history
	released bool // PUBREC has arrived
}

// New returns a device without a session.
func New(p Profile, o Observer) *Device { return &Device{Profile: p, observer: o} }

// Connected reports whether the device has a connection that it believes to work.
func (d *Device) Connected() bool { return d.link != nil && !d.link.closed }

// Connection returns the index in the history of the connection of a device that is connected.
func (d *Device) Connection() int { return d.link.index }

// Idle reports whether the broker has responded to all that the device has sent.
func (d *Device) Idle() bool {
	return len(d.unfinished) == 0 && d.Connected() && len(d.link.requests) == 0
}

// Connect makes one attempt to connect, and reports whether it succeeded. will may be nil. A connection that is still
// open is taken over, and then tries to change the session all the same.
func (d *Device) Connect(h host.Host, sc *host.Scope, addr string, clean bool, will *Will) bool {
	old := d.link
	if old != nil {
		defer old.close()
	}
	d.link = d.dial(h, sc, addr, clean || d.Expiry == 0, will)
	if d.link == nil {
		return false
	}
	d.link.poll(Patience, func() bool { return d.link.accepted })
	if !d.link.accepted {
		d.Drop()
		return false
	}
	if old != nil && !old.closed && d.Expiry > 0 {
		old.replaced = true
		old.subscribe(Filter{Pattern: "#"}, false)
		old.poll(Patience/10, func() bool { return len(old.requests) == 0 })
	}
	return d.Connected()
}

func (d *Device) dial(h host.Host, sc *host.Scope, addr string, clean bool, will *Will) *link {
	conn, err := clientconn.Dial(h, sc, addr, time.Second, func() host.Time { return h.Now().Add(Patience) })
	if err != nil {
		return nil
	}
	history := d.observer.History()
	l := &link{
		device: d, h: h, conn: mqttconn.Conn{Conn: conn, Version: d.Version}, index: len(history.Connections),
		requests: map[uint16]int{},
	}
	history.Connections = append(history.Connections, msgcheck.MQTTConnection{
		Client: d.ID, Broker: addr, Clean: clean, Expiry: seconds(d.Expiry), Call: d.observer.Stamp(),
	})
	if will != nil {
		p := &history.Publishes[l.record(&will.Message)]
		p.Will, p.Delay = true, seconds(will.Delay)
	}
	l.write(d.encodeConnect(clean, will))
	return l
}

func (d *Device) encodeConnect(clean bool, will *Will) []byte {
	connect := mqttconn.Connect{
		ClientID: d.ID, Clean: clean, KeepAlive: keepAliveSeconds, User: d.User, Password: d.Password,
		SessionExpiry: d.Expiry, ReceiveMaximum: d.Window,
	}
	if will != nil {
		connect.Will = &mqttconn.Will{Topic: will.Topic, Payload: will.Payload, QoS: will.QoS, Delay: will.Delay}
	}
	return connect.Encode(d.Version)
}

func seconds(n uint32) int64 { return int64(n) * int64(time.Second) }

// resume continues or discards the session state, as CONNACK says.
func (d *Device) resume(l *link, present bool) {
	conn := &d.observer.History().Connections[l.index]
	conn.Return, conn.Present, conn.ClockError = d.observer.Stamp(), present, d.observer.ClockError(d.lastCall)
	d.lastCall = conn.Call
	if !present {
		d.unfinished = nil
		d.subscribed = nil
		d.receiver = mqttconn.Receiver{}
	}
	for _, m := range d.unfinished {
		if m.released {
			l.write(mqttconn.Ack(mqttconn.TypePubrel, m.id))
			continue
		}
		p := &d.observer.History().Publishes[m.index]
		p.Connections = append(p.Connections, l.index)
		l.write(d.encodePublish(m, true))
	}
	for _, f := range d.Filters {
		if !slices.Contains(d.subscribed, f.Pattern) {
			l.subscribe(f, false)
		}
	}
}

// Publish sends a message, unless the device is not connected or has too many under way. It takes the lowest free
// packet identifier, so that a broker which remembers one for too long loses a message.
func (d *Device) Publish(m Message) {
	if !d.Connected() || len(d.unfinished) == unfinishedMax {
		return
	}
	out := &outbound{Message: m, id: 1, index: d.link.record(&m)}
	for d.find(out.id) >= 0 {
		out.id++
	}
	if m.QoS > 0 {
		d.unfinished = append(d.unfinished, out)
	}
	d.link.write(d.encodePublish(out, false))
}

func (d *Device) encodePublish(m *outbound, duplicate bool) []byte {
	return mqttconn.Publish{
		ID: m.id, Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Duplicate: duplicate,
		Properties: m.Properties,
	}.Encode(d.Version)
}

func (d *Device) find(id uint16) int {
	return slices.IndexFunc(d.unfinished, func(m *outbound) bool { return m.id == id })
}

// Subscribe sends a SUBSCRIBE, or with remove an UNSUBSCRIBE, if the device is connected.
func (d *Device) Subscribe(f Filter, remove bool) {
	if d.Connected() {
		d.link.subscribe(f, remove)
	}
}

// Poll serves the connection until it ends, wait has passed or done reports true. done may be nil.
func (d *Device) Poll(wait time.Duration, done func() bool) {
	if d.Connected() {
		d.link.keepAlive()
		d.link.poll(wait, done)
	}
}

// Listen is Poll without a ping, which could wake a broker that has forgotten the device.
func (d *Device) Listen(wait time.Duration, done func() bool) {
	if d.Connected() {
		d.link.poll(wait, done)
	}
}

// Drop closes the connection without a DISCONNECT.
func (d *Device) Drop() {
	if d.link != nil {
		d.link.close()
	}
}

// Disconnect sends a DISCONNECT, and reports whether the broker then closed the connection. Only V5 can keep its will.
func (d *Device) Disconnect(keepWill bool) (closed bool) {
	if !d.Connected() {
		return false
	}
	l := d.link
	defer l.close()
	if keepWill && d.Version == mqttconn.V5 {
		l.write(mqttconn.DisconnectWithWill())
	} else {
		d.observer.History().Connections[l.index].Disconnected = true
		l.write(mqttconn.Disconnect())
	}
	l.silent = true
	l.poll(Patience/3, nil)
	return l.closed
}
