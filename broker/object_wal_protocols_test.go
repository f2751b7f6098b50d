package broker_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
)

// The first bytes of MQTT packets.
const (
	mqttPuback     = 0x40
	mqttPubrec     = 0x50
	mqttSuback     = 0x90
	mqttPingresp   = 0xd0
	mqttDisconnect = 0xe0
)

// mqttPublishes returns PUBLISH packets of 100 bytes, numbered from 1 and spread over so many topics.
func mqttPublishes(qos byte, n, topics int) string {
	var packets []byte
	payload := strings.Repeat("x", 100)
	for i := range n {
		body := []byte(mqttText(fmt.Sprint("plant/", i%topics)))
		if qos > 0 {
			body = binary.BigEndian.AppendUint16(body, uint16(i+1))
		}
		body = append(append(body, 0), payload...)
		packets = append(append(packets, 0x30|qos<<1, byte(len(body))), body...)
	}
	return string(packets)
}

func (w *web) expectMQTT(kind byte, n int) {
	w.t.Helper()
	for range n {
		got, body := w.mqttPacket()
		if got != kind {
			w.must(fmt.Errorf("the MQTT packet is %x with %q, and not %x", got, body, kind))
		}
	}
}

// mqttClient has a clean session, and has waited for the broker to create its topics.
func (c *wire) mqttClient(id byte) *web {
	w := c.web(mqttPort)
	assert.Zero(c.t, w.mqttHello(id))
	w.write(mqttPublishes(1, 16, 16))
	w.expectMQTT(mqttPuback, 16)
	return w
}

func remotingSends(n, size int) []byte {
	f := &remotingwire.Frame{
		Encoding: remotingwire.Binary, Code: 10, Body: make([]byte, size),
		Fields: remotingwire.Fields{{Name: "topic", Value: wireTopic}, {Name: "queueId", Value: "0"}},
	}
	return []byte(strings.Repeat(string(f.Head())+string(f.Body), n))
}

func TestAnMQTTPipelineIsLimitedOnlyByMemory(t *testing.T) {
	for _, test := range []struct {
		qos, response byte
	}{{1, mqttPuback}, {2, mqttPubrec}} {
		t.Run(fmt.Sprint("QoS ", test.qos), func(t *testing.T) {
			onObjectWAL(t, func(c *wire) {
				const messages = 30_000
				w := c.mqttClient('a')
				c.expectRate(50_000, messages, func() {
					w.write(mqttPublishes(test.qos, messages, 16))
					w.expectMQTT(test.response, messages)
				})
			})
		})
	}
}

func TestAPersistentMQTTSessionAcknowledgesQoS2AfterThreeWrites(t *testing.T) {
	objectWALServer(t).do(func(c *wire) {
		c.mqttClient('a')
		w := c.web(mqttPort)
		const lastsAnHour = "\x05\x11\x00\x00\x0e\x10"
		w.write("\x10\x13" + mqttText("MQTT") + "\x05\x00\x00\x00" + lastsAnHour + mqttText("b"))
		kind, connack := w.mqttPacket()
		assert.EqualValues(t, 0x20, kind)
		assert.Contains(t, string(connack), "\x21\xff\xff", "Receive Maximum")
		// The session stores the messages, and then their batch, before the topic does.
		took := c.timed(func() {
			w.write(mqttPublishes(2, 1, 1))
			w.expectMQTT(mqttPubrec, 1)
		})
		assert.Less(t, took, 3*(putInterval+storeLatency)+storeLatency)
	})
}

func TestACleanMQTTSessionWaitsForNoWrite(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		c.mqttClient('a')
		for round := range 3 { // each connection follows one whose writes are still under way
			w := c.web(mqttPort)
			c.expectNoWrite(fmt.Sprint("CONNECT ", round), func() { assert.Zero(c.t, w.mqttHello('b')) })
			c.expectNoWrite("PINGREQ", func() {
				w.write("\xc0\x00")
				w.expectMQTT(mqttPingresp, 1)
			})
			w.write("\xe0\x00")
		}
		w := c.mqttClient('c')
		subscribe := func(filter string) {
			body := "\x00\x01\x00" + mqttText(filter) + "\x01"
			w.write("\x82" + string([]byte{byte(len(body))}) + body)
			w.expectMQTT(mqttSuback, 1)
		}
		subscribe("first")
		w.write(mqttPublishes(0, 100, 1))
		c.expectNoWrite("PINGREQ after QoS 0", func() {
			w.write("\xc0\x00")
			w.expectMQTT(mqttPingresp, 1)
		})
		// It reads the WAL's fence from the store twice: for the end of the log, and for the retained messages.
		assert.Less(c.t, c.timed(func() { subscribe("second") }), 5*storeLatency/2)
	})
}

