//go:build integration && kafka

package messaging

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/eclipse/paho.mqtt.golang/packets"
	"github.com/twmb/franz-go/pkg/kgo"
)

const sendInterval = 10 * time.Millisecond

// ledger is what the clients of one flow were told. A message is "SENDER/NUMBER".
type ledger struct {
	t *testing.T
	// once forbids any redelivery, and ordered a first delivery that overtakes an earlier message of its sender.
	once, ordered bool

	mu        sync.Mutex
	confirmed []string
	received  map[string]bool
	deleted   map[string]bool
	latest    map[string]int
}

func newLedger(t *testing.T, once, ordered bool) *ledger {
	return &ledger{
		t: t, once: once, ordered: ordered,
		received: map[string]bool{}, deleted: map[string]bool{}, latest: map[string]int{},
	}
}

func (l *ledger) confirm(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = append(l.confirmed, message)
}

func (l *ledger) receive(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sender, digits, _ := strings.Cut(message, "/")
	n, _ := strconv.Atoi(digits)
	switch {
	case l.deleted[message]:
		l.t.Errorf("%s returned after its deletion was confirmed", message)
	case l.received[message] && l.once:
		l.t.Errorf("%s was delivered twice", message)
	case !l.received[message] && l.ordered && n < l.latest[sender]:
		l.t.Errorf("%s was first delivered after number %d", message, l.latest[sender])
	}
	l.received[message] = true
	l.latest[sender] = max(l.latest[sender], n)
}

func (l *ledger) noteDeleted(message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deleted[message] = true
}

// count returns how many messages were confirmed, and those of them that were not received.
func (l *ledger) count() (confirmed int, missing []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, message := range l.confirmed {
		if !l.received[message] {
			missing = append(missing, message)
		}
	}
	return len(l.confirmed), missing
}

// flows is the clients of a cluster under faults.
type flows struct {
	*cluster
	t                  *testing.T
	sending, receiving context.Context
	senders, receivers sync.WaitGroup
	ledgers            map[string]*ledger
	confirmedAt        sync.Map // of each sender's last confirmed message, the time.Time of sending
}

// startFlows starts a cluster of three nodes, with senders and receivers on each. stop ends the senders, and requires
// that every confirmed message arrives.
func startFlows(t *testing.T, wal string) (_ *flows, stop func()) {
	f, stop := newFlows(t, startCluster(t, 3, 3, "256MiB", wal))
	f.startMQTT(1)
	f.startMQTT(2)
	f.startKafka()
	f.startAMQP()
	f.startQueue("jobs")
	f.startQueue("jobs.fifo")
	f.startQueryFlow("direct")
	f.startQueryFlow("moved")
	f.startRocketMQ()
	return f, stop
}

func newFlows(t *testing.T, c *cluster) (_ *flows, stop func()) {
	f := &flows{cluster: c, t: t, ledgers: map[string]*ledger{}}
	var stopSending, stopReceiving func()
	f.receiving, stopReceiving = context.WithCancel(t.Context())
	f.sending, stopSending = context.WithCancel(f.receiving)
	t.Cleanup(func() {
		stopReceiving()
		f.senders.Wait()
		f.receivers.Wait()
	})
	return f, func() {
		stopSending()
		f.senders.Wait()
		f.requireReceived()
	}
}

func testEachWAL(t *testing.T, test func(t *testing.T, wal string)) {
	for _, wal := range walKinds {
		t.Run(wal, func(t *testing.T) { test(t, wal) })
	}
}

func TestNothingConfirmedIsLostUnderKills(t *testing.T) { testEachWAL(t, testKills) }

// In each round one node leads every partition, so that the others forward, and is then killed.
func testKills(t *testing.T, wal string) {
	f, stop := startFlows(t, wal)
	for _, leader := range []int{1, 2, 3, 1} {
		f.awaitProgress()
		f.moveAllTo(leader)
		f.awaitProgress()
		check(t, f.Kill(leader))
		check(t, f.Gone(t.Context(), leader))
		f.awaitProgress()
		check(t, f.Start(t.Context(), leader))
	}
	f.awaitProgress()
	stop()
}

