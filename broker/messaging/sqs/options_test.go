package sqs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

// sqsOptions has the optional parameters and the attributes in SQS's API model.
var sqsOptions = []optiontable.Row{
	optiontable.Honours("", []optiontable.Trial{
		{`Queue.VisibilityTimeout="0"`, "^Again.*first"}, {`Queue.DelaySeconds="60"`, "^Receive 200 {}"},
		{`Queue.ReceiveMessageWaitTimeSeconds="2"`, "^Empty.* 2s$"}, {`Queue.MaximumMessageSize="1024"`, "^Large 400"},
		{`Queue.MessageRetentionPeriod="61"`, `Period":"61"`}, {`Queue.FifoQueue="true"`, "^CreateQueue 400.*fifo"},
		{`Queue.RedrivePolicy="{\"deadLetterTargetArn\":\"arn:aws:sqs:r:0:NAME-dead\",\"maxReceiveCount\":3}"`, `Count..:3`},
		{`Queue.RedriveAllowPolicy="{\"redrivePermission\":\"denyAll\"}"`, "denyAll"},
		{`FifoQueue.ContentBasedDeduplication="true"`, "^Bare 200"},
		{`FifoQueue.DeduplicationScope="messageGroup"`, "^FifoReceive.*twin"}, {`CreateQueue.tags={"a":"b"}`, `"a":"b"`},
	}),
	optiontable.Disregards("Stored and reported. weir limits no FIFO queue's throughput, and has no data keys",
		`FifoQueue.FifoThroughputLimit="perMessageGroupId" FifoQueue.KmsDataKeyReusePeriodSeconds="60"`),
	optiontable.Refuses(
		"Use ACLs, and [encrypted storage](../use/sqs.md#encryption), with which `SqsManagedSseEnabled` is accepted",
		[]optiontable.Trial{
			{`Queue.Policy="{}"`, sqsUnsupported}, {`Queue.KmsMasterKeyId="k"`, sqsUnsupported},
			{`Queue.SqsManagedSseEnabled="true"`, sqsUnsupported},
		}),
	optiontable.Honours("Also in batches", []optiontable.Trial{
		{"Send.DelaySeconds=60", "^Receive.*second"},
		{`Send.MessageAttributes={"b":{"DataType":"Binary","BinaryValue":"AA=="}}`, `^All.*BinaryValue":"AA=="`},
		{`Send.MessageSystemAttributes={"AWSTraceHeader":{"DataType":"String","StringValue":"t"}}`, `TraceHeader":"t"`},
		{`FifoSend.MessageDeduplicationId="2"`, "^FifoReceive.*twin"},
	}),
	optiontable.Honours("It orders a FIFO queue. A standard queue keeps and returns it, but does not serve groups fairly",
		[]optiontable.Trial{{`Send.MessageGroupId="g"`, `^All.*MessageGroupId":"g"`}}),
	optiontable.Refuses("As in SQS", []optiontable.Trial{
		{`Attribute.StringListValues=["a"]`, sqsUnsupported}, {`Attribute.BinaryListValues=["AA=="]`, sqsUnsupported},
	}),
	optiontable.Honours("An attempt's id counts at the broker that served it", []optiontable.Trial{
		{`Receive.AttributeNames=["SenderId"]`, "^Receive.*SenderId"}, {`Receive.MessageAttributeNames=["a"]`, `^Rec.*"a":`},
		{`Receive.MessageSystemAttributeNames=["SentTimestamp"]`, "^Receive.*SentTimestamp"},
		{"Receive.MaxNumberOfMessages=2", "^Receive.*first.*second"}, {"Receive.VisibilityTimeout=0", "^Again.*first"},
		{"Receive.WaitTimeSeconds=2", "^Empty.* 2s$"}, {`FifoReceive.ReceiveRequestAttemptId="a"`, "^FifoAgain.*one"},
	}),
	optiontable.Honours("An entry without it fails",
		[]optiontable.Trial{{"ChangeVisibilityBatch.VisibilityTimeout=0", "^Again.*first"}}),
	optiontable.Honours("`List` is ListQueues and ListDeadLetterSourceQueues", []optiontable.Trial{
		{`GetQueueAttributes.AttributeNames=["QueueArn"]`, `{"QueueArn":"[^"]*"}`},
		{`List.QueueNamePrefix="none"`, "^Queues 200 {}"}, {"List.MaxResults=1", "NextToken"},
		{`List.NextToken="eg=="`, "^Queues 200 {}"}, {"ListMessageMoveTasks.MaxResults=11", "^Tasks 400"},
		{`StartMessageMoveTask.DestinationArn="arn:aws:sqs:r:0:NAME"`, "^Tasks.*DestinationArn"},
		{"StartMessageMoveTask.MaxNumberOfMessagesPerSecond=7", `PerSecond":7`},
	}),
	optiontable.Disregards("There is one account. The access key chooses the tenant",
		`GetQueueUrl.QueueOwnerAWSAccountId="123"`),
}

