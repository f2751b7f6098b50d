package broker_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

const (
	createJobs = `{"QueueName":"jobs"}`
	sendJob    = `{"QueueUrl":"jobs","MessageBody":"work"}`
	pollJobs   = `{"QueueUrl":"jobs","WaitTimeSeconds":20}`
)

func TestSQSThroughAnyBroker(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root", "root")
	r.do(r.broker(1), func(c *wire) {
		one, two := c.web(sqsPort), c.to(r.broker(2)).web(sqsPort)
		const url = "http://b1:9324/000000000000/jobs"
		assert.Equal(t, `{"QueueUrl":"`+url+`"}`, one.ok("CreateQueue", createJobs))
		two.ok("CreateQueue", `{"QueueName":"dead"}`)
		two.ok("SetQueueAttributes", `{"QueueUrl":"`+url+`","Attributes":{"RedrivePolicy":`+
			`"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:1:dead\",\"maxReceiveCount\":\"2\"}"}}`)
		two.ok("SendMessage", `{"QueueUrl":"`+url+`","MessageBody":"late","DelaySeconds":10}`)
		var got []sqsMessage
		assert.InDelta(t, 10, c.secondsOf(func() { got = one.receive(url, `,"WaitTimeSeconds":20`) }), 1.5)
		assert.Empty(t, two.receive(url, ""))
		two.ok("ChangeMessageVisibility",
			`{"QueueUrl":"jobs","VisibilityTimeout":0,"ReceiptHandle":"`+got[0].ReceiptHandle+`"}`)
		assert.Len(t, one.receive(url, `,"VisibilityTimeout":1`), 1)
		assert.Empty(t, one.receive(url, `,"WaitTimeSeconds":2`))
		got = two.receive("dead", `,"WaitTimeSeconds":20,"AttributeNames":["DeadLetterQueueSourceArn"]`)
		assert.Equal(t, map[string]string{"DeadLetterQueueSourceArn": "arn:aws:sqs:us-east-1:000000000000:jobs"},
			got[0].Attributes)
		assert.Contains(t, one.sqs("DeleteMessage", `{"QueueUrl":"jobs","ReceiptHandle":"`+got[0].ReceiptHandle+`"}`),
			"ReceiptHandleIsInvalid")
	})
}

