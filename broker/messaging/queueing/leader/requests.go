package leader

import (
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// leaderCall is one request whose first partition this broker leads. Only the task that serves the request uses it.
type leaderCall struct {
	leader     *Leader
	cluster    *cluster.Client
	target     queuerpc.Target
	partitions []int32 // see queuerpc.Request
	t          *replica.Topic
	first      *replica.Partition // the replica of partitions[0]
	match      queuedef.Matcher   // the request's filter; nil for all records
	isLongPoll bool
	memory     *transfer.Hold // reserved for the messages of the reply until that is encoded; or nil
}

// Serve responds to a request from any broker, this one included.
func (l *Leader) Serve(sc *host.Scope, body []byte) ([]byte, error) {
	r, err := queuerpc.DecodeRequest(body)
	if err != nil {
		return nil, replica.Explain(queuedef.ErrInvalid, err.Error())
	}
	c, err := l.beginCall(sc, &r)
	if err != nil {
		return nil, err
	}
	defer func() { c.memory.Release() }()
	reply, err := c.perform(sc, r.Operation)
	if err != nil {
		return nil, err
	}
	return queuerpc.EncodeReply(reply), nil
}

// ServeSync implements cluster.LocalLeader.
func (l *Leader) ServeSync(sc *host.Scope, body []byte) (queuerpc.SyncReply, error) {
	r, err := queuerpc.DecodeRequest(body)
	op, isSync := r.Operation.(queuerpc.Sync)
	if err != nil || !isSync {
		return queuerpc.SyncReply{}, replica.Explain(queuedef.ErrInvalid, queuerpc.ErrMalformed.Error())
	}
	c, err := l.beginCall(sc, &r)
	if err != nil {
		return queuerpc.SyncReply{}, err
	}
	defer func() { c.memory.Release() }()
	return c.sync(sc, op)
}

// beginCall waits until the first partition of a request is open here.
func (l *Leader) beginCall(sc *host.Scope, r *queuerpc.Request) (_ *leaderCall, err error) {
	c := &leaderCall{leader: l, cluster: l.cluster, target: r.Target, partitions: r.Partitions}
	c.t = l.cluster.Topics.ByID(r.Target.Topic)
	if c.t == nil || !c.t.Has(r.Partitions[0]) { // the caller may know of it first
		return nil, replica.ErrNotLeader
	}
	openBy := l.cluster.Now().Add(queuerpc.SearchTimeout) // for all of them, so that the search still fits the call
	c.first, err = l.cluster.Topics.Await(sc, c.t, r.Partitions[0], openBy)
	if err != nil {
		return nil, err
	}
	l.cluster.Topics.AwaitWoken(sc, c.t, r.Partitions[1:], openBy)
	if c.match, err = l.Matcher(r.Target.Filter); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *leaderCall) perform(sc *host.Scope, operation queuerpc.Operation) (queuerpc.Reply, error) {
	switch op := operation.(type) {
	case queuerpc.Receive:
		return c.receive(sc, c.newSearch(queue.Take, op))
	case queuerpc.Peek:
		s := c.newSearch(queue.Take, queuerpc.Receive{Max: op.Max, Size: queuerpc.Size{MaxBytes: op.MaxBytes}})
		s.mode = queue.Look // set afterwards, because newSearch gives a Look no memory for messages
		return c.receive(sc, s)
	case queuerpc.Sync:
		return c.sync(sc, op)
	case queuerpc.Admit:
		return c.admit(sc, op)
	case queuerpc.Reset:
		return queuerpc.Done{}, c.partitionQueueOf(c.first).reset(sc, op.Offset)
	case queuerpc.CallBack:
		c.cluster.Go("broker.queue.await", func(sc *host.Scope) { c.callBack(sc, op) })
		return queuerpc.Done{}, nil
	case queuerpc.Await:
		ready, err := c.awaitMessage(sc, op)
		return queuerpc.AwaitReply{Ready: ready}, err
	case queuerpc.Settle:
		verdicts, err := c.partitionQueueOf(c.first).settle(sc, c.policy(), op.Acks)
		return queuerpc.SettleReply{Verdicts: verdicts}, err
	case queuerpc.Stats:
		return c.stats(sc, true)
	case queuerpc.CountVisible:
		return c.stats(sc, false)
	case queuerpc.Purge:
		purge := func(d *queue.Dispatcher, now int64) { d.Purge(op.End, now) }
		return queuerpc.Done{}, c.partitionQueueOf(c.first).modify(sc, purge)
	case queuerpc.PurgeUnleased:
		purge := func(d *queue.Dispatcher, now int64) { d.PurgeUnleased(op.End, now) }
		return queuerpc.Done{}, c.partitionQueueOf(c.first).modify(sc, purge)
	case queuerpc.SendFIFO:
		sent, err := c.leader.dedupTable(c.t, c.first).send(sc, op.Records)
		return queuerpc.SendFIFOReply{Sent: sent}, err
	case queuerpc.Use:
		consumers, err := c.use(sc, op.Use)
		return queuerpc.UseReply{Consumers: consumers}, err
	case queuerpc.MoveDeadLetters:
		return queuerpc.Done{}, c.leader.moveDeadLetters(sc, c.t, c.first)
	}
	return nil, queuedef.Invalid("unknown queue operation %d", operation)
}

// partitionQueueOf returns a partition queue for a client's request. The first client of a FIFO queue's partition queue
// also starts the read of the deduplication ids. After a failover they are in the object store, and the next send,
// however much later it comes, would otherwise wait for that read.
func (c *leaderCall) partitionQueueOf(p *replica.Partition) *partitionQueue {
	pq := c.leader.partitionQueue(p, c.target.Group, true)
	if queuedef.DeclaredOf(c.t).FIFO && !pq.hasHadClient.Swap(true) {
		c.leader.dedupTable(c.t, p)
	}
	return pq
}

// served returns the request's partitions that are open here.
func (c *leaderCall) served() []*replica.Partition {
	list := append(make([]*replica.Partition, 0, len(c.partitions)), c.first)
	for _, n := range c.partitions[1:] {
		if p, _, err := c.cluster.Topics.Lookup(c.t, n); err == nil {
			list = append(list, p)
		}
	}
	return list
}

// partitionQueuesOf returns the partition queues of the partitions that have records, so that an empty queue needs no
// state. They all load at once. It fails if a partition has left, because the caller has to find its leader.
func (c *leaderCall) partitionQueuesOf(partitions []*replica.Partition) (queues []*partitionQueue, _ error) {
	for _, p := range partitions {
		start, end, err := p.Bounds()
		if err != nil {
			return nil, err
		}
		if start < end {
			queues = append(queues, c.partitionQueueOf(p))
		}
	}
	return queues, nil
}

// admit decides which of some new messages fit the queue's length limit.
func (c *leaderCall) admit(sc *host.Scope, op queuerpc.Admit) (queuerpc.AdmitReply, error) {
	if !c.cluster.Storage.CanServeReads() {
		return queuerpc.AdmitReply{}, replica.ErrNotLeader
	}
	s := c.leader.tidySearch(c.policy())
	s.admit = op.Weights
	err := c.partitionQueueOf(c.first).scan(sc, s)
	return queuerpc.AdmitReply{Admitted: s.admitted}, err
}
