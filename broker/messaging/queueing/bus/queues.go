package bus

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// MQTT's topics. They cannot be declared, because a queue would delete records that MQTT's sessions still need.
const (
	MQTTTopic         = "mqtt"
	MQTTRetainedTopic = "mqtt.retained"
)

// Declare creates a queue, and reports whether it did. If the name is taken, it returns the existing queue or topic.
// The error is then ErrConflict if that is a plain topic (an ordinary Kafka topic), or a queue whose settings differ in
// more than tags. It needs Create, and Write on the dead-letter queue. Any name of up to queuedef.NameMax bytes is
// allowed; see queuedef.TopicName.
func (c Client) Declare(sc *host.Scope, name string, s Settings) (_ Info, created bool, _ error) {
	key := admin.NameKey(c.hostPrefix + name)
	if key == admin.NameKey(MQTTTopic) || key == admin.NameKey(MQTTRetainedTopic) {
		return Info{}, false, replica.Explain(ErrInvalid, fmt.Sprintf(
			"the name %s is reserved for MQTT's messages; choose another, or receive from it without creating it", name))
	}
	name, s.DeadLetter.Queue = c.stored(name), c.stored(s.DeadLetter.Queue)
	if err := c.beginCreation(sc, "DeclareQueue", queuedef.Resource(name)); err != nil {
		return Info{}, false, err
	}
	if err := c.authorizeTarget("DeclareQueue", s.DeadLetter); err != nil {
		return Info{}, false, err
	}
	if s.DeadRoute.Enabled {
		s.DeadRoute.HostPrefix = c.hostPrefix
	}
	if err := c.authorizeDeadRoute("DeclareQueue", name, s.DeadRoute); err != nil {
		return Info{}, false, err
	}
	s.Grantor = c.grantor()
	if c.dryRun != nil {
		return Info{}, false, c.hide(c.dryRun.DeclareQueue(sc, name, s))
	}
	info, effect, err := c.service.Declare(sc, name, s)
	created = effect == queueing.Created
	switch {
	case effect == queueing.ReconnectedDeadLetters:
		c.logChange("AlterQueue", name, "connect to the new dead-letter queue "+s.DeadLetter.Queue, err)
	case effect == queueing.AdoptedParking:
		c.logChange("AlterQueue", name, "dead-letter strategy "+queuedef.AtLeastOnce, err)
	case created || err != nil:
		c.logChange("CreateQueue", name, describeSettings(s), err)
	}
	return c.visibleInfo(info), created, c.hide(err)
}

// authorizeTarget keeps a client from writing to a dead-letter queue with the broker's authority.
func (c Client) authorizeTarget(call string, target DeadLetter) error {
	if target.Queue == "" {
		return nil
	}
	return c.authorize(call, acl.Write, queuedef.Resource(target.Queue))
}

// Describe returns a queue or a plain topic, with every change that was confirmed before. It needs Describe.
func (c Client) Describe(sc *host.Scope, name string) (Info, error) {
	name = c.stored(name)
	if err := c.begin(sc, "DescribeQueue", acl.Describe, queuedef.Resource(name)); err != nil {
		return Info{}, err
	}
	info, err := c.service.Describe(sc, name)
	return c.visibleInfo(info), c.hide(err)
}

// Cached is Describe from what this broker knows, which may be milliseconds old. It is cheap enough for every Send,
// charges no quota, and leaves out Tags.
func (c Client) Cached(sc *host.Scope, name string) (Info, error) {
	name = c.stored(name)
	if err := c.authorize("DescribeQueue", acl.Describe, queuedef.Resource(name)); err != nil {
		return Info{}, err
	}
	info, err := c.service.Cached(sc, name)
	return c.visibleInfo(info), c.hide(err)
}

