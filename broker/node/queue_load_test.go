package node_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

// If the late load fenced the leader, the leader's next write would fail and it would have to load the state again.
func TestALateLoadOfQueueStateFencesNoLeader(t *testing.T) {
	const site = "queue-state.load"
	r := startWithTopic(t, func(cfg *node.Config) {
		cfg.Listeners.HTTP = simhttp.Framing{}
		cfg.Listeners.SQS = []broker.Listener{{Listen: sqsListen}}
	})
	sqs := func(action, body string) (response string) {
		r.client(func(c *client) (err error) {
			response, err = callSQS(c.sc, c.h, r.m.Name(), action, body)
			return err
		})
		return response
	}
	r.w.Inject(fault.Step{At: r.w.Now(), Nth: 1, Target: site, Kind: fault.CallLate, For: 2 * time.Second})
	sqs("CreateQueue", `{"QueueName":"jobs"}`)
	sqs("SendMessage", `{"QueueUrl":"jobs","MessageBody":"job"}`)
	var got struct {
		Messages []struct{ ReceiptHandle string }
	}
	require.NoError(t, json.Unmarshal([]byte(sqs("ReceiveMessage", `{"QueueUrl":"jobs","WaitTimeSeconds":1}`)), &got))
	require.Len(t, got.Messages, 1)
	require.EqualValues(t, 1, r.w.Fired()[fault.CallLate].Count)

	// This step fires only if the leader loads again.
	r.w.Inject(fault.Step{At: r.w.Now(), Nth: 1, Target: site, Kind: fault.CallSlow, For: time.Millisecond})
	r.elapse(2 * time.Second)
	deleted := sqs("DeleteMessage", `{"QueueUrl":"jobs","ReceiptHandle":"`+got.Messages[0].ReceiptHandle+`"}`)
	require.NotContains(t, deleted, "__type")
	r.elapse(time.Minute) // until the lease would have ended
	require.NotContains(t, sqs("ReceiveMessage", `{"QueueUrl":"jobs"}`), "ReceiptHandle")
	require.Zero(t, r.w.Fired()[fault.CallSlow].Count)
}
