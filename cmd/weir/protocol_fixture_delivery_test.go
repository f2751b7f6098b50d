package main

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// hasDelivery reports whether the release has the formats of feature level 7.
func (r release) hasDelivery() bool { return r.level >= metadata.LevelDelivery }

// requireDelivery checks what writeDelivery has stored, except for what is due later.
func (c protocolClient) requireDelivery(round string, want *protocolRound) {
	c.requireRemotingGroup(round)
	c.requireVirtualHost(round)
	c.requireHalfMessages(round, want.HalfMessages)
	c.requireWildcardACL(round)
	c.requireSubscription(round)
	c.receiveSQS(round+"-source", 10*shortLease) // the move task still waits for its hidden message
}

func (c protocolClient) requireDeliveryAfterShortLease(round string) {
	c.requireRemotingRetry(round)
	c.receiveSQS(round+"-source", shortLease, "moved back#1")
	k := c.dialVirtualHost(round)
	require.Equal(c.t, []string{"later any delayed"}, k.awaitMessages("reminders"))
	k.close()
}

// request returns the body of a successful HTTP response.
func (c protocolClient) request(listener, method, path, body string) string {
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(c.ctx, method, "http://"+c.address(listener)+path, strings.NewReader(body))
	require.NoError(c.t, err)
	if listener == mnsListener {
		req.Header.Set("x-mns-version", "2015-06-06")
	}
	resp, err := transport.RoundTrip(req)
	require.NoError(c.t, err)
	defer func() { require.NoError(c.t, resp.Body.Close()) }()
	data, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	require.Less(c.t, resp.StatusCode, http.StatusMultipleChoices, "%s %s: %s", method, path, data)
	return string(data)
}

func textArgument(name, value string) amqpwire.Table {
	return amqpwire.Table{}.With(name, amqpwire.String(value))
}

func numberArgument(name string, value int64) amqpwire.Table {
	return amqpwire.Table{}.With(name, amqpwire.Number(amqpwire.KindInt, value))
}

// plainQueues each hold their own name. Two collide as topics, and no topic may have the name of the third.
var plainQueues = []string{"a.b", "a_b", "billing.jobs:high"}

// declareQueues declares the queues of a virtual host, as an application does at every start.
func (k amqpConn) declareQueues() {
	queues := map[string]amqpwire.Table{
		"matched": nil, "unmatched": nil, "reminders": nil, "held": nil, "overflow": nil,
		"urgent": numberArgument("x-max-priority", 5),
		"short": numberArgument("x-max-length", 1).
			With("x-dead-letter-exchange", amqpwire.String("")).
			With("x-dead-letter-routing-key", amqpwire.String("overflow")),
		"quorum": textArgument("x-queue-type", "quorum").
			With("x-overflow", amqpwire.String("reject-publish")).
			With("x-dead-letter-exchange", amqpwire.String("rest")).
			With("x-dead-letter-strategy", amqpwire.String("at-least-once")),
	}
	for _, name := range plainQueues {
		queues[name] = nil
	}
	for name, arguments := range queues {
		k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: name, Durable: true, Args: arguments})
	}
}

// awaitMessages drains a queue once it has a message. The connection's deadline ends the wait.
func (k amqpConn) awaitMessages(queue string) []string {
	for {
		if messages := k.drain(queue); len(messages) > 0 {
			return messages
		}
		time.Sleep(fixturePoll)
	}
}

func (c protocolClient) requireVirtualHost(round string) {
	require.Contains(c.t, c.request(managementListener, http.MethodGet, "/api/vhosts/"+round, ""), "of the shop")
	k := c.dialVirtualHost(round)
	for _, region := range []string{"eu", "us"} {
		k.publishWith(amqpwire.Properties{amqpwire.Headers: textArgument("region", region)}, "regions", "any", region)
	}
	require.Equal(c.t, []string{"regions any eu"}, k.drain("matched"))
	require.Equal(c.t, []string{"regions any us"}, k.drain("unmatched"))
	require.Equal(c.t, []string{" urgent high", " urgent low"}, k.drain("urgent"))
	require.Equal(c.t, []string{" held unacknowledged"}, k.awaitMessages("held"))
	require.Empty(c.t, k.drain("reminders"))
	for _, name := range plainQueues {
		require.Equal(c.t, []string{" " + name + " " + name}, k.drain(name))
	}
	k.publish("", "short", "new")
	require.Equal(c.t, []string{" overflow old"}, k.awaitMessages("overflow"))
	k.declareQueues()
	k.close()
}

// halfRound names the topic and the group of a round's transactional messages.
func halfRound(round string) string { return round + "-half" }

func (c protocolClient) endTransaction(body, id string, resolution pb.TransactionResolution) {
	c.rocketMQ("EndTransaction", &pb.EndTransactionRequest{MessageId: body, TransactionId: id, Resolution: resolution})
}

// requireHalfMessages commits every transaction. Only the open one may take effect.
func (c protocolClient) requireHalfMessages(round string, ids map[string]string) {
	c.receiveRocketMQ(halfRound(round), "committed#1")
	for body, id := range ids {
		c.endTransaction(body, id, pb.TransactionResolution_COMMIT)
	}
	c.receiveRocketMQ(halfRound(round), "open#1")
}

// requireWildcardACL checks that the user's grant still has its wildcard and its variable, and allows nothing more.
func (c protocolClient) requireWildcardACL(round string) {
	user := round + "-sensor"
	k := c.dialMQTT(tenantListener, mqttconn.Connect{
		ClientID: user, Clean: true, User: user, Password: round + "-password",
	})
	k.subscribe("devices/#")
	own := mqttMessage{topic: "devices/" + user + "/config", payload: "own"}
	c.publishMQTT(mqttMessage{topic: "devices/other/config", payload: "secret"}, own)
	require.Equal(c.t, own, k.accept(1)[0])
	k.disconnect()
}

func (c protocolClient) requireSubscription(round string) {
	const message = "<Message><MessageBody>headline</MessageBody></Message>"
	c.request(mnsListener, http.MethodPost, "/topics/"+round+"-news/messages", message)
	received := c.request(mnsListener, http.MethodGet, "/queues/"+round+"-inbox/messages?waitseconds=30", "")
	require.Contains(c.t, received, "<MessageBody>headline</MessageBody>")
}
