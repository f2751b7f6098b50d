package interop

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// MQTTPort is the port of the listener that requires no login.
const MQTTPort = "1883"

const (
	// Seconds that no clock fault makes pass.
	sessionExpiry = 30 * 24 * 60 * 60
	messageExpiry = 100 * sessionExpiry

	mqttContentType   = "mqtt.content-type"
	mqttResponseTopic = "mqtt.response-topic"
	mqttCorrelation   = "mqtt.correlation"
	mqttUTF8          = "mqtt.utf8"
	mqttExpires       = "mqtt.expires"
)

// device returns the client's device with a profile, or nil if it cannot connect. by gets its deliveries.
func (c *Client) device(p mqttclient.Profile, by audience) *mqttclient.Device {
	s, port := c.as, MQTTPort
	p.Version = mqttconn.V5
	if s.login != nil {
		p.User, p.Password, port = s.login.User, s.login.Password, queueclient.LoginPort(port)
	}
	i := slices.IndexFunc(s.devices, func(d *mqttclient.Device) bool { return d.ID == p.ID })
	if i < 0 {
		i, s.devices = len(s.devices), append(s.devices, mqttclient.New(p, mqttObserver{c}))
	}
	d, brokers := s.devices[i], c.w.Brokers()
	d.OnMessage = func(m *mqttclient.Message) { c.received(by, mqtt, contentOfPublish(m)) }
	d.Poll(time.Millisecond, nil) // the broker may have closed its connection
	if d.Connected() {
		return d
	}
	if !d.Connect(c.Host, c.Scope, brokers[s.mqttBroker%len(brokers)]+":"+port, false, nil) {
		s.mqttBroker++
		return nil
	}
	c.expect("an MQTT connection", queueclient.Reply{Outcome: check.OK})
	return d
}

// subscriber returns the device of an audience. All clients use the same session, and take it from one another.
func (c *Client) subscriber(by audience) *mqttclient.Device {
	p := mqttclient.Profile{ID: "listener", Expiry: sessionExpiry, Filters: []mqttclient.Filter{{Pattern: "#", QoS: 1}}}
	if by == mqttShare {
		p.ID, p.Filters[0].Pattern = "worker", "$share/crew/#"
	}
	return c.device(p, by)
}

// subscribeMQTT creates the sessions, before any message is written.
func (c *Client) subscribeMQTT() bool {
	if !c.settings.HasMQTT() {
		return true
	}
	for _, by := range []audience{mqttSession, mqttShare} {
		d := c.subscriber(by)
		if d == nil {
			return false
		}
		d.Poll(mqttclient.Patience, d.Idle)
		d.Drop()
		if !slices.ContainsFunc(c.as.mqttHistory.Subscriptions, func(s msgcheck.MQTTSubscription) bool {
			return s.Filter == d.Filters[0].Pattern && s.Return != 0
		}) {
			return false
		}
	}
	return true
}

func (c *Client) writeMQTT(messages []*message) {
	d := c.device(mqttclient.Profile{ID: fmt.Sprint("writer-", c.id)}, "a publisher")
	if d == nil {
		return
	}
	for _, m := range messages {
		c.drawProperties(m, mqttContentType, mqttResponseTopic, mqttCorrelation)
		p := mqttconn.Properties{
			ContentType: m.properties[mqttContentType], ResponseTopic: m.properties[mqttResponseTopic],
			Correlation: m.properties[mqttCorrelation], UTF8: utf8.ValidString(m.body) && c.oneIn(2),
			Expiry: pick[uint32](c.Rand, 0, messageExpiry), Alias: pick[uint16](c.Rand, 0, 1),
		}
		setFlags(&m.content, &p)
		for _, name := range m.headerNames() {
			p.User = append(p.User, mqttconn.UserProperty{Name: name, Value: m.headers[name]})
		}
		c.note(check.Unknown, m)
		d.Publish(mqttclient.Message{
			Topic: m.key, QoS: pick[byte](c.Rand, 1, 2), Value: m.value, Payload: []byte(m.body), Properties: p,
		})
	}
	d.Poll(c.Patience, d.Idle)
	if !d.Idle() {
		d.Drop()
	}
}

func setFlags(m *content, p *mqttconn.Properties) {
	if p.UTF8 {
		m.set(mqttUTF8, "true")
	}
	if p.Expiry > messageExpiry/2 && p.Expiry <= messageExpiry {
		m.set(mqttExpires, "true")
	}
}

// readMQTT listens for a moment, and may leave. A device that stays reads nothing until it is polled again.
func (c *Client) readMQTT(by audience) {
	d := c.subscriber(by)
	if d == nil {
		return
	}
	if c.awaited != nil {
		d.Listen(writeAfter+promptly, c.awaited)
		return
	}
	d.Poll(pick(c.Rand, 100*time.Millisecond, 600*time.Millisecond), nil)
	if c.healed {
		d.Poll(time.Second, nil)
	} else if c.oneIn(2) {
		d.Drop()
	}
}

// mqttObserver implements mqttclient.Observer. Devices call it during an operation, and so as their own user.
type mqttObserver struct{ c *Client }

func (o mqttObserver) History() *msgcheck.MQTTHistory { return &o.c.as.mqttHistory }

func (o mqttObserver) Stamp() int64 { return o.c.w.Now() }

func (mqttObserver) ClockError(int64) int64 { return 0 }

func (o mqttObserver) Identify(payload []byte) (check.Value, bool) { return o.c.ValueIn(payload) }

func (o mqttObserver) Acknowledged(m *mqttclient.Message) {
	o.c.note(check.OK, o.c.as.byValue[m.Value])
}

func (o mqttObserver) Misbehaved(format string, args ...any) { o.c.w.Fail(format, args...) }

func contentOfPublish(m *mqttclient.Message) content {
	got := newContent(string(m.Payload), m.Topic)
	got.set(mqttContentType, m.ContentType)
	got.set(mqttResponseTopic, m.ResponseTopic)
	got.set(mqttCorrelation, m.Correlation)
	setFlags(&got, &m.Properties)
	for _, u := range m.User {
		got.addRecordHeader(u.Name, u.Value)
	}
	return got
}