func TestARepeatedReceiveAttemptGetsItsMessagesAgain(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", `{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","ContentBasedDeduplication":"true"}}`)
		w.ok("SendMessage", `{"QueueUrl":"q.fifo","MessageBody":"a","MessageGroupId":"g"}`)
		attempt := func(id string) []sqsMessage { return w.receive("q.fifo", `,"ReceiveRequestAttemptId":"`+id+`"`) }
		first := attempt("a")
		assert.Len(t, first, 1)
		for range 2 { // beyond the first visibility timeout
			c.must(c.h.Sleep(c.sc, 20*time.Second))
			assert.Empty(t, attempt("b"))
			assert.Equal(t, first, attempt("a"))
		}
		w.ok("DeleteMessage", `{"QueueUrl":"q.fifo","ReceiptHandle":"`+first[0].ReceiptHandle+`"}`)
		assert.Empty(t, attempt("a"))
	})
}

func TestAKafkaTopicIsAQueueOnlyOnPurpose(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		c.topic(wireTopic, 2)
		w := c.web(sqsPort)
		assert.Contains(t, w.sqs("CreateQueue", `{"QueueName":"orders"}`), "is a Kafka topic")
		assert.Regexp(t, "^400 ", w.sqs("DeleteQueue", `{"QueueUrl":"orders"}`))
		w.ok("SendMessage", `{"QueueUrl":"orders","MessageBody":"work"}`)
		assert.Len(t, w.receive("orders", `,"WaitTimeSeconds":1`), 1)
	})
}

func TestFailingRequestsCountTowardsTheRequestQuota(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		everyone := []quotaEntity{{Type: "user"}}
		assert.Zero(t, c.alterQuota(everyone, quotaOp{Key: "request_percentage", Value: 0.01}).ErrorCode)
		w := c.web(sqsPort)
		assert.Greater(t, c.secondsOf(func() {
			for range 60 { // at two a second
				assert.Contains(t, w.sqs("SendMessage", sendJob), "QueueDoesNotExist")
			}
		}), 15.0)
	})
}

func TestALongPollEndsWithItsClientOrTheBroker(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	var waiting *web
	r.do(r.broker(1), func(c *wire) {
		w, gone := c.web(sqsPort), c.web(sqsPort)
		w.ok("CreateQueue", createJobs)
		gone.startSQS("ReceiveMessage", pollJobs)
		c.must(c.h.Sleep(c.sc, time.Second))
		gone.close()
		c.must(c.h.Sleep(c.sc, time.Second))
		w.ok("SendMessage", sendJob)
		c.must(c.h.Sleep(c.sc, time.Second))
		assert.Len(t, w.receive("jobs", `,"WaitTimeSeconds":1`), 1, "the abandoned poll took no lease")
		waiting = w
		w.startSQS("ReceiveMessage", pollJobs)
		c.must(c.h.Sleep(c.sc, time.Second))
	})
	m := r.broker(1)
	require.NoError(t, r.w.Do(m.m, func(_ host.Host, sc *host.Scope) error { return m.b.Stop(sc) }))
	r.do(m, func(*wire) { assert.Equal(t, "200 {}", waiting.response()) })
}

func TestBadHTTPRequestsGetTheProtocolsError(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", createJobs)
		post := w.head("POST /", sqsTarget("SendMessage"), 100)
		chunked := strings.Replace(post, "Content-Length: 100", "Transfer-Encoding: chunked", 1)
		chunk := func(text string) string { return fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(text), text) }
		large := strings.Repeat(" ", 7<<20+1)
		for _, test := range []struct{ port, request, want string }{
			{sqsPort, "\x16\x03\x01", "400 .*needs TLS"},
			{sqsPort, "POST / HTTP/1.1\r\n", "408 .*RequestTimeout"},
			{sqsPort, post + "{", "408 .*RequestTimeout"},
			{sqsPort, strings.Replace(post, w.addr, "a/b", 1) + large[:100], "400 .*Host header"},
			{sqsPort, w.head("POST /", "", len(large)) + large, "413 .*RequestEntityTooLarge"},
			{sqsPort, w.head("POST /", "Expect: 100-continue\r\n", len(large)), "413 "},
			{sqsPort, w.head("POST /", "Expect: 100-continue\r\n", 1), "100 "},
			{sqsPort, chunked + chunk(large), "413 "},
			{sqsPort, chunked + chunk(sendJob+large[:100_000]), "200 .*MessageId"},
			{sqsPort, chunked + "z\r\n", "400 .*MalformedHttpRequest"},
			{sqsPort, post + "[" + large[:99], "400 .*SerializationException"},
			{sqsPort, w.head("POST /", "Content-Type: application/x-www-form-urlencoded\r\n", 0), "404 .*<UnknownOperation"},
			{sqsPort, w.head("GET /0/jobs?Action=ListQueueTags", "", 0), "200 .*<ListQueueTagsResult/>"},
			{sqsPort, w.head("GET /0/jobs?Action=PurgeQueue", "Sec-Fetch-Site: cross-site\r\n", 0), "403 .*web page"},
			{mnsPort, "GET\r\n\r\n", "400 .*<Code>InvalidRequestURL"},
			{mnsPort, w.head("POST /queues/jobs/messages", "", 3) + "<a>", "400 .*MalformedXML"},
			{mnsPort, w.head("POST /queues/jobs/messages", "Content-MD5: AA==\r\n", 1) + "a", "400 .*InvalidDegist"},
			{mnsPort, w.head("GET /queues/jobs/messages?wait=1", "", 0), "400 .*InvalidQueryString"},
			{signedPort, w.head("GET /queues", "", 100_000) + large[:100_000], "400 .*MissingAuthorizationHeader"},
		} {
			bad := c.web(test.port)
			bad.write(test.request)
			assert.Regexp(t, "(?s)^"+test.want, bad.response(), "%.80q", test.request)
			bad.close()
		}
		assert.Len(t, w.receive("jobs", `,"MaxNumberOfMessages":10`), 1)
	})
}

func TestSlowRequestsDelayNoOrdinaryOne(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root")
	r.do(r.broker(1), func(c *wire) {
		w := c.web(sqsPort)
		w.ok("CreateQueue", createJobs)
		w.ok("SendMessage", sendJob)
		var slow []*web
		for range 20 { // they promise many times the request memory
			s := c.web(sqsPort)
			s.write(s.head("POST /", sqsTarget("SendMessage"), 1<<20) + strings.Repeat(" ", 40<<10))
			slow = append(slow, s)
		}
		c.must(c.h.Sleep(c.sc, time.Second))
		send := func(bytes int) {
			w.ok("SendMessage", `{"QueueUrl":"jobs","MessageBody":"`+strings.Repeat("x", bytes)+`"}`)
		}
		assert.Less(t, c.secondsOf(func() { send(20 << 10) }), 0.5)
		assert.Less(t, c.secondsOf(func() { c.topic(wireTopic, 1) }), 0.5)
		for _, s := range slow {
			assert.Regexp(t, "^(408|503) ", s.response())
		}
		for range 10 { // more than the memory, if any of it leaked
			send(300 << 10)
		}
	})
}

func TestAccessKeys(t *testing.T) {
	r := httpCluster(t, metadata.LevelNewest, "root", "root", "another root")
	r.do(r.broker(1), func(c *wire) {
		key, refusal := c.createKey("alice")
		assert.Empty(t, refusal)
		signed := func(id int32, key accessKey, line string) string {
			return c.to(r.broker(id)).web(signedPort).signed(key, line)
		}
		assert.Contains(t, signed(2, key, "PUT /queues/q"), "User:alice lacks")
		c.allow("alice create topic q")
		assert.Equal(t, "201 ", signed(1, key, "PUT /queues/q"))
		assert.Contains(t, signed(3, key, "PUT /queues/q"), "another --access-key-file")
		assert.Contains(t, signed(1, accessKey{"WEIR", key.secret}, "GET /queues"), "InvalidAccessKeyId")

		open := c.web(signedPort)
		assert.Regexp(t, "^200 ", open.signed(key, "GET /queues"))
		assert.Contains(t, open.signed(accessKey{key.id, "wrong"}, "GET /queues"), "SignatureDoesNotMatch")
		assert.Contains(t, open.mns("GET /queues", ""), "MissingAuthorizationHeader", "a login covers one request")
		open.write(open.head("GET /queues", "Date: Sun, 09 Sep 1990 01:46:40 GMT\r\nAuthorization: MNS a:b\r\n", 0))
		assert.Contains(t, open.response(), "TimeExpired")

		ask[kmsg.Response](c, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}},
		})
		for range 10 {
			_, refusal = c.createKey("alice")
			assert.Empty(t, refusal)
		}
		_, err := open.in.ReadByte()
		assert.ErrorIs(t, err, io.EOF, "the connection ended with its user")
		assert.Contains(t, signed(1, key, "GET /queues"), "InvalidAccessKeyId", "the key ended with its user")
		_, refusal = c.createKey("alice")
		assert.Contains(t, refusal, "10 access keys")
	})
}

func TestQueuesAndKeysNeedTheFeatureLevel(t *testing.T) {
	r := httpCluster(t, metadata.LevelTransactions, "root")
	r.do(r.broker(1), func(c *wire) {
		_, refusal := c.createKey("alice")
		assert.Contains(t, refusal, "feature level 6")
		assert.Contains(t, c.web(sqsPort).sqs("CreateQueue", createJobs), "feature level 6")
		assert.Contains(t, c.web(mnsPort).mns("PUT /topics/t", ""), "feature level 6")
	})
}