func TestAProvisionalMQTTConnectionIsTakenOver(t *testing.T) {
	const takenOver = 0x8e
	for _, pause := range []time.Duration{0, storeLatency / 2, time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			q := objectWALCluster(t, 2)
			q.do(q.via, func(c *wire) {
				elsewhere := c.to(q.other(q.via))
				c.mqttClient('a')
				elsewhere.mqttClient('b')
				first, second := c.web(mqttPort), elsewhere.web(mqttPort)
				assert.Zero(t, first.mqttHello('c'))
				c.must(c.h.Sleep(c.sc, pause))
				assert.Zero(t, second.mqttHello('c'))
				kind, body := first.mqttPacket()
				assert.Equal(t, []byte{mqttDisconnect, takenOver}, []byte{kind, body[0]})

				c.must(c.h.Sleep(c.sc, time.Second))
				second.write("\xc0\x00")
				second.expectMQTT(mqttPingresp, 1)
			})
		})
	}
}

func TestARemotingPipelineIsLimitedOnlyByMemory(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		const messages = 10_000
		k := &remoter{wire: c.rocket(remotingPort).wire}
		k.call(10, 0, "first")
		c.expectRate(15_000, messages, func() {
			c.inParallel(2, func(task int) {
				if task == 0 {
					_, err := k.conn.Write(remotingSends(messages, 100))
					c.must(err)
					return
				}
				for range messages {
					assert.Zero(c.t, k.next().Code)
				}
			})
		})
	})
}

func TestARemotingBatchTakesOneWrite(t *testing.T) {
	onObjectWAL(t, func(c *wire) {
		const messages, fixedBytes = 1900, 22
		one := binary.BigEndian.AppendUint32(nil, fixedBytes+1)
		one = append(one, make([]byte, 12)...) // the magic number, the checksum and the flag
		one = append(binary.BigEndian.AppendUint32(one, 1), 'x', 0, 0)
		k := &remoter{wire: c.rocket(remotingPort).wire}
		k.call(10, 0, "first")
		c.expectRate(messages/0.17, messages, func() { k.call(320, 0, strings.Repeat(string(one), messages)) })
	})
}

func TestManyBusyQueuesShareTheRoomForWrites(t *testing.T) {
	const queueCount, workersEach, rounds = 400, 20, 2
	q := objectWALCluster(t, 1)
	names := numbered(queueCount)
	require.NoError(t, q.w.Do(q.via.m, func(h host.Host, sc *host.Scope) error {
		c := &wire{t: t, h: h, sc: sc}
		client := q.via.b.Bus().Authorized(nil)
		receive := func(name string) {
			got, err := client.Receive(sc, bus.Queue{Name: name}, bus.Receive{Max: 1})
			c.must(err)
			assert.Len(t, got, 1)
		}
		for _, name := range names {
			_, _, err := client.Declare(sc, name, bus.DefaultSettings())
			c.must(err)
		}
		c.inParallel(queueCount, func(i int) {
			_, err := client.Send(sc, names[i], messages(numbered(workersEach*rounds+1)...))
			c.must(err)
			receive(names[i])
		})
		// With a write for each receive, the broker's 2,048 writes in flight would allow 20,000 a second.
		c.expectRate(25_000, queueCount*workersEach*rounds, func() {
			c.inParallel(queueCount*workersEach, func(i int) {
				for range rounds {
					c.must(h.Sleep(sc, time.Duration(i/queueCount)*putInterval/workersEach))
					receive(names[i%queueCount])
				}
			})
		})
		return nil
	}))
}

