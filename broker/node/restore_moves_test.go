package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

func TestARestoredClusterFinishesAMoveTask(t *testing.T) {
	const letters, source = 10, `{"SourceArn":"arn:aws:sqs:r:0:dead"`
	r := startWithTopic(t, func(cfg *node.Config) {
		cfg.Listeners.HTTP, cfg.Listeners.SQS = simhttp.Framing{}, []broker.Listener{{Listen: sqsListen}}
	})
	sqs := func(action, body string) (response string) {
		r.client(func(c *client) (err error) {
			response, err = callSQS(c.sc, c.h, r.m.Name(), action, body)
			return err
		})
		return response
	}
	sqs("CreateQueue", `{"QueueName":"dead"}`)
	sqs("CreateQueue", `{"QueueName":"jobs","Attributes":{"RedrivePolicy":`+
		`"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:0:dead\"}"}}`)
	for i := range letters {
		sqs("SendMessage", fmt.Sprintf(`{"QueueUrl":"dead","MessageBody":"letter %d"}`, i))
	}
	r.elapse(5 * time.Minute) // until they are uploaded
	sqs("SendMessage", `{"QueueUrl":"dead","MessageBody":"lost with the disk"}`)
	sqs("StartMessageMoveTask", source+`,"DestinationArn":"arn:aws:sqs:r:0:jobs","MaxNumberOfMessagesPerSecond":1}`)
	r.elapse(4 * time.Second)
	r.loseDisksAndRestore()
	require.Contains(t, sqs("ListMessageMoveTasks", source+"}"), "RUNNING")
	r.elapse(time.Minute)
	require.Contains(t, sqs("ListMessageMoveTasks", source+"}"), "COMPLETED")
	const receive = `{"QueueUrl":"jobs","MaxNumberOfMessages":10}`
	moved := sqs("ReceiveMessage", receive) + sqs("ReceiveMessage", receive)
	for i := range letters {
		require.Contains(t, moved, fmt.Sprint("letter ", i))
	}
}
