package mqtt_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

// option is a row of the manual. Its check gets a new broker, and a client that subscribes to t with QoS 2.
type option = optiontable.Checked[*client]

func TestMQTTOptionsAreTreatedAsTheManualSays(t *testing.T) {
	withClient := func(t *testing.T, check func(*client)) {
		newRig(t, nil).do(func(u *user) {
			c := u.connect(hello{id: "watcher"})
			c.subscribe("t", 2)
			check(c)
		})
	}
	const page = "mqtt-options.md"
	optiontable.AssertChecked(t, page, "connect", connectOptions, withClient)
	optiontable.AssertChecked(t, page, "will", willOptions, withClient)
	optiontable.AssertChecked(t, page, "publish", publishOptions, withClient)
	optiontable.AssertChecked(t, page, "subscribe", subscribeOptions, withClient)
	optiontable.AssertChecked(t, page, "closing", closingOptions, withClient)
}

var connectOptions = []option{
	{
		Names: "Clean Start, Session Expiry Interval", Verdict: optiontable.Honoured,
		Note: "A session lasts at most 30 days offline, and if a client asks for more, CONNACK tells it this limit",
		Check: func(c *client) {
			session := hello{id: "a", expiry: 5}
			c.connect(session).disconnect()
			c.resume(session).disconnect()
			c.sleep(time.Minute)
			c.connect(session).disconnect()
			c.connect(hello{id: "a", clean: true})
		},
	},
	{
		Names: "Clean Session", Verdict: optiontable.Honoured,
		Note: "This flag exists only in MQTT 3",
		Check: func(c *client) {
			c.openV3(4, 0).expect("CONNACK 00 00")
			c.openV3(4, 0).expect("CONNACK 01 00")
			c.openV3(4, 0x02).expect("CONNACK 00 00")
		},
	},
	{Names: "Keep Alive", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.connectWith(greeting{keepAlive: 2}).expect("DISCONNECT 8d")
	}},
	{
		Names: "Client Identifier", Verdict: optiontable.Honoured,
		Note: "The broker assigns one if it is empty",
		Check: func(c *client) {
			assert.Contains(c.t, c.open(hello{}).body(), "weir-")
			c.connect(hello{id: "watcher"})
			c.expect("DISCONNECT 8e")
		},
	},
	{
		Names: "User Name, Password", Verdict: optiontable.Honoured,
		Note: "The broker checks them on a listener that [requires a login](../use/mqtt.md#security)",
		Check: func(c *client) {
			c.connect(hello{token: "ann"})
			c.open(hello{token: "invalid"}).expect("CONNACK 00 86")
		},
	},
	{Names: "Receive Maximum", Verdict: optiontable.Honoured, Check: func(c *client) {
		slow := c.connect(hello{window: 1})
		slow.subscribe("u", 1)
		c.store(0, "u", "a")
		c.store(0, "u", "b")
		slow.expect("u=a q1 #1", "nothing")
	}},
	{
		Names: "Maximum Packet Size", Verdict: optiontable.Honoured,
		Note: "The broker does not send the client a larger message, as MQTT prescribes",
		Check: func(c *client) {
			small := c.connectWith(greeting{properties: "\x27" + long(64)})
			small.subscribe("u", 0)
			c.store(0, "u", strings.Repeat("x", 64))
			c.store(0, "u", "b")
			small.expect("u=b q0 #0")
		},
	},
	{Names: "Request Problem Information", Verdict: optiontable.Honoured, Check: func(c *client) {
		for _, wanted := range []string{"\x00", "\x01"} {
			other := c.connectWith(greeting{properties: "\x17" + wanted})
			other.publish(qos1, 1, "$SYS/x", "")
			assert.Equal(c.t, wanted == "\x01", strings.Contains(other.body(), "\x1f"))
		}
	}},
	{
		Names: "Bridge flag", Verdict: optiontable.Honoured,
		Note: "A mosquitto bridge sets it with `try_private` in MQTT 3. It has the effect of No Local and Retain As " +
			"Published",
		Check: func(c *client) {
			bridge := c.openV3(0x84, 0x02)
			bridge.send(0x82, number(1)+text("t")+"\x00")
			bridge.send(0x30, text("t")+"a")
			bridge.expect("CONNACK 00 00", "SUBACK 00", "nothing")
			c.expect("t=a q0 #0")
		},
	},
	{
		Names: "Authentication Method, Authentication Data", Verdict: optiontable.Refused,
		Note: "The client gets CONNACK `0x8C`. Send a token as the password",
		Check: func(c *client) {
			for _, id := range []string{"\x15", "\x16"} {
				c.openWith(greeting{properties: id + text("a")}).expect("CONNACK 00 8c")
			}
		},
	},
	{
		Names:   "Topic Alias Maximum, Request Response Information, User Property",
		Verdict: optiontable.Harmless,
		Note: "MQTT lets a server use no aliases and send no response information, and gives these user properties no " +
			"meaning",
		Check: func(c *client) {
			other := c.connectWith(greeting{properties: "\x22" + number(9) + "\x19\x01" + userProperty})
			other.subscribe("u", 0)
			for range 2 {
				c.store(0, "u", "a")
				other.expect("u=a q0 #0")
			}
		},
	},
}