const sqsUnsupported = " 400 .*UnsupportedOperation"

// httpStep is a request of a scenario: an action of SQS, or a request line of MNS. HANDLE is the latest receipt handle.
type httpStep struct{ label, request, body string }

const inQueue, inFIFOQueue = `{"QueueUrl":"NAME"`, `{"QueueUrl":"NAME.fifo"`

var sqsSteps = []httpStep{
	{"Dead", "CreateQueue", `{"QueueName":"NAME-dead"}`},
	{"CreateQueue", "CreateQueue", `{"QueueName":"NAME","Attributes":{"RedrivePolicy":` +
		`"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:0:NAME-dead\"}"@Queue@}@CreateQueue@}`},
	{"URL", "GetQueueUrl", `{"QueueName":"NAME"@GetQueueUrl@}`},
	{"Attributes", "GetQueueAttributes", inQueue + `,"AttributeNames":["All"]@GetQueueAttributes@}`},
	{"Tags", "ListQueueTags", inQueue + "}"},
	{"Empty", "ReceiveMessage", inQueue + "@Receive@}"},
	{"Send", "SendMessage", inQueue + `,"MessageBody":"first",` +
		`"MessageAttributes":{"a":{"DataType":"String","StringValue":"v"@Attribute@}}@Send@}`},
	{"Second", "SendMessage", inQueue + `,"MessageBody":"second"}`},
	{"Receive", "ReceiveMessage", inQueue + "@Receive@}"},
	{"Change", "ChangeMessageVisibilityBatch", inQueue +
		`,"Entries":[{"Id":"a","ReceiptHandle":"HANDLE"@ChangeVisibilityBatch@}]}`},
	{"Again", "ReceiveMessage", inQueue + `,"MaxNumberOfMessages":9}`},
	{"Batch", "SendMessageBatch", inQueue + `,"Entries":[{"Id":"a","MessageBody":"third"@Send@}]}`},
	{"All", "ReceiveMessage", inQueue + `,"AttributeNames":["All"],"MessageAttributeNames":["All"]}`},
	{"Large", "SendMessage", inQueue + `,"MessageBody":"` + strings.Repeat("x", 2000) + `"}`},
	{"Move", "StartMessageMoveTask", `{"SourceArn":"arn:aws:sqs:r:0:NAME-dead"@StartMessageMoveTask@}`},
	{"Tasks", "ListMessageMoveTasks", `{"SourceArn":"arn:aws:sqs:r:0:NAME-dead"@ListMessageMoveTasks@}`},
	{"Fifo", "CreateQueue", `{"QueueName":"NAME.fifo","Attributes":{"FifoQueue":"true"@FifoQueue@}}`},
	{"One", "SendMessage", inFIFOQueue + `,"MessageBody":"one","MessageGroupId":"a","MessageDeduplicationId":"1"}`},
	{"Twin", "SendMessage", inFIFOQueue +
		`,"MessageBody":"twin","MessageGroupId":"b","MessageDeduplicationId":"1"@FifoSend@}`},
	{"FifoReceive", "ReceiveMessage", inFIFOQueue + `,"MaxNumberOfMessages":9@FifoReceive@}`},
	{"FifoAgain", "ReceiveMessage", inFIFOQueue + `,"MaxNumberOfMessages":9@FifoReceive@}`},
	{"Bare", "SendMessage", inFIFOQueue + `,"MessageBody":"bare","MessageGroupId":"a"}`},
	{"Queues", "ListQueues", `{"QueueNamePrefix":"NAME"@List@}`},
	{"Sources", "ListDeadLetterSourceQueues", `{"QueueUrl":"NAME-dead"@List@}`},
}

