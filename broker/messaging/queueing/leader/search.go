package leader

import (
	"cmp"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// fillTimeout is how long a request that has found a message goes on to find more. It is short because the lease of
	// the first message is already running.
	fillTimeout = 50 * time.Millisecond
	// moveWait is how long a receive that finds nothing waits for records to move. Its client then finds the dead letters
	// in their queue, and gets the messages that were behind delayed ones.
	moveWait = time.Second
)

// search is one request's progress through the partition queues that it names: what it still wants, and what it has
// found. Only the task of that request uses it.
type search struct {
	*policy
	mode          queue.Mode
	max, maxBytes int // how much it may still find
	sizeMax       int // see Size.MessageMax
	leaseMs       int64
	until         host.Time
	counts        bool    // it only counts records in available, and leaves found empty
	admit         []int64 // see queue.Scan
	// For queue.Hold:
	holder   *queue.Holding
	sequence uint64 // of the holder's sync that the search serves
	claimed  bool   // it serves the holder's consumers, and not only single gets

	memory     *transfer.Hold // the leaderCall's, or nil
	foundBytes int            // the size of found
	found      []queuedef.Delivery
	withheld   int         // see ReceiveReply
	available  int64       // the deliverable records that it has met; an estimate with counts
	admitted   []bool      // the verdicts on admit
	limit      queue.Limit // the limit that has kept it from finding any record
	moves      int         // how many moves it has planned
	wakeAt     int64       // see queue.Scan

	// A scan has stopped at a record that must move first, and that waits for the delay topic or for another move.
	awaitsDelayTopic, awaitsMove bool
}

func (c *leaderCall) newSearch(mode queue.Mode, want queuerpc.Receive) *search {
	s := &search{
		policy: c.policy(), mode: mode, max: want.Max, maxBytes: want.Size.MaxBytes, leaseMs: want.LeaseMs,
		until: c.cluster.Now().Add(queuerpc.SearchTimeout), sizeMax: want.Size.MessageMax,
	}
	if mode != queue.Look { // a long poll only looks, and must hold nothing while it waits
		c.memory = c.cluster.Forwarder.NewHold(string(s.names))
		s.memory = c.memory
	}
	return s
}

// tidySearch returns a search that delivers nothing, and only drops and moves the records that are due. It changes p to
// the limits that apply without a receive.
func (l *Leader) tidySearch(p *policy) *search {
	p.MaxCount = p.promptCount()
	p.Rules = queue.Rules{}
	return &search{policy: p, mode: queue.Tidy, max: 1, until: l.cluster.Now().Add(queuerpc.SearchTimeout)}
}

// run scans partition queues until the search has enough. It returns the partition queues that had messages or, if none
// had any, the first error.
func (s *search) run(sc *host.Scope, queues []*partitionQueue) (sources []*partitionQueue, err error) {
	for _, pq := range queues {
		before := len(s.found)
		err = cmp.Or(err, pq.scan(sc, s))
		if len(s.found) > before {
			sources = append(sources, pq)
		}
		// The search stops at a message that is too large to send at once. Otherwise the small messages of other partitions
		// could starve it.
		if s.withheld > 0 {
			return nil, nil
		}
		if len(s.found) > 0 && (s.max == 0 || s.maxBytes <= 0 || pq.cluster.Now() >= s.until) {
			break
		}
	}
	if len(sources) > 0 {
		return sources, nil
	}
	return nil, err
}

func (s *search) reply() queuerpc.ReceiveReply {
	return queuerpc.ReceiveReply{Deliveries: s.found, Limit: s.limit, Withheld: s.withheld}
}

func (c *leaderCall) receive(sc *host.Scope, s *search) (queuerpc.ReceiveReply, error) {
	queues, err := c.partitionQueuesOf(c.served())
	if err != nil {
		return queuerpc.ReceiveReply{}, err
	}
	sources, err := s.run(sc, queues)
	isEmpty := func() bool { return err == nil && len(sources) == 0 && s.withheld == 0 }
	until := c.cluster.Now().Add(moveWait)
	// Without these waits, a receive that does not poll would report an empty queue although messages are visible.
	if isEmpty() && s.awaitsDelayTopic && c.cluster.Topics.AwaitLive(sc, c.cluster.DelayTopicOf(s.names), until) == nil {
		s.policy = c.policy()
		sources, err = s.run(sc, queues)
	}
	if isEmpty() && s.MaxCount > 0 && awaitMoves(sc, queues, until) {
		sources, err = s.run(sc, queues) // the dead letters no longer block later messages of their keys
	}
	for isEmpty() && s.awaitsMove && sc.Err() == nil && c.cluster.Now() < until {
		awaitMoves(sc, queues, until) // they may have ended already, while the search was in other partitions
		s.awaitsMove = false
		sources, err = s.run(sc, queues)
	}
	switch {
	case err != nil:
		return queuerpc.ReceiveReply{}, err
	case s.mode == queue.Take && len(sources) > 0:
		return s.reply(), c.confirm(sc, s, sources)
	case !c.cluster.Storage.CanServeReads():
		return queuerpc.ReceiveReply{}, replica.ErrNotLeader
	}
	return s.reply(), nil
}

// confirm waits until the leases of a search are durable. The write also proves that no other leader has loaded the
// state since this one. After a failure, confirm undoes the leases where it can.
func (c *leaderCall) confirm(sc *host.Scope, s *search, sources []*partitionQueue) (err error) {
	writes := make([]uint64, len(sources))
	for i, pq := range sources {
		writes[i] = pq.commit()
	}
	for i, pq := range sources {
		err = cmp.Or(err, pq.awaitStored(sc, writes[i]))
	}
	for _, pq := range sources {
		if err != nil {
			pq.giveBack(s.found)
		}
		pq.scheduleDeadLetters(s.policy, 0)
		pq.scheduleNewHead(s.policy)
	}
	if err != nil { // nothing was delivered, whatever became of the leases
		return replica.Explain(forward.ErrUnavailable, err.Error())
	}
	c.cluster.Counters.Received.Add(int64(len(s.found)))
	return nil
}

// awaitMoves reports whether any partition queue had records that were moving.
func awaitMoves(sc *host.Scope, queues []*partitionQueue, until host.Time) (waited bool) {
	for _, pq := range queues {
		waited = pq.awaitMoves(sc, until) || waited
	}
	return waited
}
