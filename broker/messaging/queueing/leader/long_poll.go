package leader

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

const (
	// regroupAfter bounds a long poll that names partitions which this broker does not serve, so that the caller soon
	// finds their leaders.
	regroupAfter = time.Second
	// unconfirmedRetryMs spaces the searches of a long poll while queue.Scan.Unconfirmed holds a message back.
	unconfirmedRetryMs = 20
)

// awaitMessage waits until a receive would find a message, and then returns true. It returns false when the poll's time
// is over.
func (c *leaderCall) awaitMessage(sc *host.Scope, op queuerpc.Await) (bool, error) {
	c.isLongPoll = true
	wait := min(time.Duration(op.WaitMs)*time.Millisecond, queuerpc.AwaitMax)
	partitions := c.served()
	if len(partitions) < len(c.partitions) {
		wait = min(wait, regroupAfter)
	}
	w := newWatch(c.cluster.Host, partitions)
	ready, err := c.watch(sc, w, op.For, partitions, c.cluster.Now().Add(wait))
	w.close()
	if errors.Is(err, replica.ErrTimeout) || errors.Is(err, replica.ErrNotLeader) && c.stillLeads() {
		return false, nil // the caller groups the partitions again, and the search goes on
	}
	return ready, err
}

func (c *leaderCall) stillLeads() bool {
	_, _, err := c.first.Bounds()
	return err == nil
}

func (c *leaderCall) watch(
	sc *host.Scope, w *watch, want queuerpc.Receive, partitions []*replica.Partition, until host.Time,
) (bool, error) {
	for {
		queues, err := c.partitionQueuesOf(partitions)
		if err != nil {
			return false, err
		}
		w.add(queues)
		s := c.newSearch(queue.Look, want)
		s.max = 1
		if _, err := s.run(sc, queues); err != nil || len(s.found) > 0 {
			return err == nil, err
		}
		now := c.cluster.Now()
		next := until
		if now >= until {
			return false, nil
		}
		if s.wakeAt != 0 {
			next = min(next, now.Add(c.leader.timeTo(s.wakeAt)))
		}
		_ = w.parker.Park(sc, next) // the scope's deadline looks like any other
		if err := sc.Err(); err != nil {
			return false, err
		}
	}
}

// timeTo returns how long to wait for a queue.Scan.WakeAt.
func (l *Leader) timeTo(wakeAt int64) time.Duration {
	ms := min(wakeAt-l.cluster.Wall(), queuerpc.AwaitMax.Milliseconds())
	if ms <= 0 { // a lease has run out, but cannot end until a write in flight is stored
		ms = unconfirmedRetryMs
	}
	return time.Duration(ms) * time.Millisecond
}

// callBack continues a long poll after its request has returned. It wakes the caller if there is a message, or if the
// poll ends early for any other reason.
func (c *leaderCall) callBack(sc *host.Scope, op queuerpc.CallBack) {
	until := c.cluster.Now().Add(queuerpc.AwaitMax)
	if ready, _ := c.awaitMessage(sc, op.Await); ready || c.cluster.Now() < until { // the next receive reports errors
		c.cluster.Wakeups.Send(op.Holder)
	}
}

// watch wakes one long poll when a log grows or a partition queue changes. The poll registers before it searches, so it
// cannot miss a message that arrives between its search and its wait.
type watch struct {
	parker  host.Parker
	stops   []func()
	watched map[*partitionQueue]bool
}

func newWatch(h host.Host, partitions []*replica.Partition) *watch {
	w := &watch{parker: h.Parker(), watched: map[*partitionQueue]bool{}}
	for _, p := range partitions {
		w.stops = append(w.stops, p.Watch(w.parker))
	}
	return w
}

func (w *watch) add(queues []*partitionQueue) {
	for _, pq := range queues {
		if !w.watched[pq] {
			w.watched[pq] = true
			w.stops = append(w.stops, pq.watch(w.parker))
		}
	}
}

func (w *watch) close() {
	for _, stop := range w.stops {
		stop()
	}
	w.parker.Release()
}
