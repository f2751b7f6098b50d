package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/metadata"
)

const (
	fromDead = `{"SourceArn":"arn:aws:sqs:r:0:dead"`
	slowMove = fromDead + `,"DestinationArn":"arn:aws:sqs:r:0:other","MaxNumberOfMessagesPerSecond":1}`
)

// deadLetters has the empty queues wireTopic and "other", and so many dead letters of the first in "dead".
func deadLetters(t *testing.T, n int) (_ *queues, sqs func(action, body string) string) {
	q := queuesOn(httpCluster(t, metadata.LevelNewest, "root", "root"))
	q.declare("dead", nil)
	q.declare("other", nil)
	q.declare(wireTopic, func(s *bus.Settings) { s.DeadLetter = bus.DeadLetter{Queue: "dead", MaxReceives: 1} })
	q.sendBodies(numbered(n)...)
	q.rejectAll()
	return q, func(action, body string) (response string) {
		q.do(q.via, func(c *wire) { response = c.web(sqsPort).sqs(action, body) })
		return response
	}
}

func TestAMoveTaskSurvivesARestartAndWaitsForHiddenMessages(t *testing.T) {
	q, sqs := deadLetters(t, 8)
	q.receiveFrom(deadQueue, 1, time.Minute, 0)
	require.Regexp(t, "^200", sqs("StartMessageMoveTask", fromDead+`,"MaxNumberOfMessagesPerSecond":1}`))
	require.Regexp(t, "^400.*already", sqs("StartMessageMoveTask", slowMove))
	require.Regexp(t, "^200", sqs("TagQueue", `{"QueueUrl":"dead","Tags":{"a":"b"}}`))
	require.Regexp(t, "^200", sqs("SendMessage", `{"QueueUrl":"dead","MessageBody":"later"}`))
	q.pass(2500 * time.Millisecond)
	require.EqualValues(t, 3, q.stats().Visible)
	q.restartAll()
	q.pass(15 * time.Second)
	require.Regexp(t, `TaskHandle.*RUNNING.*ToMove":8`, sqs("ListMessageMoveTasks", fromDead+"}"))
	q.pass(time.Minute)
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "COMPLETED")
	q.receive(10, time.Minute, append(numbered(8)[1:], numbered(1)...)...)
	q.queue = deadQueue
	q.receive(10, time.Minute, "later")
}

func TestMoveTasksThatEndEarlyKeepTheRest(t *testing.T) {
	q, sqs := deadLetters(t, 20)
	handle := sqs("StartMessageMoveTask", slowMove)[len("200 "):]
	q.pass(1500 * time.Millisecond)
	require.Regexp(t, "^200", sqs("CancelMessageMoveTask", handle))
	q.pass(3 * time.Second)
	require.Regexp(t, "^404.*ResourceNotFound", sqs("CancelMessageMoveTask", handle))
	sqs("StartMessageMoveTask", slowMove)
	q.pass(500 * time.Millisecond)
	sqs("DeleteQueue", `{"QueueUrl":"other"}`)
	q.pass(3 * time.Second)
	require.Regexp(t, `Moved":1,"Status":"FAILED.*NonExistentQueue.*Moved":2,"Status":"CANCELLED`,
		sqs("ListMessageMoveTasks", fromDead+`,"MaxResults":10}`))
	require.Len(t, q.receiveFrom(deadQueue, 20, time.Minute, 0), 17)
	for body, want := range map[string]string{
		slowMove: "^404", `{}`: "MissingRequiredParameter", `{"SourceArn":"dead"}`: "QueueArn",
		`{"SourceArn":"arn:aws:sqs:r:0:` + wireTopic + `"}`: "not the dead-letter queue",
		fromDead + `,"MaxNumberOfMessagesPerSecond":0}`:     "1 to 500",
	} {
		assert.Regexp(t, want, sqs("StartMessageMoveTask", body))
	}
}

func TestAMoveTaskNeedsItsFeatureLevel(t *testing.T) {
	r := httpCluster(t, metadata.LevelRecovery, "root")
	r.do(r.broker(1), func(c *wire) {
		assert.Contains(t, c.web(sqsPort).sqs("StartMessageMoveTask", slowMove), "feature level 7")
	})
}

func TestTheNextLeaderEndsACanceledMoveTask(t *testing.T) {
	q, sqs := deadLetters(t, 5)
	sqs("CancelMessageMoveTask", sqs("StartMessageMoveTask", slowMove)[len("200 "):])
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "CANCELLING")
	q.restartAll()
	q.pass(3 * time.Second)
	require.Contains(t, sqs("ListMessageMoveTasks", fromDead+"}"), "CANCELLED")
}
