package sqs_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
)

func TestSQSRespondsAsAWSDoes(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", testrig.CreateJobs)
		const send = `{"QueueUrl":"jobs","MessageBody":"a",` +
			`"MessageAttributes":{"%s":{"DataType":"String","StringValue":"b"}}}`
		w.OK("SendMessage", fmt.Sprintf(send, "größe.1"))
		handle := `{"QueueUrl":"jobs","ReceiptHandle":"` + w.Receive("jobs", "")[0].ReceiptHandle + `"`
		w.OK("DeleteMessage", handle+"}")
		for _, call := range [][3]string{
			{"SendMessage", fmt.Sprintf(send, "§1"), "#InvalidParameterValueException"},
			{"SendMessage", `{"QueueUrl":"jobs"}`, "#MissingRequiredParameterException"},
			{"ChangeMessageVisibility", handle + `,"VisibilityTimeout":5}`, "#InvalidParameterValueException"},
			{"SetQueueAttributes", `{"QueueUrl":"jobs","Attributes":{"FifoQueue":"true"}}`, "#InvalidAttributeName"},
		} {
			assert.Contains(t, w.SQS(call[0], call[1]), call[2])
		}
		for _, call := range [][2]string{
			{"ReceiveMessage", "<ReceiveMessageResult/>"}, {"SendMessage", "<Code>MissingParameter<"},
			{"ListQueues", "<Code>InvalidAction<"}, {"CreateQueue&QueueName=a", "<Code>InvalidAction<"},
		} {
			w.Write(w.Head("GET /000000000000/jobs?Action="+call[0], "", 0))
			assert.Contains(t, w.Response(), call[1])
		}
	})
}

func TestAFIFOGroupThatReturnsTakesTurnsWithTheOthers(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", `{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","ContentBasedDeduplication":"true"}}`)
		for _, group := range "abcdefgh" {
			w.OK("SendMessage", fmt.Sprintf(`{"QueueUrl":"q.fifo","MessageBody":"%c","MessageGroupId":"%[1]c"}`, group))
		}
		order := w.Receive("q.fifo", `,"VisibilityTimeout":0`)[0].Body
		for range 8 {
			order += w.Receive("q.fifo", "")[0].Body
		}
		assert.Equal(t, "abcdaefgh", order)
	})
}
