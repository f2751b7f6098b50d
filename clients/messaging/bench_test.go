//go:build integration && kafka

package messaging

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"
)

var (
	warmUp = flag.Duration("warm-up", 2*time.Minute, "how long a peer's JVM runs before it is measured")
	window = flag.Duration("window", 10*time.Second, "how long each benchmark measures")
)

const (
	messageBytes    = 1 << 10
	mqttPublishers  = 100
	sqsWorkers      = 32
	sqsBatch        = 10
	idleConnections = 15_000
	nativeWarmUp    = 2 * time.Second
)

// load starts clients that add each completed message to done, until ctx ends.
type load func(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup)

// BenchmarkMQTTPublish counts the acknowledged QoS 1 messages of publishers that each have one in flight.
func BenchmarkMQTTPublish(b *testing.B) { compareMQTT(b, startPublishers) }

// BenchmarkMQTTDeliver counts the messages of the same publishers that reach one subscriber.
func BenchmarkMQTTDeliver(b *testing.B) { compareMQTT(b, mqttDeliveries) }

func mqttDeliveries(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	startSubscriber(ctx, b, addr, done, clients)
	startPublishers(ctx, b, addr, new(atomic.Int64), clients)
}

func compareMQTT(b *testing.B, start load) {
	b.Run("weir", func(b *testing.B) { measure(b, startWeir(b, "MQTT"), nativeWarmUp, start) })
	b.Run("mosquitto", func(b *testing.B) { measure(b, startMosquitto(b), nativeWarmUp, start) })
	b.Run("cluster", func(b *testing.B) { measureCluster(b, "MQTT", start) })
}

// BenchmarkSQS counts the messages that workers send, receive and delete, in batches, on one queue.
func BenchmarkSQS(b *testing.B) {
	b.Run("weir", func(b *testing.B) { measure(b, startWeir(b, "SQS"), nativeWarmUp, sqsLoad) })
	b.Run("elasticmq", func(b *testing.B) { measure(b, startElasticMQ(b), *warmUp, sqsLoad) })
	b.Run("cluster", func(b *testing.B) { measureCluster(b, "SQS", sqsLoad) })
}

// BenchmarkIdleMQTTConnections reports the growth of resident memory for clients that each have a subscription.
func BenchmarkIdleMQTTConnections(b *testing.B) {
	s := startWeir(b, "MQTT")
	dialMQTT(b, s.addr, "first").subscribe(b, "first")
	before := residentBytes(b, s.pid)
	var clients sync.WaitGroup
	for first := range mqttPublishers {
		clients.Go(func() {
			for i := first; i < idleConnections && !b.Failed(); i += mqttPublishers {
				name := fmt.Sprint("device-", i)
				dialMQTT(b, s.addr, name).subscribe(b, "commands/"+name)
			}
		})
	}
	clients.Wait()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(residentBytes(b, s.pid)-before)/1024/idleConnections, "KiB/connection")
}

// measureCluster runs a load on the broker that leads every partition, and on another.
func measureCluster(b *testing.B, protocol string, start load) {
	c := startCluster(b, 1, 2, "1GiB", "volume")
	nodes, status := c.Nodes(), c.Status()
	run(b, server{nodes[0].Addr(protocol), status[0].PID}, 0, nativeWarmUp, start) // creates the topics
	c.moveAllTo(nodes[0].ID)
	for i, name := range []string{"local", "forwarded"} {
		b.Run(name, func(b *testing.B) { measure(b, server{nodes[i].Addr(protocol), status[i].PID}, nativeWarmUp, start) })
	}
}

func measure(b *testing.B, s server, warm time.Duration, start load) {
	messages, cpu := run(b, s, warm, *window, start)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(messages)/window.Seconds(), "messages/s")
	b.ReportMetric(float64(cpu.Microseconds())/float64(max(1, messages)), "server-cpu-µs/message")
}

func run(b *testing.B, s server, warm, length time.Duration, start load) (messages int64, cpu time.Duration) {
	ctx, cancel := context.WithCancel(b.Context())
	var done atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	start(ctx, b, s.addr, &done, &clients)
	time.Sleep(warm)
	messages, cpu = done.Load(), cpuTime(b, s.pid)
	time.Sleep(length)
	return done.Load() - messages, cpuTime(b, s.pid) - cpu
}

// mqttConn is a client with no goroutine of its own, so that the load leaves most of the CPU to the server.
type mqttConn struct {
	net.Conn
	in  *bufio.Reader
	out bytes.Buffer
	err error // the first
}

func dialMQTT(b *testing.B, addr, id string) *mqttConn {
	conn, err := net.Dial("tcp", addr)
	c := &mqttConn{Conn: conn, in: bufio.NewReader(conn), err: err}
	if err == nil {
		b.Cleanup(func() { _ = conn.Close() })
	}
	connect := packets.NewControlPacket(packets.Connect).(*packets.ConnectPacket)
	connect.ProtocolName, connect.ProtocolVersion, connect.CleanSession, connect.ClientIdentifier = "MQTT", 4, true, id
	if ack, ok := c.call(connect).(*packets.ConnackPacket); !ok || ack.ReturnCode != packets.Accepted {
		b.Errorf("connect %s: %v, %v", id, ack, c.err)
	}
	return c
}

func (c *mqttConn) subscribe(b *testing.B, filter string) {
	p := packets.NewControlPacket(packets.Subscribe).(*packets.SubscribePacket)
	p.MessageID, p.Topics, p.Qoss = 1, []string{filter}, []byte{1}
	if ack, ok := c.call(p).(*packets.SubackPacket); !ok || ack.ReturnCodes[0] != 1 {
		b.Errorf("subscribe to %s: %v, %v", filter, ack, c.err)
	}
}

