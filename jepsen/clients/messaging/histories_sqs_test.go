//go:build integration && kafka

package messaging

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirmq/weir/jepsen/clients/internal/lean"
)

// A queue's kind is the suffix of its name.
type queueKind string

const (
	standardQueue queueKind = ""
	fifoQueue     queueKind = ".fifo"
)

func TestDeliveryAgreesWithElasticMQ(t *testing.T) {
	on := func(kind queueKind, script func(*sqsQueue)) func(*history) {
		return func(h *history) { script(createQueue(h, h.name, kind)) }
	}
	compareHistories(t, "sqs", startElasticMQ(t), map[string]func(*history){
		"standard-random":        on(standardQueue, (*sqsQueue).random),
		"standard-redrive":       on(standardQueue, (*sqsQueue).redrive),
		"standard-poison":        on(standardQueue, (*sqsQueue).poison),
		"standard-late-delete":   on(standardQueue, (*sqsQueue).lateDelete),
		"standard-late-extended": on(standardQueue, (*sqsQueue).lateExtension),
		"fifo-random":            on(fifoQueue, (*sqsQueue).random),
		"fifo-redrive":           on(fifoQueue, (*sqsQueue).redrive),
		"fifo-batches":           on(fifoQueue, (*sqsQueue).groupBatches),
		"fifo-release-first":     on(fifoQueue, (*sqsQueue).releaseFirst),
		"fifo-stale-receipt":     on(fifoQueue, (*sqsQueue).staleReceipt),
		"fifo-purge-resend":      on(fifoQueue, (*sqsQueue).resendAfterPurge),
	})
}

// sqsQueue has messages whose bodies are "GROUP/NUMBER". None becomes visible again unless the history makes it so.
type sqsQueue struct {
	*history
	client   *sqs.Client
	kind     queueKind
	url      *string
	sent     int
	receipts map[string]*string // by body, of the messages in flight
}

func createQueue(h *history, name string, kind queueKind) *sqsQueue {
	client := sqs.New(sqs.Options{
		BaseEndpoint: new("http://" + h.addr), Region: "us-east-1", Credentials: aws.AnonymousCredentials{},
		Retryer: aws.NopRetryer{},
	})
	in := &sqs.CreateQueueInput{
		QueueName: new(name + string(kind)), Attributes: map[string]string{"VisibilityTimeout": "3600"},
	}
	if kind == fifoQueue {
		in.Attributes["FifoQueue"] = "true"
		in.Attributes["ContentBasedDeduplication"] = "true"
	}
	out, err := client.CreateQueue(h.t.Context(), in)
	check(h.t, err)
	return &sqsQueue{history: h, client: client, kind: kind, url: out.QueueUrl, receipts: map[string]*string{}}
}

func groupOf(body string) string {
	group, _, _ := strings.Cut(body, "/")
	return group
}

// send deals one batch to the groups in turn.
func (q *sqsQueue) send(count, groups int) {
	in := &sqs.SendMessageBatchInput{QueueUrl: q.url}
	for range count {
		body := fmt.Sprintf("g%d/%03d", q.sent%groups, q.sent)
		entry := types.SendMessageBatchRequestEntry{Id: new(fmt.Sprint(q.sent)), MessageBody: &body}
		if q.kind == fifoQueue {
			entry.MessageGroupId = new(groupOf(body))
		}
		in.Entries = append(in.Entries, entry)
		q.sent++
	}
	out, err := q.client.SendMessageBatch(q.t.Context(), in)
	check(q.t, err)
	q.notef("send %d", len(out.Successful))
}

// receive returns "BODY#RECEIVES" for each message.
func (q *sqsQueue) receive(most, waitSeconds int32) (got []string) {
	out, err := q.client.ReceiveMessage(q.t.Context(), &sqs.ReceiveMessageInput{
		QueueUrl: q.url, MaxNumberOfMessages: most, WaitTimeSeconds: waitSeconds,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	})
	check(q.t, err)
	for _, m := range out.Messages {
		q.receipts[*m.Body] = m.ReceiptHandle
		got = append(got, *m.Body+"#"+m.Attributes["ApproximateReceiveCount"])
	}
	return got
}

