package mqtt_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/harness/optiontable"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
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
			c.openV311(mqttconn.Connect{ClientID: "other"}).expect("CONNACK success")
			c.openV311(mqttconn.Connect{ClientID: "other"}).expect("CONNACK success, session present")
			c.openV311(mqttconn.Connect{ClientID: "other", Clean: true}).expect("CONNACK success")
		},
	},
	{Names: "Keep Alive", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.connectWith(connectPacket{keepAlive: 2}).expect("DISCONNECT keep alive timeout")
	}},
	{
		Names: "Client Identifier", Verdict: optiontable.Honoured,
		Note: "The broker assigns one if it is empty",
		Check: func(c *client) {
			assert.Contains(c.t, string(c.open(hello{}).read().Body), "weir-")
			c.connect(hello{id: "watcher"})
			c.expect("DISCONNECT session taken over")
		},
	},
	{
		Names: "User Name, Password", Verdict: optiontable.Honoured,
		Note: "The broker checks them on a listener that [requires a login](../use/mqtt.md#security)",
		Check: func(c *client) {
			c.connect(hello{token: "ann"})
			c.open(hello{token: "invalid"}).expect("CONNACK bad user name or password")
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
			small := c.connectWith(connectPacket{properties: maximumPacketSize.uint32(64)})
			small.subscribe("u", 0)
			c.store(0, "u", strings.Repeat("x", 64))
			c.store(0, "u", "b")
			small.expect("u=b q0 #0")
		},
	},
	{Names: "Request Problem Information", Verdict: optiontable.Honoured, Check: func(c *client) {
		for _, wanted := range []uint8{0, 1} {
			other := c.connectWith(connectPacket{properties: requestProblemInformation.uint8(wanted)})
			other.publish(qos1, 1, "$SYS/x", "")
			assert.Equal(c.t, wanted == 1, slices.Contains(other.read().Body, byte(reasonString)))
		}
	}},
	{
		Names: "Bridge flag", Verdict: optiontable.Honoured,
		Note: "A mosquitto bridge sets it with `try_private` in MQTT 3. It has the effect of No Local and Retain As " +
			"Published",
		Check: func(c *client) {
			bridge := c.openV311(mqttconn.Connect{ClientID: "other", Clean: true, Bridge: true})
			bridge.requestSubscription("t", 0)
			bridge.publish(0, 0, "t", "a")
			bridge.expect("CONNACK success", "SUBACK granted QoS 0", "nothing")
			c.expect("t=a q0 #0")
		},
	},
	{
		Names: "Authentication Method, Authentication Data", Verdict: optiontable.Refused,
		Note: "The client gets CONNACK `0x8C`. Send a token as the password",
		Check: func(c *client) {
			for _, id := range []propertyID{authenticationMethod, authenticationData} {
				c.openWith(connectPacket{properties: id.text("a")}).expect("CONNACK bad authentication method")
			}
		},
	},
	{
		Names:   "Topic Alias Maximum, Request Response Information, User Property",
		Verdict: optiontable.Harmless,
		Note: "MQTT lets a server use no aliases and send no response information, and gives these user properties no " +
			"meaning",
		Check: func(c *client) {
			ignored := slices.Concat(topicAliasMaximum.uint16(9), requestResponseInformation.uint8(1), anyUserProperty)
			other := c.connectWith(connectPacket{properties: ignored})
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
		delayed := connectPacket{properties: sessionExpiryInterval.uint32(99), will: willDelayInterval.uint32(30)}
		c.connectWith(delayed).hangUp()
		c.expect("nothing", "t=gone q0 #0")
	}},
	{
		Names: "Message properties", Verdict: optiontable.Honoured,
		Note: "A will can have the properties of a PUBLISH, except for the topic alias",
		Check: func(c *client) {
			publish, err := c.version.Read(bytes.NewReader(mqttconn.Publish{Properties: messageProperties}.Encode(c.version)))
			assert.NoError(c.t, err)
			c.connectWith(connectPacket{will: publish.EncodedProperties}).hangUp()
			c.expectProperties(messageProperties)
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
		expiring := mqttconn.Properties{Expiry: 10}
		c.write(mqttconn.Publish{Topic: "u", Payload: []byte("a"), Retain: true, Properties: expiring}.Encode(c.version))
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
			notUTF8 := []byte{0xff}
			c.write(mqttconn.Publish{Topic: "t", Payload: notUTF8, Properties: messageProperties}.Encode(c.version))
			c.expectProperties(messageProperties)
		},
	},
	{
		Names: "Topic Alias", Verdict: optiontable.Honoured,
		Note: "A client can have up to 64 aliases",
		Check: func(c *client) {
			alias := mqttconn.Properties{Alias: 64}
			c.write(mqttconn.Publish{Topic: "t", Payload: []byte("a"), Properties: alias}.Encode(c.version))
			c.write(mqttconn.Publish{Payload: []byte("b"), Properties: alias}.Encode(c.version))
			c.expect("t=a q0 #0", "t=b q0 #0")
		},
	},
	{
		Names: "Subscription Identifier", Verdict: optiontable.Refused,
		Note: "The client gets DISCONNECT `0x81`, because only a server may send it in a PUBLISH",
		Check: func(c *client) {
			c.write(publishPacket("t", subscriptionIdentifier.uint8(1)))
			c.expect("DISCONNECT malformed packet")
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
			c.expect("SUBACK granted QoS 1")
		},
	},
	{
		Names: "No Local", Verdict: optiontable.Honoured,
		Note: "In a shared subscription it is a protocol error",
		Check: func(c *client) {
			c.subscribeWith("t", noLocal)
			c.store(0, "t", "own")
			c.connect(hello{}).store(0, "t", "other")
			c.expect("t=other q0 #0")
			c.requestSubscription("$share/g/u", noLocal)
			c.expect("DISCONNECT protocol error")
		},
	},
	{Names: "Retain As Published", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.subscribeWith("u", retainAsPublished)
		c.subscribeWith("$share/g/v", retainAsPublished)
		for _, want := range []string{"t=a q0 #0", "u=a q0 #0 retained", "v=a q0 #0 retained"} {
			c.publish(retain, 0, want[:1], "a")
			c.expect(want)
		}
	}},
	{Names: "Retain Handling", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.store(retain, "u", "a")
		c.subscribeWith("u", sendRetainedIfNew)
		c.expect("u=a q0 #0 retained")
		c.subscribeWith("u", sendRetainedIfNew)
		c.subscribeWith("+", sendNoRetained)
		c.expect("nothing")
	}},
	{Names: "Subscription Identifier", Verdict: optiontable.Honoured, Check: func(c *client) {
		c.store(retain, "kept", "a")
		for _, filter := range []string{"kept", "$SYS/broker/version", "u", "$share/g/u"} {
			other := c.connect(hello{})
			other.subscribeWith(filter, 0, subscriptionIdentifier.uint8(7))
			c.store(0, "u", "a")
			assert.Contains(c.t, string(other.read().EncodedProperties), string(subscriptionIdentifier.uint8(7)))
		}
	}},
	{
		Names: "User Property", Verdict: optiontable.Harmless,
		Note: "MQTT gives it no meaning here",
		Check: func(c *client) {
			c.subscribeWith("t", 0, anyUserProperty)
			c.write(unsubscribePacket("t", anyUserProperty))
			c.expect("UNSUBACK success")
		},
	},
}

