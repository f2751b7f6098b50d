package main

import (
	"io"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// mqttConn publishes and subscribes with QoS 1.
type mqttConn struct {
	*rawConn
	version mqttconn.Version
	resumed bool
}

type mqttMessage struct {
	topic, payload string
	retained       bool
}

func (c protocolClient) dialMQTT(listener string, connect mqttconn.Connect) mqttConn {
	return c.dialMQTTVersion(listener, mqttconn.V311, connect)
}

func (c protocolClient) dialMQTTVersion(listener string, version mqttconn.Version, connect mqttconn.Connect) mqttConn {
	k := mqttConn{rawConn: c.dial(listener), version: version}
	k.write(connect.Encode(version))
	connack := k.await(mqttconn.TypeConnack)
	require.Zero(c.t, connack.Code, "the return code for %+v", connect)
	k.resumed = connack.SessionPresent
	return k
}

// await requires the type of the next packet.
func (k mqttConn) await(want mqttconn.Type) mqttconn.Packet {
	p, err := k.version.Read(k)
	require.NoError(k.t, err)
	require.Equal(k.t, want, p.Type, "%q", p.Body)
	return p
}

// disconnect requires that the broker sends nothing more.
func (k mqttConn) disconnect() {
	k.write(mqttconn.Disconnect())
	rest, err := io.ReadAll(k.conn)
	require.NoError(k.t, err)
	require.Empty(k.t, rest)
	require.NoError(k.t, k.conn.Close())
}

func (k mqttConn) publish(m mqttMessage) {
	publish := mqttconn.Publish{ID: 1, Topic: m.topic, Payload: []byte(m.payload), QoS: 1, Retain: m.retained}
	k.write(publish.Encode(k.version))
	k.await(mqttconn.TypePuback)
}

func (k mqttConn) subscribe(filter string) {
	subscribe := mqttconn.Subscribe{ID: 1, Filter: filter, QoS: 1}
	k.write(subscribe.Encode(k.version))
	suback := k.await(mqttconn.TypeSuback)
	require.Equal(k.t, subscribe.ID, suback.ID)
	require.Equal(k.t, subscribe.QoS, suback.Code)
	require.Len(k.t, suback.Body, 3, "a packet id and one return code")
}

// receive returns the next message and its packet id, without acknowledging it.
func (k mqttConn) receive() (mqttMessage, uint16) {
	p := k.await(mqttconn.TypePublish)
	require.EqualValues(k.t, 1, p.QoS, "%q", p.Body)
	return mqttMessage{p.Topic, string(p.Payload), p.Retain}, p.ID
}

// accept receives and acknowledges a number of messages.
func (k mqttConn) accept(count int) (messages []mqttMessage) {
	for range count {
		m, id := k.receive()
		k.write(mqttconn.Ack(mqttconn.TypePuback, id))
		messages = append(messages, m)
	}
	return messages
}

func (c protocolClient) publishMQTT(messages ...mqttMessage) {
	k := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: "publisher", Clean: true})
	for _, m := range messages {
		k.publish(m)
	}
	k.disconnect()
}

func sessionMessage(round, payload string) mqttMessage {
	return mqttMessage{topic: round + "/session/data", payload: payload}
}

func retainedMessage(round, name, payload string) mqttMessage {
	return mqttMessage{topic: round + "/retained/" + name, payload: payload, retained: true}
}

// requireMQTTSession resumes a session, which must have its subscription and all that it has not acknowledged.
func (c protocolClient) requireMQTTSession(round string) {
	c.publishMQTT(sessionMessage(round, "new"))
	k := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: round + "-device"})
	require.True(c.t, k.resumed)
	for _, payload := range []string{"unacknowledged", "offline 1", "offline 2", "new"} {
		require.Equal(c.t, sessionMessage(round, payload), k.accept(1)[0])
	}
	k.disconnect()
}

func (c protocolClient) requireRetained(round string) {
	k := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: "reader", Clean: true})
	k.subscribe(round + "/retained/#")
	want := []mqttMessage{retainedMessage(round, "kept", "only"), retainedMessage(round, "replaced", "second")}
	require.ElementsMatch(c.t, want, k.accept(len(want)))
	last := mqttMessage{topic: round + "/retained/end", payload: "nothing else was retained"}
	c.publishMQTT(last)
	require.Equal(c.t, last, k.accept(1)[0])
	k.disconnect()
}
