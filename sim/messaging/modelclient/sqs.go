package modelclient

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/messaging/model"
)

// smallQueueBytes is the size limit of a queue that refuses large messages.
const smallQueueBytes = 1024

// errStaleReceipt is no contradiction under faults, where a lease may end, or pass to a receive that has no response.
var errStaleReceipt = model.Inexact(errors.New("the receipt is stale"))

type sqsDriver struct {
	*Program
	model    *model.SQS
	conn     *link
	http     HTTPClient
	receipts map[receiptKey]string
}

type receiptKey struct {
	queue string
	id    int
}

// sqsRequest has the fields of all actions.
type sqsRequest struct {
	QueueName           string            `json:",omitempty"`
	QueueURL            string            `json:"QueueUrl,omitempty"`
	Attributes          map[string]string `json:",omitempty"`
	AttributeNames      []string          `json:",omitempty"`
	MessageBody         string            `json:",omitempty"`
	DelaySeconds        int               `json:",omitempty"`
	GroupID             string            `json:"MessageGroupId,omitempty"`
	DeduplicationID     string            `json:"MessageDeduplicationId,omitempty"`
	AttemptID           string            `json:"ReceiveRequestAttemptId,omitempty"`
	MaxNumberOfMessages int               `json:",omitempty"`
	ReceiptHandle       string            `json:",omitempty"`
	VisibilityTimeout   *int              `json:",omitempty"`
}

// sqsResponse has the fields of all responses.
type sqsResponse struct {
	Error    string `json:"__type"`
	Messages []struct {
		ReceiptHandle, Body string
		Attributes          struct {
			Count int `json:"ApproximateReceiveCount,string"`
		}
	}
}

func (d *sqsDriver) hangUp(vanish bool) {
	if d.conn != nil && !vanish {
		d.conn.close()
	}
	d.conn = nil
}

func (d *sqsDriver) step() error {
	op := d.model.Draw(d.Rand)
	if op.Kind == model.Wait {
		d.sleep(time.Second)
		return nil
	}
	if op.Kind == model.Publish && d.Rand.IntN(3) == 0 { // a receive stays, because only its broker can repeat it
		d.hangUp(false)
	}
	return d.judge(op)
}

func (d *sqsDriver) drain() error {
	for op := range d.model.Drain {
		if err := d.judge(op); err != nil {
			return err
		}
	}
	return owed(d.model.Owed())
}

func (d *sqsDriver) judge(op model.SQSOp) error {
	if err := d.connect(); err != nil {
		return err
	}
	d.note("%s at %s", model.Describe(op), d.conn.addr)
	d.model.Begin(op)
	got, err := d.perform(&op)
	if err == nil {
		d.note("  done %s", model.Describe(got))
		d.Deliveries += len(got)
		return d.model.End(op, got)
	}
	d.note("  %v", err)
	d.model.Abandon(op)
	d.hangUp(false)
	if errors.Is(err, errStaleReceipt) && d.rules.Faults {
		return nil
	}
	return err
}

func (d *sqsDriver) connect() (err error) {
	if d.conn != nil {
		return nil
	}
	if d.conn, err = d.dial(d.Addrs()); err == nil {
		d.http = d.NewHTTP(d.conn)
	}
	return err
}

func (d *sqsDriver) perform(op *model.SQSOp) (got []model.Received, err error) {
	queue := op.Queue.Name
	receipt := d.receipts[receiptKey{queue, op.ID}]
	switch op.Kind {
	case model.DeclareQueue:
		err = d.create(&op.Queue)
	case model.Recreate:
		if _, err = d.call("DeleteQueue", queue, sqsRequest{}); err == nil {
			err = d.create(&op.Queue)
		}
	case model.Publish:
		req := sqsRequest{MessageBody: d.body(op.ID, bodyBytes), DelaySeconds: op.Delay, GroupID: op.Group}
		if op.Large {
			req.MessageBody = d.body(op.ID, largeBodyBytes)
		}
		req.DeduplicationID = idText(op.DedupID)
		_, err = d.call("SendMessage", queue, req)
	case model.Receive:
		return d.receive(op)
	case model.Ack:
		_, err = d.call("DeleteMessage", queue, sqsRequest{ReceiptHandle: receipt})
	case model.Requeue:
		_, err = d.call("ChangeMessageVisibility", queue, sqsRequest{ReceiptHandle: receipt, VisibilityTimeout: new(0)})
	case model.Purge:
		_, err = d.call("PurgeQueue", queue, sqsRequest{})
	case model.Redrive:
		outcome := d.Redrive(d.Task, queue, op.Target)
		d.note("  %s", outcome)
		d.model.Redriven(*op, outcome)
	}
	return nil, err
}

