package mqttclient

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
)

// link is one connection of a device.
type link struct {
	device *Device
	h      host.Host
	conn   mqttconn.Conn
	index  int // in the history

	accepted, closed bool
	silent           bool // it has sent DISCONNECT
	replaced         bool // another has the session state now

	acks      []byte         // of deliveries, not sent yet
	requests  map[uint16]int // SUBSCRIBE and UNSUBSCRIBE without a response: their indexes in the history
	requested uint16
	wroteAt   host.Time
	pingedAt  host.Time // 0 unless PINGRESP is due
}

func (l *link) close() {
	if !l.closed {
		l.closed = true
		l.conn.HangUp()
	}
}

// write ignores a failure: the packets that arrived before it can still be read.
func (l *link) write(packet []byte) {
	if l.closed || l.silent {
		return
	}
	l.wroteAt = l.h.Now()
	err := l.conn.Send(packet)
	if errors.Is(err, host.ErrTimeout) { // a part of the packet may have been sent
		l.close()
	}
}

// record adds a message to the history, and returns its index.
func (l *link) record(m *Message) int {
	o := l.device.observer
	history := o.History()
	history.Publishes = append(history.Publishes, msgcheck.MQTTPublish{
		Value: m.Value, Topic: m.Topic, QoS: m.QoS, Retain: m.Retain, Connections: []int{l.index}, Call: o.Stamp(),
	})
	return len(history.Publishes) - 1
}

func (l *link) subscribe(f Filter, remove bool) {
	o := l.device.observer
	history := o.History()
	l.requested++
	id := unfinishedMax + l.requested // above those of messages
	l.requests[id] = len(history.Subscriptions)
	history.Subscriptions = append(history.Subscriptions, msgcheck.MQTTSubscription{
		Connection: l.index, Filter: f.Pattern, QoS: f.QoS, Remove: remove, Call: o.Stamp(),
	})
	if remove {
		l.write(mqttconn.Unsubscribe{ID: id, Filter: f.Pattern}.Encode(l.device.Version))
		return
	}
	l.write(mqttconn.Subscribe{ID: id, Filter: f.Pattern, QoS: f.QoS}.Encode(l.device.Version))
}

// keepAlive pings while the connection is quiet or a response is due, and closes it if the broker stays silent.
func (l *link) keepAlive() {
	now := l.h.Now()
	switch {
	case l.pingedAt != 0 && now.Sub(l.pingedAt) > Patience:
		l.poll(time.Millisecond, nil) // the device may not have been reading
		if l.pingedAt == 0 {
			return
		}
		l.close()
	case l.pingedAt == 0 && (now.Sub(l.wroteAt) > time.Second || len(l.device.unfinished) > unfinishedMax/2):
		l.pingedAt = now
		l.write(mqttconn.Pingreq())
	}
}

func (l *link) poll(wait time.Duration, done func() bool) {
	for until := l.h.Now().Add(wait); !l.closed; {
		if len(l.acks) > 0 && !l.device.HoldsAcks {
			l.write(l.acks)
			l.acks = nil
		}
		if l.closed || done != nil && done() {
			return
		}
		if l.serveArrived(until) != nil {
			return
		}
	}
}

// serveArrived serves the next packet and those that have arrived with it, so that their acknowledgements share a
// write.
func (l *link) serveArrived(until host.Time) error {
	for {
		p, err := l.conn.Next(until)
		switch {
		case err == nil:
			l.serve(&p)
		case errors.Is(err, clientconn.ErrSilent):
		case errors.Is(err, clientconn.ErrUnserved):
			l.close()
		default:
			l.misbehaved(err.Error(), &p)
		}
		if err != nil || l.closed || len(l.conn.Unread()) == 0 {
			return err
		}
	}
}

func (l *link) misbehaved(what string, p *mqttconn.Packet) {
	l.device.observer.Misbehaved("MQTT client %s, connection %d: %s: %+v", l.device.ID, l.index, what, *p)
	l.close()
}

