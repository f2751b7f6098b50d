package delivery

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// Errors of Queues, besides admin.ErrUnusable, and coordinator.ErrNotAvailable, after which a command may have run.
var (
	ErrQueueFenced  = errors.New("the queue's state was loaded again or deleted")
	ErrNoQueueGroup = errors.New("the queue group does not exist")
	ErrQueuesFull   = errors.New("the memory for the state of queues is full: raise --memory, or delete unused queues")
)

// queueCallsMax bounds a broker's commands in flight. It is below what the owners' endpoint admits.
const queueCallsMax = 2048

// QueueEpochsMax is how many of the log's latest leader epochs a load sends. The owner uses them to find out whether
// the log has lost its tail, so at most this many epochs with records may pass between such a loss and the next load. A
// declared queue with records is loaded in every epoch.
const QueueEpochsMax = 16

// Queues stores the delivery state of queue groups, beside that of Kafka's share groups. It may be called on any
// broker.
type Queues struct {
	s        *Service
	calls    host.Semaphore
	sending  atomic.Int32   // the commands that hold a place in calls, or wait for one
	creating host.Semaphore // see submitWithinLimit
}

// Queues returns the access to the state of queue groups.
func (s *Service) Queues() *Queues { return &s.queues }

// Congested reports whether half of the broker's room for commands is in use. Writers should then gather more changes
// in fewer writes, so that none has to wait for room.
func (q *Queues) Congested() bool { return q.sending.Load() >= queueCallsMax/2 }

// HasState reports whether any group or queue may have state.
func (q *Queues) HasState(sc *host.Scope) (bool, error) { return q.s.HasState(sc) }

// CreateGroup makes a named group whose partitions begin at starts, unless it exists. Later partitions begin at 0. The
// group is deleted once keep has passed for every call; 0 is never. The label is for listings.
func (q *Queues) CreateGroup(sc *host.Scope, g QueueGroup, label string, starts []int64, keep time.Duration) error {
	c := &queueCommand{kind: kindQueueCreate, group: g, label: label, starts: starts, expires: neverExpires}
	if keep > 0 {
		now := q.s.h.Wall().UnixMilli()
		c.expires = now + keep.Milliseconds()
		c.written = max(0, now)
	}
	_, err := q.send(sc, callsite.QueueStateCreate, c)
	return err
}

// DeleteGroup drops a named group, if it exists.
func (q *Queues) DeleteGroup(sc *host.Scope, g QueueGroup) error {
	_, err := q.send(sc, callsite.QueueStateDelete, &queueCommand{kind: kindQueueDelete, group: g, expires: neverExpires})
	return err
}

// queueResult is the owner's response.
type queueResult struct {
	verdict Verdict
	// crowded means that the owner is short of memory, so the leader should track fewer records.
	crowded    bool
	stateEpoch uint64
	ledger     queue.Ledger
}

func (q *Queues) send(sc *host.Scope, site callsite.Site, c *queueCommand) (queueResult, error) {
	return q.sendEncoded(sc, site, c.group, c.encode)
}

// sendEncoded sends a command to the owner of a group's state, and retries for up to StateTimeout. It calls encode for
// each attempt, and turns a refusing verdict into an error.
func (q *Queues) sendEncoded(
	sc *host.Scope, site callsite.Site, g QueueGroup, encode func() []byte,
) (queueResult, error) {
	s := q.s
	sc, cancel := sc.Child(s.h.Now().Add(StateTimeout))
	defer cancel()
	for delays := RetryDelays(); ; {
		r, err := q.attempt(sc, site, g, encode())
		switch {
		case err == nil:
			return r, [...]error{
				Fenced: ErrQueueFenced, Full: ErrQueuesFull, NoGroup: ErrNoQueueGroup, overLimit: errTenantGroups,
			}[r.verdict]
		case errors.Is(err, admin.ErrUnusable):
			return r, err
		case errors.Is(err, callsite.ErrLastAttempt), delays.Wait(sc, s.h) != nil:
			return r, replica.Explain(coordinator.ErrNotAvailable, "the queue's state is unavailable: "+err.Error())
		}
	}
}

