package sqs

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// Limits and defaults that both protocols share.
const (
	visibilityMax    = 12 * 60 * 60
	retentionDefault = 4 * 24 * time.Hour
	pageMax          = 1000
	// receiveBytes bounds the messages of one response. A first message that is larger is still returned.
	receiveBytes = 1 << 20
	// listsMax bounds the calls that list at once, each of which copies the description of every queue.
	listsMax = 4
)

// The attributes that SQS keeps with a queue. Each is absent while it has its default.
const (
	contentDedupKey    = "sqs.ContentBasedDeduplication"
	dedupScopeKey      = "sqs.DeduplicationScope"
	throughputLimitKey = "sqs.FifoThroughputLimit"
	redriveAllowKey    = "sqs.RedriveAllowPolicy"
	encryptedKey       = "sqs.SqsManagedSseEnabled"
	keyReuseKey        = "sqs.KmsDataKeyReusePeriodSeconds"
)

// edit changes one setting of a queue. It may be applied repeatedly.
type edit func(*bus.Settings) error

func applyEdits(s *bus.Settings, edits []edit) error {
	for _, change := range edits {
		if err := change(s); err != nil {
			return err
		}
	}
	return nil
}

// numberSetting is a setting of a queue that is a number of seconds or bytes, with one protocol's name and range.
type numberSetting struct {
	name     string
	min, max int64
	seconds  func(*bus.Settings) *time.Duration // nil for the maximum message size
}

func leaseOf(s *bus.Settings) *time.Duration { return &s.Lease }
func waitOf(s *bus.Settings) *time.Duration  { return &s.Wait }
func delayOf(s *bus.Settings) *time.Duration { return &s.Delay }
func ttlOf(s *bus.Settings) *time.Duration   { return &s.TTL }

func (n numberSetting) of(s *bus.Settings) string {
	if n.seconds == nil {
		return strconv.Itoa(s.MaxBytes)
	}
	return decimal(int64(*n.seconds(s) / time.Second))
}

func (n numberSetting) edit(text string) (edit, error) {
	value, err := parseNumber(codeSettingValue, n.name, text, n.min, n.max)
	return func(s *bus.Settings) error {
		if n.seconds == nil {
			s.MaxBytes = int(value)
		} else {
			*n.seconds(s) = time.Duration(value) * time.Second
		}
		return nil
	}, err
}

func parseNumber(c *code, name, text string, low, high int64) (int64, error) {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil || value < low || value > high {
		return 0, c.errorf("%s is %.40q; it must be an integer from %d to %d", name, text, low, high)
	}
	return value, nil
}