// Alter changes settings atomically. change may be called repeatedly, gets maps that are not nil, and its error is
// returned. It needs AlterConfigs. Changing DeadLetter also needs Read, and Write on the dead-letter queue.
func (c Client) Alter(sc *host.Scope, name string, change func(*Settings) error) (Info, error) {
	name = c.stored(name)
	topic := queuedef.Resource(name)
	if err := c.begin(sc, "AlterQueue", acl.AlterConfigs, topic); err != nil {
		return Info{}, err
	}
	var detail string
	// change sees the client's name of the dead-letter queue. If it leaves that alone, the stored value stays, even one
	// that is outside the client's namespace.
	changeStored := func(s *Settings) error {
		stored, shown := s.DeadLetter, c.visibleTarget(s.DeadLetter)
		s.DeadLetter = shown
		err := change(s)
		if s.DeadLetter != shown {
			stored = s.DeadLetter
			stored.Queue = c.stored(stored.Queue)
		}
		s.DeadLetter, s.Grantor = stored, c.grantor()
		detail = describeSettings(*s)
		return err
	}
	info, err := c.service.Alter(sc, name, changeStored, func(target DeadLetter) error {
		if err := c.authorize("AlterQueue", acl.Read, topic); err != nil {
			return err
		}
		return c.authorizeTarget("AlterQueue", target)
	})
	c.logChange("AlterQueue", name, detail, err)
	return c.visibleInfo(info), c.hide(err)
}

// Delete removes a queue with its messages. It refuses a plain topic with ErrInvalid. It needs Delete.
func (c Client) Delete(sc *host.Scope, name string) error {
	return c.DeleteIf(sc, name, func() error { return nil })
}

// DeleteIf is Delete, unless condition returns an error right before the deletion.
func (c Client) DeleteIf(sc *host.Scope, name string, condition func() error) error {
	name = c.stored(name)
	if err := c.begin(sc, "DeleteQueue", acl.Delete, queuedef.Resource(name)); err != nil {
		return err
	}
	err := c.service.Delete(sc, name, condition)
	c.logChange("DeleteQueue", name, "", err)
	return c.hide(err)
}

// Purge removes every message from a queue, leased and delayed ones included. A plain topic keeps its records for its
// other readers. It needs Delete.
func (c Client) Purge(sc *host.Scope, q Queue) error {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "PurgeQueue", acl.Delete, q); err != nil {
		return err
	}
	err := c.service.Purge(sc, q)
	c.logChange("PurgeQueue", q.Name, "", err)
	return c.hide(err)
}

// List returns the queues whose names begin with prefix and that the client may describe, sorted by name. It leaves out
// plain topics, and Tags. The caller must not change the Attributes.
func (c Client) List(sc *host.Scope, prefix string) ([]Info, error) {
	if err := c.admit(sc); err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(c.service.List(sc, c.storedPrefix(prefix)), func(q Info) bool {
		return !c.mayDescribe(queuedef.Resource(q.Name))
	})
	for i := range list {
		list[i] = c.visibleInfo(list[i])
	}
	return list, nil
}

// Stats asks the leaders of a queue for its numbers. It needs Describe.
func (c Client) Stats(sc *host.Scope, q Queue) (Stats, error) {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "QueueStats", acl.Describe, q); err != nil {
		return Stats{}, err
	}
	stats, err := c.service.Stats(sc, q)
	return stats, c.hide(err)
}

// beginOn is begin for a Queue. As in Kafka, a group also needs Read on the group.
func (c Client) beginOn(sc *host.Scope, call string, op acl.Operation, q Queue) error {
	if err := c.begin(sc, call, op, queuedef.Resource(q.Name)); err != nil {
		return err
	}
	if q.Group == "" || c.authorized {
		return nil
	}
	return c.client.Authorize(call, acl.Read, acl.Group, q.Group)
}

// CreateGroup makes a group that receives the records appended from now on, unless it exists; a consumer group starts
// where its GroupRules say. With keep above 0 the group is deleted once nobody has called CreateGroup for so long, so
// its users repeat the call. It needs Read.
func (c Client) CreateGroup(sc *host.Scope, q Queue, keep time.Duration) error {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "CreateQueueGroup", acl.Read, q); err != nil {
		return err
	}
	return c.hide(c.service.Groups.Create(sc, q, keep))
}

// SkipGroup finishes a group's records below an offset of each partition. It needs Read.
func (c Client) SkipGroup(sc *host.Scope, q Queue, ends []int64) error {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "SkipQueueGroup", acl.Read, q); err != nil {
		return err
	}
	return c.hide(c.service.Groups.Skip(sc, q, ends))
}

// DeleteGroup removes a group, if it exists. Calls for it then fail with ErrNotFound, at the latest when they would
// have delivered a message. It needs Read.
func (c Client) DeleteGroup(sc *host.Scope, q Queue) error {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "DeleteQueueGroup", acl.Read, q); err != nil {
		return err
	}
	err := c.service.Groups.Delete(sc, q)
	c.logChange("DeleteGroup", q.Group, "topic "+q.Name, err)
	return c.hide(err)
}

