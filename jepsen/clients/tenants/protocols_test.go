//go:build integration

package tenants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/eclipse/paho.golang/paho"
)

// device is an MQTT client with a persistent session and a will.
type device struct {
	*paho.Client
	t        *testing.T
	conn     net.Conn
	messages chan string
	resumed  bool
}

// connect returns the reason string as its error.
func connect(t *testing.T, s *server, user, id string) (*device, error) {
	conn, err := net.Dial("tcp", s.Addr("mqtt"))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	d := &device{
		Client: paho.NewClient(paho.ClientConfig{Conn: conn, PacketTimeout: patience}), t: t, conn: conn,
		messages: make(chan string, 100),
	}
	d.AddOnPublishReceived(func(r paho.PublishReceived) (bool, error) {
		d.messages <- r.Packet.Topic + "=" + string(r.Packet.Payload)
		return true, nil
	})
	ack, err := d.Connect(t.Context(), &paho.Connect{
		ClientID: id, Username: user, UsernameFlag: true, Password: []byte(password), PasswordFlag: true,
		Properties:  &paho.ConnectProperties{SessionExpiryInterval: new(uint32(600)), RequestProblemInfo: true},
		WillMessage: &paho.WillMessage{Topic: "will/" + id, Payload: []byte(user), QoS: 1},
	})
	d.resumed = err == nil && ack.SessionPresent
	return d, err
}

func mustConnect(t *testing.T, s *server, user, id string) *device {
	d, err := connect(t, s, user, id)
	check(t, err)
	return d
}

func (d *device) subscribe(filter string) error {
	options := []paho.SubscribeOptions{{Topic: filter, QoS: 1}}
	ack, err := d.Subscribe(d.t.Context(), &paho.Subscribe{Subscriptions: options})
	if err != nil && ack != nil {
		return errors.New(ack.Properties.ReasonString)
	}
	return err
}

func (d *device) publish(topic, payload string, qos byte, retain bool) error {
	ack, err := d.Publish(d.t.Context(), &paho.Publish{Topic: topic, Payload: []byte(payload), QoS: qos, Retain: retain})
	if ack != nil && ack.ReasonCode >= 0x80 {
		return errors.New(ack.Properties.ReasonString)
	}
	return err
}

// receive returns the next messages, sorted.
func (d *device) receive(n int) string {
	var got []string
	for range n {
		select {
		case m := <-d.messages:
			got = append(got, m)
		case <-time.After(patience):
			d.t.Fatalf("only %v arrived", got)
		}
	}
	slices.Sort(got)
	return strings.Join(got, " ")
}

func TestMQTT(t *testing.T) {
	s := startTenants(t, "mqtt")
	// The operator's identifier is the stored name of a tenant's session.
	impostor := mustConnect(t, s, "admin", "ns.team.reader")
	check(t, impostor.subscribe("#"))
	readers, writers := map[string]*device{}, map[string]*device{}
	for _, name := range names {
		writers[name] = mustConnect(t, s, name, "writer")
		check(t, writers[name].publish("state", name, 1, true))
		readers[name] = mustConnect(t, s, name, "reader")
		equal(t, fmt.Sprint(readers[name].resumed), "false")
		check(t, readers[name].subscribe("+"))
		check(t, readers[name].subscribe("will/#"))
		check(t, readers[name].subscribe("$share/workers/jobs/#"))
	}
	for _, name := range names {
		check(t, writers[name].publish("exact", name, 2, false))
		check(t, writers[name].publish("jobs/1", name, 1, false))
		check(t, writers[name].conn.Close())
	}
	for _, name := range names {
		equal(t, readers[name].receive(4), fmt.Sprintf("exact=%[1]s jobs/1=%[1]s state=%[1]s will/writer=%[1]s", name))
		equal(t, s.weir(name, "consume mqtt -e"), strings.Repeat(name+"\n", 4))
	}
	check(t, impostor.publish("own", "admin", 2, false))
	equal(t, impostor.receive(1), "own=admin")

	s.Kill()
	s.StartAgain()
	reader := mustConnect(t, s, "team", "reader")
	equal(t, fmt.Sprint(reader.resumed), "true")
	s.weir("admin", "tenant alter team --max-connections 1 --max-groups 1 --max-storage 1")
	_, err := connect(t, s, "team", "second")
	contains(t, fmt.Sprint(err), "limited to 1 connection")
	contains(t, fmt.Sprint(reader.subscribe("$share/others/jobs/#")), "--max-groups")
	contains(t, s.eventuallyFails(func() error { return reader.publish("more", "x", 1, false) }), "--max-storage")

	// The will of the deleted tenant has no topic, and must not hold up its neighbour's.
	s.weir("admin", "tenant delete team --delete-data")
	<-reader.Done()
	_, err = connect(t, s, "team", "reader")
	contains(t, fmt.Sprint(err), "tenant team was deleted")
	for i := range 32 { // these reach every partition of the sessions
		check(t, mustConnect(t, s, "team-b", fmt.Sprint("late", i)).publish("exact", "x", 2, false))
	}
}

