package queueclient

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// The queues of a Keeper. Nobody acknowledges their messages, whose bodies are their numbers.
const (
	AMQPKept    = "a-kept"    // it holds them all, and a rival asks for them
	AMQPOrdered = "a-ordered" // it is the only consumer, and holds the first few
)

// The work of a Keeper.
const (
	WorkAMQPKept    = "held AMQP messages withheld from a rival"
	WorkAMQPInOrder = "AMQP messages back in order after their holder"
	WorkAMQPDealt   = "AMQP bursts shared among idle workers"
)

const (
	keptMessages    = 5
	orderedPrefetch = 2
)

// Keeper is a worker with long tasks. It keeps its channel and its messages for as long as the broker lets it, through
// whatever befalls their queues (rules 91 and 92).
type Keeper struct {
	*AMQPClient
	// Restarted reports whether the node at an address has started anew since a time.
	Restarted func(addr string, since int64) bool

	sent      int
	confirmed []int           // in AMQPOrdered, ascending
	seen      map[string]bool // messages, on any channel
	holds     map[string]bool // on this one
	abandoned []abandonedChannel
	sole      bool // no earlier channel could hold messages when this one began
}

type abandonedChannel struct {
	addr     string
	openedAt int64
}

// NewKeeper returns a Keeper that begins at the n-th broker. The caller sets its Task.
func (r *Run) NewKeeper(n int) *Keeper {
	return &Keeper{AMQPClient: r.NewAMQPClient(n), seen: map[string]bool{}}
}

// publishNumbers reports whether all its messages are confirmed.
func (c *AMQPClient) publishNumbers(queue string, first, n int) bool {
	var frames []byte
	for i := range n {
		c.published++
		publish := wire.Method{ID: wire.BasicPublish, Key: queue}
		frames = append(frames, amqpconn.EncodeContent(publish, wire.Properties{}, fmt.Append(nil, first+i))...)
	}
	confirmed := 0
	if c.write(frames) {
		c.awaitConfirms(slices.Repeat([]func(){func() { confirmed++ }}, n))
	}
	return confirmed == n
}

// get returns the response, or nil.
func (c *AMQPClient) get(queue string) *amqpconn.Message {
	if !c.post(wire.Method{ID: wire.BasicGet, Queue: queue}) {
		return nil
	}
	return c.await(wire.BasicGetOK, wire.BasicGetEmpty)
}

func (c *AMQPClient) subscribe(queue string, prefetch uint16) bool {
	return c.call(wire.Method{ID: wire.BasicQos, Prefetch: prefetch}) != nil &&
		c.call(wire.Method{ID: wire.BasicConsume, Queue: queue, Consumer: queue}) != nil
}

func (k *Keeper) reconnect() bool {
	if !k.dial() {
		return false
	}
	// The responses below prove that this connection is from after the restart, so that the epoch before has ended.
	mayHold := slices.DeleteFunc(slices.Clone(k.abandoned), func(old abandonedChannel) bool {
		return old.addr == k.addr && k.Restarted(old.addr, old.openedAt)
	})
	if k.call(wire.Method{ID: wire.QueueDeclare, Queue: AMQPKept, Durable: true}) == nil ||
		k.call(wire.Method{ID: wire.QueueDeclare, Queue: AMQPOrdered, Durable: true}) == nil {
		return false
	}
	for len(k.confirmed) < keptMessages {
		k.sent += keptMessages
		if !k.publishNumbers(AMQPKept, k.sent, 2) || !k.publishNumbers(AMQPOrdered, k.sent, keptMessages) {
			return k.fail()
		}
		for i := range keptMessages {
			k.confirmed = append(k.confirmed, k.sent+i)
		}
	}
	k.sole, k.holds = len(mayHold) == 0, map[string]bool{}
	k.abandoned = append(mayHold, abandonedChannel{k.addr, k.now()})
	return k.subscribe(AMQPOrdered, orderedPrefetch) && k.subscribe(AMQPKept, 0)
}