// drain receives everything available, since nothing fixes which part one call gets. Only a FIFO group has an order.
func (q *sqsQueue) drain() {
	var got []string
	q.noteEventually(func() string {
		for batch := q.receive(lean.SQSMaxBatch, 0); len(batch) > 0; batch = q.receive(lean.SQSMaxBatch, 0) {
			got = append(got, batch...)
		}
		if q.kind == standardQueue {
			slices.Sort(got)
		}
		slices.SortStableFunc(got, func(a, b string) int { return strings.Compare(groupOf(a), groupOf(b)) })
		return fmt.Sprint("receive ", got)
	})
}

func (q *sqsQueue) inFlight() []string { return slices.Sorted(maps.Keys(q.receipts)) }

// verdict ignores the error's code, in which ElasticMQ differs from SQS.
func (q *sqsQueue) verdict(err error) string {
	if e, ok := errors.AsType[*awshttp.ResponseError](err); ok && e.HTTPStatusCode()/100 == 4 {
		return "refused"
	}
	check(q.t, err)
	return "accepted"
}

func (q *sqsQueue) hide(body string, seconds int32) error {
	_, err := q.client.ChangeMessageVisibility(q.t.Context(), &sqs.ChangeMessageVisibilityInput{
		QueueUrl: q.url, ReceiptHandle: q.receipts[body], VisibilityTimeout: seconds,
	})
	return err
}

func (q *sqsQueue) release(body string) {
	q.notef("release %s: %s", body, q.verdict(q.hide(body, 0)))
	delete(q.receipts, body)
	time.Sleep(2 * time.Millisecond) // ElasticMQ counts it as in flight for the rest of the millisecond
}

func (q *sqsQueue) extend(body string) { q.notef("extend %s: %s", body, q.verdict(q.hide(body, 3600))) }

// expire keeps the receipts.
func (q *sqsQueue) expire() {
	for _, body := range q.inFlight() {
		check(q.t, q.hide(body, 1))
	}
	time.Sleep(3 * time.Second)
	q.notef("the timeouts expire")
}

func (q *sqsQueue) remove(body string) {
	in := &sqs.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: q.receipts[body]}
	_, err := q.client.DeleteMessage(q.t.Context(), in)
	q.notef("delete %s: %s", body, q.verdict(err))
	delete(q.receipts, body)
}

func (q *sqsQueue) purge() {
	_, err := q.client.PurgeQueue(q.t.Context(), &sqs.PurgeQueueInput{QueueUrl: q.url})
	q.notef("purge: %s", q.verdict(err))
	clear(q.receipts)
}

func (q *sqsQueue) attributes() map[string]string {
	out, err := q.client.GetQueueAttributes(q.t.Context(), &sqs.GetQueueAttributesInput{
		QueueUrl: q.url, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
	})
	check(q.t, err)
	return out.Attributes
}

func (q *sqsQueue) noteCounts() {
	const count = "ApproximateNumberOfMessages"
	q.noteEventually(func() string {
		all := q.attributes()
		return fmt.Sprintf("%s visible, %s in flight", all[count], all[count+"NotVisible"])
	})
}

func (q *sqsQueue) deadLettersAfter(receives int) *sqsQueue {
	dead := createQueue(q.history, q.name+"-dead", q.kind)
	policy := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":"%d"}`, dead.attributes()["QueueArn"], receives)
	_, err := q.client.SetQueueAttributes(q.t.Context(), &sqs.SetQueueAttributesInput{
		QueueUrl: q.url, Attributes: map[string]string{"RedrivePolicy": policy},
	})
	check(q.t, err)
	return dead
}

func (q *sqsQueue) awaitVisible(count int) {
	if !eventually(func() bool { return q.attributes()["ApproximateNumberOfMessages"] == fmt.Sprint(count) }) {
		q.t.Fatalf("stuck: %s never had %d visible messages", *q.url, count)
	}
}

