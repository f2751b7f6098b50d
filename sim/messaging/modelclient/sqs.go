package modelclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

// smallQueueBytes is the size limit of a queue that refuses large messages.
const smallQueueBytes = 1024

// errStaleReceipt is no contradiction under faults, where a lease may end, or pass to a receive that has no response.
var errStaleReceipt = model.Inexact(errors.New("the receipt is stale"))

type sqsDriver struct {
	*Program
	model    *model.SQS
	conn     *clientconn.Conn
	receipts map[receiptKey]string
}

type receiptKey struct {
	queue string
	id    int
}

func (d *sqsDriver) hangUp(vanish bool) {
	if d.conn != nil && !vanish {
		d.conn.HangUp()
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
	d.note("%s at %s", model.Describe(op), d.conn.Addr)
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
	d.conn, err = d.dialHTTP(d.Addrs())
	if err == nil && d.Login != nil {
		d.conn.Sign = d.Login.SignAWS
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
		if _, err = d.call("DeleteQueue", queue, sqsconn.Request{}); err == nil {
			err = d.create(&op.Queue)
		}
	case model.Publish:
		req := sqsconn.Request{MessageBody: d.body(op.ID, bodyBytes), DelaySeconds: op.Delay, GroupID: op.Group}
		if op.Large {
			req.MessageBody = d.body(op.ID, largeBodyBytes)
		}
		req.DeduplicationID = idText(op.DedupID)
		_, err = d.call("SendMessage", queue, req)
	case model.Receive:
		return d.receive(op)
	case model.Ack:
		_, err = d.call("DeleteMessage", queue, sqsconn.Request{ReceiptHandle: receipt})
	case model.Requeue:
		_, err = d.call("ChangeMessageVisibility", queue, sqsconn.Request{ReceiptHandle: receipt, VisibilityTimeout: new(0)})
	case model.Purge:
		_, err = d.call("PurgeQueue", queue, sqsconn.Request{})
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
	_, err := d.call("CreateQueue", q.Name, sqsconn.Request{QueueName: q.Name, Attributes: attributes})
	return err
}

func (d *sqsDriver) receive(op *model.SQSOp) (got []model.Received, _ error) {
	resp, err := d.call("ReceiveMessage", op.Queue.Name, sqsconn.Request{
		MaxNumberOfMessages: op.Max, VisibilityTimeout: &op.Lease, AttemptID: idText(op.Attempt),
		AttributeNames: []string{"ApproximateReceiveCount"},
	})
	for _, m := range resp.Messages {
		id, foreign := d.identify(m.Body)
		err = cmp.Or(err, foreign)
		d.receipts[receiptKey{op.Queue.Name, id}] = m.ReceiptHandle
		got = append(got, model.Received{ID: id, Count: m.ReceiveCount()})
	}
	return got, err
}

func (d *sqsDriver) call(action, queue string, req sqsconn.Request) (resp sqsconn.Response, err error) {
	if err := d.connect(); err != nil {
		return resp, err
	}
	addr := d.conn.Addr
	resp, err = sqsconn.Call(d.conn, action, queue, req)
	if err != nil {
		return resp, err
	}
	if resp.HTTP.Close {
		d.hangUp(false)
	}
	status, body, code := resp.HTTP.Status, resp.HTTP.Body, sqsconn.ErrorCode(resp.ErrorType)
	// A broker may have yet to learn of the access key, or have a clock by which the signature has expired.
	const forbidden = 403
	switch {
	case status < 300:
		return resp, nil
	case status >= 500 || status == forbidden && d.Login != nil || code == "RequestThrottled":
		return resp, unserved("%s at %s: %s", action, addr, body)
	case req.ReceiptHandle != "" &&
		slices.Contains([]string{"ReceiptHandleIsInvalid", "MessageNotInflight", "InvalidParameterValueException"}, code):
		return resp, fmt.Errorf("%w: %s", errStaleReceipt, body)
	}
	return resp, fmt.Errorf("%s refused %s: %s", addr, action, body)
}
