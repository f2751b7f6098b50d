package interop

import (
	"strings"

	"github.com/weirmq/weir/sim/internal/queueclient"
)

const arnPrefix = "arn:aws:sqs:us-east-1:000000000000:"

// sendSQS takes the fields of a request besides its queue's URL.
func (l *lifecycle) sendSQS(action, queue, fields string) (string, queueclient.Reply) {
	body := strings.TrimSuffix(`{"QueueUrl":"`+queueURL+queue+`",`+fields, ",") + "}"
	response, reply := l.as.sqs.SQS(action, []byte(l.named(body)), 0)
	return string(response), reply
}

// sqs performs an action, and returns its response. Other brokers must see each change at once.
func (l *lifecycle) sqs(action, queue, fields string, texts ...string) string {
	if l.stopped {
		return ""
	}
	listing := action == "ListQueues"
	if !listing {
		l.as.sqs.Roam()
	}
	response, reply := l.sendSQS(action, queue, fields)
	switch {
	case listing:
		l.requireListed(action, reply, response, texts...)
	case action == "ReceiveMessage" && response == "{}": // a fault may leave a lease that nobody holds
		l.stopped = true
	default:
		l.require(action+" "+fields, reply, response, texts...)
	}
	return response
}

func (l *lifecycle) sqsRefuses(code, action, queue, fields string) {
	if !l.stopped {
		_, reply := l.sendSQS(action, queue, fields)
		l.requireRefused(action+" "+fields, reply, code)
	}
}

// sqsFailingMessage requires that a message which comes back at once starves no other (rule 94).
func (l *lifecycle) sqsFailingMessage() {
	const receivesInPlace = 3
	l.stopped = l.w.MayLackFeatureLevel()
	l.sqs("CreateQueue", "", `"QueueName":"$","Attributes":{"VisibilityTimeout":"0"}`)
	l.sqs("SendMessage", "$", `"MessageBody":"failing"`)
	l.sqs("SendMessage", "$", `"MessageBody":"waiting"`)
	var received string
	for range receivesInPlace + 2 {
		received += l.sqs("ReceiveMessage", "$", "")
	}
	if !l.stopped && !strings.Contains(received, "waiting") {
		l.w.Violated("a failing message keeps the next one in %s waiting: %s", l.name, received)
	}
	l.sqs("DeleteQueue", "$", "")
}

// sqsQueue manages the attributes, the tags and the dead-letter queue of a queue.
func (l *lifecycle) sqsQueue() {
	const redrive = `{\"deadLetterTargetArn\":\"` + arnPrefix + `$-dead\",\"maxReceiveCount\":3}`
	const allow = `{\"redrivePermission\":\"byQueue\",\"sourceQueueArns\":[\"` + arnPrefix + `$\"]}`
	const create = `"QueueName":"$","Attributes":{"VisibilityTimeout":"45","Policy":""},"tags":{"team":"a","tier":"b"}`
	l.sqs("CreateQueue", "", create, `/000000000000/$"`)
	l.sqs("CreateQueue", "", `"QueueName":"$-dead","Attributes":{"RedriveAllowPolicy":"`+allow+`"}`)
	l.sqs("CreateQueue", "", `"QueueName":"$","Attributes":{"VisibilityTimeout":"45"}`)
	l.sqsRefuses("QueueNameExists", "CreateQueue", "", `"QueueName":"$","Attributes":{"VisibilityTimeout":"46"}`)
	l.sqs("SetQueueAttributes", "$", `"Attributes":{"DelaySeconds":"7","RedrivePolicy":"`+redrive+`"}`)
	l.sqs("GetQueueAttributes", "$", `"AttributeNames":["All"]`, `"VisibilityTimeout":"45"`, `"DelaySeconds":"7"`,
		`"RedrivePolicy":"`+redrive, `"QueueArn":"`+arnPrefix+`$"`, `"ApproximateNumberOfMessages":"0"`)
	l.sqs("ListDeadLetterSourceQueues", "$-dead", "", `/$"`, `!/$-dead"`)
	l.sqs("TagQueue", "$", `"Tags":{"tier":"c","cost":"d"}`)
	l.sqs("UntagQueue", "$", `"TagKeys":["team"]`)
	l.sqs("ListQueueTags", "$", "", `{"cost":"d","tier":"c"}`)
	l.sqs("GetQueueUrl", "", `"QueueName":"$-dead"`, `/$-dead"`)
	page := l.sqs("ListQueues", "", `"QueueNamePrefix":"$","MaxResults":1`, `/$"`, `!/$-dead"`)
	token := between(page, `"NextToken":"`, `"`)
	l.sqs("ListQueues", "", `"QueueNamePrefix":"$","MaxResults":1,"NextToken":"`+token+`"`, `/$-dead"`, "!NextToken")
	l.sqs("SetQueueAttributes", "$", `"Attributes":{"RedrivePolicy":""}`)
	l.sqs("GetQueueAttributes", "$", `"AttributeNames":["RedrivePolicy"]`, "!Redrive")
	l.sqs("DeleteQueue", "$-dead", "")
	l.sqs("DeleteQueue", "$", "")
	l.sqsRefuses("QueueDoesNotExist", "GetQueueUrl", "", `"QueueName":"$"`)
}

