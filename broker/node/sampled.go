package node

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const (
	lagInterval       = 5 * time.Second
	inventoryInterval = time.Minute
	// samplerIdle is how long a sampler runs after the last request for its value.
	samplerIdle = 10 * time.Minute
	// A sampler rests for restFactor times the duration of a slow measurement, up to restMax.
	restFactor = 20
	restMax    = time.Minute
)

// samplers hold the measurements that are too slow for a metrics scrape.
type samplers struct {
	lag       sampler[[]broker.GroupLag]
	inventory sampler[indexedInventory]
}

// RecentLag returns the latest result of Broker.ConsumerLag and its age, without waiting. Callers must not modify it.
// The first call starts the measurements, so ok is false until one has finished. It is always false without a broker.
func (n *Node) RecentLag() (lags []broker.GroupLag, age time.Duration, ok bool) {
	if !n.serves.Load() || n.Broker() == nil {
		return nil, 0, false
	}
	return n.samplers.lag.latest(n, lagInterval,
		func(sc *host.Scope) []broker.GroupLag { return n.Broker().ConsumerLag(sc) })
}

// RecentInventory returns the latest result of Inventory, without waiting. The first call starts the measurements, so
// ok is false until one has finished.
func (n *Node) RecentInventory() (inv cost.Inventory, ok bool) {
	taken, _, ok := n.samplers.inventory.latest(n, inventoryInterval, func(*host.Scope) (taken indexedInventory) {
		if last := n.samplers.inventory.last.Load(); last != nil {
			taken = last.value
		}
		n.Metadata().Read(func(s *metadata.State) {
			if index, _ := s.Index(); index != taken.index { // only after a change: it visits every partition
				taken = indexedInventory{cost.TakeInventory(s), index}
			}
		})
		return taken
	})
	return taken.Inventory, ok
}

// indexedInventory is the inventory at one metadata index.
type indexedInventory struct {
	cost.Inventory
	index uint64
}

// sampler repeats a measurement in the background for as long as its value is requested.
type sampler[T any] struct {
	running   atomic.Bool
	requested atomic.Int64 // the host.Time of the last call of latest
	last      atomic.Pointer[sample[T]]
}

type sample[T any] struct {
	value T
	at    host.Time
}

// latest returns the last value that was measured, its age, and whether there is one. It starts the background task if
// that is not running.
func (s *sampler[T]) latest(n *Node, interval time.Duration, measure func(*host.Scope) T) (T, time.Duration, bool) {
	s.requested.Store(int64(n.h.Now()))
	if n.guard.tasks.Err() == nil && s.running.CompareAndSwap(false, true) {
		n.h.Go(n.guard.tasks, "node.sample", func(sc *host.Scope) { s.run(sc, n.h, interval, measure) })
	}
	last := s.last.Load()
	if last == nil {
		var none T
		return none, 0, false
	}
	return last.value, n.h.Now().Sub(last.at), true
}

func (s *sampler[T]) run(sc *host.Scope, h host.Host, interval time.Duration, measure func(*host.Scope) T) {
	defer s.running.Store(false)
	defer s.last.Store(nil)
	for h.Now().Sub(host.Time(s.requested.Load())) < samplerIdle {
		began := h.Now()
		s.last.Store(&sample[T]{measure(sc), began})
		if h.Sleep(sc, max(interval, min(restFactor*h.Now().Sub(began), restMax))) != nil {
			return
		}
	}
}
