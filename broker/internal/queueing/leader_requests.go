package queueing

import (
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/transfer"
)

// leaderCall is one request whose first partition this broker leads. Only the task that serves the request uses it.
type leaderCall struct {
	leader     *leader
	cluster    *Client
	target     rpcTarget
	partitions []int32 // see rpcRequest
	t          *replica.Topic
	first      *replica.Partition
	match      Matcher
	isLongPoll bool
	memory     *transfer.Hold // of the messages that it delivers, until they are encoded; or nil
}

// Serve responds to a request from any broker, this one included.
func (l *leader) Serve(sc *host.Scope, body []byte) ([]byte, error) {
	r, err := rpcDecodeRequest(body)
	if err != nil {
		return nil, replica.Explain(ErrInvalid, err.Error())
	}
	c := &leaderCall{leader: l, cluster: l.cluster, target: r.Target, partitions: r.Partitions}
	c.t = l.cluster.Topics.ByID(r.Target.Topic)
	if c.t == nil || !c.t.Has(r.Partitions[0]) { // the caller may know of it first
		return nil, replica.ErrNotLeader
	}
	if c.first, err = l.cluster.Topics.Await(sc, c.t, r.Partitions[0], l.cluster.Now().Add(searchTimeout)); err != nil {
		return nil, err
	}
	if c.match, err = l.Matcher(r.Target.Filter); err != nil {
		return nil, err
	}
	defer func() { c.memory.Release() }()
	reply, err := c.perform(sc, r.Operation)
	if err != nil {
		return nil, err
	}
	return r.EncodeReply(reply), nil
}

func (c *leaderCall) perform(sc *host.Scope, operation rpcOperation) (rpcReply, error) {
	switch op := operation.(type) {
	case rpcReceive:
		return c.receive(sc, c.newSearch(queue.Take, op))
	case rpcPeek:
		s := c.newSearch(queue.Take, rpcReceive{Max: op.Max, Size: rpcSize{MaxBytes: op.MaxBytes}})
		s.mode = queue.Look // unlike a long poll, it needs the memory that a receive gets for its messages
		return c.receive(sc, s)
	case rpcSync:
		return c.sync(sc, op)
	case rpcAdmit:
		return c.admit(sc, op)
	case rpcReset:
		return rpcDone{}, c.partitionQueueOf(c.first).reset(sc, op.Offset)
	case rpcCallBack:
		c.cluster.Go("broker.queue.await", func(sc *host.Scope) { c.callBack(sc, op) })
		return rpcDone{}, nil
	case rpcAwait:
		ready, err := c.awaitMessage(sc, op)
		return rpcAwaitReply{Ready: ready}, err
	case rpcSettle:
		verdicts, err := c.partitionQueueOf(c.first).settle(sc, c.policy(), op.Acks)
		return rpcSettleReply{Verdicts: verdicts}, err
	case rpcStats:
		return c.stats(sc, true)
	case rpcCountVisible:
		return c.stats(sc, false)
	case rpcPurge:
		return rpcDone{}, c.partitionQueueOf(c.first).modify(sc, func(d *queue.Dispatcher, now int64) { d.Purge(op.End, now) })
	case rpcPurgeUnleased:
		purge := func(d *queue.Dispatcher, now int64) { d.PurgeUnleased(op.End, now) }
		return rpcDone{}, c.partitionQueueOf(c.first).modify(sc, purge)
	case rpcSendFIFO:
		sent, err := c.leader.dedupTable(c.t, c.first).send(sc, op.Records)
		return rpcSendFIFOReply{Sent: sent}, err
	case rpcUse:
		consumers, err := c.use(sc, op.Use)
		return rpcUseReply{Consumers: consumers}, err
	case rpcMoveDeadLetters:
		return rpcDone{}, c.leader.moveDeadLetters(sc, c.t, c.first)
	}
	return nil, invalid("unknown queue operation %d", operation)
}

func (c *leaderCall) partitionQueueOf(p *replica.Partition) *partitionQueue {
	return c.leader.partitionQueue(p, c.target.Group, true)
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

// partitionQueuesOf returns the partition queues of the partitions that have records, so that an empty queue needs no state. They all load
// at once. It fails if a partition has left, because the caller has to find its leader.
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
func (c *leaderCall) admit(sc *host.Scope, op rpcAdmit) (rpcAdmitReply, error) {
	if !c.cluster.Storage.CanServeReads() {
		return rpcAdmitReply{}, replica.ErrNotLeader
	}
	s := c.leader.tidySearch(c.policy())
	s.admit = op.Weights
	err := c.partitionQueueOf(c.first).scan(sc, s)
	return rpcAdmitReply{Admitted: s.admitted}, err
}