// Keep looks at what has arrived, and sometimes lets a rival ask for it, or starts over.
func (k *Keeper) Keep() {
	if !k.open && !k.reconnect() || !k.sync() {
		return
	}
	k.checkInbox()
	switch n := k.Rand.IntN(24); {
	case n == 0 && k.call(wire.Method{ID: wire.ConnectionClose}) != nil:
		k.abandoned = k.abandoned[:len(k.abandoned)-1]
		k.Close()
		k.roam()
	case n%4 == 1:
		k.meetRival()
	}
}

// Resume takes the first messages on a new channel after the faults, and leaves that open for the next crash.
func (k *Keeper) Resume() error {
	k.Close()
	if !k.reconnect() {
		return errRequest
	}
	k.pause(time.Second)
	if !k.sync() {
		return errRequest
	}
	k.checkInbox()
	return nil
}

func (k *Keeper) checkInbox() {
	for _, m := range k.Deliveries() {
		k.checkDelivery(m.Consumer, &m)
	}
}

func (k *Keeper) checkDelivery(queue string, m *amqpconn.Message) {
	name := fmt.Sprintf("%s#%s", queue, m.Body)
	switch {
	case k.holds[name]:
		k.w.Fail("%s delivered %s again to the channel that holds it", k.addr, name)
	case k.seen[name] && !m.Redelivered:
		k.w.Fail("%s delivered %s again, without the flag redelivered", k.addr, name)
	case queue == AMQPOrdered && k.sole:
		number, _ := strconv.Atoi(string(m.Body))
		for _, earlier := range k.confirmed {
			if earlier < number && !k.holds[fmt.Sprint(queue, "#", earlier)] {
				k.w.Fail("%s delivered %s before message %d, whose holder is gone", k.addr, name, earlier)
			}
		}
		if k.seen[name] {
			k.w.Count(WorkAMQPInOrder)
		}
	}
	k.holds[name], k.seen[name] = true, true
}

// meetRival requires that a message which another channel gets is not the Keeper's. A fenced broker may not have closed
// the Keeper's channel yet, but it can get nothing from the queue any more.
func (k *Keeper) meetRival() {
	rival := k.NewAMQPClient(k.broker + k.Rand.IntN(3))
	rival.Task = k.Task
	defer rival.Close()
	if !rival.dial() {
		return
	}
	switch got := rival.get(AMQPKept); {
	case got == nil:
	case got.ID == wire.BasicGetEmpty:
		k.w.Count(WorkAMQPKept)
	case k.holds[fmt.Sprintf("%s#%s", AMQPKept, got.Body)] && k.get(AMQPKept) != nil:
		k.w.Fail("%s delivered %s#%s, which an open channel at %s holds", rival.addr, AMQPKept, got.Body, k.addr)
	}
}

// ShareBurst publishes a burst to a new queue with three idle workers, two of them at one broker. Unless a fault
// interferes, each must get some at once (rule 93).
func (c *AMQPClient) ShareBurst() error {
	const each, prefetch = 2, 250
	c.requests++
	queue := fmt.Sprint("a-burst-", c.requests)
	var workers []*AMQPClient
	for i := range 3 {
		w := c.NewAMQPClient(c.broker + i/2)
		w.Task = c.Task
		defer w.Close()
		workers = append(workers, w)
		// The get returns once the queue's leader knows of the worker's broker.
		if !w.dial() || w.call(wire.Method{ID: wire.QueueDeclare, Queue: queue}) == nil || w.get(queue) == nil {
			return errRequest
		}
	}
	for _, w := range workers {
		if !w.subscribe(queue, prefetch) {
			return errRequest
		}
	}
	c.pause(300 * time.Millisecond)
	if !workers[0].publishNumbers(queue, 0, each*len(workers)) {
		return errRequest
	}
	c.pause(time.Second)
	var shares []int
	for _, w := range workers {
		if !w.sync() {
			return errRequest
		}
		shares = append(shares, len(w.channel.Deliveries))
	}
	if slices.Contains(shares, 0) {
		return fmt.Errorf("the idle workers of %s got %v messages", queue, shares)
	}
	c.w.Count(WorkAMQPDealt)
	workers[0].call(wire.Method{ID: wire.QueueDelete, Queue: queue})
	return nil
}
