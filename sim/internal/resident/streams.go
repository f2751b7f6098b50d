package resident

import (
	"encoding/binary"
	"fmt"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
)

// The clients of MQTT and AMQP, which pipeline their messages and leave only when the broker ends the connection.

// The first bytes of MQTT 3.1.1 packets.
const (
	mqttConnect     = 0x10
	mqttConnack     = 0x20
	mqttPublishQoS1 = 0x32
	mqttPuback      = 0x40
	mqttSubscribe   = 0x82
	mqttSuback      = 0x90
	mqttPingreq     = 0xc0
)

// mqttPacket builds a packet of less than 128 bytes, as all of an App's are.
func mqttPacket(kind byte, body string) []byte { return append([]byte{kind, byte(len(body))}, body...) }

func mqttString(s string) string { return string([]byte{0, byte(len(s))}) + s }

// readMQTT handles the next packet.
func (c *client) readMQTT(until host.Time) error {
	const headerBytes, subscribeFailed = 2, 0x80
	packet, err := c.readFrame(until, func(p []byte) int {
		if len(p) < headerBytes {
			return 0
		}
		return headerBytes + int(p[1])
	})
	if err != nil {
		return err
	}
	switch kind, last := packet[0], packet[len(packet)-1]; {
	case kind == mqttConnack && last != 0, kind == mqttSuback && last == subscribeFailed:
		return fmt.Errorf("the broker sent the MQTT packet %x", packet)
	case kind&0xf0 == mqttPublishQoS1&0xf0:
		id := packet[headerBytes+len(mqttString(c.app.Name)):]
		c.received(string(id[2:]))
		return c.write(mqttPacket(mqttPuback, string(id[:2])))
	}
	return nil
}

// connectMQTT begins a clean session with a keep-alive of 60 s.
func (c *client) connectMQTT(role string) error {
	connect := mqttPacket(mqttConnect, mqttString("MQTT")+"\x04\x02\x00\x3c"+mqttString(c.app.Name+role))
	if err := c.write(connect); err != nil {
		return err
	}
	return c.readMQTT(c.startRequest())
}

func produceMQTT(c *client) error {
	if err := c.connectMQTT("-producer"); err != nil {
		return err
	}
	id := uint16(0)
	return c.stream(func() []byte {
		id++
		return mqttPacket(mqttPublishQoS1, mqttString(c.app.Name)+string(binary.BigEndian.AppendUint16(nil, id))+c.body())
	}, c.readMQTT)
}

func consumeMQTT(c *client) error {
	if err := c.connectMQTT("-consumer"); err != nil {
		return err
	}
	if err := c.write(mqttPacket(mqttSubscribe, "\x00\x01"+mqttString(c.app.Name)+"\x01")); err != nil {
		return err
	}
	return c.stream(func() []byte { return mqttPacket(mqttPingreq, "") }, c.readMQTT)
}

const amqpChannel = 1

// readAMQP handles the next frame, and returns its method if it has one.
func (c *client) readAMQP(until host.Time) (m amqpwire.Method, _ error) {
	data, err := c.readFrame(until, func(p []byte) int {
		if len(p) < amqpwire.PrefixBytes {
			return 0
		}
		return int(amqpwire.FrameSize(p))
	})
	if err != nil {
		return m, err
	}
	frame, err := amqpwire.DecodeFrame(data)
	if err == nil && frame.Type == amqpwire.FrameMethod {
		err = m.Decode(frame.Payload)
	}
	switch {
	case err != nil:
		return m, err
	case frame.Type == amqpwire.FrameBody:
		c.received(string(frame.Payload))
	case m.ID == amqpwire.BasicDeliver:
		ack := amqpwire.Method{ID: amqpwire.BasicAck, Tag: m.Tag}
		return m, c.write(ack.Append(nil, amqpChannel))
	case m.ID == amqpwire.ConnectionClose, m.ID == amqpwire.ChannelClose, m.ID == amqpwire.BasicCancel:
		return m, fmt.Errorf("the broker sent the AMQP method %x: %s", m.ID, m.Text)
	}
	return m, nil
}

// streamAMQP opens a channel without heartbeats, declares the App's queue, sends last, and then streams.
func (c *client) streamAMQP(last amqpwire.Method, tick func() []byte) error {
	encode := func(channel uint16, m amqpwire.Method) []byte { return m.Append(nil, channel) }
	for _, request := range [][]byte{ // each has one response
		[]byte(amqpwire.ProtocolHeader),
		encode(0, amqpwire.Method{ID: amqpwire.ConnectionStartOK, Text: "PLAIN"}),
		append(encode(0, amqpwire.Method{ID: amqpwire.ConnectionTuneOK, FrameMax: amqpwire.FrameMin}),
			encode(0, amqpwire.Method{ID: amqpwire.ConnectionOpen, Text: "/"})...),
		encode(amqpChannel, amqpwire.Method{ID: amqpwire.ChannelOpen}),
		encode(amqpChannel, amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: c.app.Name, Durable: true}),
		encode(amqpChannel, last),
	} {
		if err := c.write(request); err != nil {
			return err
		}
		if _, err := c.readAMQP(c.startRequest()); err != nil {
			return err
		}
	}
	return c.stream(tick, func(until host.Time) error {
		_, err := c.readAMQP(until)
		return err
	})
}

func produceAMQP(c *client) error {
	return c.streamAMQP(amqpwire.Method{ID: amqpwire.ConfirmSelect}, func() []byte {
		publish := amqpwire.Method{ID: amqpwire.BasicPublish, Key: c.app.Name}
		frames := publish.Append(nil, amqpChannel)
		return amqpwire.AppendContent(frames, amqpChannel, &amqpwire.Properties{}, []byte(c.body()), amqpwire.FrameMin)
	})
}

func consumeAMQP(c *client) error {
	const heartbeat = "\x08\x00\x00\x00\x00\x00\x00\xce"
	consume := amqpwire.Method{ID: amqpwire.BasicConsume, Queue: c.app.Name}
	return c.streamAMQP(consume, func() []byte { return []byte(heartbeat) })
}
