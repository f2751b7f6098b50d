package mqtt

import (
	"fmt"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
)

const (
	// retainedBytesMax is the size at which clients cannot add retained messages. A broker loads up to twice as much,
	// because Kafka producers and wills are not refused.
	retainedBytesMax = 256 << 20
	// scanStepMax bounds the topics that one step of a scan looks at, because it holds locks.
	scanStepMax           = 256
	retainedSweepInterval = time.Minute
)

var (
	errRetainedFull = mqttproto.Errorf(mqttproto.QuotaExceeded,
		"there is no room for more retained messages; delete some, or raise --memory")
	errNotCompacted = mqttproto.Errorf(mqttproto.Unsupported,
		"retention would delete the retained message; set cleanup.policy=compact on the topic %s", RetainedTopic)
)

// retainedStore is RetainedTopic in memory. It loads on first use, and follows the log from then on.
type retainedStore struct {
	hub *hub
	end endQuery

	mu       host.Mutex // guards the fields below
	advanced host.Cond
	byTopic  *btree.BTreeG[retainedEntry]
	bytes    int64
	next     int64
	started  bool
	loaded   bool
}

type retainedEntry struct {
	topic   string
	message *message
}

func (r *retainedStore) init(hub *hub) {
	r.hub = hub
	r.byTopic = btree.NewG(32, func(a, b retainedEntry) bool { return a.topic < b.topic })
	r.end.init(hub, hub.partition(mqttsession.RetainedPartition))
	r.mu.Init(hub.s.h)
	r.advanced.Init(hub.s.h, &r.mu)
}

// catchUp waits until the store has every message that was retained before the call, and returns an offset above them.
func (r *retainedStore) catchUp(sc *host.Scope) (int64, error) {
	ends, err := r.end.get(sc)
	if err != nil {
		return 0, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.started {
		r.started = true
		r.hub.s.h.Go(r.hub.scope, "broker.mqtt.retained", r.follow)
	}
	for r.next < ends[0] {
		if r.hub.scope.Err() != nil {
			return 0, errTopicsChanged
		}
		if err := r.advanced.Wait(sc, 0); err != nil {
			return 0, fmt.Errorf("loading the topic %s: %w", RetainedTopic, err)
		}
	}
	r.loaded = true
	return ends[0], nil
}

func (r *retainedStore) follow(sc *host.Scope) {
	s := r.hub.s
	reader := s.deps.Forwarder.NewReader()
	sweptAt := s.h.Now()
	for next := int64(0); ; {
		got, err := r.hub.read(sc, reader, mqttsession.RetainedPartition, next, tailWait)
		if err != nil {
			r.removeWhere(func(*message) bool { return true })
			return
		}
		next = max(next, got.Next)
		r.apply(got.Records, next)
		if s.h.Now().Sub(sweptAt) >= retainedSweepInterval {
			sweptAt = s.h.Now()
			now := s.h.Wall().UnixMilli()
			r.removeWhere(func(m *message) bool { return m.expired(now) })
		}
	}
}

func (r *retainedStore) apply(records []batch.Record, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.hub.s.h.Wall().UnixMilli()
	for i := range records {
		topic, valid := topicOf(&records[i])
		if !valid {
			continue
		}
		r.remove(topic)
		m := newMessage(topic, &records[i], mqttsession.RetainedPartition)
		switch {
		case len(m.Payload) == 0 || m.expired(now):
		case r.bytes+int64(m.size) > 2*retainedBytesMax:
			r.hub.s.warn("not serving a retained MQTT message: the topic "+RetainedTopic+" is too large",
				"mqtt_topic", fmt.Sprintf("%.200s", topic), "limit", 2*retainedBytesMax)
		default:
			r.byTopic.ReplaceOrInsert(retainedEntry{topic, m})
			r.account(m.size)
		}
	}
	r.next = next
	r.advanced.Broadcast()
}

func (r *retainedStore) account(bytes int) {
	r.bytes += int64(bytes)
	r.hub.s.retainedBytes.Add(int64(bytes))
	r.hub.s.state.Add(int64(bytes))
}

func (r *retainedStore) remove(topic string) {
	if old, found := r.byTopic.Delete(retainedEntry{topic: topic}); found {
		r.account(-old.message.size)
	}
}

func (r *retainedStore) removeWhere(condition func(*message) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var topics []string
	r.byTopic.Ascend(func(e retainedEntry) bool {
		if condition(e.message) {
			topics = append(topics, e.topic)
		}
		return true
	})
	for _, topic := range topics {
		r.remove(topic)
	}
	r.advanced.Broadcast()
}

// admit returns why a message cannot be retained. One that deletes or shrinks another always can.
func (r *retainedStore) admit(sc *host.Scope, m *mqttproto.Message, publisher string) *mqttproto.Error {
	if len(m.Payload) == 0 {
		return nil
	}
	if t := r.hub.s.deps.Topics.ByID(r.hub.layout.retained); t != nil && t.Config().Delete {
		return errNotCompacted
	}
	r.mu.Lock()
	loaded := r.loaded
	r.mu.Unlock()
	if !loaded {
		if _, err := r.catchUp(sc); err != nil {
			return unavailable(err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	growth := int64(sizeOf(m, publisher))
	if old, found := r.byTopic.Get(retainedEntry{topic: m.Topic}); found {
		growth -= int64(old.message.size)
	}
	// Half of the memory is left for subscriptions, or nobody could read the messages.
	s := r.hub.s
	if growth > 0 && (r.bytes+growth > retainedBytesMax || s.retainedBytes.Load()+growth > s.state.Limit()/2) {
		return errRetainedFull
	}
	return nil
}

// step returns the next message of a scan, and the topic after which the scan goes on; that is empty at its end. It
// may return no message before then. One that was retained after the scan began reaches the subscriber from the tail.
func (r *retainedStore) step(scan *mqttsession.Scan) (found *message, after string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	prefix, visited := mqttproto.LiteralPrefix(scan.Filter), 0
	exact := prefix == scan.Filter
	r.byTopic.AscendGreaterOrEqual(retainedEntry{topic: max(prefix, scan.After)}, func(e retainedEntry) bool {
		if !strings.HasPrefix(e.topic, prefix) || exact && e.topic != prefix {
			return false
		}
		if e.topic == scan.After {
			return true
		}
		visited++
		if e.message.offset < scan.Below && mqttproto.Matches(scan.Filter, e.topic) {
			found = e.message
		}
		if found != nil || visited == scanStepMax {
			after = e.topic
		}
		return after == ""
	})
	return found, after
}
