package rocketmq

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

const (
	// renewalMax ends the lease of a push consumer that is stuck, as in RocketMQ's proxy.
	renewalMax = 3 * time.Hour
	// A client has a connection to itself, but a proxy may put pushConsumersMax on one.
	pushConsumersMax = 1024
	// attemptsMax is how many attempts a connection remembers.
	attemptsMax = 64 * assignments
	// idBytesMax is how much of a client's or an attempt's id counts. The official clients' are shorter.
	idBytesMax = 256
)

// pushConsumer is the broker's state for one push consumer on a connection. Such a client does not extend its own
// leases, so the broker renews them while the connection lasts, for up to renewalMax. Otherwise a message that takes
// long to process would be delivered a second time.
//
// If the client announces its termination, its messages are released at once. If the connection merely ends, the leases
// run out, because the client may still acknowledge through another connection. The connection's calls run
// concurrently, and share it under conn.mu.
type pushConsumer struct {
	leases     bus.Leases
	usedAt     host.Time    // guarded by conn.mu
	terminated atomic.Bool  // set under conn.mu
	watches    []queueWatch // guarded by conn.mu
}

// queueWatch releases a consumer's messages of one queue when the consumer loses the right to read that queue. The
// consumer could not acknowledge them, and their leases would be renewed for hours.
type queueWatch struct {
	queue bus.Queue
	stop  func()
}

// watch replaces the earlier watch of the queue, because each call may have another access key. conn.mu is held.
func (p *pushConsumer) watch(client bus.Client, q bus.Queue) {
	next := queueWatch{q, client.WatchConsumer(q, func(error) { p.leases.Release(q) })}
	i := slices.IndexFunc(p.watches, func(w queueWatch) bool { return w.queue == q })
	if i < 0 {
		p.watches = append(p.watches, next)
		return
	}
	p.watches[i].stop()
	p.watches[i] = next
}

// unwatch ends all watches of the consumer's permissions. conn.mu is held.
func (p *pushConsumer) unwatch() {
	for _, w := range p.watches {
		w.stop()
	}
}

func (p *pushConsumer) isTerminated() bool { return p != nil && p.terminated.Load() }

// assignment is one of the receives that a push consumer repeats.
type assignment struct {
	consumer *pushConsumer
	queue    bus.Queue
	id       int32
}

// attempt is the latest receive of an assignment, with the receipts that it returned. A client that has missed the
// response repeats the attempt's id, and beginPush then releases those messages. Otherwise their leases would be
// renewed for hours although no client has them.
type attempt struct {
	of       assignment
	id       string
	receipts []bus.Receipt
}

func (k *call) clientKey() string {
	id := k.stream.Header("X-Mq-Client-Id")
	return k.client.Principal + "\x00" + id[:min(len(id), idBytesMax)]
}

// pushConsumer returns the state of the call's client, or nil if it has not received as a push consumer on this
// connection.
func (k *call) pushConsumer() *pushConsumer {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.consumers) == 0 {
		return nil
	}
	return k.consumers[k.clientKey()]
}

// beginPush completes the poll of a push consumer, and releases the messages of a response that it has missed.
func (k *call) beginPush(p *poll, assigned int32, attemptID string) error {
	key, now := k.clientKey(), k.h.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	p.push = k.consumers[key]
	if p.push == nil {
		if len(k.consumers) >= pushConsumersMax && !k.dropIdleConsumer(now) {
			return refuse(pb.Code_TOO_MANY_REQUESTS, "a connection has at most %d push consumers", pushConsumersMax)
		}
		k.nc.Pin() // only this connection renews its leases
		p.push = &pushConsumer{leases: k.queues.NewLeases()}
		p.push.leases.AgeMax = renewalMax
		k.consumers[key] = p.push
	}
	p.push.usedAt, p.of = now, assignment{p.push, p.queue, assigned}
	if len(attemptID) <= idBytesMax {
		p.id = attemptID
	}
	if last := k.takeAttempt(p.of); last.id == p.id {
		for _, r := range last.receipts {
			p.push.leases.Settle(p.queue, bus.Ack{Receipt: r})
		}
	}
	return nil
}

// dropIdleConsumer forgets one push consumer that has been idle for so long that its leases have ended, such as one
// that has vanished behind a proxy. It reports whether it found one. c.mu is held.
func (c *conn) dropIdleConsumer(now host.Time) bool {
	for _, key := range slices.Sorted(maps.Keys(c.consumers)) {
		if now.Sub(c.consumers[key].usedAt) > renewalMax+pollMax {
			c.consumers[key].unwatch()
			delete(c.consumers, key)
			return true
		}
	}
	return false
}

// takeAttempt removes the attempt of an assignment, if there is one. c.mu is held.
func (c *conn) takeAttempt(of assignment) (last attempt) {
	if i := slices.IndexFunc(c.attempts, func(a attempt) bool { return a.of == of }); i >= 0 {
		last = c.attempts[i]
		c.attempts = slices.Delete(c.attempts, i, i+1)
	}
	return last
}

// renew starts renewing the leases of a push consumer's deliveries, and remembers the attempt. It reports false if the
// consumer has gone.
func (k *call) renew(p *poll, deliveries []bus.Delivery) bool {
	if p.push == nil || len(deliveries) == 0 {
		return true
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended || p.push.isTerminated() {
		return false
	}
	p.push.leases.Hold(p.queue, deliveries)
	p.push.watch(k.queues, p.queue)
	if p.id != "" {
		for i := range deliveries {
			p.receipts = append(p.receipts, deliveries[i].Receipt)
		}
		k.attempts = append(k.attempts[max(0, len(k.attempts)+1-attemptsMax):], p.attempt)
	}
	return true
}

// forgetAttempt drops the attempt of a poll. Call it before giving the poll's messages back: their next delivery has
// the same receipts, which a repeat of this attempt must not release.
func (k *call) forgetAttempt(p *poll) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.takeAttempt(p.of)
}

// terminate releases the messages that a push consumer has received and will not consume. It also marks the consumer as
// terminated, because its long polls may still be open and must not take those messages again.
func (k *call) terminate(*pb.NotifyClientTerminationRequest) (proto.Message, error) {
	k.client.ChargeRequest(0)
	k.mu.Lock()
	defer k.mu.Unlock()
	if push := k.consumers[k.clientKey()]; push != nil {
		delete(k.consumers, k.clientKey())
		push.terminated.Store(true)
		push.unwatch()
		push.leases.ReleaseAll()
	}
	return &pb.StatusResponse{Status: statusOf(nil)}, nil
}

// end stops renewing the leases of the connection's push consumers, but does not release them. A consumer may still be
// working on its messages, and acknowledge them through another connection.
func (c *conn) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	for _, key := range slices.Sorted(maps.Keys(c.consumers)) {
		c.consumers[key].unwatch()
		c.consumers[key].leases.Abandon()
	}
}