// seconds returns an optional parameter as a duration, or nil.
func seconds(name string, value *int64, high int64) (*time.Duration, error) {
	if value == nil {
		return nil, nil
	}
	if *value < 0 || *value > high {
		return nil, codeInvalid.errorf("%s is %d; it must be from 0 to %d", name, *value, high)
	}
	return new(time.Duration(*value) * time.Second), nil
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// createQueue creates a queue and reports whether it is new. It also succeeds if the queue exists and the edits would
// not change it.
func (k *call) createQueue(name string, s bus.Settings, edits []edit) (created bool, _ error) {
	s.Attributes = map[string]string{}
	if k.cfg.EncryptedAtRest { // SQS's default
		s.Attributes[encryptedKey] = "true"
	}
	if err := applyEdits(&s, edits); err != nil {
		return false, err
	}
	existing, created, err := k.queues.Declare(k.sc, name, s)
	if !errors.Is(err, bus.ErrConflict) || existing.Name != name {
		return created, err
	}
	// A Plain topic is a Kafka topic that was never declared as a queue. A program that expects a queue of its own must
	// not write to one, or consume its history.
	if existing.Plain {
		return false, codeQueueExists.errorf("%s is a Kafka topic; choose another name, or use the topic as a queue "+
			"without creating it", name)
	}
	before, after := existing.Settings, existing.Settings
	before.Attributes, after.Attributes = map[string]string{}, map[string]string{}
	maps.Copy(before.Attributes, existing.Attributes)
	maps.Copy(after.Attributes, existing.Attributes)
	if applyEdits(&after, edits) != nil || !reflect.DeepEqual(before, after) {
		return false, codeQueueExists.errorf("the queue %s exists with other attributes", name)
	}
	return false, nil
}

func (k *call) alterQueue(name string, edits ...edit) error {
	_, err := k.queues.Alter(k.sc, name, func(s *bus.Settings) error { return applyEdits(s, edits) })
	return err
}

// list returns the queues that begin with prefix.
func (k *call) list(prefix string) ([]bus.Info, error) {
	if k.lists.Acquire(k.sc, 1) != nil {
		return nil, codeUnavailable.errorf("too many requests are listing queues; retry")
	}
	defer k.lists.Release(1)
	return k.queues.List(k.sc, prefix)
}

// page returns a copy of up to limit of the sorted items whose names come after the name after. If more items remain,
// last is the name of the last one returned.
func page[T any](items []T, nameOf func(*T) string, after string, limit int) (_ []T, last string) {
	for len(items) > 0 && nameOf(&items[0]) <= after {
		items = items[1:]
	}
	if len(items) <= limit {
		return slices.Clone(items), ""
	}
	return slices.Clone(items[:limit]), nameOf(&items[limit-1])
}

func queueName(q *bus.Info) string { return q.Name }

// send returns the outcome of each message. After an error none was stored.
func (k *call) send(q *bus.Info, messages []message) ([]bus.Sent, error) {
	outcomes := make([]bus.Sent, len(messages))
	records := make([]bus.Message, 0, len(messages))
	for i := range messages {
		m := &messages[i]
		if q.FIFO && m.group == "" {
			return nil, codeMissing.errorf("a message for a FIFO queue must contain the parameter MessageGroupId")
		}
		if q.FIFO && m.delay != nil && *m.delay == 0 {
			m.delay = nil // libraries send it unasked, and it must not let a message overtake those that the queue delays
		}
		outcomes[i].Err = m.check(q.MaxBytes)
		if outcomes[i].Err == nil {
			records = append(records, deduplicated(q, m))
		}
	}
	if len(records) == 0 {
		return outcomes, nil
	}
	k.nc.Flow.Published()
	defer k.nc.Flow.Acknowledged(1)
	sent, err := k.queues.Send(k.sc, q.Name, records)
	if err != nil {
		return nil, err
	}
	for i := range outcomes {
		if outcomes[i].Err == nil {
			outcomes[i], sent = sent[0], sent[1:]
		}
		if outcomes[i].Err == nil {
			k.nc.Counters.MessagesIn.Add(1)
		}
	}
	return outcomes, nil
}

// deduplicated returns the record of a message, with the deduplication id that its queue's attributes call for.
func deduplicated(q *bus.Info, m *message) bus.Message {
	r := m.record()
	if r.DedupID == "" && q.Attributes[contentDedupKey] != "" {
		r.DedupID = sha256Hex(m.body)
	}
	if r.DedupID != "" && q.Attributes[dedupScopeKey] != "" {
		r.DedupID = m.group + " " + r.DedupID // neither can contain a space
	}
	return r
}

// consumed returns q with the delivery rules of the call's service, SQS or MNS. See bus.Rules for each rule.
func (k *call) consumed(q *bus.Info) bus.Queue {
	const receivesInPlace, inFlightMax = 3, 120_000
	strict := q.FIFO || k.proto.strictReceipts
	rules := bus.Rules{
		YieldAfter: receivesInPlace, LeasesMax: inFlightMax, GroupBatches: q.FIFO, HeadFirst: q.FIFO,
		StrictReceipts: strict, LateExtensions: !strict,
	}
	if q.FIFO { // groups take turns: one that returns lets others go first, but does not wait for their whole backlog
		rules.YieldAfter, rules.RetriesFirstEvery = 1, 5
	}
	return bus.Queue{Name: q.Name, Rules: rules}
}

// receive leases messages. While it waits, it holds no request memory and notices if the client goes away.
func (k *call) receive(q *bus.Info, want bus.Receive) ([]bus.Delivery, error) {
	if len(k.body) > smallBytes {
		return nil, codeRequestTooLarge.errorf("the body of a request for messages exceeds %d bytes", smallBytes)
	}
	k.release()
	// A partition leader on another broker cannot see the responses that wait here for slow clients. So when many bytes
	// are unsent, a receive asks for less, or is refused.
	switch waiting := k.gateway.Memory.For(k.client).Unsent(); {
	case waiting > k.gateway.Memory.Size():
		return nil, errBusy
	case waiting > k.gateway.Memory.Size()/4:
		want.MaxBytes = smallBytes / 2
	default:
		want.MaxBytes = receiveBytes
	}
	if want.Wait == nil {
		want.Wait = &q.Wait
	}
	if *want.Wait > 0 {
		k.watch()
	}
	sc, cancel := k.polls.Child(k.h.Now().Add(*want.Wait + callMax))
	defer cancel()
	deliveries, err := k.queues.Receive(sc, k.consumed(q), want)
	if errors.Is(err, bus.ErrOverLimit) && (q.FIFO || *want.Wait > 0) {
		return nil, nil // SQS reports this limit only to a short poll of a standard queue
	}
	if err != nil && k.polls.Err() != nil {
		return nil, nil // the client has gone, which is not an error
	}
	k.nc.Counters.MessagesOut.Add(int64(len(deliveries)))
	return deliveries, err
}

// hiding returns the acknowledgements that make the leases of deliveries end d from now.
func hiding(deliveries []bus.Delivery, d time.Duration) []bus.Ack {
	acks := make([]bus.Ack, len(deliveries))
	for i := range deliveries {
		acks[i] = bus.Ack{Receipt: deliveries[i].Receipt, Hide: d}
	}
	return acks
}

// settlement deletes a message, or changes its visibility.
type settlement struct {
	handle string
	hide   *time.Duration // nil deletes
	err    error          // why it cannot be applied; afterwards, the outcome
}

// settle sets the outcome of each settlement. After an error none was applied.
func (k *call) settle(queue string, list []settlement) error {
	acks := make([]bus.Ack, 0, len(list))
	for i := range list {
		s := &list[i]
		ack := bus.Ack{Accept: s.hide == nil}
		if s.hide != nil {
			ack.Hide = *s.hide
		}
		if s.err == nil {
			ack.Receipt, s.err = parseHandle(s.handle)
		}
		if s.err == nil {
			acks = append(acks, ack)
		}
	}
	q, err := k.queues.Cached(k.sc, queue)
	if err != nil || len(acks) == 0 { // a missing queue or permission comes first
		return err
	}
	outcomes, err := k.queues.Settle(k.sc, k.consumed(&q), acks)
	if err != nil {
		return err
	}
	for i := range list {
		if list[i].err == nil {
			list[i].err, outcomes = outcomes[0], outcomes[1:]
		}
		if list[i].hide == nil && errors.Is(list[i].err, bus.ErrNotInFlight) {
			list[i].err = refusedDeletion(k.consumed(&q).Rules)
		}
	}
	return nil
}

// refusedDeletion explains why the leader has not deleted a message. Where a receipt never expires, the message's move
// to a dead-letter queue was interrupted, and the deletion will succeed without effect once that has ended.
func refusedDeletion(rules bus.Rules) error {
	if rules.StrictReceipts {
		return codeNotInFlight.errorf("the receipt handle has expired")
	}
	return codeUnavailable.errorf("the message is on its way to the dead-letter queue, and can no longer be deleted")
}

func (k *call) settleOne(queue string, s settlement) error {
	list := []settlement{s}
	if err := k.settle(queue, list); err != nil {
		return err
	}
	return list[0].err
}