// sqsFIFO deduplicates by content, and repeats a receive as an SDK does that has lost the response.
func (l *lifecycle) sqsFIFO() {
	const queue = "$.fifo"
	const attributes = `"ContentBasedDeduplication":"true","DeduplicationScope":"messageGroup","FifoQueue":"true"`
	l.sqs("CreateQueue", "", `"QueueName":"$.fifo","Attributes":{`+attributes+`}`)
	l.sqs("GetQueueAttributes", queue, `"AttributeNames":["ContentBasedDeduplication","DeduplicationScope","FifoQueue"]`,
		attributes)
	sent := l.sqs("SendMessage", queue, `"MessageBody":"job\u0020\ufffd","MessageGroupId":"g","DelaySeconds":0,`+
		`"MessageAttributes":{"a.b":{"DataType":"Number.int","StringValue":"1"},"c":{"DataType":"String","StringValue":"2"}}`,
		`"SequenceNumber":"1`)
	const receive = `"ReceiveRequestAttemptId":"once","VisibilityTimeout":600,"MessageAttributeNames":["a.*"],` +
		`"AttributeNames":["All"]`
	message := []string{
		`"MessageId":"` + between(sent, `"MessageId":"`, `"`), "\"Body\":\"job \uFFFD\"", `"MessageGroupId":"g"`,
		`"SequenceNumber":"` + between(sent, `"SequenceNumber":"`, `"`), `"Number.int"`, `!"c":`,
	}
	l.sqs("ReceiveMessage", queue, receive, message...)
	received := l.sqs("ReceiveMessage", queue, receive, message...)
	l.sqs("DeleteMessage", queue, `"ReceiptHandle":"`+between(received, `"ReceiptHandle":"`, `"`)+`"`)
	l.sqsStaleAttempt(queue)
	l.sqs("DeleteQueue", queue, "")
}

// sqsStaleAttempt repeats a receive after one of its messages was deleted, which must not return.
func (l *lifecycle) sqsStaleAttempt(queue string) {
	l.sqs("SendMessageBatch", queue, `"Entries":[{"Id":"0","MessageBody":"first","MessageGroupId":"h"},`+
		`{"Id":"1","MessageBody":"second","MessageGroupId":"h"}]`)
	const receive = `"ReceiveRequestAttemptId":"again","VisibilityTimeout":600,"MaxNumberOfMessages":10`
	received := l.sqs("ReceiveMessage", queue, receive)
	l.sqs("DeleteMessage", queue, `"ReceiptHandle":"`+between(received, `"ReceiptHandle":"`, `"`)+`"`)
	if l.stopped {
		return
	}
	response, reply := l.sendSQS("ReceiveMessage", queue, receive)
	l.require("a repeated ReceiveMessage", reply, response, "!"+between(received, `"MessageId":"`, `"`))
}

