package lean

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// MQTTConn is an MQTT 3.1.1 client with no goroutine of its own.
type MQTTConn struct {
	net.Conn
	In  *bufio.Reader
	out bytes.Buffer
}

// DialMQTT connects with a clean session. The connection lasts as long as ctx.
func DialMQTT(ctx context.Context, addr, id string) (*MQTTConn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	c := &MQTTConn{Conn: conn, In: bufio.NewReader(conn)}
	ack, err := call[*packets.ConnackPacket](c, &packets.ConnectPacket{
		FixedHeader:  packets.FixedHeader{MessageType: packets.Connect},
		ProtocolName: "MQTT", ProtocolVersion: 4, CleanSession: true, ClientIdentifier: id,
	})
	if err == nil && ack.ReturnCode != packets.Accepted {
		err = fmt.Errorf("connect %s: %v", id, ack)
	}
	return c, err
}

// Subscribe subscribes with QoS 1.
func (c *MQTTConn) Subscribe(filter string) error {
	ack, err := call[*packets.SubackPacket](c, &packets.SubscribePacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Subscribe, Qos: 1},
		MessageID:   1, Topics: []string{filter}, Qoss: []byte{1},
	})
	if err == nil && !bytes.Equal(ack.ReturnCodes, []byte{1}) {
		err = fmt.Errorf("subscribe to %s: the return codes are %v", filter, ack.ReturnCodes)
	}
	return err
}

// Receive returns the next message. Its acknowledgement goes out when a later call has to wait.
func (c *MQTTConn) Receive() ([]byte, error) {
	p, err := call[*packets.PublishPacket](c, nil)
	if err != nil {
		return nil, err
	}
	ack := packets.PubackPacket{FixedHeader: packets.FixedHeader{MessageType: packets.Puback}, MessageID: p.MessageID}
	return p.Payload, ack.Write(&c.out)
}

// call queues a packet, unless it is nil, and returns the next one. It sends what is queued before it would wait.
func call[Expected packets.ControlPacket](c *MQTTConn, p packets.ControlPacket) (none Expected, _ error) {
	if p != nil {
		_ = p.Write(&c.out) // a buffer does not fail
	}
	if c.In.Buffered() == 0 {
		if _, err := c.out.WriteTo(c.Conn); err != nil {
			return none, err
		}
	}
	next, err := packets.ReadPacket(c.In)
	if err != nil {
		return none, err
	}
	expected, ok := next.(Expected)
	if !ok {
		return none, fmt.Errorf("received %v instead of a %T", next, none)
	}
	return expected, nil
}

// MQTT returns a driver whose publishers each have a topic and send with QoS 1. A subscriber takes all topics.
func MQTT(l Load) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (publishers []loadgen.Producer, _ error) {
		if l.Consumers > 0 {
			if err := startSubscriber(c, l.Addr); err != nil {
				return nil, err
			}
		}
		for i := range l.Senders {
			conn, err := DialMQTT(c.Context, l.Addr, fmt.Sprint("publisher-", i))
			if err != nil {
				return nil, err
			}
			p := &packets.PublishPacket{
				FixedHeader: packets.FixedHeader{MessageType: packets.Publish, Qos: 1},
				MessageID:   1, TopicName: fmt.Sprint("devices/", i),
			}
			publishers = append(publishers, c.Blocking(1, func(m loadgen.Message) error {
				p.Payload = m.Body()
				_, err := call[*packets.PubackPacket](conn, p)
				return err
			}))
		}
		return publishers, nil
	})
}

func startSubscriber(c *loadgen.Clients, addr string) error {
	conn, err := DialMQTT(c.Context, addr, "subscriber")
	if err != nil {
		return err
	}
	conn.In = bufio.NewReaderSize(conn.Conn, 64<<10)
	if err := conn.Subscribe("devices/#"); err != nil {
		return err
	}
	c.Repeat(func() error {
		body, err := conn.Receive()
		if err == nil {
			c.ReceivedBody(body)
		}
		return err
	})
	return nil
}
