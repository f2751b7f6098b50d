//go:build integration && sqspeers

package clients

import (
	"fmt"
	"slices"
	"strings"
)

// sqsStep is a request. URL/, ACCOUNT and HANDLE in its parameters stand for each server's own.
type sqsStep struct {
	action, parameters string
	// If the servers differ, weir is part of weir's response, and because explains it.
	weir, because string
}

const unchecked = "AWS documents a rule that moto does not check"

func step(action, parameters string) sqsStep { return sqsStep{action: action, parameters: parameters} }

func (s sqsStep) differs(weir, because string) sqsStep {
	s.weir, s.because = weir, because
	return s
}

// on returns a function for the steps on one queue.
func on(queue string) func(action, parameters string) sqsStep {
	return func(action, parameters string) sqsStep {
		return step(action, strings.TrimSuffix(`"QueueUrl":"URL/`+queue+`",`+parameters, ","))
	}
}

func sqsSteps() []sqsStep {
	return slices.Concat(queueSteps(), messageSteps(), batchSteps(), fifoSteps())
}

func queueSteps() []sqsStep {
	q := on("q")
	redrive := func(target string) string {
		return `"Attributes":{"RedrivePolicy":"{\"deadLetterTargetArn\":\"arn:aws:sqs:us-east-1:ACCOUNT:` + target +
			`\",\"maxReceiveCount\":5}"}`
	}
	return []sqsStep{
		step("ListQueues", ""),
		step("CreateQueue", `"QueueName":"q","Attributes":{"VisibilityTimeout":"600"},"tags":{"a":"1"}`),
		step("CreateQueue", `"QueueName":"q"`),
		step("CreateQueue", `"QueueName":"q","Attributes":{"VisibilityTimeout":"600"}`),
		step("CreateQueue", `"QueueName":"q","Attributes":{"VisibilityTimeout":"5"}`),
		step("CreateQueue", `"QueueName":"dead"`),
		step("CreateQueue", `"QueueName":"a b"`),
		step("CreateQueue", `"QueueName":"`+strings.Repeat("n", 81)+`"`),
		step("CreateQueue", `"QueueName":"plain","Attributes":{"FifoQueue":"true"}`),
		step("GetQueueUrl", `"QueueName":"q"`),
		step("GetQueueUrl", `"QueueName":"none"`),
		step("ListQueues", `"QueueNamePrefix":"de"`),
		q("GetQueueAttributes", ""),
		q("GetQueueAttributes", `"AttributeNames":["All"]`).
			differs(`"SqsManagedSseEnabled":"false"`, "weir does not encrypt queues"),
		q("GetQueueAttributes", `"AttributeNames":["QueueArn","VisibilityTimeout","MaximumMessageSize",`+
			`"MessageRetentionPeriod","DelaySeconds","ReceiveMessageWaitTimeSeconds","RedrivePolicy","Policy"]`),
		q("GetQueueAttributes", `"AttributeNames":["Color"]`),
		q("SetQueueAttributes", `"Attributes":{"MaximumMessageSize":"1024"}`),
		on("dead")("SetQueueAttributes", `"Attributes":{"MaximumMessageSize":"1"}`).
			differs("InvalidAttributeValue", unchecked),
		on("dead")("SetQueueAttributes", `"Attributes":{"VisibilityTimeout":"43201"}`).
			differs("InvalidAttributeValue", unchecked),
		on("dead")("SetQueueAttributes", `"Attributes":{"Color":"red"}`).
			differs("InvalidAttributeName", unchecked),
		q("SetQueueAttributes", redrive("none")).
			differs("InvalidParameterValue", "the queue of the request exists; it is a value that is wrong"),
		q("SetQueueAttributes", `"Attributes":{"RedrivePolicy":"{"}`).
			differs("InvalidParameterValue", "moto fails with a status of 500"),
		q("SetQueueAttributes", redrive("dead")),
		on("dead")("ListDeadLetterSourceQueues", ""),
		q("TagQueue", `"Tags":{"b":"2","c":""}`),
		q("TagQueue", `"Tags":{}`),
		q("UntagQueue", `"TagKeys":["a","none"]`),
		q("UntagQueue", `"TagKeys":[]`),
		q("ListQueueTags", ""),
		q("AddPermission", `"Label":"l","AWSAccountIds":["1"],"Actions":["*"]`).
			differs("UnsupportedOperation", "weir has ACLs instead of policies"),
		on("dead")("DeleteQueue", ""),
		on("dead")("DeleteQueue", ""),
		on("dead")("SendMessage", `"MessageBody":"x"`),
		on("dead")("ReceiveMessage", ""),
		on("dead")("PurgeQueue", ""),
		q("SetQueueAttributes", `"Attributes":{"RedrivePolicy":""}`),
	}
}