// mnsOptions has the optional elements, query parameters and headers of MNS's Python and Go SDKs.
var mnsOptions = []optiontable.Row{
	optiontable.Honours("", []optiontable.Trial{
		{"Queue.VisibilityTimeout=7", "Timeout>7<"}, {"Queue.DelaySeconds=60", "^Receive 404"},
		{"Queue.PollingWaitSeconds=2", "^Empty.* 2s$"}, {"Queue.MaximumMessageSize=1024", "^Large 400"},
		{"Queue.MessageRetentionPeriod=61", "Period>61<"}, {"Topic.MaximumMessageSize=1024", "^LargeNews 400"},
		{"Message.DelaySeconds=60", "^Receive 404"}, {"Message.Priority=1", "Priority>1<"},
		{"Message.MessageGroupId=g", "GroupId>g<"}, {"Message.UserProperties=" + mnsProperty(""), "^Receive.*baggage"},
		{"Message.SystemProperties=" + mnsProperty("System"), "^Receive.*baggage"},
		{"Publication.MessageTag=rare", "^News.*rare"}, {"Publication.MessageGroupId=g", "^News.*GroupId>g<"},
		{"Publication.UserProperties=" + mnsProperty(""), "^News.*baggage"},
		{"Publication.SystemProperties=" + mnsProperty("System"), "^News.*baggage"},
		{"Subscription.FilterTag=rare", "^News 404"}, {"Subscription.NotifyContentFormat=SIMPLIFIED", "Body>news<"},
	}),
	optiontable.Honours("Query parameters and headers", []optiontable.Trial{
		{"Receive.waitseconds=2", "^Empty.* 2s$"}, {"Receive.numOfMessages=2", "^Receive.*<Messages"},
		{"Receive.peekonly=true", "DequeueCount>0<"}, {"Put.metaoverride=true", "^Create 404"},
		{"Header.x-mns-prefix=none", "^List 200.*<Queues[^<]*(</Queues>)? 0s"}, {"Header.x-mns-ret-number=1", "NextMarker"},
		{"Header.x-mns-marker=eg==", "^List 200.*<Queues[^<]*(</Queues>)? 0s"},
		{"Header.x-mns-with-meta=true", "^List.*ActiveMessages"}, {"Header.Content-MD5=AA==", "^Create 400"},
	}),
	optiontable.Refuses("Logs of operations, the format `STREAM`, mail and SMS", []optiontable.Trial{
		{"Queue.LoggingEnabled=True", "^Create 400"}, {"Topic.LoggingEnabled=True", "^Topic 400"},
		{"Subscription.NotifyContentFormat=STREAM", "^Subscribe 400"},
		{"Publication.MessageAttributes=<DirectSMS>{}</DirectSMS>", "^Publish 400"},
	}),
	optiontable.Refuses("Any other element or query parameter", []optiontable.Trial{
		{"Queue.OTHER=1", "^Create 400"}, {"Message.OTHER=1", "^Send 400"}, {"Receive.OTHER=1", "^Receive 400"},
	}),
	optiontable.Disregards(
		"Stored and reported. A publication returns once every copy is durable, so nothing is retried later",
		"Subscription.NotifyStrategy=EXPONENTIAL_DECAY_RETRY"),
	optiontable.Disregards(
		"The API has one version, the id is the client's own, and the access key alone identifies a user",
		"Header.x-mns-version=2015-06-06 Header.x-mns-user-request-id=a Header.security-token=t"),
}

func mnsProperty(kind string) string {
	return "<" + kind + "PropertyValue><Name>baggage</Name><Value>v</Value><Type>STRING</Type></" + kind + "PropertyValue>"
}

var largeMNSMessage = "<Message><MessageBody>" + strings.Repeat("x", 2000) + "</MessageBody></Message>"