var closingOptions = []option{
	{
		Names: "Reason Code", Verdict: optiontable.Honoured,
		Note: "If a subscriber reports a failure in PUBREC, the broker ends that delivery. After a DISCONNECT with " +
			"`0x04`, it publishes the will",
		Check: func(c *client) {
			c.connectWith(connectPacket{will: anyUserProperty}).disconnect()
			c.connectWith(connectPacket{will: anyUserProperty}).write(mqttconn.DisconnectWithWill())
			c.expect("t=gone q0 #0", "nothing")
			c.connect(hello{}).publish(qos2, 1, "t", "a")
			c.expect("t=a q2 #1")
			c.write(pubrecPacket(1, mqttconn.CodeFailure))
			c.expect("nothing")
		},
	},
	{Names: "Session Expiry Interval", Verdict: optiontable.Honoured, Check: func(c *client) {
		other := c.connect(hello{id: "a", expiry: 999})
		other.write(disconnectPacket(sessionExpiryInterval.uint32(0)))
		other.expect("closed")
		c.connect(hello{id: "a"})
	}},
	{
		Names: "Reason String, User Property, Server Reference", Verdict: optiontable.Harmless,
		Note: "They are diagnostics, and ask nothing of a server",
		Check: func(c *client) {
			notes := slices.Concat(reasonString.text("why"), anyUserProperty)
			c.connect(hello{}).publish(qos2, 1, "t", "a")
			c.expect("t=a q2 #1")
			c.write(pubrecPacket(1, codeSuccess, notes))
			c.expect("PUBREL 1")
			c.write(disconnectPacket(notes, serverReference.text("there")))
			c.expect("closed")
		},
	},
	{
		Names: "AUTH", Verdict: optiontable.Refused,
		Note: "The client gets DISCONNECT `0x82`",
		Check: func(c *client) {
			c.write(authPacket())
			c.expect("DISCONNECT protocol error")
		},
	},
}

var anyUserProperty = userProperty.pair("name", "value")

var messageProperties = mqttconn.Properties{
	UTF8: true, Expiry: 99, ContentType: "type", ResponseTopic: "reply", Correlation: "id",
	User: []mqttconn.UserProperty{{Name: "name", Value: "value"}},
}

func (u *user) openWith(p connectPacket) *client {
	c := u.dial(openAddr)
	c.write(p.encode())
	return c
}

func (u *user) connectWith(p connectPacket) *client {
	c := u.openWith(p)
	c.expect("CONNACK success")
	return c
}

func (u *user) openV311(p mqttconn.Connect) *client {
	c := u.dial(openAddr)
	c.version = mqttconn.V311
	c.write(p.Encode(c.version))
	return c
}

func (c *client) subscribeWith(filter string, options byte, list ...properties) {
	c.write(subscribePacket(filter, options, list...))
	c.expect("SUBACK granted QoS 0")
}

// read returns the next packet, for a check of what next leaves out.
func (c *client) read() mqttconn.Packet {
	c.conn.SetDeadlines(c.h.Now().Add(quiet), 0)
	p, err := c.version.Read(c.r)
	assert.NoError(c.t, err)
	return p
}

func (c *client) expectProperties(want mqttconn.Properties) {
	got, err := mqttconn.DecodeProperties(c.read().EncodedProperties)
	assert.NoError(c.t, err)
	assert.Equal(c.t, want, got)
}
