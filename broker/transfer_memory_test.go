package broker_test

import (
	"encoding/binary"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim"
)

// onSmallestServer runs a client of a node that is a server with 256 MiB, at a sixteenth of its size.
func onSmallestServer(t *testing.T, test func(dial func(port string) *wire)) {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &world{t: t, w: w, m: w.Machine("weir"), clients: w.Machine("clients")}
	r.m.Boot(func(h host.Host, sc *host.Scope) {
		cfg := node.Default(16 << 20)
		cfg.ScaleMemory = true
		cfg.ClientMemory = 8 << 20
		cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = 1<<20, 8<<20, 4<<20
		cfg.Listen = wireAddr
		cfg.Store = w.Store(h)
		at := func(port string) []broker.Listener { return []broker.Listener{{Listen: "weir:" + port}} }
		cfg.Listeners = broker.Listeners{
			HTTP: simhttp.Framing{}, MQTT: at("1883"), SQS: at("9324"), Remoting: at(remotingPort),
			AMQP: at("5672"), AMQPManagement: at("15672"),
		}
		r.node, r.ended = node.Start(sc, h, cfg)
		_ = h.Sleep(sc, time.Hour)
	})
	require.NoError(t, w.Run(func() bool { return r.node != nil || r.ended != nil }))
	require.NoError(t, r.ended)
	r.do(func(c *wire) {
		test(func(port string) *wire {
			k := &wire{t: t, h: c.h, sc: c.sc, addr: "weir:" + port}
			k.connect()
			return k
		})
	})
}

func TestPausedSendersHoldUpNoNeighbour(t *testing.T) {
	const announced = 1 << 19
	httpHead, err := json.Marshal(httpwire.Request{Method: "POST", Target: "/", Host: "weir", Length: announced})
	require.NoError(t, err)
	send := remotingwire.Frame{Encoding: remotingwire.Binary, Code: 10, Body: make([]byte, announced)}
	for _, listener := range []struct{ name, port, head string }{
		{"Kafka", "9092", string(binary.BigEndian.AppendUint32(nil, announced))},
		{"MQTT", "1883", "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00" + "\x30\x80\x80\x20"},
		{"SQS", "9324", string(httpHead) + "\n"},
		{"management", "15672", string(httpHead) + "\n"},
		{"remoting", remotingPort, string(send.Head())},
	} {
		t.Run(listener.name, func(t *testing.T) {
			onSmallestServer(t, func(dial func(string) *wire) {
				neighbour := &remoter{wire: dial(remotingPort)}
				neighbour.call(105, 0, "")
				for range 6 {
					paused := dial(listener.port)
					_, err := paused.conn.Write(append([]byte(listener.head), make([]byte, 70<<10)...))
					paused.must(err)
				}
				neighbour.idle(time.Second)
				began := neighbour.h.Now()
				neighbour.call(10, 0, strings.Repeat("x", 100<<10))
				assert.Less(t, neighbour.h.Now().Sub(began), 400*time.Millisecond)
			})
		})
	}
}

// The smallest server has 2 MiB of request memory, which these requests would fill for minutes.
func TestWaitingKafkaRequestsHoldUpNoNeighbour(t *testing.T) {
	poll := fetchWaiting(0, 5*time.Minute)
	poll.Rack = strings.Repeat("x", 30<<10)
	join := joinOf(3, "g", "")
	join.Protocols[0].Metadata = make([]byte, 30<<10)
	join.SessionTimeoutMillis = 300_000
	join.RebalanceTimeoutMillis = 300_000
	for name, waiting := range map[string]kmsg.Request{"long poll": poll, "rebalance": join} {
		t.Run(name, func(t *testing.T) {
			onSmallestServer(t, func(dial func(string) *wire) {
				neighbour := dial("9092")
				neighbour.topic(wireTopic, 1)
				neighbour.coordinated(4, "g")
				dial("9092").joinedWith(join) // it never joins again
				frame := new(kmsg.RequestFormatter).AppendRequest(nil, waiting, 1)
				for range 80 {
					greedy := dial("9092")
					greedy.h.Go(greedy.sc, "send", func(*host.Scope) { _, _ = greedy.conn.Write(frame) }) // it may block
				}
				neighbour.idle(time.Second)
				took := neighbour.secondsOf(func() { neighbour.topic("other", 1) })
				assert.Less(t, took, 3.0)
			})
		})
	}
}

func TestAMQPClientsTakeNoClientMemoryBeforeTheirLogin(t *testing.T) {
	frame := amqpwire.Frame{Type: amqpwire.FrameMethod, Payload: make([]byte, 60<<10)}.Append(nil)
	unfinished := append([]byte(amqpwire.ProtocolHeader), frame[:len(frame)-1]...)
	onSmallestServer(t, func(dial func(string) *wire) {
		neighbour := &remoter{wire: dial(remotingPort)}
		neighbour.call(105, 0, "")
		for range 200 {
			stranger := dial("5672")
			stranger.h.Go(stranger.sc, "send", func(*host.Scope) { _, _ = stranger.conn.Write(unfinished) }) // it may block
		}
		neighbour.idle(time.Second)
		neighbour.call(34, 0, `{"clientID": "c", "consumerDataSet": [{"groupName": "g", "messageModel": "CLUSTERING"}]}`)
		rabbit{amqpConn{dial("5672")}.logIn("guest")}.declare("jobs", "")
	})
}

