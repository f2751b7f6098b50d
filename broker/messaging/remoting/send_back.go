package remoting

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

// idBytesMax bounds what a pending retry keeps of a message's id. Those of RocketMQ's clients have up to 56 bytes.
const idBytesMax = 128

var errUnknownTopic = errors.New("the field originTopic is absent, and this connection has not pulled the message")

// sendBack is a consumer's request to get a message again later.
type sendBack struct {
	group    string // as the client names it
	position int64
	asked    retry    // the template for retries, which lacks the queue and the offset
	retries  []*retry // the pending retries of this request; several if the position is ambiguous
	tried    bool     // sendBack has attempted each of the retries
}

// prepareSendBack parses the request and begins its retries. It runs in the reading task, so that they are pending
// before the connection's next commit.
func (k *call) prepareSendBack() error {
	b := &sendBack{group: k.request.Fields.Get("group"), position: k.number("offset")}
	k.back = b
	if err := cmp.Or(k.badField, checkName("consumer group", b.group, groupBytesMax)); err != nil {
		return answered(err)
	}
	b.asked = retry{
		level: k.optional("delayLevel", 0), limit: k.retryLimit(b.group), memory: k.c.state.share,
	}
	if id := k.request.Fields.Get("originMsgId"); len(id) <= idBytesMax {
		b.asked.id = id
	}
	_ = k.beginRetries() // sendBack repeats it with newer metadata, and reports the error
	return answered(k.badField)
}

// sendBack copies a message that its consumer has failed to handle. The consumer moves on once the copy is durable.
func (k *call) sendBack() error {
	b := k.back
	if len(b.retries) == 0 {
		if err := k.s.Topics.CatchUp(k.sc); err != nil {
			return err
		}
		if err := k.beginRetries(); err != nil {
			return err
		}
	}
	var failure, absence error
	copied := false
	for _, r := range b.retries {
		switch err := k.attempt(b.group, r); {
		case err == nil:
			copied = true
		case errors.Is(err, errNotInLog):
			absence = err
		default:
			failure = err
		}
	}
	b.tried = true
	if copied {
		return failure
	}
	return cmp.Or(failure, absence)
}

// sendBackFailed leaves the message to the group's next commit, even if the request was refused before it ran. The
// client may take a response for success, so it gets one only after the failure is stored.
func (k *call) sendBackFailed(isAnswered bool) (mayAnswer bool) {
	if k.back == nil && k.c.nc.Client() != nil {
		_ = k.prepareSendBack() // the call has its error
	}
	if k.back == nil {
		return isAnswered
	}
	if !k.back.tried {
		for _, r := range k.back.retries {
			k.s.retries.failed(r)
		}
	}
	k.release()
	for _, r := range k.back.retries {
		if !isAnswered {
			k.c.recordFailuresLater(r.queue)
		} else if k.c.recordFailures(r.queue) != nil {
			return false
		}
	}
	return isAnswered
}

// beginRetries finds the queue of the message without I/O, and adds the pending retries. The copy may later be stored
// by another user's commit, with that user's rights. So this client must have been sent the message, or have the right
// to read it now.
func (k *call) beginRetries() error {
	b := k.back
	b.retries = k.pulledRetries()
	if len(b.retries) == 0 && k.client != nil { // a request that has failed its login has no rights
		named, err := k.namedRetries()
		if err != nil {
			return err
		}
		b.retries = named
	}
	for _, r := range b.retries {
		k.s.retries.begin(r, k.c.h.Now())
	}
	return nil
}

// origin returns the client's name of the topic of a position, or "" if the request does not say it.
func (k *call) origin(at position) string {
	if at.retry {
		return retryPrefix + k.back.group
	}
	return k.request.Fields.Get("originTopic")
}

// pulledRetries looks among the queues that the connection has pulled. If a position without a stream fits several
// messages, each of them is retried: a duplicate does less harm than a loss.
func (k *call) pulledRetries() (found []*retry) {
	b, c := k.back, k.c
	at := unpack(b.position)
	fits := func(q *groupQueue) bool {
		if origin := k.origin(at); origin != "" {
			return q.partition.Index == at.partition && q.clientTopic == origin
		}
		return q.partition.Index == at.partition && !strings.HasPrefix(q.clientTopic, retryPrefix)
	}
	inStream, exact := unpackStream(b.position)
	if exact {
		p, exists := k.s.partitionOfStream(inStream.stream)
		fits = func(q *groupQueue) bool { return exists && q.partition == p }
	}
	for _, from := range c.pulledSources(b.group, fits) {
		for _, r := range k.retriesIn(from) {
			if r.offset < from.pulledTo {
				r.pulled = true
				found = append(found, r)
			}
		}
	}
	return found
}

// source is a queue from which the message of a send-back may have come.
type source struct {
	queue    queueName
	topic    string // as the client names it
	pulledTo int64  // 0 if the message came through another connection
}

// pulledSources returns those of the connection's queues that fit. It takes the client's name of the group.
func (c *conn) pulledSources(group string, fits func(*groupQueue) bool) (found []source) {
	group = c.nc.Client().Namespace.Add(weirName(group))
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[group]
	if g == nil {
		return nil
	}
	for _, p := range slices.SortedFunc(maps.Keys(g.queues), comparePartitions) {
		if q := g.queues[p]; fits(q) {
			found = append(found, source{q.name(), q.clientTopic, q.pulledTo})
		}
	}
	return found
}

// namedRetries finds the queue from the request alone, for a message that the client has pulled through another
// connection.
func (k *call) namedRetries() ([]*retry, error) {
	b := k.back
	group, err := k.group(b.group)
	if err != nil {
		return nil, err
	}
	at := unpack(b.position)
	topic := k.origin(at)
	if inStream, exact := unpackStream(b.position); exact {
		p, _ := k.s.partitionOfStream(inStream.stream) // an unknown stream gives no topic, which is refused below
		t := k.s.Topics.ByID(p.Topic)
		if t == nil || t.Internal || !k.client.Namespace.Owns(t.Name) {
			return nil, answered(refuse(wire.InvalidParameter,
				"the field offset is %d, which names a message of no topic", b.position))
		}
		at.partition = p.Index
		if queuedef.TopicName(k.stored(topic)) != t.Name {
			topic = clientName(k.client.Namespace.Strip(t.Name))
		}
	}
	if topic == "" {
		return nil, errUnknownTopic
	}
	if err := k.authorize(topic, acl.Read); err != nil {
		return nil, err
	}
	queue := queueName{group, queuedef.TopicName(k.stored(topic)), at.partition}
	return k.retriesIn(source{queue: queue, topic: topic}), nil
}

// retriesIn returns a retry for each offset of a queue that the request's position can mean.
func (k *call) retriesIn(from source) (retries []*retry) {
	inStream, exact := unpackStream(k.back.position)
	offsets := []int64{inStream.offset}
	if !exact {
		offsets = wholeOffsets(k.s.logOf(from.queue), unpack(k.back.position).offset, from.pulledTo)
	}
	for _, offset := range offsets {
		r := k.back.asked
		r.queue = from.queue
		r.topic = from.topic
		r.offset = offset
		r.exact = exact
		retries = append(retries, &r)
	}
	return retries
}
