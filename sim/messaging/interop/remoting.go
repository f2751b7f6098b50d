package interop

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// Remoting clients send single, batched and delayed messages to any broker. They lock queues, pull with a filter, and
// send messages back with and without the topic. They commit, even past a refused send-back and at another broker, and
// reset a running consumer.
//
// Each pull must have exactly the selected messages of its range. A confirmed commit or reset must stay, and no two
// clients may trust one lock. After the faults, every message must be handled or be a dead letter, and two brokers must
// agree on the members.

// pullName is the topic and the group of the remoting clients. Nothing removes its records, so the ledger is exact.
const pullName = sharedName + "-pull"

// The work of the remoting clients.
const (
	WorkPulled        = "messages pulled over RocketMQ's remoting protocol"
	WorkPullRetries   = "retries and dead letters of remoting consumers"
	WorkBareRetries   = "remoting send-backs without a topic"
	WorkFailedRetries = "refused send-backs that a remoting consumer ignored"
	WorkLocksRefused  = "queue locks refused to a second remoting consumer"
)

// The codes of refusals, as a queueclient.Reply has them.
const (
	remotingTopicNotExist        = "17"
	remotingSubscriptionNotExist = "24"
	remotingInvalidParameter     = "29"
)

// puller is a Client that speaks RocketMQ's remoting protocol.
type puller struct{ *Client }

// UseRemoting sends, consumes from one queue, or resets a group.
func UseRemoting(c *Client) {
	if !c.prepare() {
		return
	}
	c.as = c.session[0]
	p, queue := puller{c}, c.Rand.IntN(deadQueue)
	c.as.remoting.Roam()
	switch {
	case !p.createTopic():
	case c.pulls.resetGroups < resetGroupsMax && c.oneIn(8):
		p.resetWhileConsuming()
	case c.oneIn(2):
		p.send()
	case c.oneIn(2):
		p.consume(queue)
	case p.lock(queue):
		p.consume(queue)
		if !c.oneIn(4) {
			p.unlock(queue)
		}
	}
}

func (c puller) createTopic() bool {
	if c.pulls.created {
		return true
	}
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: storedName(c.as.tenant, pullName), NumPartitions: retryQueue, ReplicationFactor: -1,
	}
	resp, ok := c.kafka.Ask(&kmsg.CreateTopicsRequest{
		Version: 5, TimeoutMillis: adminTimeout, Topics: []kmsg.CreateTopicsRequestTopic{topic},
	}).(*kmsg.CreateTopicsResponse)
	if ok && (resp.Topics[0].ErrorCode == 0 || resp.Topics[0].ErrorCode == codeTopicExists) {
		c.pulls.created = true
	}
	return c.pulls.created
}

func (c puller) ask(code int, body []byte, fields ...any) (remotingconn.Frame, bool) {
	f, reply := c.as.remoting.Remoting(code, body, 0, fields...)
	c.w.Note(c.id, fmt.Sprintf("remoting request %d %v: %v, code %d %v", code, fields, reply.Outcome, f.Code, f.Fields))
	return f, c.expect(fmt.Sprint("remoting request ", code), reply)
}

func number(f remotingconn.Frame, field string) int64 {
	n, _ := strconv.ParseInt(f.Fields[field], 10, 64) // the ledger finds a wrong 0
	return n
}

// send makes one attempt with a message, which may be delayed, or with a batch.
func (c puller) send() {
	queue, messages := c.Rand.IntN(retryQueue), make([]*pullMessage, pick(c.Rand, 1, 1, 4))
	code := remotingconn.SendBatchMessage
	var body []byte
	var properties string
	for i := range messages {
		tag := pick(c.Rand, selectedTag, selectedTag, "other")
		m := &pullMessage{
			body: fmt.Sprint("pull-", len(c.pulls.messages)), queue: queue, offset: -1, selected: tag == selectedTag,
			failures: pick(c.Rand, 0, 0, 0, 1, 2), outcome: check.Unknown, delayed: len(messages) == 1 && c.oneIn(4),
		}
		messages[i], c.pulls.messages = m, append(c.pulls.messages, m)
		properties = "TAGS\x01" + tag
		body = binary.BigEndian.AppendUint32(append(body, make([]byte, 16)...), uint32(len(m.body)))
		body = binary.BigEndian.AppendUint16(append(body, m.body...), uint16(len(properties)))
		body = append(body, properties...)
	}
	if len(messages) == 1 {
		code = remotingconn.SendMessageV2
		body = []byte(messages[0].body)
	}
	if messages[0].delayed {
		properties += "\x02DELAY\x011"
	}
	f, reply := c.as.remoting.Remoting(code, body, 0, "b", pullName, "e", queue, "i", properties)
	stored := c.expect("a remoting send", reply)
	// Other records may come between those of a batch, so each has its position in its id.
	ids := strings.Split(f.Fields["msgId"], ",")
	for i, m := range messages {
		c.w.Note(c.id, fmt.Sprintf("sends %s to queue %d: %v", m.body, queue, reply.Outcome))
		if reply.Outcome == check.Failed {
			m.outcome = check.Failed
		}
		if !stored {
			continue
		}
		offset, err := strconv.ParseInt(ids[i][23:], 16, 64) // the 36 bits that both forms of a position share
		if err != nil || !m.locate(offset) || i > 0 && offset <= messages[i-1].offset {
			c.w.Violated("%+v was confirmed with %v", *m, f.Fields)
		}
	}
}

