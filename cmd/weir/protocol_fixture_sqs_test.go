package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/stretchr/testify/require"
)

// shortLease is beyond upgradeTimeout and the longest delay of SQS.
const shortLease = time.Hour

type sqsParameters map[string]any

type sqsMessage struct {
	Body, ReceiptHandle string
	Attributes          map[string]string
}

type sqsResponse struct {
	Messages   []sqsMessage
	Attributes map[string]string
}

// post sends a request on a connection of its own, and returns the body of its successful response.
func (c protocolClient) post(transport *http.Transport, url string, header http.Header, body []byte) []byte {
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, url, bytes.NewReader(body))
	require.NoError(c.t, err)
	req.Header = header
	resp, err := transport.RoundTrip(req)
	require.NoError(c.t, err)
	defer func() { require.NoError(c.t, resp.Body.Close()) }()
	data, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, http.StatusOK, resp.StatusCode, "%s %v: %s", url, header, data)
	return data
}

func (c protocolClient) sqs(action string, parameters sqsParameters) (resp sqsResponse) {
	body, err := json.Marshal(parameters)
	require.NoError(c.t, err)
	header := http.Header{"X-Amz-Target": {"AmazonSQS." + action}, "Content-Type": {"application/x-amz-json-1.0"}}
	data := c.post(&http.Transport{}, "http://"+c.address(sqsListener), header, body)
	require.NoError(c.t, json.Unmarshal(data, &resp))
	return resp
}

// receiveSQS leases exactly the wanted messages, each given as "body#deliveries", and returns them in order of arrival.
func (c protocolClient) receiveSQS(queue string, lease time.Duration, want ...string) (messages []sqsMessage) {
	for len(messages) < len(want) {
		messages = append(messages, c.sqs("ReceiveMessage", sqsParameters{
			"QueueUrl": queue, "MaxNumberOfMessages": 10, "WaitTimeSeconds": 1,
			"VisibilityTimeout": int(lease.Seconds()), "AttributeNames": []string{"All"},
		}).Messages...)
	}
	messages = append(messages, c.sqs("ReceiveMessage", sqsParameters{"QueueUrl": queue}).Messages...)
	var got []string
	for _, m := range messages {
		got = append(got, m.Body+"#"+m.Attributes["ApproximateReceiveCount"])
	}
	require.ElementsMatch(c.t, want, got, queue)
	return messages
}

func (c protocolClient) deleteSQS(queue, receipt string) {
	c.sqs("DeleteMessage", sqsParameters{"QueueUrl": queue, "ReceiptHandle": receipt})
}

func (c protocolClient) sendFIFO(queue, id, body string) {
	c.sqs("SendMessage", sqsParameters{
		"QueueUrl": queue, "MessageBody": body, "MessageGroupId": "group", "MessageDeduplicationId": id,
	})
}

// requireFIFOQueue repeats the ids of a deleted and of two waiting messages, and checks the order of the group.
func (c protocolClient) requireFIFOQueue(round string) {
	queue := round + "-jobs.fifo"
	for _, id := range []string{"deleted", "first", "second"} {
		c.sendFIFO(queue, id, "repeated "+id)
	}
	c.sendFIFO(queue, "third", "third")
	var order []string
	for _, m := range c.receiveSQS(queue, shortLease, "first#1", "second#1", "third#1") {
		order = append(order, m.Body)
	}
	require.Equal(c.t, []string{"first", "second", "third"}, order)
}

// requireQueue checks that leased and delayed messages are invisible, and uses the receipt of one of them.
func (c protocolClient) requireQueue(round, receipt string) {
	queue := round + "-jobs"
	c.deleteSQS(queue, c.receiveSQS(queue, shortLease, "waiting#1")[0].ReceiptHandle)
	got := c.sqs("GetQueueAttributes", sqsParameters{"QueueUrl": queue, "AttributeNames": []string{"All"}})
	require.Subset(c.t, got.Attributes, map[string]string{
		"VisibilityTimeout":                     "77",
		"ApproximateNumberOfMessages":           "0",
		"ApproximateNumberOfMessagesNotVisible": "3",
		"ApproximateNumberOfMessagesDelayed":    "1",
	})
	c.deleteSQS(queue, receipt)
}

// requireQueueAfterShortLease checks that the delay and the short lease have ended, and that the long lease has not.
func (c protocolClient) requireQueueAfterShortLease(round string) {
	c.receiveSQS(round+"-jobs", shortLease, "short lease#2", "delayed#1")
}