// idText returns "" for 0.
func idText(id int) string { return strings.TrimPrefix(strconv.Itoa(id), "0") }

func (d *sqsDriver) create(q *model.SQSQueue) error {
	attributes := map[string]string{
		"DelaySeconds": strconv.Itoa(q.Delay), "MessageRetentionPeriod": strconv.Itoa(int(model.SQSRetention.Seconds())),
	}
	if q.FIFO {
		attributes["FifoQueue"] = "true"
	}
	if q.Small {
		attributes["MaximumMessageSize"] = strconv.Itoa(smallQueueBytes)
	}
	if q.DeadLetter != "" {
		attributes["RedrivePolicy"] = fmt.Sprintf(
			`{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:%s","maxReceiveCount":%d}`, q.DeadLetter, q.MaxReceives)
	}
	_, err := d.call("CreateQueue", q.Name, sqsRequest{QueueName: q.Name, Attributes: attributes})
	return err
}

func (d *sqsDriver) receive(op *model.SQSOp) (got []model.Received, _ error) {
	resp, err := d.call("ReceiveMessage", op.Queue.Name, sqsRequest{
		MaxNumberOfMessages: op.Max, VisibilityTimeout: &op.Lease, AttemptID: idText(op.Attempt),
		AttributeNames: []string{"ApproximateReceiveCount"},
	})
	for _, m := range resp.Messages {
		id, foreign := d.identify(m.Body)
		err = cmp.Or(err, foreign)
		d.receipts[receiptKey{op.Queue.Name, id}] = m.ReceiptHandle
		got = append(got, model.Received{ID: id, Count: m.Attributes.Count})
	}
	return got, err
}

func (d *sqsDriver) call(action, queue string, req sqsRequest) (decoded sqsResponse, _ error) {
	if err := d.connect(); err != nil {
		return decoded, err
	}
	addr := d.conn.addr
	if req.QueueName == "" {
		req.QueueURL = "http://" + addr + "/000000000000/" + queue
	}
	body, _ := json.Marshal(req) // strings and numbers cannot fail
	d.conn.SetDeadlines(d.conn.deadline(), d.conn.deadline())
	resp, err := d.http.Do(d.Login.SQSRequest(addr, action, body), body)
	if err != nil {
		return decoded, unserved("%s at %s: %v", action, addr, err)
	}
	if resp.Close {
		d.hangUp(false)
	}
	if len(resp.Body) > 0 {
		err = json.Unmarshal(resp.Body, &decoded)
	}
	code := decoded.Error[strings.LastIndexAny(decoded.Error, "#.")+1:]
	// A broker may have yet to learn of the access key, or have a clock by which the signature has expired.
	const forbidden = 403
	switch {
	case resp.Status < 300:
		return decoded, err
	case resp.Status >= 500 || resp.Status == forbidden && d.Login != nil || code == "RequestThrottled":
		return decoded, unserved("%s at %s: %s", action, addr, resp.Body)
	case req.ReceiptHandle != "" &&
		slices.Contains([]string{"ReceiptHandleIsInvalid", "MessageNotInflight", "InvalidParameterValueException"}, code):
		return decoded, fmt.Errorf("%w: %s", errStaleReceipt, resp.Body)
	}
	return decoded, fmt.Errorf("%s refused %s: %s", addr, action, resp.Body)
}
