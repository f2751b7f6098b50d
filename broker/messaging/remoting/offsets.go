package remoting

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// groupQueue is a queue that a consumer uses.
type groupQueue struct {
	group       *consumer
	topic       string // the topic's stored name
	clientTopic string
	partition   forward.Partition
	pulledTo    int64 // the highest offset at which a pull has ended
	position    int64 // where the latest pull has ended
	pulled      meter
	reset       resetState
	unmixed     atomic.Bool // refuseMix has found no gRPC clients, and need not ask again
	cursor      *cursor     // nil while a pull uses it
}

func (q *groupQueue) name() queueName { return queueName{q.group.name, q.topic, q.partition.Index} }

func comparePartitions(a, b forward.Partition) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
}

// openQueue sets k.queue to the queue that the request names, after checking the rights to the group and the topic.
func (k *call) openQueue() error {
	group, err := k.group(k.request.Fields.Get("consumerGroup"))
	if err != nil {
		return err
	}
	t, p, err := k.namedQueue(acl.Read)
	if err != nil {
		return err
	}
	if err := refuseQueue(t); err != nil {
		return err
	}
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	g, err := k.c.consumerOf(group)
	if err != nil {
		return err
	}
	if g.queues[p] == nil {
		if !k.c.state.grow(entryBytes) {
			return errBusy
		}
		g.queues[p] = &groupQueue{group: g, topic: t.Name, clientTopic: k.request.Fields.Get("topic"), partition: p}
	}
	k.queue = g.queues[p]
	return nil
}

func refuseQueue(t *replica.Topic) error {
	if t.Config().Queue.Declared() {
		return refuse(wire.InvalidParameter,
			"%s is a queue, which deletes what its own consumers accept; groups need a topic", t.Name)
	}
	return nil
}

// refuseMix fails if gRPC clients read the topic in the same group. Their progress is kept as leases and not as
// offsets, so each kind of client would get every message.
func (k *call) refuseMix() error {
	q := k.queue
	if q.unmixed.Load() {
		return nil
	}
	mixed, err := k.s.QueueGroups.HasConsumers(k.sc, q.group.name, q.topic, q.partition.Index)
	if mixed {
		return refuse(wire.InvalidParameter, "gRPC clients read %[2]s in the group %[1]s; choose another group, or run "+
			"weir group delete %[1]s --rocketmq-topic %[2]s", q.group.name, q.topic)
	}
	q.unmixed.Store(err == nil)
	return err
}

// RefuseGRPCGroup fails if remoting clients read the topic in the group, which is the reverse of refuseMix. It takes
// stored names. A group without a retry topic has never committed, so its coordinator is not asked, and gRPC clients do
// not depend on that coordinator.
func (s *Server) RefuseGRPCGroup(sc *host.Scope, names tenant.Namespace, group, topic string) error {
	t := s.Topics.Live(queuedef.TopicName(topic))
	retries := queuedef.TopicName(names.Add(weirName(retryPrefix) + names.Strip(group)))
	if t == nil || s.Topics.Live(retries) == nil {
		return nil
	}
	mixed, err := s.Roster.Reads(sc, group, t)
	if mixed {
		return replica.Explain(bus.ErrInvalid, fmt.Sprintf("remoting clients read %[2]s in the group %[1]s; "+
			"choose another group, or run weir group delete %[1]s", group, topic))
	}
	return err
}

func (k *call) respondWithOffset(offset int64, err error) error {
	k.response.Fields = wire.Fields{{Name: "offset", Value: decimal(offset)}}
	return err
}

// committedOffset responds with the group's stored offset. It does not call refuseMix, because its errors get no
// response. The pull that follows does, and can tell the client why.
func (k *call) committedOffset() error {
	if err := k.openQueue(); err != nil {
		return err
	}
	stored, err := k.storedProgress()
	if stored.Reset {
		k.c.tellReset(k.queue, stored.Offset)
	}
	offset := stored.Offset
	if err == nil && offset < 0 && isTrue(cmp.Or(k.request.Fields.Get("setZeroIfNotFound"), "true")) {
		offset, err = k.s.offsets.initialOffset(k.sc, k.queue.partition)
	}
	if offset < 0 {
		k.response.Code = wire.QueryNotFound
	}
	return k.respondWithOffset(offset, err)
}

// storedProgress returns what the group has stored about the call's queue, after the connection's unwritten commits.
func (k *call) storedProgress() (roster.Progress, error) {
	group := k.queue.group.name
	if err := k.c.flush(k.sc, group); err != nil {
		return roster.Progress{}, err
	}
	stored, err := k.s.Roster.Progress(k.sc, group, k.queue.partition)
	if err == nil {
		k.c.takeOver(k.queue.name(), stored)
	}
	return stored, err
}

func (k *call) startOffset() error { return k.findOffset(replica.Earliest) }

func (k *call) endOffset() error { return k.findOffset(replica.Latest) }

func (k *call) offsetAtTime() error {
	if strings.EqualFold(k.request.Fields.Get("boundaryType"), "upper") {
		return refuse(wire.RequestCodeNotSupported, "weir finds only the first offset at or after a time")
	}
	return k.findOffset(k.number("timestamp"))
}

func (k *call) findOffset(target int64) error {
	_, p, err := k.namedQueue(acl.Describe)
	if err := cmp.Or(err, k.badField); err != nil {
		return err
	}
	return k.respondWithOffset(k.s.offsets.search(k.sc, p, target))
}
