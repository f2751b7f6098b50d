package mqtt

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// The topics of MQTT. Each is created on first use, and the first two in every tenant's namespace.
const (
	// MessageTopic has a record for each message, whose key is its MQTT topic.
	MessageTopic = bus.MQTTTopic
	// RetainedTopic is compacted, and has a copy of each retained message in partition 0.
	RetainedTopic = bus.MQTTRetainedTopic
	// SessionTopic is internal.
	SessionTopic = "__mqtt_sessions"
)

const (
	// packetBytesMax bounds a PUBLISH, unless the message topic accepts less.
	packetBytesMax = 4 << 20
	// recordOverhead is room for what a record and its batch add to a packet, mostly the client identifier.
	recordOverhead = clientIDBytesMax + 256
)

var errTopicsChanged = mqttproto.Errorf(mqttproto.Administrative,
	"the topic %s or %s was deleted or given more partitions; connect again", MessageTopic, RetainedTopic)

// layout identifies the topics that offsets refer to. The zero value means that one is missing.
type layout struct {
	messages, retained metadata.UUID
	partitions         int32 // of messages
}

// partition returns a partition of the message topic, or the retained one for mqttsession.RetainedPartition.
func (l layout) partition(index int32) forward.Partition {
	if index == mqttsession.RetainedPartition {
		return forward.Partition{Topic: l.retained}
	}
	return forward.Partition{Topic: l.messages, Index: index}
}

// partitionOf places a key as Kafka's default partitioner does, so that both protocols keep one order for a topic.
func (l layout) partitionOf(key []byte) int32 { return forward.PartitionOf(key, int(l.partitions)) }

// logs finds and creates the topics.
type logs struct {
	s        *Server
	creating host.Semaphore // so that a fleet that connects at once proposes each topic once
}

func (l *logs) init(s *Server) {
	l.s = s
	l.creating.Init(s.h, 1)
}

func (l *logs) current(n tenant.Namespace) layout {
	messages, retained := l.s.deps.Topics.Live(n.Add(MessageTopic)), l.s.deps.Topics.Live(n.Add(RetainedTopic))
	if messages == nil || retained == nil {
		return layout{}
	}
	return layout{messages: messages.ID, retained: retained.ID, partitions: int32(len(messages.Partitions))}
}

// batchBytesMax returns the size of the largest batch that a topic accepts.
func (l *logs) batchBytesMax(topic metadata.UUID) int {
	limit := l.s.deps.Storage.Log.MaxEntry()
	if t := l.s.deps.Topics.ByID(topic); t != nil {
		limit = min(limit, t.Config().MaxBatchBytes)
	}
	return limit
}

// packetBytesMax returns the size of the largest packet that a client may send.
func (l *logs) packetBytesMax(of layout) int {
	limit := l.batchBytesMax(of.messages)
	return min(packetBytesMax, max(limit-recordOverhead, limit/2, 1))
}

// checkSize returns why the topics would refuse a message for the outbox, where nobody could tell its client.
func (l *logs) checkSize(of layout, m *mqttsession.Message) *mqttproto.Error {
	name, limit := MessageTopic, l.batchBytesMax(of.messages)
	if retained := l.batchBytesMax(of.retained); m.Retain && retained < limit {
		name, limit = RetainedTopic, retained
	}
	if m.Size() <= limit { // which overestimates
		return nil
	}
	var w batch.Builder
	w.Add(m.Record)
	if encoded, err := w.Append(nil); err == nil && len(encoded) <= limit {
		return nil
	}
	return mqttproto.Errorf(mqttproto.Unsupported, "the topic %s accepts at most %d bytes", name, limit)
}

// open returns the current layout, after creating what is missing of it.
func (l *logs) open(sc *host.Scope, n tenant.Namespace) (layout, error) {
	if found := l.current(n); found != (layout{}) {
		return found, nil
	}
	if err := l.creating.Acquire(sc, 1); err != nil {
		return layout{}, fmt.Errorf("waiting for the topic %s to be created: %w", MessageTopic, err)
	}
	defer l.creating.Release(1)
	size := metadata.Config{Key: "max.message.bytes", Value: strconv.Itoa(packetBytesMax + recordOverhead)}
	// One partition keeps the order of all messages, and every broker with subscribers has to read them all anyway.
	for _, spec := range []admin.TopicSpec{
		{Name: MessageTopic, Configs: []metadata.Config{
			{Key: "cleanup.policy", Value: "delete"}, size,
			{Key: "retention.bytes", Value: "-1"}, {Key: "retention.ms", Value: "259200000"},
		}},
		{Name: RetainedTopic, Configs: []metadata.Config{{Key: "cleanup.policy", Value: "compact"}, size}},
	} {
		spec.Name, spec.Partitions, spec.AwaitDeletion = n.Add(spec.Name), 1, true
		if err := l.create(sc, &spec); err != nil {
			return layout{}, fmt.Errorf("create the topic %s: %w", spec.Name, err)
		}
	}
	found := l.current(n)
	if found == (layout{}) {
		return found, errTopicsChanged
	}
	return found, nil
}

func (l *logs) create(sc *host.Scope, spec *admin.TopicSpec) error {
	deps := &l.s.deps
	for delays := retryDelays(); deps.Topics.Live(spec.Name) == nil; {
		_, err := deps.Admin.CreateTopic(sc, spec)
		if !errors.Is(err, admin.ErrTopicExists) || delays.Wait(sc, l.s.h) != nil {
			return err
		}
		deps.Topics.Refresh(sc) // another broker has created it
	}
	return nil
}

// endQuery finds the end offsets of partitions. Callers that arrive during a query share the next one.
type endQuery struct {
	hub        *hub
	partitions []forward.Partition

	mu                        host.Mutex // guards the fields below
	answered                  host.Cond
	wanted, started, finished uint64 // numbers of queries
	running                   bool
	ends                      []int64
	err                       error
}

func (q *endQuery) init(hub *hub, partitions ...forward.Partition) {
	q.hub, q.partitions = hub, partitions
	q.mu.Init(hub.s.h)
	q.answered.Init(hub.s.h, &q.mu)
}

// get returns offsets above every record that was acknowledged before the call. The caller must not change them.
func (q *endQuery) get(sc *host.Scope) ([]int64, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	mine := q.started + 1
	q.wanted = mine
	if !q.running {
		q.running = true
		q.hub.s.h.Go(q.hub.scope, "broker.mqtt.ends", q.run)
	}
	for q.finished < mine {
		if err := q.answered.Wait(sc, 0); err != nil {
			return nil, fmt.Errorf("waiting for the leaders of the topics %s and %s: %w", MessageTopic, RetainedTopic, err)
		}
	}
	return q.ends, q.err
}

func (q *endQuery) run(sc *host.Scope) {
	deps := &q.hub.s.deps
	for more := true; more; {
		q.mu.Lock()
		q.started++
		q.mu.Unlock()
		ends := make([]int64, len(q.partitions))
		err := deps.Gateway.Supervisor.Each(sc, len(ends), func(sc *host.Scope, i int) (err error) {
			_, ends[i], err = deps.Forwarder.Offsets(sc, q.partitions[i])
			return err
		})
		if err == nil {
			err = sc.Err() // Each may not have asked them all
		}
		q.mu.Lock()
		q.ends, q.err, q.finished = ends, err, q.started
		more = q.wanted > q.finished
		q.running = more
		q.answered.Broadcast()
		q.mu.Unlock()
	}
}
