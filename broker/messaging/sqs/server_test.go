package sqs_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/internal/host"
)

func TestSQSThroughAnyBroker(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root", "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		one, two := c.HTTP(testrig.SQSPort), c.To(r.Broker(2)).HTTP(testrig.SQSPort)
		const url = "http://b1:9324/000000000000/jobs"
		assert.Equal(t, `{"QueueUrl":"`+url+`"}`, one.OK("CreateQueue", testrig.CreateJobs))
		two.OK("CreateQueue", `{"QueueName":"dead"}`)
		two.OK("SetQueueAttributes", `{"QueueUrl":"`+url+`","Attributes":{"RedrivePolicy":`+
			`"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:1:dead\",\"maxReceiveCount\":\"2\"}"}}`)
		two.OK("SendMessage", `{"QueueUrl":"`+url+`","MessageBody":"late","DelaySeconds":10}`)
		var got []testrig.SQSMessage
		assert.InDelta(t, 10, c.SecondsOf(func() { got = one.Receive(url, `,"WaitTimeSeconds":20`) }), 1.5)
		assert.Empty(t, two.Receive(url, ""))
		two.OK("ChangeMessageVisibility",
			`{"QueueUrl":"jobs","VisibilityTimeout":0,"ReceiptHandle":"`+got[0].ReceiptHandle+`"}`)
		assert.Len(t, one.Receive(url, `,"VisibilityTimeout":1`), 1)
		assert.Empty(t, one.Receive(url, `,"WaitTimeSeconds":2`))
		got = two.Receive("dead", `,"WaitTimeSeconds":20,"AttributeNames":["DeadLetterQueueSourceArn"]`)
		assert.Equal(t, map[string]string{"DeadLetterQueueSourceArn": "arn:aws:sqs:us-east-1:000000000000:jobs"},
			got[0].Attributes)
		assert.Contains(t, one.SQS("DeleteMessage", `{"QueueUrl":"jobs","ReceiptHandle":"`+got[0].ReceiptHandle+`"}`),
			"ReceiptHandleIsInvalid")
	})
}