func messageSteps() []sqsStep {
	q := on("q")
	attribute := func(name, value string) string {
		return `"MessageBody":"x","MessageAttributes":{"` + name + `":{` + value + `}}`
	}
	counts := q("GetQueueAttributes", `"AttributeNames":["ApproximateNumberOfMessages",`+
		`"ApproximateNumberOfMessagesNotVisible","ApproximateNumberOfMessagesDelayed"]`)
	return []sqsStep{
		q("ReceiveMessage", ""),
		q("SendMessage", `"MessageBody":"é <&>\r\n😀","MessageAttributes":{"s.1":{"DataType":"String","StringValue":"é"},`+
			`"n":{"DataType":"Number.x","StringValue":"1.5"},"b":{"DataType":"Binary","BinaryValue":"AAE="}}`),
		q("ReceiveMessage", `"MessageSystemAttributeNames":["All"],"MessageAttributeNames":["All"]`),
		counts,
		q("ChangeMessageVisibility", `"ReceiptHandle":"HANDLE","VisibilityTimeout":43201`),
		q("ChangeMessageVisibility", `"ReceiptHandle":"bad","VisibilityTimeout":1`),
		q("ChangeMessageVisibility", `"ReceiptHandle":"HANDLE","VisibilityTimeout":0`),
		q("ReceiveMessage", `"AttributeNames":["ApproximateReceiveCount"],"WaitTimeSeconds":5,`+
			`"MessageAttributeNames":[".*"]`),
		q("DeleteMessage", `"ReceiptHandle":"bad"`),
		q("DeleteMessage", `"ReceiptHandle":"HANDLE"`),
		q("DeleteMessage", `"ReceiptHandle":"HANDLE"`),
		q("ChangeMessageVisibility", `"ReceiptHandle":"HANDLE","VisibilityTimeout":1`).
			differs("InvalidParameterValue", "AWS responds so for a message that was deleted"),
		q("SendMessage", `"MessageBody":"later","DelaySeconds":900`),
		q("ReceiveMessage", `"WaitTimeSeconds":1`),
		counts,
		q("ReceiveMessage", `"MaxNumberOfMessages":11`),
		q("ReceiveMessage", `"MaxNumberOfMessages":0`),
		q("ReceiveMessage", `"WaitTimeSeconds":21`),
		q("SendMessage", `"MessageBody":"x","DelaySeconds":901`),
		q("SendMessage", `"MessageBody":"`+strings.Repeat("x", 1025)+`"`),
		q("SendMessage", `"MessageBody":""`).
			differs("MissingParameter", unchecked),
		q("SendMessage", `"MessageBody":"\u0000"`).
			differs("InvalidMessageContents", unchecked),
		q("SendMessage", attribute("a b", `"DataType":"String","StringValue":"v"`)),
		q("SendMessage", attribute("AWS.a", `"DataType":"String","StringValue":"v"`)).
			differs("InvalidParameterValue", unchecked),
		q("SendMessage", attribute("a", `"DataType":"Text","StringValue":"v"`)),
		q("SendMessage", attribute("a", `"DataType":"Number","StringValue":"v"`)).
			differs("InvalidParameterValue", unchecked),
		q("SendMessage", attribute("a", `"DataType":"String"`)).
			differs("InvalidParameterValue", unchecked),
		q("PurgeQueue", ""),
		counts,
	}
}

func batchSteps() []sqsStep {
	q := on("q")
	entries := func(n int, body string) string {
		var list []string
		for i := range n {
			list = append(list, fmt.Sprintf(`{"Id":"%d","MessageBody":"%s"}`, i, body))
		}
		return `"Entries":[` + strings.Join(list, ",") + `]`
	}
	return []sqsStep{
		q("SendMessageBatch", entries(0, "x")),
		q("SendMessageBatch", entries(11, "x")),
		q("SendMessageBatch", entries(2, strings.Repeat("x", 600_000))),
		q("SendMessageBatch", `"Entries":[{"Id":"a","MessageBody":"x"},{"Id":"a","MessageBody":"x"}]`),
		q("SendMessageBatch", `"Entries":[{"Id":"a.b","MessageBody":"x"}]`),
		q("SendMessageBatch", `"Entries":[{"Id":"a","MessageBody":"x"},{"Id":"b","MessageBody":"x","DelaySeconds":901}]`),
		q("SendMessageBatch", entries(2, "x")),
		q("ReceiveMessage", `"MaxNumberOfMessages":10`),
		q("ChangeMessageVisibilityBatch", `"Entries":[{"Id":"a","ReceiptHandle":"HANDLE","VisibilityTimeout":900},`+
			`{"Id":"b","ReceiptHandle":"bad","VisibilityTimeout":1}]`),
		q("DeleteMessageBatch", `"Entries":[{"Id":"a","ReceiptHandle":"HANDLE"},{"Id":"b","ReceiptHandle":"bad"}]`),
		q("DeleteMessageBatch", `"Entries":[]`),
	}
}

func fifoSteps() []sqsStep {
	q := on("q.fifo")
	send := func(body, group, id string) sqsStep {
		return q("SendMessage",
			fmt.Sprintf(`"MessageBody":%q,"MessageGroupId":%q,"MessageDeduplicationId":%q`, body, group, id))
	}
	byContent := q("SendMessage", `"MessageBody":"content","MessageGroupId":"i"`).
		differs("SequenceNumber", "AWS documents one for every message of a FIFO queue")
	return []sqsStep{
		step("CreateQueue", `"QueueName":"q.fifo","Attributes":{"FifoQueue":"true"}`),
		q("GetQueueAttributes", `"AttributeNames":["FifoQueue","ContentBasedDeduplication","DeduplicationScope",`+
			`"FifoThroughputLimit"]`),
		q("SendMessage", `"MessageBody":"x","MessageDeduplicationId":"1"`),
		q("SendMessage", `"MessageBody":"x","MessageGroupId":"g"`),
		q("SendMessage", `"MessageBody":"x","MessageGroupId":"g","MessageDeduplicationId":"1","DelaySeconds":1`),
		send("g1", "g", "1"), send("g1", "g", "1"), send("g2", "g", "2"), send("h1", "h", "3"),
		q("ReceiveMessage", `"AttributeNames":["All"]`),
		q("ReceiveMessage", `"MaxNumberOfMessages":10`),
		q("ReceiveMessage", `"MaxNumberOfMessages":10`),
		q("SetQueueAttributes", `"Attributes":{"ContentBasedDeduplication":"true"}`),
		byContent, byContent,
		q("ReceiveMessage", `"MaxNumberOfMessages":10,"AttributeNames":["MessageDeduplicationId"]`),
	}
}