// sqsMistakes sends what SQS refuses. No reader of the shared topic may get any of it.
func (l *lifecycle) sqsMistakes() {
	const invalid, unsupported = "InvalidParameterValue", "UnsupportedOperation"
	const create, send, entry = `"QueueName":"$","Attributes":`, `"MessageBody":"x",`, `{"Id":"a","MessageBody":"x"}`
	const withAttribute = send + `"MessageAttributes":`
	for _, row := range some(l, []struct{ code, action, fields string }{
		{"InvalidAction", "Shuffle", ""},
		{unsupported, "AddPermission", ""},
		{"SerializationException", "SendMessage", `"DelaySeconds":"soon"`},
		{"SerializationException", "SendMessage", `"MessageBody"`},
		{"MissingParameter", "SendMessage", ""},
		{"InvalidMessageContents", "SendMessage", `"MessageBody":"\u0000"`},
		{"InvalidMessageContents", "SendMessage", `"MessageBody":"\ud800"`},
		{invalid, "SendMessage", send + `"DelaySeconds":901`},
		{invalid, "SendMessage", send + `"MessageGroupId":"a b"`},
		{invalid, "SendMessage", send + `"MessageDeduplicationId":"a"`},
		{invalid, "SendMessage", send + `"MessageSystemAttributes":{"a":{"DataType":"String","StringValue":"b"}}`},
		{invalid, "SendMessage", withAttribute + `{"AWS.a":{"DataType":"String","StringValue":"b"}}`},
		{invalid, "SendMessage", withAttribute + `{"weir.a":{"DataType":"String","StringValue":"b"}}`},
		{invalid, "SendMessage", withAttribute + `{"a":{"DataType":"Number","StringValue":"b"}}`},
		{invalid, "SendMessage", withAttribute + `{"a":{"DataType":"Binary"}}`},
		{unsupported, "SendMessage", withAttribute + `{"a":{"DataType":"String","StringListValues":["b"]}}`},
		{"EmptyBatchRequest", "SendMessageBatch", ""},
		{"BatchEntryIdsNotDistinct", "SendMessageBatch", `"Entries":[` + entry + "," + entry + "]"},
		{"TooManyEntriesInBatchRequest", "SendMessageBatch", `"Entries":[` + strings.Repeat(entry+",", 10) + entry + "]"},
		{"InvalidBatchEntryId", "DeleteMessageBatch", `"Entries":[{"Id":"?"}]`},
		{invalid, "ReceiveMessage", `"MaxNumberOfMessages":11`},
		{invalid, "ReceiveMessage", `"ReceiveRequestAttemptId":"a b"`},
		{"ReceiptHandleIsInvalid", "DeleteMessage", `"ReceiptHandle":"a"`},
		{"MissingParameter", "DeleteMessage", ""},
		{"MissingParameter", "ChangeMessageVisibility", `"ReceiptHandle":"a"`},
		{"MissingParameter", "CreateQueue", ""},
		{invalid, "CreateQueue", `"QueueName":"$.fifo"`},
		{invalid, "CreateQueue", `"QueueName":"$","tags":{"":"a"}`},
		{"InvalidAttributeName", "CreateQueue", create + `{"Colour":"red"}`},
		{"InvalidAttributeName", "CreateQueue", create + `{"ContentBasedDeduplication":"false"}`},
		{"InvalidAttributeValue", "CreateQueue", create + `{"DeduplicationScope":"world"}`},
		{"InvalidAttributeValue", "CreateQueue", create + `{"FifoQueue":"maybe"}`},
		{"InvalidAttributeValue", "CreateQueue", create + `{"VisibilityTimeout":"-1"}`},
		{unsupported, "CreateQueue", create + `{"Policy":"{}"}`},
		{unsupported, "CreateQueue", create + `{"SqsManagedSseEnabled":"true"}`},
		{invalid, "CreateQueue", create + `{"RedrivePolicy":"no"}`},
		{invalid, "CreateQueue", create + `{"RedrivePolicy":"{\"deadLetterTargetArn\":\"` + arnPrefix + `$-none\"}"}`},
		{invalid, "CreateQueue", create + `{"RedriveAllowPolicy":"{}"}`},
		{"InvalidAttributeName", "GetQueueAttributes", `"AttributeNames":["Colour"]`},
		{"MissingParameter", "SetQueueAttributes", ""},
		{"MissingParameter", "TagQueue", ""},
		{invalid, "UntagQueue", ""},
		{invalid, "ListQueues", `"MaxResults":0`},
		{invalid, "ListQueues", `"NextToken":"?"`},
	}) {
		l.sqsRefuses(row.code, row.action, l.as.topic, row.fields)
	}
	if l.as.login != nil && !l.stopped {
		forged := *l.as.login
		forged.Secret, l.as.sqs.Login = "wrong", &forged
		l.sqsRefuses("SignatureDoesNotMatch", "SendMessage", l.as.topic, send)
		forged.KeyID = "WEIRUNKNOWN"
		l.sqsRefuses("InvalidClientTokenId", "SendMessage", l.as.topic, send)
	}
}