type accessKey struct {
	ID     string `json:"accessKeyId"`
	Secret string `json:"secretAccessKey"`
}

func (s *server) accessKey(user string) (key accessKey) {
	check(s.t, json.Unmarshal([]byte(s.weir("admin", "user key create --json "+user)), &key))
	return key
}

func sqsClient(s *server, user string) *sqs.Client {
	key := s.accessKey(user)
	return sqs.New(sqs.Options{
		Region: "us-east-1", BaseEndpoint: new("http://" + s.Addr("sqs")), RetryMaxAttempts: 1,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: key.ID, SecretAccessKey: key.Secret}, nil
		}),
	})
}

func TestSQS(t *testing.T) {
	s, ctx := startTenants(t, "sqs"), t.Context()
	const redrive = `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead","maxReceiveCount":1}`
	clients := map[string]*sqs.Client{}
	var jobs, dead *string
	for _, name := range names {
		client := sqsClient(s, name)
		clients[name] = client
		_, err := client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: new("jobs")})
		contains(t, fmt.Sprint(err), "NonExistentQueue")
		created, err := client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("dead")})
		check(t, err)
		dead = created.QueueUrl
		created, err = client.CreateQueue(ctx, &sqs.CreateQueueInput{
			QueueName: new("jobs"), Attributes: map[string]string{"RedrivePolicy": redrive, "VisibilityTimeout": "0"},
		})
		check(t, err)
		jobs = created.QueueUrl
		_, err = client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: jobs, MessageBody: &name})
		check(t, err)
	}
	for name, client := range clients {
		listed, err := client.ListQueues(ctx, &sqs.ListQueuesInput{})
		check(t, err)
		equal(t, fmt.Sprint(listed.QueueUrls), fmt.Sprint([]string{*dead, *jobs}))
		equal(t, path.Base(*jobs), "jobs")
		_, err = client.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
			QueueUrl: jobs, Attributes: map[string]string{"DelaySeconds": "0"},
		})
		check(t, err)
		attributes, err := client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
			QueueUrl: jobs, AttributeNames: []types.QueueAttributeName{"All"},
		})
		check(t, err)
		contains(t, fmt.Sprint(attributes.Attributes), ":000000000000:dead")
		for _, queue := range []*string{jobs, dead} {
			got, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
				QueueUrl: queue, WaitTimeSeconds: 20, MessageSystemAttributeNames: []types.MessageSystemAttributeName{"All"},
			})
			check(t, err)
			equal(t, fmt.Sprint(len(got.Messages)), "1")
			equal(t, *got.Messages[0].Body, name)
			contains(t, fmt.Sprint(got.Messages[0].Attributes), "SentTimestamp")
			if queue == jobs { // a dead letter moves when it would be received again
				_, err = client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: jobs, WaitTimeSeconds: 2})
				check(t, err)
			}
		}
		contains(t, s.weir(name, "consume dead -e --json"), "jobs")
	}
	s.weir("admin", "tenant alter team --max-partitions 2 --max-storage 1")
	_, err := clients["team"].CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("third")})
	contains(t, fmt.Sprint(err), "limited to 2 partitions")
	contains(t, s.eventuallyFails(func() error {
		_, err := clients["team"].SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: jobs, MessageBody: new("x")})
		return err
	}), "--max-storage")
}
