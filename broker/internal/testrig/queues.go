package testrig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// QueueCluster is a cluster whose queues are used through one broker. The queue under test is Topic.
type QueueCluster struct {
	*Cluster
	Via   *Node
	Queue bus.Queue
	User  string // "" is the broker itself
}

func NewQueueCluster(t *testing.T, brokers int) *QueueCluster {
	t.Helper()
	return QueuesOn(NewCluster(t, brokers))
}

func QueuesOn(r *Cluster) *QueueCluster {
	r.T.Helper()
	q := &QueueCluster{Cluster: r, Queue: bus.Queue{Name: Topic}}
	q.Pass(100 * time.Millisecond) // until the brokers know each other
	q.Via = q.Broker(1)
	return q
}

func (q *QueueCluster) Pass(d time.Duration) {
	q.T.Helper()
	require.NoError(q.T, q.World.RunUntil(q.World.Now().Add(d)))
}

// Try returns the error of fn, which runs on q.Via.
func (q *QueueCluster) Try(fn func(bus.Client, *host.Scope) error) (err error) {
	q.T.Helper()
	require.NoError(q.T, q.World.Do(q.Via.Machine, func(_ host.Host, sc *host.Scope) error {
		client := q.Via.Bus().Authorized(nil)
		if q.User != "" {
			client = q.Via.busFor(q.User)
		}
		err = fn(client, sc)
		return nil
	}))
	return err
}

// Get returns what a call that must succeed returns.
func Get[T any](q *QueueCluster, fn func(bus.Client, *host.Scope) (T, error)) (v T) {
	q.T.Helper()
	require.NoError(q.T, q.Try(func(c bus.Client, sc *host.Scope) (err error) {
		v, err = fn(c, sc)
		return err
	}))
	return v
}

// Declare creates a queue. For Topic it then goes through a broker that does not lead it, if there is one.
func (q *QueueCluster) Declare(name string, change func(*bus.Settings)) {
	q.T.Helper()
	set := bus.DefaultSettings()
	if change != nil {
		change(&set)
	}
	require.True(q.T, Get(q, func(c bus.Client, sc *host.Scope) (bool, error) {
		_, created, err := c.Declare(sc, name, set)
		return created, err
	}))
	if name == Topic {
		q.Via = q.Other(q.Owner())
	}
}

// Messages turns "body" or "key=body" into messages.
func Messages(bodies ...string) (list []bus.Message) {
	for _, body := range bodies {
		m := bus.Message{Body: []byte(body)}
		if key, _, keyed := strings.Cut(body, "="); keyed {
			m.Key = []byte(key)
		}
		list = append(list, m)
	}
	return list
}

func Numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprint(i))
	}
	return bodies
}

func (q *QueueCluster) Send(list ...bus.Message) []bus.Sent {
	q.T.Helper()
	sent := Get(q, func(c bus.Client, sc *host.Scope) ([]bus.Sent, error) { return c.Send(sc, q.Queue.Name, list) })
	for _, s := range sent {
		require.NoError(q.T, s.Err)
	}
	return sent
}

func (q *QueueCluster) SendBodies(bodies ...string) []bus.Sent {
	q.T.Helper()
	return q.Send(Messages(bodies...)...)
}

func (q *QueueCluster) ReceiveFrom(from bus.Queue, limit int, lease, wait time.Duration) []bus.Delivery {
	q.T.Helper()
	return Get(q, func(c bus.Client, sc *host.Scope) ([]bus.Delivery, error) {
		return c.Receive(sc, from, bus.Receive{Max: limit, Lease: &lease, Wait: &wait})
	})
}

// Receive expects the bodies from a receive that does not wait.
func (q *QueueCluster) Receive(limit int, lease time.Duration, want ...string) []bus.Delivery {
	q.T.Helper()
	got := q.ReceiveFrom(q.Queue, limit, lease, 0)
	require.Equal(q.T, want, BodiesOf(got))
	return got
}

// Drain receives and accepts until a receive has waited in vain.
func (q *QueueCluster) Drain(wait time.Duration) (all []bus.Delivery) {
	q.T.Helper()
	for {
		got := q.ReceiveFrom(q.Queue, 1000, time.Minute, wait)
		if len(got) == 0 {
			return all
		}
		q.Accept(got...)
		all = append(all, got...)
	}
}

func BodiesOf(deliveries []bus.Delivery) (bodies []string) {
	for _, d := range deliveries {
		bodies = append(bodies, string(d.Body))
	}
	return bodies
}

func (q *QueueCluster) Settle(acks ...bus.Ack) []error {
	q.T.Helper()
	return Get(q, func(c bus.Client, sc *host.Scope) ([]error, error) { return c.Settle(sc, q.Queue, acks) })
}

func (q *QueueCluster) Accept(deliveries ...bus.Delivery) {
	q.T.Helper()
	var acks []bus.Ack
	for _, d := range deliveries {
		acks = append(acks, bus.Ack{Receipt: d.Receipt, Accept: true})
	}
	require.Equal(q.T, make([]error, len(acks)), q.Settle(acks...))
}