// call queues p, unless it is nil, and returns the next packet. It sends what is queued before it would wait.
func (c *mqttConn) call(p packets.ControlPacket) (next packets.ControlPacket) {
	if p != nil {
		_ = p.Write(&c.out) // a buffer does not fail
	}
	if c.err == nil && c.in.Buffered() == 0 {
		_, c.err = c.out.WriteTo(c.Conn)
	}
	if c.err == nil {
		next, c.err = packets.ReadPacket(c.in)
	}
	return next
}

// repeat calls step until the load ends, which breaks the connection.
func (c *mqttConn) repeat(ctx context.Context, b *testing.B, clients *sync.WaitGroup, step func()) {
	if c.err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	clients.Go(func() {
		for c.err == nil {
			step()
		}
		if ctx.Err() == nil {
			b.Error(c.err)
		}
	})
}

func startSubscriber(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	subscriber := dialMQTT(b, addr, "subscriber")
	subscriber.in = bufio.NewReaderSize(subscriber.Conn, 64<<10)
	subscriber.subscribe(b, "devices/#")
	var ack packets.ControlPacket
	subscriber.repeat(ctx, b, clients, func() {
		if p, ok := subscriber.call(ack).(*packets.PublishPacket); ok {
			done.Add(1)
			ack = &packets.PubackPacket{FixedHeader: packets.FixedHeader{MessageType: packets.Puback}, MessageID: p.MessageID}
		}
	})
}

func startPublishers(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	for i := range mqttPublishers {
		c := dialMQTT(b, addr, fmt.Sprint("publisher-", i))
		p := packets.NewControlPacket(packets.Publish).(*packets.PublishPacket)
		p.Qos, p.MessageID, p.TopicName, p.Payload = 1, 1, fmt.Sprint("devices/", i), make([]byte, messageBytes)
		c.repeat(ctx, b, clients, func() {
			if _, acknowledged := c.call(p).(*packets.PubackPacket); acknowledged {
				done.Add(1)
			}
		})
	}
}

// sqsEntry is an entry of a batch, or a received message.
type sqsEntry struct {
	ID            string `json:"Id,omitempty"`
	MessageBody   string `json:",omitempty"`
	ReceiptHandle string `json:",omitempty"`
}

// sqsMessage has the fields of the requests and responses that the load uses.
type sqsMessage struct {
	QueueName           string     `json:",omitempty"`
	QueueURL            string     `json:"QueueUrl,omitempty"`
	MaxNumberOfMessages int        `json:",omitempty"`
	WaitTimeSeconds     int        `json:",omitempty"`
	Entries             []sqsEntry `json:",omitempty"`
	Messages            []sqsEntry `json:",omitempty"`
	Failed              []sqsEntry `json:",omitempty"`
}

// callSQS is cheaper than an SDK's call, so that the load leaves most of the CPU to the server.
func callSQS(ctx context.Context, client *http.Client, addr, action string, in sqsMessage) (out sqsMessage, _ error) {
	body, _ := json.Marshal(in) // it has only strings and numbers
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	resp, err := client.Do(req)
	if err != nil {
		return out, err
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return out, err
	}
	if json.Unmarshal(body, &out) != nil || resp.StatusCode != http.StatusOK || len(out.Failed) > 0 {
		return out, fmt.Errorf("%s: %s: %.500s", action, resp.Status, body)
	}
	return out, nil
}

func sqsLoad(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: sqsWorkers, WriteBufferSize: 16 << 10}}
	queue, err := callSQS(ctx, client, addr, "CreateQueue", sqsMessage{QueueName: "bench"})
	check(b, err)
	send := sqsMessage{QueueURL: queue.QueueURL}
	for i := range sqsBatch {
		send.Entries = append(send.Entries, sqsEntry{ID: strconv.Itoa(i), MessageBody: strings.Repeat("x", messageBytes)})
	}
	receive := sqsMessage{QueueURL: queue.QueueURL, MaxNumberOfMessages: sqsBatch, WaitTimeSeconds: 1}
	cycle := func() error {
		if _, err := callSQS(ctx, client, addr, "SendMessageBatch", send); err != nil {
			return err
		}
		got, err := callSQS(ctx, client, addr, "ReceiveMessage", receive)
		if err != nil || len(got.Messages) == 0 {
			return err
		}
		for i := range got.Messages {
			got.Messages[i].ID = strconv.Itoa(i)
		}
		_, err = callSQS(ctx, client, addr, "DeleteMessageBatch", sqsMessage{QueueURL: queue.QueueURL, Entries: got.Messages})
		done.Add(int64(len(got.Messages)))
		return err
	}
	for range sqsWorkers {
		clients.Go(func() {
			err := cycle()
			for err == nil {
				err = cycle()
			}
			if ctx.Err() == nil {
				b.Error(err)
			}
		})
	}
}

// statFields returns the fields of a process's stat file that follow its name.
func statFields(b *testing.B, pid int) (fields []int64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	check(b, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, text := range strings.Fields(afterName) {
		n, _ := strconv.ParseInt(text, 10, 64) // the state is a letter
		fields = append(fields, n)
	}
	return fields
}

// cpuTime returns the user and system time of a process. Linux counts both in hundredths of a second.
func cpuTime(b *testing.B, pid int) time.Duration {
	fields := statFields(b, pid)
	return time.Duration(fields[11]+fields[12]) * 10 * time.Millisecond
}

func residentBytes(b *testing.B, pid int) int64 {
	return statFields(b, pid)[21] * int64(os.Getpagesize())
}
