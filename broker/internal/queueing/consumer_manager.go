package queueing

import (
	"sync/atomic"

	"github.com/weirmq/weir/host"
)

// consumerQueues is what consumers need for timed leases. queueing.Service implements and documents it.
type consumerQueues interface {
	Receive(sc *host.Scope, q Queue, want Receive) ([]Delivery, error)
	Await(sc *host.Scope, q Queue, until host.Time) bool
	Settle(sc *host.Scope, q Queue, acks []Ack) ([]error, error)
}

// feeds are this broker's holders. Its mutex comes between those of a Channel and a feed.
type feeds struct {
	cluster *Client
	queues  consumerQueues
	numbers atomic.Uint64 // of channels

	mu      host.Mutex // guards the fields below
	ended   host.Cond
	byKey   map[feedKey]*feed
	running int
}

// consumerNew returns a Manager without feeds or tasks.
func consumerNew(c *Client, queues consumerQueues) *feeds {
	m := &feeds{cluster: c, queues: queues, byKey: map[feedKey]*feed{}}
	m.mu.Init(c.Host)
	m.ended.Init(c.Host, &m.mu)
	return m
}

// join calls do with a feed that is not closed, under its mutex.
func (m *feeds) join(key feedKey, to rpcTarget, ch *Channel, do func(*feed)) *feed {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.byKey[key]; f != nil && f.admit(ch, do) {
		return f
	}
	f := &feed{cluster: m.cluster, key: key, target: to, parker: m.cluster.Host.Parker(), channels: map[uint64]*Channel{}}
	f.mu.Init(m.cluster.Host)
	f.changed.Init(m.cluster.Host, &f.mu)
	f.admit(ch, do)
	var stop func()
	f.id, stop = m.cluster.Wakeups.listen(func() {
		f.called.Store(true)
		f.parker.Unpark()
	})
	m.byKey[key] = f
	m.running++
	m.cluster.Wakeups.watchBrokers()
	m.cluster.Go("broker.queue.feed", func(sc *host.Scope) {
		f.end(f.run(sc))
		stop()
		m.forget(f)
	})
	return f
}

func (m *feeds) forget(f *feed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byKey[f.key] == f {
		delete(m.byKey, f.key)
	}
	m.running--
	m.ended.Broadcast()
}

// Stop follows the end of all channels. A registration that stays makes its queue's messages count as redelivered.
func (m *feeds) Stop(sc *host.Scope) {
	m.cluster.Wakeups.wakeAll()
	until := m.cluster.Now().Add(leaveTimeout)
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.running > 0 {
		if m.ended.Wait(sc, until) != nil {
			return
		}
	}
}