var willOptions = []option{
	{Names: "Will QoS, Will Retain", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.connect(hello{id: "a", will: "u"}).hangUp()
		c.sleep(5 * time.Second)
		c.subscribe("u", 2)
		c.expect("u=gone q1 #1 retained")
	}},
	{Names: "Will Delay Interval", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.connectWith(greeting{properties: "\x11" + long(99), will: "\x18" + long(30)}).hangUp()
		c.expect("nothing", "t=gone q0 #0")
	}},
	{
		Names: "Message properties", Verdict: optiontable.Honoured,
		Note: "A will can have the properties of a PUBLISH, except for the topic alias",
		Check: func(c *client) {
			c.connectWith(greeting{will: strings.Join(messageProperties, "")}).hangUp()
			c.expectProperties(messageProperties...)
		},
	},
}

var publishOptions = []option{
	{Names: "QoS, DUP", Verdict: optiontable.Honoured, Check: func(c *client) {
		other := c.connect(hello{})
		other.publish(qos2, 1, "t", "a")
		other.publish(qos2|dup, 1, "t", "a")
		other.expect("PUBREC 1", "PUBREC 1")
		c.expect("t=a q2 #1", "nothing")
	}},
	{Names: "RETAIN, Message Expiry Interval", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.send(0x30|retain, text("u")+section("\x02"+long(10))+"a")
		c.sleep(time.Second)
		c.subscribe("u", 0)
		c.expect("u=a q0 #0 retained")
		c.sleep(10 * time.Second)
		c.subscribe("u", 0)
		c.expect("nothing")
	}},
	{
		Names:   "Payload Format Indicator, Content Type, Response Topic, Correlation Data, User Property",
		Verdict: optiontable.Honoured,
		Note:    "Subscribers get them unchanged. Like mosquitto, weir does not check a payload against its format",
		Check: func(c *client) {
			c.send(0x30, text("t")+section(strings.Join(messageProperties, ""))+"\xff")
			c.expectProperties(messageProperties...)
		},
	},
	{
		Names: "Topic Alias", Verdict: optiontable.Honoured,
		Note: "A client can have up to 64 aliases",
		Check: func(c *client) {
			c.send(0x30, text("t")+section("\x23"+number(64))+"a")
			c.send(0x30, text("")+section("\x23"+number(64))+"b")
			c.expect("t=a q0 #0", "t=b q0 #0")
		},
	},
	{
		Names: "Subscription Identifier", Verdict: optiontable.Refused,
		Note: "The client gets DISCONNECT `0x81`, because only a server may send it in a PUBLISH",
		Check: func(c *client) {
			c.send(0x30, text("t")+section("\x0b\x01"))
			c.expect("DISCONNECT 81")
		},
	},
}

var subscribeOptions = []option{
	{
		Names: "Maximum QoS", Verdict: optiontable.Honoured,
		Note: "The broker grants a shared subscription at most QoS 1",
		Check: func(c *client) {
			c.subscribe("t", 0)
			c.connect(hello{}).store(0, "t", "a")
			c.expect("t=a q0 #0")
			c.requestSubscription("$share/g/u", 2)
			c.expect("SUBACK 01")
		},
	},
	{
		Names: "No Local", Verdict: optiontable.Honoured,
		Note: "In a shared subscription it is a protocol error",
		Check: func(c *client) {
			c.subscribeWith("t", 0x04, "")
			c.store(0, "t", "own")
			c.connect(hello{}).store(0, "t", "other")
			c.expect("t=other q0 #0")
			c.requestSubscription("$share/g/u", 0x04)
			c.expect("DISCONNECT 82")
		},
	},
	{Names: "Retain As Published", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.subscribeWith("u", 0x08, "")
		c.subscribeWith("$share/g/v", 0x08, "")
		for _, want := range []string{"t=a q0 #0", "u=a q0 #0 retained", "v=a q0 #0 retained"} {
			c.publish(retain, 0, want[:1], "a")
			c.expect(want)
		}
	}},
	{Names: "Retain Handling", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.store(retain, "u", "a")
		c.subscribeWith("u", 0x10, "")
		c.expect("u=a q0 #0 retained")
		c.subscribeWith("u", 0x10, "")
		c.subscribeWith("+", 0x20, "")
		c.expect("nothing")
	}},
	{Names: "Subscription Identifier", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.store(retain, "kept", "a")
		for _, filter := range []string{"kept", "$SYS/broker/version", "u", "$share/g/u"} {
			other := c.connect(hello{})
			other.subscribeWith(filter, 0, "\x0b\x07")
			c.store(0, "u", "a")
			other.expectProperties("\x0b\x07")
		}
	}},
	{
		Names: "User Property", Verdict: optiontable.Harmless,
		Note: "MQTT gives it no meaning here",
		Check: func(c *client) {
			c.subscribeWith("t", 0, userProperty)
			c.send(0xa2, number(1)+section(userProperty)+text("t"))
			c.expect("UNSUBACK 00")
		},
	},
}

