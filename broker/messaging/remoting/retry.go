package remoting

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

// firstRetryLevel is the delay level of a message's first retry. Each further retry waits one level longer.
const firstRetryLevel = 3

// errNotInLog means that no later attempt could store a retry.
var errNotInLog = refuse(wire.InvalidParameter, "the log does not have the message")

// attempt stores the copy of a running retry, and tells the pending retries the outcome.
func (k *call) attempt(group string, r *retry) error {
	err := k.storeCopy(group, r)
	switch {
	case err == nil:
		k.s.retries.stored(r)
	case errors.Is(err, errNotInLog):
		k.s.retries.abandon(r)
	default:
		k.s.retries.failed(r)
	}
	return err
}

// repeatRetries tries again to store the failed retries of the call's queue. It runs before a commit, with the rights
// and quotas of that request. After a failure, or when the client would soon time out, it leaves the remaining retries
// to the next commit.
func (k *call) repeatRetries() {
	for until := k.c.h.Now().Add(waitMax); k.c.h.Now() < until; {
		r := k.s.retries.next(k.queue.name())
		if r == nil {
			return
		}
		r.topic = k.queue.clientTopic // a tenant and an operator have different names for it
		err := k.attempt(k.request.Fields.Get("consumerGroup"), r)
		k.response.Fields = nil // storing the copy has set the fields of a send's response
		k.release()
		if err != nil {
			k.c.warn("failed again to store a message that a remoting consumer has sent back", err)
			return
		}
	}
}

// storeCopy reads the message again and appends a copy to the group's retry topic, with a delay. The copy goes to the
// dead-letter topic instead if the message has used up its retries, or the client has asked for a negative level.
func (k *call) storeCopy(group string, asked *retry) error {
	if _, err := k.topic(retryPrefix+group, acl.Write); err != nil {
		return err
	}
	id, r, err := k.reread(asked)
	if err != nil {
		return fmt.Errorf("offset %d of queue %d of %s: %w", asked.offset, asked.queue.partition, asked.topic, err)
	}
	retries := max(numberHeader(r.Headers, headerRetries, 32), 0)
	m := retryOf(asked.topic, id, r)
	addHeader(&m, headerRetries, decimal(min(retries+1, math.MaxInt32)))
	if retries >= asked.limit || asked.level < 0 {
		return k.storeDeadLetter(group, m)
	}
	m.Delay = new(levelDelay(cmp.Or(asked.level, firstRetryLevel+retries)))
	return k.store(retryPrefix+group, m)
}

// reread reads the record that a consumer has sent back, and returns it with its id. It fails with errNotInLog if the
// record is gone. The client then retries in place, or sends its own copy to the retry topic.
func (k *call) reread(asked *retry) (id string, _ *batch.Record, _ error) {
	t, err := k.topic(asked.topic, acl.Read)
	if errors.Is(err, bus.ErrNotFound) {
		return "", nil, answered(errNotInLog)
	}
	if err != nil {
		return "", nil, err
	}
	from, err := k.partition(t, int64(asked.queue.partition))
	if codeOf(err) == wire.InvalidParameter {
		return "", nil, answered(errNotInLog)
	}
	if err != nil {
		return "", nil, err
	}
	// The record counts as a response until request memory has room for it. That reverses the usual order of the two
	// budgets, which cannot deadlock because both waits have a deadline.
	memory := forward.Admission{Hold: k.c.nc.ResponseHold(k.client, nil), Until: k.c.h.Now().Add(waitMax)}
	defer memory.Hold.Release()
	got, err := k.s.Forwarder.NewReader().ReadAdmitted(k.sc, memory, from, asked.offset, 1, 0)
	switch {
	case err != nil:
		return "", nil, err
	case len(got.Records) == 0 && asked.offset >= max(got.Start, got.Next):
		return "", nil, k.explainEmptyRead(from, asked.offset)
	case len(got.Records) == 0 || got.Records[0].Offset != asked.offset:
		return "", nil, errNotInLog
	}
	id = idOf(from, &got.Records[0])
	if !asked.mayHaveID(id) {
		return "", nil, errNotInLog
	}
	return id, &got.Records[0], k.hold(messageBody.growth*forward.SizeOf(got.Records), waitMax)
}

// explainEmptyRead returns the error for a read that found nothing at offset. The read may have come from a former
// leader (rule 28), so the error is errNotInLog only if the current end of the partition confirms it.
func (k *call) explainEmptyRead(from forward.Partition, offset int64) error {
	_, end, err := k.s.Forwarder.Offsets(k.sc, from)
	if err == nil && offset >= end {
		return answered(errNotInLog)
	}
	return cmp.Or(err, forward.ErrUnavailable)
}

// mayHaveID reports whether the record with this id can be the one that the client sent back, rather than one at the
// same position in another topic, or in an earlier topic with the same name. Some clients give the id that the broker
// made from the position, whose last 12 hex digits are the offset's. That id proves nothing, so any record passes.
func (r *retry) mayHaveID(id string) bool {
	return r.exact || r.id == "" || r.id == id ||
		strings.HasSuffix(strings.ToUpper(r.id), fmt.Sprintf("%012X", r.offset&offsetMask))
}

// retryOf copies a record without its count of retries and without the headers of an earlier delay. The copy keeps the
// topic, id and creation time of the first attempt.
func retryOf(topic, id string, r *batch.Record) bus.Message {
	m := bus.Message{Key: r.Key, Body: r.Value}
	for _, h := range r.Headers {
		if h.Key != headerRetries && h.Key != headerDue && !strings.HasPrefix(h.Key, "weir.queue.") {
			m.Headers = append(m.Headers, h)
		}
	}
	keepFirst := func(key, value string) {
		if header(m.Headers, key) == "" {
			addHeader(&m, key, value)
		}
	}
	keepFirst(propertyTopic, topic)
	keepFirst(propertyOrigin, id)
	keepFirst(headerID, id)
	keepFirst(headerBorn, decimal(r.Timestamp))
	return m
}

// sendRetry serves a client's own send to a retry topic. The message becomes a dead letter if it has used up its
// retries, or if the consumer is orderly: such a consumer retries in place, and sends only what it has given up on.
func (k *call) sendRetry(group string, messages []bus.Message) (err error) {
	k.c.mu.Lock()
	g := k.c.groups[k.stored(group)]
	orderly := g != nil && g.orderly
	k.c.mu.Unlock()
	exhausted := k.optional("reconsumeTimes", 0) > k.retryLimit(group)
	switch {
	case k.badField != nil:
		return k.badField
	case len(messages) > 1:
		return refuse(wire.MessageIllegal, "a retry topic takes no batches")
	case orderly || exhausted:
		err = k.storeDeadLetter(group, messages[0])
	default:
		err = k.store(retryPrefix+group, messages...)
	}
	if err == nil {
		k.s.retries.storedByClient(k.stored(group), header(messages[0].Headers, propertyOrigin))
	}
	return err
}

func (k *call) storeDeadLetter(group string, m bus.Message) error {
	if _, err := k.groupTopic(deadPrefix + group); err != nil {
		return err
	}
	m.Delay, m.Partition = nil, nil
	return k.store(deadPrefix+group, m)
}
