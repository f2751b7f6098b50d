package sqs_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

const (
	fromDead = `{"SourceArn":"arn:aws:sqs:r:0:dead"`
	slowMove = fromDead + `,"DestinationArn":"arn:aws:sqs:r:0:other","MaxNumberOfMessagesPerSecond":1}`
)

// deadLetters has the empty queues testrig.Topic and "other", and so many dead letters of the first in "dead".
func deadLetters(t *testing.T, n int) (_ *testrig.QueueCluster, sqs func(action, body string) string) {
	q := testrig.QueuesOn(testrig.NewHTTPCluster(t, "root", "root"))
	q.Declare("dead", nil)
	q.Declare("other", nil)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.SendBodies(testrig.Numbered(n)...)
	q.RejectAll()
	return q, func(action, body string) (response string) {
		q.Do(q.Via, func(c *testrig.Client) { response = c.HTTP(testrig.SQSPort).SQS(action, body) })
		return response
	}
}

func TestAMoveTaskSurvivesARestartAndWaitsForHiddenMessages(t *testing.T) {
	q, sqs := deadLetters(t, 8)
	q.ReceiveFrom(testrig.DeadQueue, 1, time.Minute, 0)
	require.Regexp(t, "^200", sqs("StartMessageMoveTask", fromDead+`,"MaxNumberOfMessagesPerSecond":1}`))
	require.Regexp(t, "^400.*already", sqs("StartMessageMoveTask", slowMove))
	require.Regexp(t, "^200", sqs("TagQueue", `{"QueueUrl":"dead","Tags":{"a":"b"}}`))
	require.Regexp(t, "^200", sqs("SendMessage", `{"QueueUrl":"dead","MessageBody":"later"}`))
	q.Pass(2500 * time.Millisecond)
	require.EqualValues(t, 3, q.Stats().Visible)
	q.RestartAll()
	q.Pass(15 * time.Second)
	require.Regexp(t, `TaskHandle.*RUNNING.*ToMove":8`, sqs("ListMessageMoveTasks", fromDead+"}"))
	q.Pass(time.Minute)
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "COMPLETED")
	q.Receive(10, time.Minute, append(testrig.Numbered(8)[1:], testrig.Numbered(1)...)...)
	q.Queue = testrig.DeadQueue
	q.Receive(10, time.Minute, "later")
}

func TestMoveTasksThatEndEarlyKeepTheRest(t *testing.T) {
	q, sqs := deadLetters(t, 20)
	handle := sqs("StartMessageMoveTask", slowMove)[len("200 "):]
	q.Pass(1500 * time.Millisecond)
	require.Regexp(t, "^200", sqs("CancelMessageMoveTask", handle))
	q.Pass(3 * time.Second)
	require.Regexp(t, "^404.*ResourceNotFound", sqs("CancelMessageMoveTask", handle))
	sqs("StartMessageMoveTask", slowMove)
	q.Pass(500 * time.Millisecond)
	sqs("DeleteQueue", `{"QueueUrl":"other"}`)
	q.Pass(3 * time.Second)
	require.Regexp(t, `Moved":1,"Status":"FAILED.*NonExistentQueue.*Moved":2,"Status":"CANCELLED`,
		sqs("ListMessageMoveTasks", fromDead+`,"MaxResults":10}`))
	require.Len(t, q.ReceiveFrom(testrig.DeadQueue, 20, time.Minute, 0), 17)
	for body, want := range map[string]string{
		slowMove: "^404", `{}`: "MissingRequiredParameter", `{"SourceArn":"dead"}`: "QueueArn",
		`{"SourceArn":"arn:aws:sqs:r:0:` + testrig.Topic + `"}`: "not the dead-letter queue",
		fromDead + `,"MaxNumberOfMessagesPerSecond":0}`:         "1 to 500",
	} {
		assert.Regexp(t, want, sqs("StartMessageMoveTask", body))
	}
}

func TestTheNextLeaderEndsACanceledMoveTask(t *testing.T) {
	q, sqs := deadLetters(t, 5)
	sqs("CancelMessageMoveTask", sqs("StartMessageMoveTask", slowMove)[len("200 "):])
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "CANCELLING")
	q.RestartAll()
	q.Pass(3 * time.Second)
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "CANCELLED")
}
