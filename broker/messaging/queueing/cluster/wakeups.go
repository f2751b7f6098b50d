package cluster

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// wakeTimeout bounds one call, and wakeRetry spaces the attempts.
	wakeTimeout, wakeRetry = 2 * time.Second, 200 * time.Millisecond
	// brokerCheck is how late a broker that has ended is noticed.
	brokerCheck = 250 * time.Millisecond
)

// Wakeups lets a leader wake a session on any broker, so that an idle consumer needs no request in flight. Feeds and
// long polls listen, and leaders send. A wakeup carries nothing: the session then calls the leader, so a repeated one
// does no harm. One task for each broker retries until that broker has responded or its epoch has ended. The response
// names the sessions that are gone, and the leader evicts them, so that their messages do not stay held for ever. Its
// mutex may be taken under any other.
type Wakeups struct {
	cluster  *Client
	endpoint rpc.Endpoint
	watching atomic.Bool // for the end of brokers

	mu        host.Mutex // guards the fields below
	listeners map[queue.Holder]func()
	outgoing  map[int32]map[queue.Holder]bool // the sessions to wake, by broker; each broker here has a task
}

func (w *Wakeups) init(c *Client) {
	w.cluster = c
	w.listeners = map[queue.Holder]func(){}
	w.outgoing = map[int32]map[queue.Holder]bool{}
	w.mu.Init(c.Host)
	w.endpoint = rpc.Endpoint{
		Method: queuerpc.MethodWake, Name: "broker.queue.wake", Handler: w.serve, RequestMax: rpc.Bulk.PayloadMax(),
		Concurrency: 1024, // one for each broker
	}
}

// Listen opens a session, and runs wake, which must not block, whenever a leader calls it. After stop a leader may
// evict the session.
func (w *Wakeups) Listen(wake func()) (id queue.Holder, stop func()) {
	id = queue.Holder(w.cluster.NewSession())
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listeners[id] = wake
	return id, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.listeners, id)
	}
}

// Send wakes sessions, and does not wait for them.
func (w *Wakeups) Send(ids ...queue.Holder) {
	if len(ids) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if wake := w.listeners[id]; wake != nil {
			wake()
			continue
		}
		if w.outgoing[id.Broker] == nil {
			w.outgoing[id.Broker] = map[queue.Holder]bool{}
			w.cluster.Go("broker.queue.wake", func(sc *host.Scope) { w.run(sc, id.Broker) })
		}
		w.outgoing[id.Broker][id] = true
	}
}

// CompareHolders orders holders by session, so that the order of a map never decides anything.
func CompareHolders(a, b queue.Holder) int { return cmp.Compare(a.Session, b.Session) }

// take returns the sessions of the next call. If there are none, the task must end.
func (w *Wakeups) take(broker int32) []queue.Holder {
	w.mu.Lock()
	defer w.mu.Unlock()
	ids := slices.SortedFunc(maps.Keys(w.outgoing[broker]), CompareHolders)
	clear(w.outgoing[broker])
	if len(ids) == 0 {
		delete(w.outgoing, broker)
	}
	return ids
}

func (w *Wakeups) run(sc *host.Scope, broker int32) {
	for ids := w.take(broker); len(ids) > 0 && sc.Err() == nil; ids = w.take(broker) {
		until := w.cluster.Now().Add(wakeTimeout)
		body, err := w.cluster.Member.Call(sc, callsite.QueueWakeHolders, until, broker, w.endpoint,
			queuerpc.EncodeHolders(ids))
		var ended []queue.Holder
		if err == nil {
			ended, err = queuerpc.DecodeHolders(body)
		}
		switch {
		case err == nil && len(ended) > 0:
			w.cluster.local.EvictWhere(func(id queue.Holder) bool { return slices.Contains(ended, id) })
		case err != nil && w.cluster.Host.Sleep(sc, wakeRetry) == nil:
			w.Send(slices.DeleteFunc(ids, w.cluster.EpochHasEnded)...)
		}
	}
}

// serve wakes the sessions that a leader names. It responds with those of them that belong to this broker epoch and
// have ended.
func (w *Wakeups) serve(_ *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	ids, err := queuerpc.DecodeHolders(request)
	if err := cmp.Or(err, w.cluster.Storage.CheckReady()); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var ended []queue.Holder
	for _, id := range ids {
		if wake := w.listeners[id]; wake != nil {
			wake()
		} else if member := w.cluster.Member; id.Broker == member.NodeID && id.Epoch == member.Epoch {
			ended = append(ended, id)
		}
	}
	return queuerpc.EncodeHolders(ended), nil
}

// WakeAll wakes every session of this broker.
func (w *Wakeups) WakeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(w.listeners), CompareHolders) {
		w.listeners[id]()
	}
}

// WatchBrokers starts the task that reacts to the end of brokers, unless it runs.
func (w *Wakeups) WatchBrokers() {
	if w.cluster.Member.Failover() && w.watching.CompareAndSwap(false, true) {
		w.cluster.Go("broker.queue.brokers", w.runBrokerWatch)
	}
}

// runBrokerWatch evicts the holders of fenced brokers, and has this broker's sessions look for new leaders.
func (w *Wakeups) runBrokerWatch(sc *host.Scope) {
	var handled []int64 // the epochs of the live brokers at the last change
	for w.cluster.Host.Sleep(sc, brokerCheck) == nil {
		var live []int64
		w.cluster.Member.Meta.Read(func(state *metadata.State) {
			for _, b := range state.Brokers() {
				if b.Live {
					live = append(live, b.Epoch)
				}
			}
		})
		if !slices.Equal(live, handled) {
			handled = live
			w.WakeAll()
			w.cluster.local.EvictWhere(w.cluster.EpochHasEnded)
		}
	}
}