func (c puller) clientID() string { return fmt.Sprint("sim-", c.id, "-", c.lostUnlocks, "@") }

func topicOfQueue(queue int) (topic string, id int) {
	switch queue {
	case retryQueue:
		return "%RETRY%" + pullName, 0
	case deadQueue:
		return "%DLQ%" + pullName, 0
	}
	return pullName, queue
}

func (c puller) lockBody(queue int) []byte {
	topic, id := topicOfQueue(queue)
	const form = `{"consumerGroup":%q,"clientId":%q,"mqSet":[{"topic":%q,"queueId":%d}]}`
	return fmt.Appendf(nil, form, pullName, c.clientID(), topic, id)
}

func (c puller) lock(queue int) bool {
	askedAt := c.w.Now()
	f, ok := c.ask(remotingconn.LockBatchMQ, c.lockBody(queue))
	if !ok {
		return false
	}
	if !bytes.Contains(f.Body, []byte(pullName)) {
		c.w.Count(WorkLocksRefused)
		return false
	}
	if err := c.pulls.locked(queue, c.clientID(), askedAt, c.w.Now()); err != nil {
		c.w.Violated("queue %d of the remoting group: %w", queue, err)
	}
	return true
}

func (c puller) unlock(queue int) {
	if c.pulls.locks[queue].client == c.clientID() {
		c.pulls.locks[queue] = pullLock{}
	}
	if _, ok := c.ask(remotingconn.UnlockBatchMQ, c.lockBody(queue)); !ok {
		c.lostUnlocks++
		c.as.remoting.Close()
	}
}

func (c puller) heartbeat(queue int) bool {
	const form = `{"clientID":%q,"consumerDataSet":[{"groupName":%q,"subscriptionDataSet":[{"topic":%q,"subString":%q}]}]}`
	topic, _ := topicOfQueue(queue)
	_, ok := c.ask(remotingconn.Heartbeat, fmt.Appendf(nil, form, c.clientID(), pullName, topic, selectedTag+" || unused"))
	return ok
}

// consume pulls twice from the committed offset, and commits each time.
func (c puller) consume(queue int) {
	topic, id := topicOfQueue(queue)
	in, askedAt := []any{"consumerGroup", pullName, "topic", topic, "queueId", id}, c.w.Now()
	f, ok := c.ask(remotingconn.QueryConsumerOffset, nil, in...)
	if !ok {
		return
	}
	offset := number(f, "offset")
	if f.Code != remotingconn.Success || !c.pulls.mayBeCommitted(queue, offset, askedAt) {
		c.w.Violated("queue %d of the remoting group has offset %d, which is not its latest commit", queue, offset)
	}
	ok = c.heartbeat(queue)
	for i := 0; i < 2 && ok; i++ {
		offset, ok = c.pull(queue, offset, in)
		ok = ok && c.commit(queue, offset, in)
	}
}

func (c puller) commit(queue int, offset int64, in []any) bool {
	commit := &pullCommit{offset, c.w.Now(), check.NoReturn}
	c.pulls.commits[queue] = append(c.pulls.commits[queue], commit)
	_, reply := c.as.remoting.Remoting(remotingconn.UpdateConsumerOffset, nil, 0, append(in, "commitOffset", offset)...)
	c.w.Note(c.id, fmt.Sprintf("commits offset %d of queue %d: %+v", offset, queue, reply))
	var allowed []string
	if len(c.pulls.stops(queue, commit)) > 0 {
		allowed = []string{remotingInvalidParameter}
	}
	if !c.expect("a remoting commit", reply, allowed...) {
		return false
	}
	commit.ended = c.w.Now()
	return true
}

