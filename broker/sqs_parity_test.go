package broker_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/metadata"
)

func TestSQSRespondsAsAWSDoes(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", createJobs)
		const send = `{"QueueUrl":"jobs","MessageBody":"a",` +
			`"MessageAttributes":{"%s":{"DataType":"String","StringValue":"b"}}}`
		w.ok("SendMessage", fmt.Sprintf(send, "größe.1"))
		handle := `{"QueueUrl":"jobs","ReceiptHandle":"` + w.receive("jobs", "")[0].ReceiptHandle + `"`
		w.ok("DeleteMessage", handle+"}")
		for _, call := range [][3]string{
			{"SendMessage", fmt.Sprintf(send, "§1"), "#InvalidParameterValueException"},
			{"SendMessage", `{"QueueUrl":"jobs"}`, "#MissingRequiredParameterException"},
			{"ChangeMessageVisibility", handle + `,"VisibilityTimeout":5}`, "#InvalidParameterValueException"},
			{"SetQueueAttributes", `{"QueueUrl":"jobs","Attributes":{"FifoQueue":"true"}}`, "#InvalidAttributeName"},
		} {
			assert.Contains(t, w.sqs(call[0], call[1]), call[2])
		}
		for _, call := range [][2]string{
			{"ReceiveMessage", "<ReceiveMessageResult/>"}, {"SendMessage", "<Code>MissingParameter<"},
			{"ListQueues", "<Code>InvalidAction<"}, {"CreateQueue&QueueName=a", "<Code>InvalidAction<"},
		} {
			w.write(w.head("GET /000000000000/jobs?Action="+call[0], "", 0))
			assert.Contains(t, w.response(), call[1])
		}
	})
}

func TestAFIFOGroupThatReturnsTakesTurnsWithTheOthers(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", `{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","ContentBasedDeduplication":"true"}}`)
		for _, group := range "abcdefgh" {
			w.ok("SendMessage", fmt.Sprintf(`{"QueueUrl":"q.fifo","MessageBody":"%c","MessageGroupId":"%[1]c"}`, group))
		}
		order := w.receive("q.fifo", `,"VisibilityTimeout":0`)[0].Body
		for range 8 {
			order += w.receive("q.fifo", "")[0].Body
		}
		assert.Equal(t, "abcdaefgh", order)
	})
}
