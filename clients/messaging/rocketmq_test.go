//go:build integration && kafka

package messaging

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/harness/launch"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
)

// startRocketMQ runs testdata/rocketmq_flow.py, which sends and consumes FIFO messages through every node.
func (f *flows) startRocketMQ() {
	l := newLedger(f.t, false, true)
	f.ledgers["RocketMQ"] = l
	args := []string{"testdata/rocketmq_flow.py"}
	for _, n := range f.Nodes() {
		args = append(args, n.RocketMQ)
	}
	cmd := exec.CommandContext(f.receiving, "python3", args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+binDir+"/python-rocketmq", "HOME="+f.t.TempDir(), "no_proxy=127.0.0.1")
	f.follow(cmd, map[string]func(string){"confirmed": l.confirm, "received": l.receive})
}

// follow runs a program that prints lines of an event and a message, and sends until its input ends.
func (f *flows) follow(cmd *exec.Cmd, events map[string]func(message string)) {
	cmd.Stderr = f.t.Output()
	stopSending, err := cmd.StdinPipe()
	check(f.t, err)
	out, err := cmd.StdoutPipe()
	check(f.t, err)
	check(f.t, cmd.Start())
	context.AfterFunc(f.sending, func() { _ = stopSending.Close() })
	f.receivers.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			event, message, _ := strings.Cut(lines.Text(), " ")
			events[event](message)
		}
		if err := cmd.Wait(); f.receiving.Err() == nil {
			f.t.Errorf("the RocketMQ clients have ended: %v", err)
		}
	})
}

const (
	rocketWorkers = 16
	rocketBatch   = 16
	// The ports of RocketMQ's server, which has its network namespace to itself.
	nameServerAddr, brokerAddr, proxyAddr = "127.0.0.1:9876", "127.0.0.1:10911", "127.0.0.1:8081"
)

// BenchmarkRocketMQ counts the messages that workers send, receive and acknowledge on one topic. As the official
// clients do, they make a call for each send and each acknowledgement.
func BenchmarkRocketMQ(b *testing.B) {
	b.Run("weir", func(b *testing.B) { measure(b, startWeir(b, "RocketMQ"), nativeWarmUp, rocketLoad) })
	b.Run("rocketmq", func(b *testing.B) { measure(b, startRocketMQServer(b), *warmUp, rocketLoad) })
}

// startRocketMQServer starts a name server, and a proxy with its broker in one process.
func startRocketMQServer(b *testing.B) server {
	interfaces, err := net.Interfaces()
	check(b, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			b.Skip("RocketMQ listens on every interface, so it needs a network namespace; run make bench-rocketmq")
		}
	}
	home := b.TempDir()
	hostname, err := os.Hostname()
	check(b, err)
	settings := "flushDiskType=SYNC_FLUSH\nbrokerIP1=127.0.0.1\nbrokerIP2=127.0.0.1\nnamesrvAddr=" + nameServerAddr +
		"\nmappedFileSizeCommitLog=268435456\ndiskMaxUsedSpaceRatio=95\n"
	proxy := fmt.Sprintf(`{"rocketMQClusterName": "DefaultCluster", "namesrvAddr": %q, "brokerConfigPath": %q}`,
		nameServerAddr, writeConfig(b, settings))
	hosts := filepath.Join(home, "hosts")
	check(b, os.WriteFile(hosts, []byte("127.0.0.1 localhost "+hostname+"\n"), 0o600))
	java := func(flags []string, args ...string) *exec.Cmd {
		flags = append(flags, "-Duser.home="+home, "-Drocketmq.home.dir="+home, "-Djdk.net.hosts.file="+hosts,
			"--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-exports=java.base/sun.nio.ch=ALL-UNNAMED",
			"--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED")
		return launch.Java(flags, binDir+"/rocketmq-server", "warn", args...)
	}
	startServerAt(b, nameServerAddr, java(launch.SmallJVM(), "org.apache.rocketmq.namesrv.NamesrvStartup"))
	s := startServerAt(b, proxyAddr, java([]string{"-Xms2g", "-Xmx2g"}, "org.apache.rocketmq.proxy.ProxyStartup",
		"-pm", "local", "-pc", writeConfig(b, proxy)))
	for _, command := range []string{"updateTopic -t bench -a +message.type=NORMAL", "updateSubGroup -g bench"} {
		args := strings.Fields("org.apache.rocketmq.tools.command.MQAdminStartup " + command)
		await(b, "mqadmin has run "+command, func() bool {
			out, _ := java(launch.SmallJVM(), append(args, "-n", nameServerAddr, "-c", "DefaultCluster")...).CombinedOutput()
			return bytes.Contains(out, []byte("success"))
		})
	}
	return s
}

// rocketClient is cheaper than an official client, so that the load leaves more of the CPU to the server.
type rocketClient struct {
	ctx          context.Context
	addr         string
	transport    *http.Transport
	topic, group *pb.Resource
	sent         atomic.Int64
}

func framed(request proto.Message) []byte {
	wire := binary.BigEndian.AppendUint32([]byte{0}, uint32(proto.Size(request)))
	wire, _ = proto.MarshalOptions{}.MarshalAppend(wire, request) // its strings are UTF-8
	return wire
}