// pull returns the offset to commit, if it has handled or sent back every message.
func (c puller) pull(queue int, from int64, in []any) (next int64, ok bool) {
	wait := pick(c.Rand, 0, 0, 300*time.Millisecond)
	f, reply := c.as.remoting.Remoting(remotingconn.PullMessage, nil, wait, append(in, "queueOffset", from,
		"maxMsgNums", pick(c.Rand, 1, 2, 32), "sysFlag", 2, "suspendTimeoutMillis", wait.Milliseconds())...)
	// The client may have connected anew since its heartbeat.
	if !c.expect("a pull", reply, remotingSubscriptionNotExist) {
		return 0, false
	}
	next, got := number(f, "nextBeginOffset"), f.Messages()
	c.w.Note(c.id, fmt.Sprintf("pulls %+v from queue %d, offsets %d to %d", got, queue, from, next))
	messages, err := c.pulls.pulled(queue, from, next, got)
	if err != nil || next < from {
		c.w.Violated("a pull of offsets %d to %d from queue %d of the remoting group: %v", from, next, queue, err)
	}
	for i, m := range messages {
		c.w.Count(WorkPulled)
		if got[i].Retries >= m.failures {
			m.finished = true
			continue
		}
		m.sentBack = max(m.sentBack, got[i].Retries+1)
		if !c.sendBack(queue, got[i]) {
			return 0, false
		}
	}
	return next, true
}

// sendBack reports whether the consumer goes on. Like older Go clients it does so after any response, even a refusal,
// and like older C++ clients it may leave out the topic. A malformed field makes some attempts fail without a fault.
func (c puller) sendBack(queue int, d remotingconn.Message) bool {
	fields := []any{"group", pullName, "offset", d.Position, "maxReconsumeTimes", retriesMax}
	if c.oneIn(2) {
		fields = append(fields, "originTopic", pullName)
	} else {
		c.w.Count(WorkBareRetries)
	}
	level := "1"
	var allowed []string
	if c.oneIn(3) {
		level = "malformed"
		allowed = []string{remotingInvalidParameter}
	}
	back := &pullSendBack{offset: d.Offset, ended: check.NoReturn}
	c.pulls.sendBacks[queue] = append(c.pulls.sendBacks[queue], back)
	f, reply := c.as.remoting.Remoting(remotingconn.ConsumerSendMsgBack, nil, 0, append(fields, "delayLevel", level)...)
	c.w.Note(c.id, fmt.Sprintf("sends back %s with %v: %+v", d.Body, fields, reply))
	switch {
	case c.expect("a send-back", reply, allowed...):
		back.ended = c.w.Now()
		c.w.Count(WorkPullRetries)
	case reply.Code == remotingInvalidParameter:
		c.w.Count(WorkFailedRetries)
	default:
		return f.IsResponse()
	}
	if c.oneIn(2) { // the commit goes to a broker that may not have seen a failure
		c.as.remoting.Move()
	}
	return c.heartbeat(queue)
}

// hasDeadLetters asks whether their topic exists, which a send-back that was never confirmed may have created.
func (c puller) hasDeadLetters() bool {
	topic, id := topicOfQueue(deadQueue)
	_, reply := c.as.remoting.Remoting(remotingconn.GetMaxOffset, nil, 0, "topic", topic, "queueId", id)
	return c.expect("a query of the dead letters", reply, remotingTopicNotExist)
}

// DrainRemoting consumes until every message is handled or dead, and compares the members at two brokers.
func (c Finisher) DrainRemoting() error {
	for quietSince := c.Host.Now(); len(c.pulls.owed()) > 0; {
		owed := c.pulls.owed()
		for queue := range pullQueues {
			if queue != deadQueue || puller(c).hasDeadLetters() {
				puller(c).consume(queue)
			}
		}
		if len(c.pulls.owed()) < len(owed) {
			quietSince = c.Host.Now()
		} else if c.Host.Now().Sub(quietSince) > drainQuiet || !c.pause(drainPause) {
			return fmt.Errorf("%d messages have not reached the remoting group, such as %+v", len(owed), *owed[0])
		}
	}
	return puller(c).compareMembers()
}

func (c puller) compareMembers() error {
	other := puller{c.NewClient(c.id + 1)}
	defer other.Close()
	other.Begin(c.Task, nil)
	var joined []string
	for _, p := range []puller{c, other, c} {
		if !p.heartbeat(0) {
			return fmt.Errorf("join the remoting group: %w", errRequest)
		}
		joined = append(joined, p.clientID())
		f, _ := p.ask(remotingconn.GetConsumerListByGroup, nil, "consumerGroup", pullName)
		for _, id := range joined {
			if !bytes.Contains(f.Body, []byte(id)) {
				return fmt.Errorf("the members %s lack %s", f.Body, id)
			}
		}
	}
	return nil
}