// Send stores messages in order, with one wait for all, and returns an outcome for each. If Send itself returns an
// error, it has stored no message. If the outcome of a message is ErrUnknownOutcome, the caller must not reuse that
// message's memory.
func (c Client) Send(sc *host.Scope, name string, messages []Message) ([]Sent, error) {
	name = c.stored(name)
	if err := c.beginSend(sc, name, messages); err != nil {
		return nil, err
	}
	return c.hideSent(c.service.Send(sc, name, messages))
}

// StartSend is Send with a callback. See queueing.Service.StartSend for when it calls done, and for the meaning of
// later.
func (c Client) StartSend(sc *host.Scope, name string, messages []Message, done func([]Sent, error)) (later bool) {
	name = c.stored(name)
	if err := c.beginSend(sc, name, messages); err != nil {
		done(nil, err)
		return false
	}
	return c.service.StartSend(sc, name, messages, func(results []Sent, err error) { done(c.hideSent(results, err)) })
}

func (c Client) beginSend(sc *host.Scope, stored string, messages []Message) error {
	if err := c.begin(sc, "Send", acl.Write, queuedef.Resource(stored)); err != nil {
		return err
	}
	if err := c.beginWrite(sc); err != nil {
		return err
	}
	bytes := 0
	for _, m := range messages {
		bytes += sizeOf(m.Key, m.Body, m.Headers)
	}
	c.charge(quota.Produce, bytes)
	return nil
}

func (c Client) hideSent(results []Sent, err error) ([]Sent, error) {
	for i := range results {
		results[i].Err = c.hide(results[i].Err)
	}
	return results, c.hide(err)
}

// Receive leases messages, and returns once the leases are durable. It returns none when the wait is over or the broker
// drains, and at once when sc ends. A call that is waiting holds no lease.
func (c Client) Receive(sc *host.Scope, q Queue, want Receive) ([]Delivery, error) {
	q = c.storedQueue(q)
	if err := c.beginRead(sc, "Receive", q); err != nil {
		return nil, err
	}
	deliveries, err := c.service.Receive(sc, q, want)
	if denial := c.recheckDeliveries(q, deliveries); denial != nil {
		return nil, denial
	}
	c.chargeDeliveries(deliveries)
	return deliveries, c.hide(err)
}

// Peek returns up to limit messages that Receive would, without leasing them. Their Count is that of the deliveries so
// far.
func (c Client) Peek(sc *host.Scope, q Queue, limit int) ([]Delivery, error) {
	q = c.storedQueue(q)
	if err := c.beginRead(sc, "Peek", q); err != nil {
		return nil, err
	}
	deliveries, err := c.service.Peek(sc, q, limit)
	c.chargeDeliveries(deliveries)
	return deliveries, c.hide(err)
}

func (c Client) beginRead(sc *host.Scope, call string, q Queue) error {
	if err := c.beginOn(sc, call, acl.Read, q); err != nil {
		return err
	}
	return c.awaitQuota(sc, quota.Fetch)
}

func (c Client) chargeDeliveries(deliveries []Delivery) {
	bytes := 0
	for i := range deliveries {
		d := &deliveries[i]
		bytes += sizeOf(d.Key, d.Body, d.Headers)
	}
	c.charge(quota.Fetch, bytes)
}

// Settle applies acknowledgements in order. It returns an error for each, which is nil if the effect of that
// acknowledgement is durable. If the second result is an error, none was applied.
func (c Client) Settle(sc *host.Scope, q Queue, acks []Ack) ([]error, error) {
	q = c.storedQueue(q)
	if err := c.beginOn(sc, "Settle", acl.Read, q); err != nil {
		return nil, err
	}
	errs, err := c.service.Settle(sc, q, acks)
	for i := range errs {
		errs[i] = c.hide(errs[i])
	}
	return errs, c.hide(err)
}

// The priorities of MNS.
const (
	HeaderPriority  = queuedef.HeaderPriority
	DefaultPriority = queuedef.DefaultPriority
	PriorityMax     = queuedef.PriorityMax
)

// PriorityOf returns the MNS priority in a message's headers.
func PriorityOf(headers []batch.Header) int64 { return queuedef.PriorityOf(headers) }
