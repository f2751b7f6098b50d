//go:build simulated

package simulated

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	paho "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/weirtest"
)

func TestSQS(t *testing.T)  { testQueue(t, weirtest.SQS, newSQS) }
func TestAMQP(t *testing.T) { testQueue(t, weirtest.AMQP, newAMQP) }
func TestPaho(t *testing.T) { testQueue(t, weirtest.MQTT, newPaho) }

// sqsLease is the default visibility timeout of a queue.
const sqsLease = 30 * time.Second

type sqsClient struct {
	client   *sqs.Client
	http     *http.Client
	queue    *string
	requests int
}

func newSQS(addr, _ string, m *weirtest.Machine) queueClient {
	c := &sqsClient{http: m.HTTPClient(), queue: new("http://" + addr + "/000000000000/" + queueName)}
	c.client = sqs.New(sqs.Options{
		Region: "us-east-1", BaseEndpoint: new("http://" + addr), Credentials: aws.AnonymousCredentials{}, HTTPClient: c,
	})
	return c
}

// Do counts the attempts that the SDK makes.
func (c *sqsClient) Do(request *http.Request) (*http.Response, error) {
	c.requests++
	return c.http.Do(request)
}

func (c *sqsClient) prepare(ctx context.Context) error {
	_, err := c.client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new(queueName)})
	return err
}

func (c *sqsClient) send(ctx context.Context, body string) (int, error) {
	c.requests = 0
	_, err := c.client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: c.queue, MessageBody: &body})
	return c.requests, err
}

func (c *sqsClient) consume(ctx context.Context, handle func(delivery)) error {
	const receiveCount = types.MessageSystemAttributeNameApproximateReceiveCount
	for {
		call := now()
		got, err := c.client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
			QueueUrl: c.queue, WaitTimeSeconds: 20,
			MessageSystemAttributeNames: []types.MessageSystemAttributeName{receiveCount},
		})
		if err != nil {
			return err
		}
		for _, m := range got.Messages {
			count, err := strconv.Atoi(m.Attributes[string(receiveCount)])
			if err != nil {
				return err
			}
			deleted := func() bool {
				_, err := c.client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: c.queue, ReceiptHandle: m.ReceiptHandle})
				return err == nil
			}
			handle(delivery{body: *m.Body, id: *m.MessageId, count: count, lease: sqsLease, call: call, acknowledge: deleted})
		}
	}
}

// amqpClient connects again when its channel has closed, which amqp091-go leaves to the application.
type amqpClient struct {
	url     string
	machine *weirtest.Machine
	conn    *amqp.Connection
	channel *amqp.Channel
}

func newAMQP(addr, _ string, m *weirtest.Machine) queueClient {
	return &amqpClient{url: "amqp://" + addr, machine: m}
}

func (c *amqpClient) connect() (err error) {
	if c.channel != nil && !c.channel.IsClosed() {
		return nil
	}
	if c.conn != nil {
		_ = c.conn.Close() // it is usually broken
	}
	c.conn, err = amqp.DialConfig(c.url, amqp.Config{Dial: c.machine.Dial})
	if err != nil {
		c.conn = nil
		return err
	}
	c.channel, err = c.conn.Channel()
	if err != nil {
		return err
	}
	return c.channel.Confirm(false)
}

func (c *amqpClient) prepare(context.Context) error {
	if err := c.connect(); err != nil {
		return err
	}
	_, err := c.channel.QueueDeclare(queueName, true, false, false, false, nil)
	return errors.Join(err, c.conn.Close())
}

func (c *amqpClient) send(ctx context.Context, body string) (int, error) {
	if err := c.connect(); err != nil {
		return 0, err
	}
	message := amqp.Publishing{Body: []byte(body), DeliveryMode: amqp.Persistent}
	confirmation, err := c.channel.PublishWithDeferredConfirmWithContext(ctx, "", queueName, false, false, message)
	if err == nil && !confirmation.Wait() {
		err = errors.New("the message was not confirmed")
	}
	return 1, err
}

func (c *amqpClient) consume(ctx context.Context, handle func(delivery)) error {
	if err := c.connect(); err != nil {
		return err
	}
	call := now()
	deliveries, err := c.channel.ConsumeWithContext(ctx, queueName, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for d := range deliveries {
		handle(delivery{body: string(d.Body), call: call, acknowledge: func() bool {
			_ = d.Ack(false) // AMQP does not confirm it either way
			return false
		}})
	}
	return errors.New("the deliveries have ended")
}

// pahoClient has a persistent session, and reconnects by itself once it has connected.
type pahoClient struct {
	client paho.Client
	handle func(delivery)
}

func newPaho(addr, name string, m *weirtest.Machine) queueClient {
	c := &pahoClient{}
	options := paho.NewClientOptions().AddBroker("tcp://" + addr).SetClientID(name).SetCleanSession(false)
	options.SetCustomOpenConnectionFn(func(broker *url.URL, _ paho.ClientOptions) (net.Conn, error) {
		return m.Dial("tcp", broker.Host)
	})
	call := now()
	options.SetDefaultPublishHandler(func(_ paho.Client, message paho.Message) {
		c.handle(delivery{body: string(message.Payload()), call: call, acknowledge: func() bool { return false }})
	})
	c.client = paho.NewClient(options)
	return c
}

// await gives up on a token, because paho completes none whose connection was lost under it.
func await(token paho.Token) error {
	if !token.WaitTimeout(20 * time.Second) {
		return errors.New("timed out")
	}
	return token.Error()
}

func (c *pahoClient) connect() error {
	if c.client.IsConnected() {
		return nil
	}
	return await(c.client.Connect())
}

func (c *pahoClient) prepare(context.Context) error {
	if err := c.connect(); err != nil {
		return err
	}
	defer c.client.Disconnect(1000)
	return await(c.client.Subscribe(queueName, 1, nil))
}

func (c *pahoClient) send(_ context.Context, body string) (int, error) {
	if err := c.connect(); err != nil {
		return 0, err
	}
	return 1, await(c.client.Publish(queueName, 1, false, body))
}

func (c *pahoClient) consume(ctx context.Context, handle func(delivery)) error {
	c.handle = handle
	if err := c.connect(); err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}
