package queueclient

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	wire "github.com/weirmq/weir/internal/amqpwire"
)

// The work of CheckDiscipline.
const (
	WorkAMQPBacklogs  = "AMQP queues that kept to their priorities and limits"
	WorkAMQPConsumers = "AMQP queues that served the right consumer"
)

// trial is the use of a new queue by one client, who therefore knows what must be in it (rules 104 and 105). It ends
// with the first request that fails.
type trial struct {
	*AMQPClient
	queue   string
	workers []*AMQPClient
}

// trialMessage is also its own body.
type trialMessage struct{ number, priority byte }

// CheckDiscipline tries priorities, a length limit, a TTL of 0, or the choice among consumers.
func (c *AMQPClient) CheckDiscipline() {
	c.requests++
	t := &trial{queue: fmt.Sprint("a-trial-", c.requests), AMQPClient: c}
	t.AMQPClient = t.newWorker()
	steps := []func() bool{t.prioritize, t.dropHead, t.rejectPublish, t.expireAtOnce, t.handOver, t.rankConsumers}
	if steps[c.Rand.IntN(len(steps))]() {
		t.call(wire.Method{ID: wire.QueueDelete, Queue: t.queue})
	}
	for _, w := range t.workers {
		w.Close()
	}
}

func (t *trial) newWorker() *AMQPClient {
	w := t.NewAMQPClient(t.broker + t.Rand.IntN(3))
	w.Task = t.Task
	t.workers = append(t.workers, w)
	return w
}

func numberArgument(name string, n int) wire.Table {
	return wire.Table{}.With(name, wire.Number(wire.KindInt, int64(n)))
}

func (t *trial) declare(args wire.Table) bool {
	return t.dial() && t.call(wire.Method{ID: wire.QueueDeclare, Queue: t.queue, Args: args}) != nil
}

// consumer returns nil after a failure.
func (t *trial) consumer(prefetch uint16, priority int) *AMQPClient {
	w := t.newWorker()
	// The get returns once the queue's leader knows of the worker's broker.
	if !w.dial() || w.get(t.queue) == nil || w.call(wire.Method{ID: wire.BasicQos, Prefetch: prefetch}) == nil ||
		w.call(wire.Method{ID: wire.BasicConsume, Queue: t.queue, Args: numberArgument("x-priority", priority)}) == nil {
		return nil
	}
	return w
}

const trialMessages = 6

// fill publishes in one burst, and returns the messages that are confirmed.
func (t *trial) fill() (confirmed []trialMessage) {
	var frames []byte
	var confirms []func()
	for i := range byte(trialMessages) {
		m := trialMessage{i, byte(t.Rand.IntN(3))}
		t.published++
		frames = (&wire.Method{ID: wire.BasicPublish, Key: t.queue}).Append(frames, amqpChannel)
		frames = wire.AppendContent(frames, amqpChannel, &wire.Properties{wire.Priority: {m.priority}},
			[]byte{m.number, m.priority}, wire.FrameMin)
		confirms = append(confirms, func() { confirmed = append(confirmed, m) })
	}
	if t.write(frames) {
		t.awaitConfirms(confirms)
	}
	t.pause(500 * time.Millisecond)
	return confirmed
}

// drain leaves the messages unacknowledged.
func (t *trial) drain() (got []trialMessage, ok bool) {
	for {
		m := t.get(t.queue)
		if m == nil || m.ID == wire.BasicGetEmpty {
			return got, m != nil
		}
		got = append(got, trialMessage{m.body[0], m.body[1]})
	}
}

// receivedBy returns what a consumer has got so far.
func receivedBy(w *AMQPClient) (got []trialMessage, ok bool) {
	ok = w.sync()
	for _, m := range w.inbox {
		got = append(got, trialMessage{m.body[0], m.body[1]})
	}
	return got, ok
}

// expect counts a result that no fault has changed.
func (t *trial) expect(work string, want, got []trialMessage) bool {
	if !slices.Equal(want, got) {
		return false
	}
	t.w.Count(work)
	return true
}