// start makes a call, and returns its response unless that is only an error.
func (c *rocketClient) start(method, timeout string, body io.Reader) (io.ReadCloser, error) {
	url := "http://" + c.addr + "/apache.rocketmq.v2.MessagingService/" + method
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, url, body)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{
		"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "Grpc-Timeout": {timeout}, "X-Mq-Client-Id": {"bench"},
		"X-Mq-Language": {"JAVA"}, "X-Mq-Client-Version": {"5.2.2"},
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if status := resp.Header.Get("Grpc-Status"); status != "" {
		return nil, fmt.Errorf("%s: status %s: %s", method, status, resp.Header.Get("Grpc-Message"))
	}
	return resp.Body, nil
}

// announce repeats a consumer's settings on a Telemetry stream, without which RocketMQ forgets the client.
func (c *rocketClient) announce(clients *sync.WaitGroup) error {
	settings := framed(&pb.TelemetryCommand{Settings: &pb.Settings{
		ClientType: pb.ClientType_SIMPLE_CONSUMER, Subscription: &pb.Subscription{Group: c.group},
	}})
	body, stream := io.Pipe()
	context.AfterFunc(c.ctx, func() { _ = stream.Close() })
	clients.Go(func() {
		for _, err := stream.Write(settings); err == nil; _, err = stream.Write(settings) {
			select {
			case <-c.ctx.Done():
			case <-time.After(10 * time.Second):
			}
		}
	})
	responses, err := c.start("Telemetry", "1H", body)
	if err == nil {
		_, err = responses.Read(make([]byte, 1))
	}
	return err
}

// call returns the messages of a response whose status is no error.
func (c *rocketClient) call(method string, request proto.Message) (messages [][]byte, _ error) {
	body, err := c.start(method, "30S", bytes.NewReader(framed(request)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	wire, err := io.ReadAll(body)
	for err == nil && len(wire) > 0 {
		end := grpcwire.PrefixBytes + binary.BigEndian.Uint32(wire[1:])
		messages, wire = append(messages, wire[grpcwire.PrefixBytes:end]), wire[end:]
	}
	var first pb.StatusResponse
	if len(messages) > 0 {
		err = proto.Unmarshal(messages[0], &first)
	}
	if code := first.Status.GetCode(); code != pb.Code_OK && code != pb.Code_MESSAGE_NOT_FOUND {
		return nil, fmt.Errorf("%s: %v, %v", method, first.Status, err)
	}
	return messages, nil
}

// together runs n calls at once, and returns an error of theirs.
func together(n int, call func(i int) error) error {
	var calls sync.WaitGroup
	var failure atomic.Pointer[error]
	for i := range n {
		calls.Go(func() {
			if err := call(i); err != nil {
				failure.Store(&err)
			}
		})
	}
	calls.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *rocketClient) send(int) error {
	system := &pb.SystemProperties{MessageId: fmt.Sprintf("%034X", c.sent.Add(1)), MessageType: pb.MessageType_NORMAL}
	_, err := c.call("SendMessage", &pb.SendMessageRequest{
		Messages: []*pb.Message{{Topic: c.topic, SystemProperties: system, Body: make([]byte, messageBytes)}},
	})
	return err
}

// cycle sends a batch, and receives and acknowledges up to twice as many, so that no backlog stays.
func (c *rocketClient) cycle(done *atomic.Int64) error {
	if err := together(rocketBatch, c.send); err != nil {
		return err
	}
	responses, err := c.call("ReceiveMessage", &pb.ReceiveMessageRequest{
		Group: c.group, MessageQueue: &pb.MessageQueue{Topic: c.topic, Id: -1}, BatchSize: 2 * rocketBatch,
		FilterExpression:  &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: "*"},
		InvisibleDuration: &pb.Time{Seconds: 60}, LongPollingTimeout: &pb.Time{Seconds: 5},
	})
	if err != nil {
		return err
	}
	return together(len(responses), func(i int) error {
		var r pb.ReceiveMessageResponse
		if err := proto.Unmarshal(responses[i], &r); err != nil || r.Message == nil {
			return err
		}
		system := r.Message.SystemProperties
		entry := &pb.AckMessageEntry{MessageId: system.MessageId, ReceiptHandle: system.ReceiptHandle}
		_, err := c.call("AckMessage",
			&pb.AckMessageRequest{Topic: c.topic, Group: c.group, Entries: []*pb.AckMessageEntry{entry}})
		done.Add(1)
		return err
	})
}

func dialRocketMQ(ctx context.Context, b *testing.B, addr string) *rocketClient {
	c := &rocketClient{ctx: ctx, addr: addr, topic: &pb.Resource{Name: "bench"}, group: &pb.Resource{Name: "bench"}}
	c.transport = &http.Transport{Protocols: &http.Protocols{}, MaxConnsPerHost: 1, DisableCompression: true}
	c.transport.Protocols.SetUnencryptedHTTP2(true)
	endpoints := &pb.Endpoints{Scheme: 1, Addresses: []*pb.Address{{Host: "127.0.0.1", Port: 1}}} // which nobody dials
	await(b, "the topic has a route", func() bool {
		_, err := c.call("QueryRoute", &pb.QueryRouteRequest{Topic: c.topic, Endpoints: endpoints})
		return err == nil
	})
	return c
}

func rocketLoad(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	c := dialRocketMQ(ctx, b, addr)
	check(b, c.announce(clients))
	for range rocketWorkers {
		clients.Go(func() {
			err := c.cycle(done)
			for err == nil {
				err = c.cycle(done)
			}
			if ctx.Err() == nil {
				b.Error(err)
			}
		})
	}
}
