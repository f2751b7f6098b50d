package testrig

import (
	"fmt"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// MQTTClient reads without a buffer, so that Hears and Rest get all that follows a packet.
type MQTTClient struct {
	*Client
	Version mqttconn.Version
}

// MQTT returns a connection for MQTT 5 to another port of the same broker. It has not sent CONNECT yet.
func (c *Client) MQTT(port string) MQTTClient {
	return MQTTClient{Client: c.Dial(port), Version: mqttconn.V5}
}

// MQTTRequest is a packet that a client sends, such as mqttconn.Publish.
type MQTTRequest interface{ Encode(mqttconn.Version) []byte }

// Post sends a packet and does not wait.
func (c MQTTClient) Post(request MQTTRequest) { c.Write(request.Encode(c.Version)) }

// Call sends a packet, and returns the next one that arrives.
func (c MQTTClient) Call(request MQTTRequest) mqttconn.Packet {
	c.Post(request)
	return c.next()
}

func (c MQTTClient) next() mqttconn.Packet {
	c.Conn.SetDeadlines(c.Host.Now()+ResponseTimeout, 0)
	packet, err := c.Version.Read(c.Conn)
	c.Must(err)
	return packet
}

// Await returns the next packet, which must have the given type.
func (c MQTTClient) Await(want mqttconn.Type) mqttconn.Packet {
	packet := c.next()
	if packet.Type != want {
		c.Must(fmt.Errorf("the MQTT packet is %v with %q, and not %v", packet.Type, packet.Body, want))
	}
	return packet
}

// AwaitMany reads n packets, which must have the given type.
func (c MQTTClient) AwaitMany(want mqttconn.Type, n int) {
	for range n {
		c.Await(want)
	}
}

// StartClean connects with a clean session, and returns the reason code of the CONNACK.
func (c MQTTClient) StartClean(clientID string) byte {
	c.Post(mqttconn.Connect{ClientID: clientID, Clean: true})
	return c.Await(mqttconn.TypeConnack).Code
}

// Subscribe asks for QoS 1, and waits for the next packet.
func (c MQTTClient) Subscribe(filter string) MQTTClient {
	c.Call(mqttconn.Subscribe{ID: 1, Filter: filter, QoS: 1})
	return c
}

// Publish sends a message with QoS 1, and waits for the next packet.
func (c MQTTClient) Publish(topic, payload string) {
	c.Call(mqttconn.Publish{ID: 1, Topic: topic, Payload: []byte(payload), QoS: 1})
}

// Ping sends PINGREQ, and requires PINGRESP.
func (c MQTTClient) Ping() {
	c.Write(mqttconn.Pingreq())
	c.Await(mqttconn.TypePingresp)
}

// Device connects with a session that lasts for an hour. At LoginMQTTPort it is ann's. The will may be nil.
func (s ACLClients) Device(port, clientID string, will *mqttconn.Will) MQTTClient {
	device := s.MQTT(port)
	device.Call(mqttconn.Connect{ClientID: clientID, User: "ann", Password: "pw", SessionExpiry: 3600, Will: will})
	return device
}