// requireKept drains the queue. No fault excuses the loss or the order of the kept messages.
func (t *trial) requireKept(kept []trialMessage) bool {
	got, ok := t.drain()
	isExtra := func(m trialMessage) bool { return !slices.Contains(kept, m) }
	if ok && !slices.Equal(kept, slices.DeleteFunc(slices.Clone(got), isExtra)) {
		t.w.Fail("%s delivered %v from %s, which had to keep %v", t.addr, got, t.queue, kept)
	}
	return ok && t.expect(WorkAMQPBacklogs, kept, got)
}

func (t *trial) prioritize() bool {
	if !t.declare(numberArgument("x-max-priority", 2)) {
		return false
	}
	sent := t.fill()
	slices.SortStableFunc(sent, func(a, b trialMessage) int { return cmp.Compare(b.priority, a.priority) })
	return t.requireKept(sent)
}

// declareLimited returns how many messages fit, or 0 after a failure.
func (t *trial) declareLimited(overflow string) int {
	limit := 1 + t.Rand.IntN(trialMessages-1)
	args := numberArgument("x-max-length", limit)
	if t.Rand.IntN(2) == 0 {
		args = numberArgument("x-max-length-bytes", 2*limit+1)
	}
	if !t.declare(args.With("x-overflow", wire.String(overflow))) {
		return 0
	}
	return limit
}

func (t *trial) dropHead() bool {
	limit := t.declareLimited("drop-head")
	sent := t.fill()
	return len(sent) == trialMessages && t.requireKept(sent[trialMessages-limit:])
}

func (t *trial) rejectPublish() bool {
	t.declareLimited("reject-publish")
	sent := t.fill()
	return t.requireKept(sent)
}

// serve fills a queue whose two consumers have a prefetch of two, and returns what each has got.
func (t *trial) serve(args wire.Table, priority int) (sent []trialMessage, got [2][]trialMessage, ok bool) {
	if !t.declare(args) || t.consumer(2, 0) == nil || t.consumer(2, priority) == nil {
		return nil, got, false
	}
	sent = t.fill()
	ok = len(sent) == trialMessages
	for i := 0; ok && i < len(got); i++ {
		got[i], ok = receivedBy(t.workers[1+i])
	}
	return sent, got, ok
}

func (t *trial) rankConsumers() bool {
	sent, got, ok := t.serve(nil, 1)
	return ok && t.expect(WorkAMQPConsumers, sent[:4], append(got[1], got[0]...))
}

func (t *trial) expireAtOnce() bool {
	sent, got, ok := t.serve(numberArgument("x-message-ttl", 0), 1)
	return ok && t.expect(WorkAMQPConsumers, sent[:4], append(got[1], got[0]...)) && t.requireKept(nil)
}

// handOver requires one active consumer, whose successor begins with its messages.
func (t *trial) handOver() bool {
	yes := wire.Value{Kind: wire.KindBool, Data: []byte{1}}
	sent, got, ok := t.serve(wire.Table{}.With("x-single-active-consumer", yes), 0)
	if !ok {
		return false
	}
	active, standby := t.workers[1], t.workers[2]
	// A fenced broker may not have closed its channel yet, but it can get nothing from the queue any more.
	if len(got[0]) > 0 && len(got[1]) > 0 && active.get(t.queue) != nil && standby.get(t.queue) != nil {
		t.w.Fail("%s has a single active consumer, and served two: %v", t.queue, got)
	}
	if len(got[0]) == 0 { // the brokers' clocks decide which was first
		active, standby = standby, active
	}
	if !t.expect(WorkAMQPConsumers, sent[:2], append(got[0], got[1]...)) ||
		active.call(wire.Method{ID: wire.ConnectionClose}) == nil {
		return false
	}
	t.pause(500 * time.Millisecond)
	taken, ok := receivedBy(standby)
	return ok && t.expect(WorkAMQPConsumers, sent[:2], taken)
}