var mnsSteps = []httpStep{
	{"Create", "PUT /queues/NAME@Put@", "<Queue>@Queue@</Queue>"},
	{"Other", "PUT /queues/NAME-other", ""},
	{"Get", "GET /queues/NAME", ""},
	{"List", "GET /queues", ""},
	{"Empty", "GET /queues/NAME/messages@Receive@", ""},
	{"Send", "POST /queues/NAME/messages", "<Message><MessageBody>first</MessageBody>@Message@</Message>"},
	{"Receive", "GET /queues/NAME/messages@Receive@", ""},
	{"Topic", "PUT /topics/NAME", "<Topic>@Topic@</Topic>"},
	{"Subscribe", "PUT /topics/NAME/subscriptions/s",
		"<Subscription><Endpoint>acs:mns:r:0:queues/NAME</Endpoint>@Subscription@</Subscription>"},
	{"Publish", "POST /topics/NAME/messages", "<Message><MessageBody>news</MessageBody>@Publication@</Message>"},
	{"News", "GET /queues/NAME/messages", ""},
	{"Large", "POST /queues/NAME/messages", largeMNSMessage},
	{"LargeNews", "POST /topics/NAME/messages", largeMNSMessage},
}

var (
	sqsReceipt = regexp.MustCompile(`"ReceiptHandle":"([^"]*)`)
	// volatileText is times, ids, handles and the progress of a task, which differ between runs.
	volatileText = regexp.MustCompile(`"TaskHandle":"[^"]*",?|RUNNING|COMPLETED|Handle(":"|>)[^"<]+|[\dA-Fa-f-]{9,}`)
)

func tryHTTPOptions(t *testing.T, port string, rows []optiontable.Row, steps []httpStep) (plain string) {
	r := testrig.NewHTTPCluster(t, "root")
	return optiontable.Try(t, rows, func(name string, o optiontable.Given) *optiontable.Transcript {
		s := &optiontable.Transcript{Sent: o.Place == "Header" || slices.ContainsFunc(steps, func(step httpStep) bool {
			return strings.Contains(step.request+step.body, "@"+o.Place+"@")
		})}
		r.Do(r.Broker(1), func(c *testrig.Client) {
			w, handle := c.HTTP(port), ""
			defer w.Close()
			for _, step := range steps {
				line, headers, body := step.with(port, o)
				names, began := strings.NewReplacer("NAME", name, "HANDLE", handle), c.Host.Now()
				body = names.Replace(body)
				w.Write(names.Replace(w.Head(line, headers, len(body))) + body)
				response := w.Response()
				if found := sqsReceipt.FindStringSubmatch(response); found != nil {
					handle = found[1]
				}
				response = volatileText.ReplaceAllString(strings.ReplaceAll(response, name, "NAME"), "")
				s.Note(step.label, response, c.Host.Now().Sub(began).Round(2*time.Second))
			}
		})
		return s
	})
}

func (s httpStep) with(port string, o optiontable.Given) (line, headers, body string) {
	if port == testrig.SQSPort {
		return "POST /", testrig.SQSTarget(s.request), o.Fill(s.body, fmt.Sprintf(",%q:%s", o.Name, o.Value))
	}
	if o.Place == "Header" {
		headers = o.Name + ": " + o.Value + "\r\n"
	}
	element := "<" + o.Name + ">" + o.Value + "</" + o.Name + ">"
	return o.Fill(s.request, "?"+o.Name+"="+o.Value), headers + "x-mns-prefix: NAME\r\n", o.Fill(s.body, element)
}

func TestOptionTableOfSQS(t *testing.T) {
	optiontable.AssertDocumented(t, "sqs-options.md", "sqs", sqsOptions)
	for line := range strings.Lines(tryHTTPOptions(t, testrig.SQSPort, sqsOptions, sqsSteps)) {
		assert.Regexp(t, `^(\w+ 200|Bare 400)`, line)
	}
}

func TestOptionTableOfMNS(t *testing.T) {
	optiontable.AssertDocumented(t, "sqs-options.md", "mns", mnsOptions)
	for line := range strings.Lines(tryHTTPOptions(t, testrig.MNSPort, mnsOptions, mnsSteps)) {
		assert.Regexp(t, `^(\w+ 20|Empty 404)`, line)
	}
}