var closingOptions = []option{
	{
		Names: "Reason Code", Verdict: optiontable.Honoured,
		Note: "If a subscriber reports a failure in PUBREC, the broker ends that delivery. After a DISCONNECT with " +
			"`0x04`, it publishes the will",
		Check: func(c *client) {
			c.connectWith(greeting{will: userProperty}).disconnect()
			c.connectWith(greeting{will: userProperty}).send(0xe0, "\x04")
			c.expect("t=gone q0 #0", "nothing")
			c.connect(hello{}).publish(qos2, 1, "t", "a")
			c.expect("t=a q2 #1")
			c.send(0x50, number(1)+"\x80")
			c.expect("nothing")
		},
	},
	{Names: "Session Expiry Interval", Verdict: optiontable.Honoured, Check: func(c *client) {
		other := c.connect(hello{id: "a", expiry: 999})
		other.send(0xe0, "\x00"+section("\x11"+long(0)))
		other.expect("closed")
		c.connect(hello{id: "a"})
	}},
	{
		Names: "Reason String, User Property, Server Reference", Verdict: optiontable.Harmless,
		Note: "They are diagnostics, and ask nothing of a server",
		Check: func(c *client) {
			notes := "\x1f" + text("why") + userProperty
			c.connect(hello{}).publish(qos2, 1, "t", "a")
			c.expect("t=a q2 #1")
			c.send(0x50, number(1)+"\x00"+section(notes))
			c.expect("PUBREL 1")
			c.send(0xe0, "\x00"+section(notes+"\x1c"+text("there")))
			c.expect("closed")
		},
	},
	{
		Names: "AUTH", Verdict: optiontable.Refused,
		Note: "The client gets DISCONNECT `0x82`",
		Check: func(c *client) {
			c.send(0xf0, "")
			c.expect("DISCONNECT 82")
		},
	},
}

var userProperty = "\x26" + text("name") + text("value")

var messageProperties = []string{
	"\x01\x01", "\x02" + long(99), "\x03" + text("type"), "\x08" + text("reply"), "\x09" + text("id"), userProperty,
}

func long(n int) string { return number(n>>16) + number(n) }

// section encodes properties of less than 128 bytes.
func section(properties string) string { return string([]byte{byte(len(properties))}) + properties }

// greeting is a CONNECT with encoded properties. If it has some for a will, it has a will for the topic t.
type greeting struct {
	keepAlive        int
	properties, will string
}

func (u *user) openWith(g greeting) *client {
	flags := "\x02"
	tail := text("other")
	if g.will != "" {
		flags = "\x06"
		tail += section(g.will) + text("t") + text("gone")
	}
	c := u.dial(openAddr)
	c.send(0x10, text("MQTT")+"\x05"+flags+number(g.keepAlive)+section(g.properties)+tail)
	return c
}

func (u *user) connectWith(g greeting) *client {
	c := u.openWith(g)
	c.expect("CONNACK 00 00")
	return c
}

func (u *user) openV3(level, flags byte) *client {
	c := u.dial(openAddr)
	c.send(0x10, text("MQTT")+string([]byte{level, flags, 0, 0})+text("other"))
	return c
}

func (c *client) subscribeWith(filter string, options byte, properties string) {
	c.send(0x82, number(1)+section(properties)+text(filter)+string([]byte{options}))
	c.expect("SUBACK 00")
}

// body returns the next packet without its fixed header.
func (c *client) body() string {
	c.conn.SetDeadlines(c.h.Now().Add(quiet), 0)
	h, err := mqttproto.ReadHeader(c.r)
	assert.NoError(c.t, err)
	body := make([]byte, h.Length)
	_, err = io.ReadFull(c.r, body)
	assert.NoError(c.t, err)
	return string(body)
}

func (c *client) expectProperties(properties ...string) {
	body := c.body()
	for _, p := range properties {
		assert.Contains(c.t, body, p)
	}
}
