package main

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// rawConn fails its test on any error, and counts its traffic as billing does if each write is one request.
type rawConn struct {
	t    *testing.T
	conn net.Conn
	used tenantUsage
}

func (c protocolClient) dial(listener string) *rawConn {
	conn, err := net.Dial("tcp", c.address(listener))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() }) // it is closed already unless the test failed
	require.NoError(c.t, conn.SetDeadline(time.Now().Add(upgradeTimeout)))
	return &rawConn{t: c.t, conn: conn}
}

func (c *rawConn) write(p []byte) {
	_, err := c.conn.Write(p)
	require.NoError(c.t, err)
	c.used.Requests++
	c.used.BytesIn += len(p)
}

func (c *rawConn) Read(p []byte) (int, error) {
	n, err := c.conn.Read(p)
	c.used.BytesOut += n
	return n, err
}

func (c *rawConn) take(n int) []byte {
	p := make([]byte, n)
	_, err := io.ReadFull(c, p)
	require.NoError(c.t, err)
	return p
}

// amqpConn has one channel, with confirms.
type amqpConn struct{ *rawConn }

func (c protocolClient) dialAMQP() amqpConn { return c.dialVirtualHost("/") }

func (c protocolClient) dialVirtualHost(name string) amqpConn {
	k := amqpConn{c.dial(amqpListener)}
	handshake := amqpconn.Handshake{Credentials: amqpconn.Plain("guest", "guest"), VirtualHost: name}
	for _, step := range handshake.Steps() {
		k.write(step.Request)
		if step.Response != 0 {
			k.await(step.Response)
		}
	}
	k.call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
	return k
}

func (k amqpConn) close() {
	k.call(amqpwire.Method{ID: amqpwire.ConnectionClose})
	require.NoError(k.t, k.conn.Close())
}

func (k amqpConn) send(m amqpwire.Method) { k.write(amqpconn.Encode(m)) }

// call waits for the response, which has the next id.
func (k amqpConn) call(m amqpwire.Method) {
	k.send(m)
	k.await(m.ID + 1)
}

// await requires the next method to be one of ids.
func (k amqpConn) await(ids ...amqpwire.MethodID) *amqpconn.Message {
	m, err := amqpconn.Read(k)
	require.NoError(k.t, err)
	require.Contains(k.t, ids, m.ID, m.Text)
	return m
}

func (k amqpConn) publish(exchange, key, body string) {
	k.publishWith(amqpwire.Properties{}, exchange, key, body)
}

func (k amqpConn) publishWith(properties amqpwire.Properties, exchange, key, body string) {
	m := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: exchange, Key: key}
	k.write(amqpconn.EncodeContent(m, properties, []byte(body)))
	k.await(amqpwire.BasicAck)
}

// drain empties a queue, and returns each message as "exchange key body".
func (k amqpConn) drain(queue string) (messages []string) {
	for {
		k.send(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
		m := k.await(amqpwire.BasicGetOK, amqpwire.BasicGetEmpty)
		if m.ID == amqpwire.BasicGetEmpty {
			return messages
		}
		messages = append(messages, m.Exchange+" "+m.Key+" "+string(m.Body))
	}
}

// requireExchanges publishes through the stored bindings. Each exchange has the name of its type, as has its queue.
func (c protocolClient) requireExchanges(round string) {
	k := c.dialAMQP()
	direct, topic, fanout := round+"-direct", round+"-topic", round+"-fanout"
	for _, key := range []string{"bound", "unbound", "forwarded"} {
		k.publish(direct, key, "new")
	}
	k.publish(topic, "eu.orders.paid", "new")
	k.publish(topic, "eu.refunds", "new")
	k.publish(fanout, "any", "new")
	require.Equal(c.t, []string{direct + " bound old", direct + " bound new"}, k.drain(direct))
	require.Equal(c.t, []string{topic + " eu.orders.paid new"}, k.drain(topic))
	require.Equal(c.t, []string{direct + " forwarded new", fanout + " any new"}, k.drain(fanout))
	k.send(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: round + "-deleted", Passive: true})
	require.Equal(c.t, amqpwire.NotFound, k.await(amqpwire.ChannelClose).Code)
	k.send(amqpwire.Method{ID: amqpwire.ChannelCloseOK})
	k.close()
}
