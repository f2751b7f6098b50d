package resident

import (
	"fmt"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// mqttClient speaks MQTT 3.1.1 without a keep-alive, so it leaves only when the broker ends the connection.
type mqttClient struct {
	name       string
	qos        byte
	persistent bool // it must find its session on whichever broker it connects to
	shared     bool // the consumer's subscription is
}

func (m mqttClient) protocol() Protocol { return Protocol{m.name, mqttPort, m.produce, m.consume} }

// readMQTT waits for the next packet without a deadline.
func (c *client) readMQTT() (mqttconn.Packet, error) {
	return mqttconn.Conn{Conn: c.conn, Version: mqttconn.V311}.Next(0)
}

// callMQTT sends a packet and returns its response, which must come next.
func (c *client) callMQTT(request []byte, responseType mqttconn.Type) (mqttconn.Packet, error) {
	if err := c.conn.Send(request); err != nil {
		return mqttconn.Packet{}, err
	}
	response, err := c.readMQTT()
	if err == nil && response.Type != responseType {
		return response, fmt.Errorf("the broker sent the MQTT packet %v instead of %v", response.Type, responseType)
	}
	return response, err
}

// connectMQTT sends a CONNECT with the client's id, and reports whether the broker has resumed a session.
func (c *client) connectMQTT(connect mqttconn.Connect) (resumed bool, _ error) {
	connect.ClientID = c.Name + "-" + string(c.role)
	connack, err := c.callMQTT(connect.Encode(mqttconn.V311), mqttconn.TypeConnack)
	if err != nil {
		return false, err
	}
	if connack.Refuses() {
		return false, fmt.Errorf("the broker sent CONNACK %d", connack.Code)
	}
	return connack.SessionPresent, nil
}

// mqttReceipt is the receipt of a QoS 2 exchange that has come as far as its PUBREC.
func mqttReceipt(packetID uint16) string { return fmt.Sprint(packetID) }

func (m mqttClient) connect(c *client) error {
	if !m.persistent {
		_, err := c.connectMQTT(mqttconn.Connect{Clean: true})
		return err
	}
	resumed, err := c.connectMQTT(mqttconn.Connect{})
	if err == nil && c.started && !resumed {
		c.started = false
		c.mqtt = mqttconn.Receiver{}
		return fmt.Errorf("%w: the broker has no session", ErrEvicted)
	}
	return err
}

func (m mqttClient) produce(c *client) error {
	if err := m.connect(c); err != nil {
		return err
	}
	c.started = true
	return c.produce(func(body string) error {
		id := uint16(1 + c.sending%1000)
		publish := mqttconn.Publish{ID: id, Topic: c.Name, Payload: []byte(body), QoS: m.qos}.Encode(mqttconn.V311)
		if m.qos == 1 {
			_, err := c.callMQTT(publish, mqttconn.TypePuback)
			return err
		}
		if c.receipt == "" { // or else an earlier connection has had the PUBREC
			if _, err := c.callMQTT(publish, mqttconn.TypePubrec); err != nil {
				return err
			}
			c.receipt = mqttReceipt(id)
		}
		_, err := c.callMQTT(mqttconn.Ack(mqttconn.TypePubrel, id), mqttconn.TypePubcomp)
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
		will := &mqttconn.Will{Topic: c.Name, Payload: []byte(body), QoS: 1}
		_, err := c.connectMQTT(mqttconn.Connect{Clean: true, Will: will})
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
		err = c.conn.Send(mqttconn.Subscribe{ID: 1, Filter: filter, QoS: m.qos}.Encode(mqttconn.V311))
	}
	for err == nil {
		err = m.handlePacket(c)
	}
	return err
}

func (m mqttClient) handlePacket(c *client) error {
	p, err := c.readMQTT()
	switch {
	case err != nil:
		return err
	case p.Type == mqttconn.TypeSuback && p.Code != m.qos:
		return fmt.Errorf("the broker sent SUBACK %#x", p.Code)
	case p.Type == mqttconn.TypeSuback:
		c.started = true
		return nil
	case p.Type != mqttconn.TypePublish && p.Type != mqttconn.TypePubrel:
		return fmt.Errorf("the broker sent the MQTT packet %v", p.Type)
	}
	ack, isNew := c.mqtt.Accept(&p)
	if isNew {
		if err := c.receive(string(p.Payload)); err != nil {
			return err
		}
	}
	if p.QoS == 2 { // the consumer is done only once the broker has released the message
		return c.conn.Send(ack)
	}
	return c.acknowledge(c.conn.Send(ack))
}