func (f *flows) requireReceived() {
	t := f.t
	for name, l := range f.ledgers {
		deadline := time.Now().Add(timeout)
		confirmed, missing := l.count()
		for ; len(missing) > 0 && time.Now().Before(deadline); _, missing = l.count() {
			time.Sleep(100 * time.Millisecond)
		}
		t.Logf("%s: %d messages were confirmed", name, confirmed)
		if len(missing) > 0 {
			t.Errorf("%s: %d confirmed messages were never received, first %s", name, len(missing), missing[0])
		}
	}
}

func (f *flows) awaitProgress() {
	f.t.Helper()
	before := map[string]int{}
	for name, l := range f.ledgers {
		before[name], _ = l.count()
	}
	for name, l := range f.ledgers {
		await(f.t, name+" has confirmed more messages", func() bool {
			confirmed, _ := l.count()
			return confirmed >= before[name]+20
		})
	}
}

// startSender calls send with one message after another. send reports whether the message was confirmed.
func (f *flows) startSender(name string, send func(message string) bool, ledgers ...*ledger) {
	f.senders.Go(func() {
		for n := 1; f.sending.Err() == nil; n++ {
			message, sentAt := fmt.Sprint(name, "/", n), time.Now()
			if send(message) {
				f.confirmedAt.Store(name, sentAt)
				for _, l := range ledgers {
					l.confirm(message)
				}
			}
			time.Sleep(sendInterval)
		}
	})
}

// connectMQTT connects a persistent session to the node with that index, and later to whichever node is up.
func (f *flows) connectMQTT(id string, first int, handler mqtt.MessageHandler) mqtt.Client {
	options := mqtt.NewClientOptions().SetClientID(id).SetCleanSession(false).SetProtocolVersion(4).
		SetConnectRetry(true).SetConnectRetryInterval(100 * time.Millisecond).
		SetMaxReconnectInterval(time.Second).SetDefaultPublishHandler(handler)
	store := mqtt.NewMemoryStore()
	options.SetStore(store).SetCustomOpenConnectionFn(func(broker *url.URL, _ mqtt.ClientOptions) (net.Conn, error) {
		conn, err := net.Dial("tcp", broker.Host)
		if err != nil {
			return nil, err
		}
		return releaseRecorder{conn, store}, nil
	})
	nodes := f.Nodes()
	for i := range nodes {
		options.AddBroker("tcp://" + nodes[(first+i)%len(nodes)].MQTT)
	}
	client := mqtt.NewClient(options)
	check(f.t, outcome(client.Connect()))
	f.t.Cleanup(func() { client.Disconnect(100) })
	return client
}

// releaseRecorder stores each PUBREL in place of its PUBLISH, as MQTT requires. This client does not, so after a lost
// PUBCOMP it would publish the message again under an identifier that the server has released.
type releaseRecorder struct {
	net.Conn
	store mqtt.Store
}

func (r releaseRecorder) Write(packet []byte) (int, error) {
	if p, err := packets.ReadPacket(bytes.NewReader(packet)); err == nil {
		if release, ok := p.(*packets.PubrelPacket); ok {
			r.store.Put(fmt.Sprint("o.", release.MessageID), release)
		}
	}
	return r.Conn.Write(packet)
}

func outcome(token mqtt.Token) error {
	if !token.WaitTimeout(timeout) {
		return context.DeadlineExceeded
	}
	return token.Error()
}

// startMQTT does not forbid redelivery even at QoS 2: this client hands a message on at each PUBLISH, and the server
// must send that again if it has not seen the PUBREC.
func (f *flows) startMQTT(qos byte) {
	topic := fmt.Sprint("qos", qos)
	l := newLedger(f.t, false, true)
	f.ledgers["MQTT "+topic] = l
	confirms := []*ledger{l}
	if qos == 2 {
		f.ledgers["Kafka"] = newLedger(f.t, true, true)
		confirms = append(confirms, f.ledgers["Kafka"])
	}
	subscriber := f.connectMQTT(topic+"-subscriber", int(qos), func(_ mqtt.Client, m mqtt.Message) {
		l.receive(string(m.Payload()))
	})
	check(f.t, outcome(subscriber.Subscribe(topic+"/#", qos, nil)))
	for i := range f.Nodes() {
		name := fmt.Sprint(topic, "-", i)
		publisher := f.connectMQTT(name, i, nil)
		f.startSender(name, func(message string) bool {
			token := publisher.Publish(topic+"/"+name, qos, false, message)
			return token.WaitTimeout(20*time.Second) && token.Error() == nil
		}, confirms...)
	}
}

