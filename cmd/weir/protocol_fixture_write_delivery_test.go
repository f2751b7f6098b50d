//go:build integration && fixtures

package main

import (
	"fmt"
	"net/http"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// writeDelivery stores the formats of feature level 7. Queue state 2 and MQTT session frames 2 come with writeRound.
func (c protocolClient) writeDelivery(round string, r *protocolRound) {
	c.writeVirtualHost(round)
	c.writeMoveTask(round)
	c.writeSubscription(round)
	c.writeWildcardACL(round)
	c.writeRemotingGroup(round)
	r.HalfMessages = c.writeHalfMessages(round)
}

// writeVirtualHost leaves its connection open, so that a channel holds a message when the server ends.
func (c protocolClient) writeVirtualHost(round string) {
	c.request(managementListener, http.MethodPut, "/api/vhosts/"+round, `{"description":"of the shop"}`)
	k := c.dialVirtualHost(round)
	k.declareQueues()
	for _, e := range []struct {
		name, kind, queue  string
		arguments, binding amqpwire.Table
	}{
		{"rest", "fanout", "unmatched", nil, nil},
		{"regions", "headers", "matched", textArgument("alternate-exchange", "rest"), textArgument("region", "eu")},
		{"later", "x-delayed-message", "reminders", textArgument("x-delayed-type", "fanout"), nil},
	} {
		k.call(amqpwire.Method{
			ID: amqpwire.ExchangeDeclare, Exchange: e.name, Text: e.kind, Durable: true, Args: e.arguments,
		})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: e.queue, Exchange: e.name, Args: e.binding})
	}
	delay := numberArgument("x-delay", shortLease.Milliseconds())
	k.publishWith(amqpwire.Properties{amqpwire.Headers: delay}, "later", "any", "delayed")
	k.publishWith(amqpwire.Properties{amqpwire.Priority: {1}}, "", "urgent", "low")
	k.publishWith(amqpwire.Properties{amqpwire.Priority: {5}}, "", "urgent", "high")
	k.publish("", "short", "old")
	for _, name := range plainQueues {
		k.publish("", name, name)
	}
	var last *amqpconn.Message
	for _, body := range []string{"unacknowledged", "acknowledged"} {
		k.publish("", "held", body)
		k.send(amqpwire.Method{ID: amqpwire.BasicGet, Queue: "held"})
		last = k.await(amqpwire.BasicGetOK)
		require.Equal(c.t, body, string(last.Body))
	}
	k.send(amqpwire.Method{ID: amqpwire.BasicAck, Tag: last.Tag})
	k.call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true}) // waits until the acknowledgement is durable
}

// writeMoveTask leaves a task running, because its only dead letter is leased.
func (c protocolClient) writeMoveTask(round string) {
	source, dead := round+"-source", round+"-dead"
	deadARN := "arn:aws:sqs:us-east-1:000000000000:" + dead
	c.sqs("CreateQueue", sqsParameters{"QueueName": dead})
	c.sqs("CreateQueue", sqsParameters{"QueueName": source, "Attributes": sqsParameters{
		"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":1}`, deadARN),
	}})
	c.sqs("SendMessage", sqsParameters{"QueueUrl": source, "MessageBody": "moved back"})
	c.receiveSQS(source, 0, "moved back#1")
	c.receiveSQS(dead, shortLease, "moved back#2")
	c.sqs("StartMessageMoveTask", sqsParameters{"SourceArn": deadARN})
}

func (c protocolClient) writeSubscription(round string) {
	c.request(mnsListener, http.MethodPut, "/queues/"+round+"-inbox", "<Queue/>")
	c.request(mnsListener, http.MethodPut, "/topics/"+round+"-news", "<Topic/>")
	c.request(mnsListener, http.MethodPut, "/topics/"+round+"-news/subscriptions/inbox",
		"<Subscription><Endpoint>acs:mns:cn-hangzhou:0:queues/"+round+"-inbox</Endpoint>"+
			"<NotifyContentFormat>SIMPLIFIED</NotifyContentFormat></Subscription>")
}

func (c protocolClient) writeWildcardACL(round string) {
	user := round + "-sensor"
	password := []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: admin.SCRAMIterations, Password: round + "-password"},
	}
	require.NoError(c.t, admin.AlterUser(c.ctx, kadm.NewClient(c.Client), user, nil, password))
	c.weir("acl", "create", "--principal", "User:"+user, "--operation", "read", "--group", "mqtt:%u")
	c.weir("acl", "create", "--principal", "User:"+user, "--operation", "read", "--topic", "mqtt:devices/%u/#")
}

func (c protocolClient) writeRemotingGroup(round string) {
	const halfAnHour = "16"
	c.createTopic(remotingTopic(round), 1)
	for _, body := range []string{"failed parcel", "unread parcel"} {
		c.remoting(round, remotingSend, remotingFields{"properties": "TAGS\x01express"}, body)
	}
	require.True(c.t, c.locksQueue(round, "owner"))
	c.remoting(round, remotingSendBack, remotingFields{
		"group": remotingGroup(round), "originTopic": remotingTopic(round), "offset": "0", "delayLevel": halfAnHour,
	}, "")
	c.remoting(round, remotingCommit, remotingFields{"commitOffset": "1"}, "")
}

func (c protocolClient) writeHalfMessages(round string) map[string]string {
	topic := rocketMQTopic(halfRound(round))
	c.createTopic(topic.Name, 1)
	c.receiveRocketMQ(halfRound(round)) // creates the group
	ids := map[string]string{}
	for _, body := range []string{"committed", "rolled back", "open"} {
		responses := c.rocketMQ("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
			Topic: topic, Body: []byte(body),
			SystemProperties: &pb.SystemProperties{MessageId: body, Tag: "paid", MessageType: pb.MessageType_TRANSACTION},
		}}})
		var sent pb.SendMessageResponse
		require.NoError(c.t, proto.Unmarshal(responses[0], &sent))
		ids[body] = sent.Entries[0].TransactionId
	}
	c.endTransaction("committed", ids["committed"], pb.TransactionResolution_COMMIT)
	c.endTransaction("rolled back", ids["rolled back"], pb.TransactionResolution_ROLLBACK)
	return ids
}