func (l *link) serve(p *mqttconn.Packet) {
	switch {
	case l.accepted == (p.Type == mqttconn.TypeConnack):
		l.misbehaved("the first packet, and no other, must be CONNACK", p)
	case p.Type == mqttconn.TypeConnack:
		l.connected(p)
	case p.Type == mqttconn.TypeSuback, p.Type == mqttconn.TypeUnsuback:
		l.subscribed(p)
	case p.Type == mqttconn.TypeDisconnect:
		l.close()
	case l.replaced:
	case p.Type == mqttconn.TypePingresp:
		l.pingedAt = 0
	case p.Type == mqttconn.TypePublish, p.Type == mqttconn.TypePubrel:
		ack, isNew := l.device.receiver.Accept(p)
		l.acks = append(l.acks, ack...)
		if isNew {
			l.deliver(p)
		}
	default:
		l.acknowledged(p)
	}
}

func (l *link) connected(p *mqttconn.Packet) {
	d := l.device
	if p.Code != 0 { // the broker may be unavailable, and its user and its ACLs may not exist yet
		l.close()
		return
	}
	l.accepted = true
	d.resume(l, p.SessionPresent)
}

func (l *link) subscribed(p *mqttconn.Packet) {
	d := l.device
	index, known := l.requests[p.ID]
	if !known {
		l.misbehaved("a response without a request", p)
		return
	}
	delete(l.requests, p.ID)
	sub := &d.observer.History().Subscriptions[index]
	switch {
	case p.Code >= mqttconn.CodeFailure: // ACLs may deny it, or the broker be unavailable
	case sub.Remove:
		sub.Return = d.observer.Stamp()
	default:
		sub.Return, sub.QoS = d.observer.Stamp(), min(sub.QoS, p.Code)
		d.subscribed = append(d.subscribed, sub.Filter)
	}
}

// deliver hands a message to the application.
func (l *link) deliver(p *mqttconn.Packet) {
	d := l.device
	value, known := d.observer.Identify(p.Payload)
	if !known && len(p.Payload) > 0 {
		l.misbehaved("a payload that nobody sent", p)
		return
	}
	properties, err := mqttconn.DecodeProperties(p.EncodedProperties)
	if err != nil {
		l.misbehaved(err.Error(), p)
		return
	}
	if d.OnMessage != nil {
		d.OnMessage(&Message{Topic: p.Topic, QoS: p.QoS, Value: value, Payload: p.Payload, Properties: properties})
	}
	history := d.observer.History()
	history.Deliveries = append(history.Deliveries, msgcheck.MQTTDelivery{
		Connection: l.index, Value: value, Topic: p.Topic, QoS: p.QoS, Retained: p.Retain, At: d.observer.Stamp(),
	})
}

// acknowledged serves PUBACK, PUBREC and PUBCOMP.
func (l *link) acknowledged(p *mqttconn.Packet) {
	d := l.device
	i := d.find(p.ID)
	if i < 0 || p.Type != d.unfinished[i].awaited() {
		l.misbehaved("an acknowledgement that fits no message", p)
		return
	}
	m := d.unfinished[i]
	if p.Type != mqttconn.TypePubcomp {
		if p.Code >= mqttconn.CodeFailure {
			l.misbehaved("a valid message was refused", p)
			return
		}
		d.observer.History().Publishes[m.index].Return = d.observer.Stamp()
		d.observer.Acknowledged(&m.Message)
	}
	if p.Type == mqttconn.TypePubrec {
		m.released = true
		l.write(mqttconn.Ack(mqttconn.TypePubrel, m.id))
		return
	}
	d.unfinished = slices.Delete(d.unfinished, i, i+1)
}

func (m *outbound) awaited() mqttconn.Type {
	switch {
	case m.QoS == 1:
		return mqttconn.TypePuback
	case m.released:
		return mqttconn.TypePubcomp
	}
	return mqttconn.TypePubrec
}
