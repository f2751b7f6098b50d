package lean

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// SQSMaxBatch is the most messages that SQS takes or returns in one call.
const SQSMaxBatch = 10

// SQSEntry is an entry of a batch, or a received message.
type SQSEntry struct {
	ID            string `json:"Id,omitempty"`
	MessageBody   string `json:",omitempty"`
	Body          string `json:",omitempty"` // as received
	ReceiptHandle string `json:",omitempty"`
}

// SQSMessage has the fields of the requests and responses that the load uses.
type SQSMessage struct {
	QueueName           string     `json:",omitempty"`
	QueueURL            string     `json:"QueueUrl,omitempty"`
	MaxNumberOfMessages int        `json:",omitempty"`
	WaitTimeSeconds     int        `json:",omitempty"`
	Entries             []SQSEntry `json:",omitempty"`
	Messages            []SQSEntry `json:",omitempty"`
	Failed              []SQSEntry `json:",omitempty"`
}

// CallSQS makes one call of SQS's JSON protocol, without a signature.
func CallSQS(ctx context.Context, client *http.Client, addr, action string, in SQSMessage) (out SQSMessage, _ error) {
	body, _ := json.Marshal(in) // it has only strings and numbers
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	resp, err := client.Do(req)
	if err != nil {
		return out, err
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return out, err
	}
	if json.Unmarshal(body, &out) != nil || resp.StatusCode != http.StatusOK || len(out.Failed) > 0 {
		return out, fmt.Errorf("%s: %s: %.500s", action, resp.Status, body)
	}
	return out, nil
}

// SQS returns a driver whose clients send, receive and delete in batches, on a new queue.
func SQS(l Load) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (senders []loadgen.Producer, _ error) {
		transport := &http.Transport{MaxIdleConnsPerHost: l.Senders + l.Consumers, WriteBufferSize: 16 << 10}
		c.Defer(transport.CloseIdleConnections)
		q := &sqsQueue{clients: c, http: &http.Client{Transport: transport}, addr: l.Addr}
		created, err := q.call("CreateQueue", SQSMessage{QueueName: fmt.Sprint("bench-", time.Now().UnixNano())})
		if err != nil {
			return nil, err
		}
		q.url = created.QueueURL
		c.Defer(func() { // it only frees space
			_, _ = CallSQS(context.WithoutCancel(c.Context), q.http, q.addr, "DeleteQueue", SQSMessage{QueueURL: q.url})
		})
		for range l.Consumers {
			c.Repeat(q.receiveAndDelete)
		}
		for range l.Senders {
			senders = append(senders, &sqsSender{queue: q, batch: l.Batch})
		}
		return senders, nil
	})
}

type sqsQueue struct {
	clients   *loadgen.Clients
	http      *http.Client
	addr, url string
}

func (q *sqsQueue) call(action string, in SQSMessage) (SQSMessage, error) {
	in.QueueURL = q.url
	return CallSQS(q.clients.Context, q.http, q.addr, action, in)
}

func (q *sqsQueue) receiveAndDelete() error {
	got, err := q.call("ReceiveMessage", SQSMessage{MaxNumberOfMessages: SQSMaxBatch, WaitTimeSeconds: 1})
	if err != nil || len(got.Messages) == 0 {
		return err
	}
	var handles []SQSEntry
	for i, m := range got.Messages {
		q.clients.ReceivedBody([]byte(m.Body))
		handles = append(handles, SQSEntry{ID: strconv.Itoa(i), ReceiptHandle: m.ReceiptHandle})
	}
	_, err = q.call("DeleteMessageBatch", SQSMessage{Entries: handles})
	return err
}

// sqsSender collects a batch, and sends it with one call.
type sqsSender struct {
	queue *sqsQueue
	batch int
	held  []loadgen.Message
}

func (s *sqsSender) Send(ctx context.Context, m loadgen.Message) {
	s.held = append(s.held, m)
	if len(s.held) >= s.batch {
		s.Flush(ctx)
	}
}

func (s *sqsSender) Flush(context.Context) {
	if len(s.held) == 0 {
		return
	}
	var entries []SQSEntry
	for i, m := range s.held {
		entries = append(entries, SQSEntry{ID: strconv.Itoa(i), MessageBody: string(m.Body())})
	}
	_, err := s.queue.call("SendMessageBatch", SQSMessage{Entries: entries})
	for _, m := range s.held {
		s.queue.clients.Published(m.Scheduled, err)
	}
	s.held = s.held[:0]
}