// random has a worker for each group. A FIFO queue stays within one batch, or the server could choose which group to
// cut short.
func (q *sqsQueue) random() {
	groups := 2 + q.IntN(3)
	live := 0
	for range randomSteps {
		group := fmt.Sprint("g", q.IntN(groups))
		held := slices.DeleteFunc(q.inFlight(), func(body string) bool { return groupOf(body) != group })
		switch roll := q.IntN(30); {
		case roll < 8 && len(held) > 0:
			q.remove(held[0])
			live--
		case roll < 13 && len(held) > 0:
			for _, body := range held {
				q.release(body)
			}
		case roll < 15 && len(held) > 0:
			q.extend(held[q.IntN(len(held))])
		case roll == 15:
			q.purge()
			live = 0
		case roll > 22 && (q.kind == standardQueue || live+3 <= lean.SQSMaxBatch):
			q.send(3, groups)
			live += 3
		default:
			q.drain()
		}
		q.noteCounts()
	}
}

// redrive gives each message a group of its own, and lets some succeed before the limit.
func (q *sqsQueue) redrive() {
	limit := 1 + q.IntN(3)
	dead := q.deadLettersAfter(limit)
	live := 4 + q.IntN(6)
	q.send(live, live)
	for range limit {
		q.drain()
		q.remove(q.inFlight()[q.IntN(live)])
		live--
		for _, body := range q.inFlight() {
			q.release(body)
		}
	}
	q.drain()
	dead.awaitVisible(live)
	q.noteCounts()
	dead.drain()
}

// poison releases the first message whenever it comes.
func (q *sqsQueue) poison() {
	const bad = "g0/000"
	good := 2 + q.IntN(5)
	q.send(1+good, 1)
	for tries := 0; tries < 30 && len(q.receipts) < good; tries++ {
		q.receive(1, 1)
		if q.receipts[bad] != nil {
			check(q.t, q.hide(bad, 0))
			delete(q.receipts, bad)
		}
	}
	q.notef("%d of %d good messages arrive", len(q.receipts), good)
}

// lateDelete overruns the last timeout, but deletes before anyone receives again.
func (q *sqsQueue) lateDelete() {
	dead := q.deadLettersAfter(1)
	q.send(1+q.IntN(3), 1)
	q.drain()
	q.expire()
	for _, body := range q.inFlight() {
		q.remove(body)
	}
	q.drain()
	q.notef("dead letters: %v", dead.receive(lean.SQSMaxBatch, 1))
}

func (q *sqsQueue) lateExtension() {
	q.send(2+q.IntN(3), 1)
	q.drain()
	q.expire()
	// All of them: after a late extension of the first, ElasticMQ withholds the others too, although they are due.
	for _, body := range q.inFlight() {
		q.extend(body)
	}
	q.drain()
}

// groupBatches has as many workers as groups, and a full batch in each group.
func (q *sqsQueue) groupBatches() {
	groups := 2 + q.IntN(5)
	for range groups {
		q.send(lean.SQSMaxBatch, groups)
	}
	var batches []string
	most := 2 + q.Int32N(lean.SQSMaxBatch-1)
	for range groups {
		batches = append(batches, fmt.Sprint(q.receive(most, 5)))
	}
	slices.Sort(batches)
	q.notef("the workers get %v", batches)
}

func (q *sqsQueue) releaseFirst() {
	q.send(2+q.IntN(5), 1)
	q.drain()
	q.release(q.inFlight()[0])
	q.drain()
}

// staleReceipt deletes a message that a second worker has received since. The group must stay with that one.
func (q *sqsQueue) staleReceipt() {
	q.send(2+q.IntN(5), 1)
	q.notef("the first worker gets %v", q.receive(1, 20))
	body := q.inFlight()[0]
	q.expire()
	second := *q
	second.receipts = map[string]*string{}
	q.notef("the second gets %v", second.receive(1, 20))
	q.remove(body)
	q.drain()
	second.remove(body)
	q.drain()
}

func (q *sqsQueue) resendAfterPurge() {
	count := 1 + q.IntN(lean.SQSMaxBatch)
	q.send(count, 2)
	q.purge()
	q.sent = 0
	q.send(count, 2)
	q.drain()
}
