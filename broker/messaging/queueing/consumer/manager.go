package consumer

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

// Queues is what consumers need for timed leases. queueing.Service implements and documents it.
type Queues interface {
	Settle(sc *host.Scope, q queuedef.Queue, acks []queuedef.Ack) ([]error, error)
}

// Manager has the feeds of one broker, and creates its channels and leases. It keeps at most one open feed for each
// partition of a queue, so that a leader deals with brokers and not with each consumer. It is safe for concurrent use.
// Its mutex comes after that of a Channel, and before that of a feed.
type Manager struct {
	cluster *cluster.Client
	queues  Queues
	numbers atomic.Uint64 // of channels

	mu      host.Mutex // guards the fields below
	ended   host.Cond
	byKey   map[feedKey]*feed
	running int
}

// New returns a Manager without feeds or tasks.
func New(c *cluster.Client, queues Queues) *Manager {
	m := &Manager{cluster: c, queues: queues, byKey: map[feedKey]*feed{}}
	m.mu.Init(c.Host)
	m.ended.Init(c.Host, &m.mu)
	return m
}

// join adds a channel to the open feed for key, which it starts if there is none, and calls do under the feed's mutex.
func (m *Manager) join(key feedKey, to queuerpc.Target, ch *Channel, do func(*feed)) *feed {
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
	f.id, stop = m.cluster.Wakeups.Listen(func() {
		f.called.Store(true)
		f.parker.Unpark()
	})
	m.byKey[key] = f
	m.running++
	m.cluster.Wakeups.WatchBrokers()
	m.cluster.Go("broker.queue.feed", func(sc *host.Scope) {
		f.end(f.run(sc))
		stop()
		m.forget(f)
	})
	return f
}

func (m *Manager) forget(f *feed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byKey[f.key] == f {
		delete(m.byKey, f.key)
	}
	m.running--
	m.ended.Broadcast()
}

// Stop waits briefly for the feeds to end their registrations with their leaders. Call it after all channels have
// closed. If a registration stays, the leader cannot tell which messages were delivered, and may mark them as
// redelivered.
func (m *Manager) Stop(sc *host.Scope) {
	m.cluster.Wakeups.WakeAll()
	until := m.cluster.Now().Add(leaveTimeout)
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.running > 0 {
		if m.ended.Wait(sc, until) != nil {
			return
		}
	}
}