func (q *QueueCluster) Hide(d bus.Delivery, lease time.Duration) error {
	q.T.Helper()
	return q.Settle(bus.Ack{Receipt: d.Receipt, Hide: lease})[0]
}

func (q *QueueCluster) Stats() bus.Stats {
	q.T.Helper()
	return Get(q, func(c bus.Client, sc *host.Scope) (bus.Stats, error) { return c.Stats(sc, q.Queue) })
}

func (q *QueueCluster) Purge() {
	q.T.Helper()
	require.NoError(q.T, q.Try(func(c bus.Client, sc *host.Scope) error { return c.Purge(sc, q.Queue) }))
}

// Poll begins a long poll on q.Via, and appends what it receives to got.
func (q *QueueCluster) Poll(from bus.Queue, wait time.Duration, got *[]bus.Delivery) {
	q.T.Helper()
	c := q.Via.Bus().Authorized(nil)
	require.NoError(q.T, q.World.Do(q.Via.Machine, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "poll", func(sc *host.Scope) {
			deliveries, err := c.Receive(sc, from, bus.Receive{Max: 1, Wait: &wait})
			if err != nil && sc.Err() == nil {
				q.World.Fail(err)
			}
			*got = append(*got, deliveries...)
		})
		return nil
	}))
}

func (q *QueueCluster) RestartAll() {
	q.T.Helper()
	for _, m := range q.Nodes {
		q.Kill(m)
	}
	for _, m := range q.Nodes {
		q.Start(m)
	}
	for _, m := range q.Nodes {
		q.AwaitServing(m)
	}
}

func (q *QueueCluster) Loaded() (n int) {
	for _, m := range q.Nodes {
		require.NoError(q.T, q.World.Do(m.Machine, func(host.Host, *host.Scope) error {
			n += m.QueueService().Loaded()
			return nil
		}))
	}
	return n
}

// Stalls returns what the health of all brokers says about queues.
func (q *QueueCluster) Stalls() (text string) {
	for _, m := range q.Nodes {
		require.NoError(q.T, q.World.Do(m.Machine, func(host.Host, *host.Scope) error {
			text += m.Broker.HealthFacts().QueueStall
			return nil
		}))
	}
	return text
}

// WithClientMemory has one broker with a small pool.
func WithClientMemory(t *testing.T, bytes int64) *QueueCluster {
	c := NewCluster(t, 0)
	m := c.Add()
	m.Configure = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
		cfg.ClientMemory.Bytes, cfg.ProducerMemory = bytes, bytes/16
		cfg.Listeners.AMQP = []broker.Listener{{Listen: m.Machine.Name() + ":" + AMQPPort}}
		cfg.Listeners.Remoting = []broker.Listener{{Listen: ":" + RemotingPort}}
		return s
	}
	c.Start(m)
	c.AwaitServing(m)
	return QueuesOn(c)
}

func (q *QueueCluster) Remove(name string) {
	require.NoError(q.T, q.Try(func(c bus.Client, sc *host.Scope) error { return c.Delete(sc, name) }))
}

// Worker is a consumer on a channel of its own.
type Worker struct {
	Q        *QueueCluster
	At       *Node
	Channel  bus.Channel
	Sub      *bus.Subscription
	prefetch int
	Got      []bus.Delivery
	Settled  int
	Asked    int // for its credit
}

func (w *Worker) Credit() bus.Credit {
	w.Asked++
	return bus.Credit{Messages: w.prefetch + w.Settled - len(w.Got), Shared: true}
}

func (w *Worker) Offer(deliveries []bus.Delivery) int {
	n := min(len(deliveries), w.Credit().Messages)
	w.Got = append(w.Got, deliveries[:n]...)
	return n
}

func (*Worker) OverLimit() {}

func (q *QueueCluster) Worker(at *Node, prefetch int) *Worker {
	w := &Worker{Q: q, At: at, prefetch: prefetch}
	require.NoError(q.T, q.World.Do(at.Machine, func(h host.Host, _ *host.Scope) error {
		w.Channel = at.Bus().Authorized(nil).NewChannel(q.World.Fail)
		w.Sub = w.Channel.Subscribe(q.Queue, w)
		h.Go(nil, "worker", func(sc *host.Scope) { assert.NoError(q.T, w.Sub.Run(sc)) })
		return nil
	}))
	q.Pass(time.Second)
	return w
}

var DeadQueue = bus.Queue{Name: "dead"}

// RejectAll makes dead letters of the visible messages.
func (q *QueueCluster) RejectAll() {
	q.T.Helper()
	for _, d := range q.ReceiveFrom(q.Queue, 1000, time.Minute, 0) {
		require.NoError(q.T, q.Settle(bus.Ack{Receipt: d.Receipt, Reject: true})[0])
	}
	q.Receive(1, time.Second)
	q.Pass(5 * time.Second)
}

func ErrorOf[T any](_ T, err error) error { return err }