func (q *Queues) attempt(sc *host.Scope, site callsite.Site, g QueueGroup, request []byte) (queueResult, error) {
	s := q.s
	q.sending.Add(1)
	defer q.sending.Add(-1)
	if err := q.calls.Acquire(sc, 1); err != nil {
		return queueResult{}, err
	}
	defer q.calls.Release(1)
	if err := s.Admin.EnsureInternalTopic(sc, StateTopic); err != nil {
		return queueResult{}, err
	}
	response, err := s.Member.Call(sc, site, s.h.Now().Add(CallTimeout), s.router.Locate(g.key()), s.queueState, request)
	if err != nil {
		return queueResult{}, err
	}
	window.Enter(s.h, window.ShareStored)
	return decodeQueueResult(response)
}

func (r *queueResult) encode() []byte {
	p := clockIf(r.ledger.Written != 0, extendIf(needsExtension(&r.ledger), beginFrame(kindQueueResult)))
	p = appendFlag(appendNumbers(p, uint64(r.verdict)), r.crowded)
	return endFrame(appendLedger(appendNumbers(p, r.stateEpoch), &r.ledger))
}

func decodeQueueResult(p []byte) (queueResult, error) {
	k, r, err := openFrame(p)
	if err != nil {
		return queueResult{}, err
	}
	r.Require(k == kindQueueResult)
	out := queueResult{
		verdict: Verdict(r.Unsigned(uint64(overLimit))), crowded: r.flag(), stateEpoch: r.Unsigned(math.MaxUint64),
		ledger: r.ledger(),
	}
	return out, r.finish()
}

// serveQueueState responds to a command for a queue group whose state is here.
func (s *Service) serveQueueState(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	c, err := decodeQueueCommand(request)
	if err != nil {
		return nil, err
	}
	p, err := s.router.Route(c.group.key())
	if err != nil {
		return nil, err
	}
	if err := p.awaitTurn(sc, &c); err != nil {
		return nil, err
	}
	r, err := s.queues.submitWithinLimit(sc, p, &c, request)
	return r.encode(), err
}

// submitQueue logs the record of c, and returns its result once it is durable. While memory is short, it refuses new
// groups and partitions; the leaders of the others then lease fewer records, and can still finish theirs.
func (p *statePartition) submitQueue(sc *host.Scope, c *queueCommand, record []byte) (out queueResult, _ error) {
	limit := stream.MaxState / 2
	attempt := c.takeLoadAttempt()
	if attempt.number != 0 {
		record = c.encode()
	}
	fits := len(record) <= p.s.Storage.Log.MaxEntry()
	results, err := p.Ask(sc, func(token uint64) {
		if p.overtaken(attempt) {
			p.Reply(token, []Result{{Verdict: Fenced}})
			return
		}
		// newcomers is the memory that is free for new groups, and growth the memory for those that exist.
		newcomers, growth := p.account.FreeFor(p.topicName(c.group))
		large := p.store.queues.memory() > limit
		out.crowded = large || growth == 0
		if !fits || (large || newcomers == 0) && p.store.queues.adds(c) {
			p.Reply(token, []Result{{Verdict: Full}})
			return
		}
		p.Append(c.group.Name, token, record)
		if c.kind == kindQueueWrite {
			p.noteQueued(c)
		}
		// This cannot wait until the create is durable, or a deletion could follow it in the log.
		if g := p.store.queues.groups[c.group]; g != nil && c.kind == kindQueueCreate {
			g.renewed = 0
		}
	})
	if err != nil {
		return out, err
	}
	out.verdict, out.stateEpoch = results[0].Verdict, results[0].StateEpoch
	if results[0].ledger != nil {
		out.ledger = *results[0].ledger
	}
	return out, nil
}

// dropExpiredQueueGroups appends a deletion for each named group that has expired, and does not wait for it. The
// command carries the time, so it spares a group whose expiry is extended first.
func (p *statePartition) dropExpiredQueueGroups() {
	now := p.clock.Read(p.s.h.Wall().UnixMilli(), p.s.h.Now().Sub(0).Milliseconds())
	_ = p.Do(func() {
		for _, id := range p.store.queues.expired(now) {
			c := queueCommand{kind: kindQueueDelete, group: id, expires: max(now.Wall, p.store.queues.groups[id].expires)}
			p.Append(id.Name, 0, c.encode())
		}
	})
}