// startKafka reads what was published at QoS 2, which the log must have exactly once.
func (f *flows) startKafka() {
	client, err := kgo.NewClient(kgo.SeedBrokers(f.Bootstrap()...), kgo.ConsumeTopics("mqtt"),
		kgo.MetadataMinAge(100*time.Millisecond))
	check(f.t, err)
	l := f.ledgers["Kafka"]
	f.receivers.Go(func() {
		defer client.Close()
		for f.receiving.Err() == nil {
			for _, r := range client.PollFetches(f.receiving).Records() {
				if strings.HasPrefix(string(r.Key), "qos2/") {
					l.receive(string(r.Value))
				}
			}
		}
	})
}

// startQueue retries a FIFO send until it is confirmed, so that deduplication decides. It retries no other.
func (f *flows) startQueue(name string) {
	fifo := strings.HasSuffix(name, ".fifo")
	l := newLedger(f.t, false, fifo)
	f.ledgers["SQS "+name] = l
	attributes := map[string]string{"VisibilityTimeout": "10"}
	if fifo {
		attributes["FifoQueue"], attributes["ContentBasedDeduplication"] = "true", "true"
	}
	var url *string
	for _, n := range f.Nodes() {
		client := sqs.New(sqs.Options{
			BaseEndpoint: new("http://" + n.SQS), Region: "us-east-1", Credentials: aws.AnonymousCredentials{},
			Retryer: aws.NopRetryer{},
		})
		created, err := client.CreateQueue(f.sending, &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
		check(f.t, err)
		if url == nil {
			url = created.QueueUrl
		}
		sender := fmt.Sprint(name, "-", n.ID)
		f.startSender(sender, func(message string) bool {
			in := &sqs.SendMessageInput{QueueUrl: url, MessageBody: &message}
			if fifo {
				in.MessageGroupId = &sender
			}
			_, err := client.SendMessage(f.sending, in)
			for fifo && err != nil && f.sending.Err() == nil {
				time.Sleep(10 * sendInterval)
				_, err = client.SendMessage(f.sending, in)
			}
			return err == nil
		}, l)
		f.receivers.Go(func() { f.work(client, url, l) })
	}
}

// startQueryFlow runs testdata/sqs_query_flow.py, with a botocore from before SQS's JSON protocol.
func (f *flows) startQueryFlow(mode string) {
	l := newLedger(f.t, false, false)
	f.ledgers["SQS query, "+mode] = l
	cmd := exec.CommandContext(f.receiving, "python3", "testdata/sqs_query_flow.py", mode)
	for _, n := range f.Nodes() {
		cmd.Args = append(cmd.Args, n.SQS)
	}
	cmd.Env = append(os.Environ(), "PYTHONPATH="+binDir+"/python-query", "HOME="+f.t.TempDir(), "no_proxy=127.0.0.1",
		"AWS_EC2_METADATA_DISABLED=true")
	f.follow(cmd, map[string]func(string){"confirmed": l.confirm, "received": l.receive, "deleted": l.noteDeleted})
}

func (f *flows) work(client *sqs.Client, url *string, l *ledger) {
	for f.receiving.Err() == nil {
		got, err := client.ReceiveMessage(f.receiving, &sqs.ReceiveMessageInput{
			QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 2,
		})
		if err != nil {
			time.Sleep(10 * sendInterval)
			continue
		}
		for _, m := range got.Messages {
			l.receive(*m.Body)
		}
		for _, m := range got.Messages {
			in := &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle}
			if _, err := client.DeleteMessage(f.receiving, in); err == nil {
				l.noteDeleted(*m.Body)
			}
		}
	}
}