func TestARepeatedReceiveAttemptGetsItsMessagesAgain(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", `{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","ContentBasedDeduplication":"true"}}`)
		w.OK("SendMessage", `{"QueueUrl":"q.fifo","MessageBody":"a","MessageGroupId":"g"}`)
		attempt := func(id string) []testrig.SQSMessage {
			return w.Receive("q.fifo", `,"ReceiveRequestAttemptId":"`+id+`"`)
		}
		first := attempt("a")
		assert.Len(t, first, 1)
		for range 2 { // beyond the first visibility timeout
			c.Must(c.Host.Sleep(c.Scope, 20*time.Second))
			assert.Empty(t, attempt("b"))
			assert.Equal(t, first, attempt("a"))
		}
		w.OK("DeleteMessage", `{"QueueUrl":"q.fifo","ReceiptHandle":"`+first[0].ReceiptHandle+`"}`)
		assert.Empty(t, attempt("a"))
	})
}

func TestAKafkaTopicIsAQueueOnlyOnPurpose(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.CreateTopic(testrig.Topic, 2)
		w := c.HTTP(testrig.SQSPort)
		assert.Contains(t, w.SQS("CreateQueue", `{"QueueName":"orders"}`), "is a Kafka topic")
		assert.Regexp(t, "^400 ", w.SQS("DeleteQueue", `{"QueueUrl":"orders"}`))
		w.OK("SendMessage", `{"QueueUrl":"orders","MessageBody":"work"}`)
		assert.Len(t, w.Receive("orders", `,"WaitTimeSeconds":1`), 1)
	})
}

func TestFailingRequestsCountTowardsTheRequestQuota(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		everyone := []testrig.QuotaEntity{{Type: "user"}}
		assert.Zero(t, c.AlterQuota(everyone, testrig.QuotaOp{Key: "request_percentage", Value: 0.01}).ErrorCode)
		w := c.HTTP(testrig.SQSPort)
		assert.Greater(t, c.SecondsOf(func() {
			for range 60 { // at two a second
				assert.Contains(t, w.SQS("SendMessage", testrig.SendJob), "QueueDoesNotExist")
			}
		}), 15.0)
	})
}

func TestALongPollEndsWithItsClientOrTheBroker(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	var waiting *testrig.HTTPClient
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w, gone := c.HTTP(testrig.SQSPort), c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", testrig.CreateJobs)
		gone.StartSQS("ReceiveMessage", testrig.PollJobs)
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		gone.Close()
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		w.OK("SendMessage", testrig.SendJob)
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		assert.Len(t, w.Receive("jobs", `,"WaitTimeSeconds":1`), 1, "the abandoned poll took no lease")
		waiting = w
		w.StartSQS("ReceiveMessage", testrig.PollJobs)
		c.Must(c.Host.Sleep(c.Scope, time.Second))
	})
	m := r.Broker(1)
	require.NoError(t, r.World.Do(m.Machine, func(_ host.Host, sc *host.Scope) error { return m.Broker.Stop(sc) }))
	r.Do(m, func(*testrig.Client) { assert.Equal(t, "200 {}", waiting.Response()) })
}

func TestBadHTTPRequestsGetTheProtocolsError(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", testrig.CreateJobs)
		post := w.Head("POST /", testrig.SQSTarget("SendMessage"), 100)
		chunked := strings.Replace(post, "Content-Length: 100", "Transfer-Encoding: chunked", 1)
		chunk := func(text string) string { return fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(text), text) }
		large := strings.Repeat(" ", 7<<20+1)
		for _, test := range []struct{ port, request, want string }{
			{testrig.SQSPort, "\x16\x03\x01", "400 .*needs TLS"},
			{testrig.SQSPort, "POST / HTTP/1.1\r\n", "408 .*RequestTimeout"},
			{testrig.SQSPort, post + "{", "408 .*RequestTimeout"},
			{testrig.SQSPort, strings.Replace(post, w.Addr, "a/b", 1) + large[:100], "400 .*Host header"},
			{testrig.SQSPort, w.Head("POST /", "", len(large)) + large, "413 .*RequestEntityTooLarge"},
			{testrig.SQSPort, w.Head("POST /", "Expect: 100-continue\r\n", len(large)), "413 "},
			{testrig.SQSPort, w.Head("POST /", "Expect: 100-continue\r\n", 1), "100 "},
			{testrig.SQSPort, chunked + chunk(large), "413 "},
			{testrig.SQSPort, chunked + chunk(testrig.SendJob+large[:100_000]), "200 .*MessageId"},
			{testrig.SQSPort, chunked + "z\r\n", "400 .*MalformedHttpRequest"},
			{testrig.SQSPort, post + "[" + large[:99], "400 .*SerializationException"},
			{
				testrig.SQSPort, w.Head("POST /", "Content-Type: application/x-www-form-urlencoded\r\n", 0),
				"404 .*<UnknownOperation",
			},
			{testrig.SQSPort, w.Head("GET /0/jobs?Action=ListQueueTags", "", 0), "200 .*<ListQueueTagsResult/>"},
			{testrig.SQSPort, w.Head("GET /0/jobs?Action=PurgeQueue", "Sec-Fetch-Site: cross-site\r\n", 0), "403 .*web page"},
			{testrig.MNSPort, "GET\r\n\r\n", "400 .*<Code>InvalidRequestURL"},
			{testrig.MNSPort, w.Head("POST /queues/jobs/messages", "", 3) + "<a>", "400 .*MalformedXML"},
			{testrig.MNSPort, w.Head("POST /queues/jobs/messages", "Content-MD5: AA==\r\n", 1) + "a", "400 .*InvalidDegist"},
			{testrig.MNSPort, w.Head("GET /queues/jobs/messages?wait=1", "", 0), "400 .*InvalidQueryString"},
			{testrig.SignedMNSPort, w.Head("GET /queues", "", 100_000) + large[:100_000], "400 .*MissingAuthorizationHeader"},
		} {
			bad := c.HTTP(test.port)
			bad.Write(test.request)
			assert.Regexp(t, "(?s)^"+test.want, bad.Response(), "%.80q", test.request)
			bad.Close()
		}
		assert.Len(t, w.Receive("jobs", `,"MaxNumberOfMessages":10`), 1)
	})
}

func TestSlowRequestsDelayNoOrdinaryOne(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		w := c.HTTP(testrig.SQSPort)
		w.OK("CreateQueue", testrig.CreateJobs)
		w.OK("SendMessage", testrig.SendJob)
		var slow []*testrig.HTTPClient
		for range 20 { // they promise many times the request memory
			s := c.HTTP(testrig.SQSPort)
			s.Write(s.Head("POST /", testrig.SQSTarget("SendMessage"), 1<<20) + strings.Repeat(" ", 40<<10))
			slow = append(slow, s)
		}
		c.Must(c.Host.Sleep(c.Scope, time.Second))
		send := func(bytes int) {
			w.OK("SendMessage", `{"QueueUrl":"jobs","MessageBody":"`+strings.Repeat("x", bytes)+`"}`)
		}
		assert.Less(t, c.SecondsOf(func() { send(20 << 10) }), 0.5)
		assert.Less(t, c.SecondsOf(func() { c.CreateTopic(testrig.Topic, 1) }), 0.5)
		for _, s := range slow {
			assert.Regexp(t, "^(408|503) ", s.Response())
		}
		for range 10 { // more than the memory, if any of it leaked
			send(300 << 10)
		}
	})
}

func TestAccessKeys(t *testing.T) {
	r := testrig.NewHTTPCluster(t, "root", "root", "another root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		key, refusal := c.CreateKey("alice")
		assert.Empty(t, refusal)
		signed := func(id int32, key testrig.AccessKey, line string) string {
			return c.To(r.Broker(id)).HTTP(testrig.SignedMNSPort).Signed(key, line)
		}
		assert.Contains(t, signed(2, key, "PUT /queues/q"), "User:alice lacks")
		c.Allow("alice create topic q")
		assert.Equal(t, "201 ", signed(1, key, "PUT /queues/q"))
		assert.Contains(t, signed(3, key, "PUT /queues/q"), "another --access-key-file")
		assert.Contains(t, signed(1, testrig.AccessKey{ID: "WEIR", Secret: key.Secret}, "GET /queues"), "InvalidAccessKeyId")

		open := c.HTTP(testrig.SignedMNSPort)
		assert.Regexp(t, "^200 ", open.Signed(key, "GET /queues"))
		assert.Contains(t, open.Signed(testrig.AccessKey{ID: key.ID, Secret: "wrong"}, "GET /queues"),
			"SignatureDoesNotMatch")
		assert.Contains(t, open.MNS("GET /queues", ""), "MissingAuthorizationHeader", "a login covers one request")
		open.Write(open.Head("GET /queues", "Date: Sun, 09 Sep 1990 01:46:40 GMT\r\nAuthorization: MNS a:b\r\n", 0))
		assert.Contains(t, open.Response(), "TimeExpired")

		testrig.Ask[kmsg.Response](c, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}},
		})
		for range 10 {
			_, refusal = c.CreateKey("alice")
			assert.Empty(t, refusal)
		}
		_, err := open.In.ReadByte()
		assert.ErrorIs(t, err, io.EOF, "the connection ended with its user")
		assert.Contains(t, signed(1, key, "GET /queues"), "InvalidAccessKeyId", "the key ended with its user")
		_, refusal = c.CreateKey("alice")
		assert.Contains(t, refusal, "10 access keys")
	})
}
