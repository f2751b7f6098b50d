package main

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/stretchr/testify/require"
)

// The first bytes of MQTT 3.1.1 packets, and their flags.
const (
	mqttConnect    = 0x10
	mqttConnAck    = 0x20
	mqttPublish    = 0x30
	mqttPubAck     = 0x40
	mqttSubscribe  = 0x82
	mqttSubAck     = 0x90
	mqttDisconnect = 0xe0

	mqttRetain = 0x01
	mqttQoS1   = 0x02

	mqttCleanSession = 0x02
	mqttLogin        = 0xc0
)

// mqttConn publishes and subscribes with QoS 1.
type mqttConn struct {
	*rawConn
	resumed bool
}

type mqttMessage struct {
	topic, payload string
	retained       bool
}

func mqttString(s string) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(s))), s...)
}

// dialMQTT takes the fields of the CONNECT payload: a client id and, with mqttLogin, a user and a password.
func (c protocolClient) dialMQTT(listener string, flags byte, fields ...string) mqttConn {
	k := mqttConn{rawConn: c.dial(listener)}
	const version = 4
	body := append(mqttString("MQTT"), version, flags, 0, 0) // no keep-alive
	for _, field := range fields {
		body = append(body, mqttString(field)...)
	}
	k.send(mqttConnect, body)
	ack := k.await(mqttConnAck)
	require.Zero(c.t, ack[1], "the return code for %v", fields)
	k.resumed = ack[0] == 1
	return k
}

func (k mqttConn) send(first byte, parts ...[]byte) {
	body := slices.Concat(parts...)
	k.write(append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...))
}

func (k mqttConn) next() (first byte, body []byte) {
	header := k.read(2)
	require.Less(k.t, header[1], byte(0x80), "the length must fit one byte")
	return header[0], k.read(int(header[1]))
}

func (k mqttConn) await(want byte) []byte {
	first, body := k.next()
	require.Equal(k.t, want, first, "%q", body)
	return body
}

// disconnect requires that the broker sends nothing more.
func (k mqttConn) disconnect() {
	k.send(mqttDisconnect)
	rest, err := io.ReadAll(k.conn)
	require.NoError(k.t, err)
	require.Empty(k.t, rest)
	require.NoError(k.t, k.conn.Close())
}

func (k mqttConn) publish(m mqttMessage) {
	first := byte(mqttPublish | mqttQoS1)
	if m.retained {
		first |= mqttRetain
	}
	k.send(first, mqttString(m.topic), []byte{0, 1}, []byte(m.payload))
	k.await(mqttPubAck)
}

func (k mqttConn) subscribe(filter string) {
	k.send(mqttSubscribe, []byte{0, 1}, mqttString(filter), []byte{1})
	require.Equal(k.t, []byte{0, 1, 1}, k.await(mqttSubAck))
}

// receive returns the next message and its packet id, without acknowledging it.
func (k mqttConn) receive() (mqttMessage, []byte) {
	first, body := k.next()
	require.Equal(k.t, byte(mqttPublish|mqttQoS1), first&0xf6, "%q", body) // without DUP and RETAIN
	end := 2 + binary.BigEndian.Uint16(body)
	return mqttMessage{string(body[2:end]), string(body[end+2:]), first&mqttRetain != 0}, body[end : end+2]
}

// accept receives and acknowledges a number of messages.
func (k mqttConn) accept(count int) (messages []mqttMessage) {
	for range count {
		m, id := k.receive()
		k.send(mqttPubAck, id)
		messages = append(messages, m)
	}
	return messages
}

func (c protocolClient) publishMQTT(messages ...mqttMessage) {
	k := c.dialMQTT(mqttListener, mqttCleanSession, "publisher")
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
	k := c.dialMQTT(mqttListener, 0, round+"-device")
	require.True(c.t, k.resumed)
	for _, payload := range []string{"unacknowledged", "offline 1", "offline 2", "new"} {
		require.Equal(c.t, sessionMessage(round, payload), k.accept(1)[0])
	}
	k.disconnect()
}

func (c protocolClient) requireRetained(round string) {
	k := c.dialMQTT(mqttListener, mqttCleanSession, "reader")
	k.subscribe(round + "/retained/#")
	want := []mqttMessage{retainedMessage(round, "kept", "only"), retainedMessage(round, "replaced", "second")}
	require.ElementsMatch(c.t, want, k.accept(len(want)))
	last := mqttMessage{topic: round + "/retained/end", payload: "nothing else was retained"}
	c.publishMQTT(last)
	require.Equal(c.t, last, k.accept(1)[0])
	k.disconnect()
}
