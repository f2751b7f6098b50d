package resident

import (
	"encoding/binary"
	"fmt"
)

// The types of MQTT 3.1.1 packets, as the upper half of their first byte.
const (
	mqttConnect   = 0x10
	mqttConnack   = 0x20
	mqttPublish   = 0x30
	mqttPuback    = 0x40
	mqttPubrec    = 0x50
	mqttPubrel    = 0x60
	mqttPubcomp   = 0x70
	mqttSubscribe = 0x80
	mqttSuback    = 0x90

	mqttTypeMask = 0xf0
	// mqttReserved is the flag that PUBREL and SUBSCRIBE must have.
	mqttReserved = 0x02

	mqttCleanSession = 0x02
	mqttWillAtQoS1   = 0x0c
)

// mqttClient speaks MQTT 3.1.1 without a keep-alive, so it leaves only when the broker ends the connection.
type mqttClient struct {
	name       string
	qos        byte
	persistent bool // it must find its session on whichever broker it connects to
	shared     bool // the consumer's subscription is
}

func (m mqttClient) protocol() Protocol { return Protocol{m.name, mqttPort, m.produce, m.consume} }

// writeMQTT sends a packet of less than 128 bytes, as all of an application's are.
func (c *client) writeMQTT(first byte, body string) error {
	return c.write(append([]byte{first, byte(len(body))}, body...))
}

func mqttString(s string) string { return string([]byte{0, byte(len(s))}) + s }

func (c *client) readMQTT() (packetType byte, body string, _ error) {
	const headerBytes = 2
	packet, err := c.readFrame(0, func(p []byte) int {
		if len(p) < headerBytes {
			return 0
		}
		return headerBytes + int(p[1])
	})
	if err != nil {
		return 0, "", err
	}
	return packet[0] & mqttTypeMask, string(packet[headerBytes:]), nil
}

// callMQTT sends a packet and returns the body of its response, which must come next.
func (c *client) callMQTT(first byte, body string, responseType byte) (string, error) {
	if err := c.writeMQTT(first, body); err != nil {
		return "", err
	}
	packetType, response, err := c.readMQTT()
	if err == nil && packetType != responseType {
		return "", fmt.Errorf("the broker answered the MQTT packet %#x with %#x", first, packetType)
	}
	return response, err
}

// connectMQTT reports whether the broker has resumed a session. will is the end of the packet.
func (c *client) connectMQTT(flags byte, will string) (resumed bool, _ error) {
	header := mqttString("MQTT") + string([]byte{4, flags, 0, 0})
	connack, err := c.callMQTT(mqttConnect, header+mqttString(c.Name+"-"+string(c.role))+will, mqttConnack)
	if err != nil {
		return false, err
	}
	if connack[1] != 0 {
		return false, fmt.Errorf("the broker sent CONNACK %d", connack[1])
	}
	return connack[0] != 0, nil
}

func (m mqttClient) connect(c *client) error {
	if !m.persistent {
		_, err := c.connectMQTT(mqttCleanSession, "")
		return err
	}
	resumed, err := c.connectMQTT(0, "")
	if err == nil && c.started && !resumed {
		c.started = false
		return fmt.Errorf("%w: the broker has no session", ErrEvicted)
	}
	return err
}

func (m mqttClient) produce(c *client) error {
	if err := m.connect(c); err != nil {
		return err
	}
	c.started = true
	return c.produce(func(body string) (err error) {
		id := string(binary.BigEndian.AppendUint16(nil, uint16(1+c.sending%1000)))
		publish := mqttString(c.Name) + id + body
		if m.qos == 1 {
			_, err = c.callMQTT(mqttPublish|1<<1, publish, mqttPuback)
			return err
		}
		if c.receipt == "" { // or else an earlier connection has had the PUBREC
			c.receipt, err = c.callMQTT(mqttPublish|2<<1, publish, mqttPubrec)
		}
		if err == nil {
			_, err = c.callMQTT(mqttPubrel|mqttReserved, id, mqttPubcomp)
		}
		return err
	})
}

// leaveWills sends each message as the will of a connection that it then drops.
func leaveWills(c *client) error {
	c.hangUp() // a broker does not wait long for a CONNECT
	return c.produce(func(body string) error {
		if err := c.connect(); err != nil {
			return err
		}
		defer c.hangUp()
		_, err := c.connectMQTT(mqttCleanSession|mqttWillAtQoS1, mqttString(c.Name)+mqttString(body))
		return err
	})
}

func (m mqttClient) consume(c *client) error {
	err := m.connect(c)
	filter := c.Name
	if m.shared {
		filter = "$share/" + c.Name + "/" + c.Name
	}
	isSubscribed := m.persistent && c.started
	if err == nil && !isSubscribed {
		err = c.writeMQTT(mqttSubscribe|mqttReserved, "\x00\x01"+mqttString(filter)+string([]byte{m.qos}))
	}
	for err == nil {
		err = m.handlePacket(c)
	}
	return err
}

func (m mqttClient) handlePacket(c *client) error {
	packetType, body, err := c.readMQTT()
	switch {
	case err != nil:
		return err
	case packetType == mqttSuback && body[2] != m.qos:
		return fmt.Errorf("the broker sent SUBACK %#x", body[2])
	case packetType == mqttSuback:
		c.started = true
		return nil
	case packetType == mqttPubrel:
		c.receipt = ""
		return c.acknowledge(c.writeMQTT(mqttPubcomp, body))
	case packetType != mqttPublish:
		return fmt.Errorf("the broker sent the MQTT packet %#x", packetType)
	}
	body = body[len(mqttString(c.Name)):]
	id, payload := body[:2], body[2:]
	if m.qos == 1 {
		if err := c.receive(payload); err != nil {
			return err
		}
		return c.acknowledge(c.writeMQTT(mqttPuback, id))
	}
	if c.receipt != id { // or else the broker repeats what it has not released
		c.receipt = id
		if err := c.receive(payload); err != nil {
			return err
		}
	}
	return c.writeMQTT(mqttPubrec, id)
}