func TestThrottledAMQPPublishersHoldUpNoNeighbour(t *testing.T) {
	body := strings.Repeat("x", 500<<10)
	onSmallestServer(t, func(dial func(string) *wire) {
		operator := dial("9092")
		operator.alterQuota([]quotaEntity{{Type: "user"}}, quotaOp{Key: "producer_byte_rate", Value: 1000})
		operator.alterQuota(append([]quotaEntity{{Type: "user"}}, rigClient...),
			quotaOp{Key: "producer_byte_rate", Value: 1 << 30})
		publish := amqpMethod{ID: amqpwire.BasicPublish, Key: "jobs"}
		frames := amqpwire.AppendContent(publish.Append(nil, 1), 1, &amqpwire.Properties{}, []byte(body), amqpwire.FrameMin)
		for range 8 {
			k := rabbit{amqpConn{dial("5672")}.logIn("guest")}
			k.declare("jobs", "")
			k.h.Go(k.sc, "publish", func(*host.Scope) { _, _ = k.conn.Write(frames) }) // it blocks once throttled
			k.sleep(time.Second)
		}
		operator.topic(wireTopic, 1)
		took := operator.secondsOf(func() {
			assert.Zero(t, operator.produced(produceOf(batchOf(batch.Plain(), body))).ErrorCode)
		})
		assert.Less(t, took, 1.0)
	})
}

func TestWaitingPullsGetALargeMessageInTurn(t *testing.T) {
	const pulls, messageBytes = 60, 700 << 10
	allocated := func() uint64 {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return stats.TotalAlloc
	}
	pull := remotingwire.Frame{Encoding: remotingwire.Binary, Code: 11, Fields: remotingwire.Fields{
		{Name: "topic", Value: wireTopic},
		{Name: "queueId", Value: "0"},
		{Name: "consumerGroup", Value: "g"},
		{Name: "maxMsgNums", Value: "1"},
		{Name: "queueOffset", Value: "0"},
		{Name: "sysFlag", Value: "6"},
		{Name: "suspendTimeoutMillis", Value: "20000"},
		{Name: "subscription", Value: "*"},
	}}
	onSmallestServer(t, func(dial func(string) *wire) {
		producer := &remoter{wire: dial(remotingPort)}
		producer.call(105, 0, "")
		consumer := &remoter{wire: dial(remotingPort)}
		for range pulls {
			_, err := consumer.conn.Write(pull.Head())
			consumer.must(err)
		}
		producer.idle(time.Second)
		before := allocated()
		producer.call(10, 0, strings.Repeat("x", messageBytes))
		producer.idle(time.Second)
		assert.Less(t, allocated()-before, uint64(pulls*messageBytes/2), "while the consumer reads nothing")
		for range pulls {
			assert.Greater(t, len(consumer.next().Body), messageBytes)
		}
	})
}

func TestThrottledMQTTSubscribersHoldUpNoNeighbour(t *testing.T) {
	const connect = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00"
	subscribe := "\x82\x85\x80\x02" + "\x00\x01" + "\x80\x00" + strings.Repeat("x", 32<<10) + "\x00"
	onSmallestServer(t, func(dial func(string) *wire) {
		operator := dial("9092")
		var subscribers []*wire
		for range 80 {
			k := dial("1883")
			_, err := k.conn.Write([]byte(connect))
			k.must(err)
			subscribers = append(subscribers, k)
		}
		operator.idle(time.Second)
		operator.alterQuota(append([]quotaEntity{{Type: "user"}}, rigClient...),
			quotaOp{Key: "request_percentage", Value: 100})
		operator.alterQuota([]quotaEntity{{Type: "user"}}, quotaOp{Key: "request_percentage", Value: 0.0001})
		operator.idle(time.Second)
		for _, k := range subscribers {
			k.h.Go(k.sc, "subscribe", func(*host.Scope) { _, _ = k.conn.Write([]byte(subscribe)) }) // it may block
		}
		operator.idle(time.Second)
		assert.Less(t, operator.secondsOf(func() { operator.topic(wireTopic, 1) }), 1.0)
	})
}

func TestClientsThatLeaveLargeMetadataUnreadAreDisconnected(t *testing.T) {
	var names []string // invalid, so the response only repeats them
	for _, n := range numbered(20) {
		names = append(names, n+strings.Repeat("x", 30<<10))
	}
	large := metadataOf(12, false, names...)
	onSmallestServer(t, func(dial func(string) *wire) {
		neighbour := dial("9092")
		stalled := []*wire{dial("9092"), dial("9092")} // their responses exceed the outbound budget of 1 MiB
		for _, c := range stalled {
			c.send(large)
		}
		neighbour.idle(3 * time.Second)
		assert.Len(t, ask[*kmsg.MetadataResponse](neighbour, large).Topics, len(names))
		neighbour.idle(time.Second)
		for _, c := range stalled {
			_, err := c.receive()
			assert.Error(t, err)
		}
	})
}
