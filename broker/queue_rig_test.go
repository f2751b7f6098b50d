package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// queues is a cluster whose queues are used through one broker. The queue under test is wireTopic.
type queues struct {
	*cluster
	via   *member
	queue bus.Queue
	user  string // "" is the broker itself
}

func newQueues(t *testing.T, brokers int) *queues {
	t.Helper()
	return queuesOn(newCluster(t, brokers))
}

func queuesOn(r *cluster) *queues { return queuesAt(r, metadata.LevelNewest) }

func queuesAt(r *cluster, level metadata.Level) *queues {
	r.t.Helper()
	q := &queues{cluster: r, queue: bus.Queue{Name: wireTopic}}
	require.NoError(r.t, q.w.Do(q.control, func(_ host.Host, sc *host.Scope) error {
		return q.up.Upgrade(sc, level)
	}))
	q.pass(100 * time.Millisecond)
	q.via = q.broker(1)
	return q
}

func (q *queues) pass(d time.Duration) {
	q.t.Helper()
	require.NoError(q.t, q.w.RunUntil(q.w.Now().Add(d)))
}

// try returns the error of fn, which runs on q.via.
func (q *queues) try(fn func(bus.Client, *host.Scope) error) (err error) {
	q.t.Helper()
	require.NoError(q.t, q.w.Do(q.via.m, func(_ host.Host, sc *host.Scope) error {
		client := q.via.b.Bus().Authorized(nil)
		if q.user != "" {
			client = q.via.b.BusFor(q.user)
		}
		err = fn(client, sc)
		return nil
	}))
	return err
}

// get returns what a call that must succeed returns.
func get[T any](q *queues, fn func(bus.Client, *host.Scope) (T, error)) (v T) {
	q.t.Helper()
	require.NoError(q.t, q.try(func(c bus.Client, sc *host.Scope) (err error) {
		v, err = fn(c, sc)
		return err
	}))
	return v
}

// declare creates a queue. For wireTopic it then goes through a broker that does not lead it, if there is one.
func (q *queues) declare(name string, change func(*bus.Settings)) {
	q.t.Helper()
	set := bus.DefaultSettings()
	if change != nil {
		change(&set)
	}
	require.True(q.t, get(q, func(c bus.Client, sc *host.Scope) (bool, error) {
		_, created, err := c.Declare(sc, name, set)
		return created, err
	}))
	if name == wireTopic {
		q.via = q.other(q.owner())
	}
}

// messages turns "body" or "key=body" into messages.
func messages(bodies ...string) (list []bus.Message) {
	for _, body := range bodies {
		m := bus.Message{Body: []byte(body)}
		if key, _, keyed := strings.Cut(body, "="); keyed {
			m.Key = []byte(key)
		}
		list = append(list, m)
	}
	return list
}

func numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprint(i))
	}
	return bodies
}

func (q *queues) send(list ...bus.Message) []bus.Sent {
	q.t.Helper()
	sent := get(q, func(c bus.Client, sc *host.Scope) ([]bus.Sent, error) { return c.Send(sc, q.queue.Name, list) })
	for _, s := range sent {
		require.NoError(q.t, s.Err)
	}
	return sent
}

func (q *queues) sendBodies(bodies ...string) []bus.Sent {
	q.t.Helper()
	return q.send(messages(bodies...)...)
}

func (q *queues) receiveFrom(from bus.Queue, limit int, lease, wait time.Duration) []bus.Delivery {
	q.t.Helper()
	return get(q, func(c bus.Client, sc *host.Scope) ([]bus.Delivery, error) {
		return c.Receive(sc, from, bus.Receive{Max: limit, Lease: &lease, Wait: &wait})
	})
}

// receive expects the bodies from a receive that does not wait.
func (q *queues) receive(limit int, lease time.Duration, want ...string) []bus.Delivery {
	q.t.Helper()
	got := q.receiveFrom(q.queue, limit, lease, 0)
	require.Equal(q.t, want, bodiesOf(got))
	return got
}

// drain receives and accepts until a receive has waited in vain.
func (q *queues) drain(wait time.Duration) (all []bus.Delivery) {
	q.t.Helper()
	for {
		got := q.receiveFrom(q.queue, 1000, time.Minute, wait)
		if len(got) == 0 {
			return all
		}
		q.accept(got...)
		all = append(all, got...)
	}
}

func bodiesOf(deliveries []bus.Delivery) (bodies []string) {
	for _, d := range deliveries {
		bodies = append(bodies, string(d.Body))
	}
	return bodies
}

func (q *queues) settle(acks ...bus.Ack) []error {
	q.t.Helper()
	return get(q, func(c bus.Client, sc *host.Scope) ([]error, error) { return c.Settle(sc, q.queue, acks) })
}

func (q *queues) accept(deliveries ...bus.Delivery) {
	q.t.Helper()
	var acks []bus.Ack
	for _, d := range deliveries {
		acks = append(acks, bus.Ack{Receipt: d.Receipt, Accept: true})
	}
	require.Equal(q.t, make([]error, len(acks)), q.settle(acks...))
}

func (q *queues) hide(d bus.Delivery, lease time.Duration) error {
	q.t.Helper()
	return q.settle(bus.Ack{Receipt: d.Receipt, Hide: lease})[0]
}

func (q *queues) stats() bus.Stats {
	q.t.Helper()
	return get(q, func(c bus.Client, sc *host.Scope) (bus.Stats, error) { return c.Stats(sc, q.queue) })
}

func (q *queues) purge() {
	q.t.Helper()
	require.NoError(q.t, q.try(func(c bus.Client, sc *host.Scope) error { return c.Purge(sc, q.queue) }))
}

// poll begins a long poll on q.via, and appends what it receives to got.
func (q *queues) poll(from bus.Queue, wait time.Duration, got *[]bus.Delivery) {
	q.t.Helper()
	c := q.via.b.Bus().Authorized(nil)
	require.NoError(q.t, q.w.Do(q.via.m, func(h host.Host, _ *host.Scope) error {
		h.Go(nil, "poll", func(sc *host.Scope) {
			deliveries, err := c.Receive(sc, from, bus.Receive{Max: 1, Wait: &wait})
			if err != nil && sc.Err() == nil {
				q.w.Fail(err)
			}
			*got = append(*got, deliveries...)
		})
		return nil
	}))
}

func (q *queues) restartAll() {
	q.t.Helper()
	for _, m := range q.members {
		q.kill(m)
	}
	for _, m := range q.members {
		q.begin(m)
	}
	for _, m := range q.members {
		q.serves(m)
	}
}

// disturbances are the ways in which a queue gets another leader epoch.
var disturbances = []struct {
	name string
	do   func(*queues)
}{
	{"move", func(q *queues) { q.moveTo(q.other(q.via)) }},
	{"failover", func(q *queues) {
		q.drive()
		q.kill(q.owner())
		q.settles()
	}},
	{"restart", (*queues).restartAll},
}

func (q *queues) loaded() (n int) {
	for _, m := range q.members {
		require.NoError(q.t, q.w.Do(m.m, func(host.Host, *host.Scope) error {
			n += m.b.QueueService().Loaded()
			return nil
		}))
	}
	return n
}

// stalls returns what the health of all brokers says about queues.
func (q *queues) stalls() (text string) {
	for _, m := range q.members {
		require.NoError(q.t, q.w.Do(m.m, func(host.Host, *host.Scope) error {
			text += m.b.HealthFacts().QueueStall
			return nil
		}))
	}
	return text
}