func TestConcurrentCallsShareTheirWrites(t *testing.T) {
	const workers, rounds = 200, 4
	// A round of a worker has one write, which takes at most 130 ms.
	const perSecond = workers / 0.14
	t.Run("RocketMQ", func(t *testing.T) {
		onObjectWAL(t, func(c *wire) {
			assert.Equal(c.t, rocketOK, c.rocket(rocketPort).send("first"))
			c.expectRate(perSecond, workers*rounds, func() {
				c.inParallel(workers, func(int) {
					k := c.rocket(rocketPort)
					for range rounds {
						assert.Equal(c.t, rocketOK, k.send("body"))
					}
				})
			})
		})
	})
	t.Run("SQS", func(t *testing.T) {
		onObjectWAL(t, func(c *wire) {
			const queue = `{"QueueUrl":"` + wireTopic + `",`
			work := func(w *web) {
				w.ok("SendMessage", queue+`"MessageBody":"body"}`)
				for _, m := range w.receive(wireTopic, `,"WaitTimeSeconds":1`) {
					w.ok("DeleteMessage", queue+`"ReceiptHandle":"`+m.ReceiptHandle+`"}`)
				}
			}
			work(c.web(sqsPort))
			c.expectRate(perSecond/3, workers*rounds, func() {
				c.inParallel(workers, func(int) {
					w := c.web(sqsPort)
					for range rounds {
						work(w)
					}
				})
			})
		})
	})
}

// TestAFloodStopsAtItsMemory has a client send without end while no write succeeds. The broker must stop reading it,
// and go on reading a neighbour.
func TestAFloodStopsAtItsMemory(t *testing.T) {
	const size, chunk = 100, 100
	for _, test := range []struct {
		name string
		// begin returns a connection and the bytes of chunk messages.
		begin func(*wire) (host.Conn, []byte)
		// most is the messages that fit the memory, and those that fit the socket's buffers.
		most int
	}{
		{"AMQP", func(c *wire) (host.Conn, []byte) {
			publish := amqpMethod{ID: amqpwire.BasicPublish, Key: wireTopic}
			one := amqpwire.AppendContent(publish.Append(nil, 1), 1, &amqpwire.Properties{}, make([]byte, size), 4096)
			return c.amqp().conn, []byte(strings.Repeat(string(one), chunk))
		}, 8<<20/(512+size) + 3000},
		{"AMQP with a channel for each message", func(c *wire) (host.Conn, []byte) {
			one := (&amqpMethod{ID: amqpwire.ChannelOpen}).Append(nil, 2)
			one = (&amqpMethod{ID: amqpwire.BasicPublish, Key: wireTopic}).Append(one, 2)
			one = amqpwire.AppendContent(one, 2, &amqpwire.Properties{}, make([]byte, size), 4096)
			one = (&amqpMethod{ID: amqpwire.ChannelClose}).Append(one, 2)
			return c.amqp().conn, []byte(strings.Repeat(string(one), chunk))
		}, 8<<20/(1536+size) + 3000},
		{"MQTT", func(c *wire) (host.Conn, []byte) {
			return c.mqttClient('a').conn, []byte(mqttPublishes(0, chunk, 1))
		}, 8<<20/(512+size) + 3000},
		{"remoting", func(c *wire) (host.Conn, []byte) {
			k := &remoter{wire: c.rocket(remotingPort).wire}
			k.call(10, 0, "first")
			return k.conn, remotingSends(chunk, size)
		}, 16<<20/(3<<10) + 1500},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := objectWALServer(t)
			r.do(func(c *wire) {
				c.topic(wireTopic, 1)
				neighbour := rabbit{c.amqp()}
				neighbour.fill(wireTopic, "first")
				neighbour.call(amqpMethod{ID: amqpwire.ConfirmSelect})
				conn, messages := test.begin(c)
				c.h.Go(c.sc, "test", func(*host.Scope) { _, _ = io.Copy(io.Discard, conn) })
				r.holdWrites(2 * time.Second)
				conn.SetDeadlines(0, c.h.Now().Add(time.Second))
				sent := 0
				for ; sent <= test.most; sent += chunk {
					if _, err := conn.Write(messages); err != nil {
						break
					}
				}
				assert.LessOrEqual(t, sent, test.most)
				assert.Greater(t, sent, test.most/2)
				c.expectNoWrite("reading a neighbour's message", func() {
					neighbour.publishBody("", wireTopic, "second")
					neighbour.call(amqpMethod{ID: amqpwire.BasicQos})
				})
				neighbour.awaitConfirm(1)
			})
			require.NoError(t, r.ended)
		})
	}
}
