package mqtt

import (
	"cmp"
	"container/list"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/btree"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/stamp"
)

const (
	// retainedEntryBytes is the memory of a retainedEntry in a tree that is half full, without its topic.
	retainedEntryBytes = 80
	// The index of retained messages may grow to retainedBytesMax, or to the limit of the client memory if that is larger.
	// It needs a bound of its own, because the records of Kafka producers and wills are not refused.
	retainedBytesMax = 512 << 20
	// bodyBytesMax bounds the cache of whole retained messages, as does a sixteenth of the memory for clients' state.
	bodyBytesMax = 256 << 20
	// deletionSeconds is how long the store remembers a deletion, which is how long compaction keeps a tombstone by
	// default.
	deletionSeconds = 24 * 60 * 60
	// scanStepMax bounds the topics that one step of a scan looks at, because it holds locks.
	scanStepMax           = 256
	retainedSweepInterval = time.Minute
)

var (
	errRetainedFull = mqttproto.Errorf(mqttproto.QuotaExceeded,
		"there is no room for more retained messages of this user or tenant; delete some, or raise --memory")
	errNotCompacted = mqttproto.Errorf(mqttproto.Unsupported,
		"retention would delete the retained message; set cleanup.policy=compact on the topic %s", RetainedTopic)
)

// retainedStore is an index of RetainedTopic, with the messages that were last written or read. It loads on first use,
// and follows the log from then on.
//
// One task follows the log, and connections read the index under mu. A SUBSCRIBE calls catchUp after it has joined the
// tail, and a publisher stores the retained copy before the message. So each value reaches a new subscriber either from
// this store or from the tail, and none is left with a stale one (rule 75).
type retainedStore struct {
	hub    *hub
	end    endQuery
	loaded atomic.Bool

	mu       host.Mutex // guards the fields below
	advanced host.Cond
	byTopic  *btree.BTreeG[retainedEntry]
	bytes    int64      // of byTopic
	deleted  tombstones // only with layout.byPublisher
	levels   levelIndexes
	bodies   bodyCache
	next     int64 // the first offset that is not applied yet
	started  bool  // the task that follows the log has been started
}

type retainedEntry struct {
	topic     string
	offset    int64
	publisher uint32 // see hashPublisher
	expires   uint32 // in Unix seconds
	lapses    uint32 // the same in seconds of stamp.Now.Elapsed, in case a clock that was ahead has set expires
	owner     clientmem.Owner
}

func (e retainedEntry) size() int64 { return int64(retainedEntryBytes + len(e.topic)) }

// retainedOwner returns who is charged for a retained message. That is the user if there is one, because a client can
// choose any number of identifiers.
func retainedOwner(user clientmem.Owner, clientID string) clientmem.Owner {
	return cmp.Or(user, clientmem.OwnerOf(clientID))
}

// tombstones are the latest deletions. A deletion is never refused, so they are charged to no owner, and the oldest are
// dropped when there are too many.
type tombstones struct {
	byTopic, byOffset *btree.BTreeG[retainedEntry]
	bytes             int64
}

func (r *retainedStore) init(hub *hub) {
	r.hub, r.bodies = hub, bodyCache{s: hub.s, byOffset: map[int64]*list.Element{}}
	less := func(a, b retainedEntry) bool { return a.topic < b.topic }
	r.byTopic, r.deleted.byTopic = btree.NewG(32, less), btree.NewG(32, less)
	r.deleted.byOffset = btree.NewG(32, func(a, b retainedEntry) bool { return a.offset < b.offset })
	r.levels = levelIndexes{topics: r.byTopic, memory: r.shareOf(0)}
	r.end.init(hub, mqttsession.RetainedPartition)
	r.mu.Init(hub.s.h)
	r.advanced.Init(hub.s.h, &r.mu)
}

// catchUp waits until the store has every message that was retained before the call, and returns the log's bounds.
func (r *retainedStore) catchUp(sc *host.Scope) (routing.Result, error) {
	bounds, err := r.end.bounds(sc)
	if err != nil {
		return routing.Result{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.started {
		r.started = true
		r.hub.s.h.Go(r.hub.scope, "broker.mqtt.retained", r.follow)
	}
	for r.next < bounds[0].End {
		if r.hub.scope.Err() != nil {
			return routing.Result{}, errTopicsChanged
		}
		if err := r.advanced.Wait(sc, 0); err != nil {
			return routing.Result{}, fmt.Errorf("loading the topic %s: %w", RetainedTopic, err)
		}
	}
	r.loaded.Store(true)
	return bounds[0], nil
}

// read reads the log of retained messages, and retries errors. It fails only when sc or the hub ends.
func (r *retainedStore) read(sc *host.Scope, reader *routing.Reader, q routing.Query) (routing.Result, error) {
	h := r.hub
	q.From = h.partition(mqttsession.RetainedPartition)
	for delays := retryDelays(); sc.Err() == nil && h.scope.Err() == nil; {
		got, err := reader.Read(sc, q, routing.Everything)
		failing.MQTTDelivery.For(fmt.Sprint(q.From, " at offset ", q.Offset)).Report(h.s.h.Log(), err)
		if err == nil {
			return got, h.prepare(sc, mqttsession.RetainedPartition, &got)
		}
		if delays.Wait(sc, h.s.h) == nil {
			probe.Hit(probe.MQTTRetainedRetried)
			h.s.warn("failed to read retained MQTT messages; retrying", "error", err)
		}
	}
	return routing.Result{}, errTopicsChanged
}

func (r *retainedStore) follow(sc *host.Scope) {
	s := r.hub.s
	s.retainedStores.Add(1)
	reader, sweptAt := s.router.NewReader(), s.h.Now()
	var clock stamp.Clock
	for next := int64(0); ; {
		got, err := r.read(sc, reader, routing.Query{Offset: next, MaxBytes: readBytes, Wait: tailWait})
		if err != nil {
			r.expire(stamp.Now{Wall: math.MaxInt64}) // drops every entry, to give back the memory
			s.retainedStores.Add(-1)
			return
		}
		next = max(next, got.Next)
		now := clock.Read(s.h.Wall().UnixMilli(), s.h.Now().Sub(0).Milliseconds())
		r.apply(got.Records, next, now)
		if longtimer.MQTTRetainedSweep.Passed(s.h, s.h.Now().Sub(sweptAt), retainedSweepInterval) {
			sweptAt = s.h.Now()
			r.expire(now)
		}
	}
}

func (r *retainedStore) apply(records []batch.Record, next int64, now stamp.Now) {
	s := r.hub.s
	r.mu.Lock()
	defer r.mu.Unlock()
	limit := max(retainedBytesMax, s.state.Limit())
	for i := range records {
		topic, valid := topicOf(&records[i])
		if !valid {
			continue
		}
		r.remove(topic)
		m := newMessage(topic, &records[i], mqttsession.RetainedPartition)
		switch {
		case len(m.Payload) == 0 && !r.hub.byPublisher, m.expired(now.Wall): // removing the old value is all there is to do
		case r.bytes > limit:
			s.warn("not serving a retained MQTT message: the topic "+RetainedTopic+" has too many",
				"mqtt_topic", fmt.Sprintf("%.200s", topic), "limit", limit)
		default:
			r.insert(m, now)
		}
	}
	for r.deleted.bytes > r.bodies.limit()/2 {
		oldest, _ := r.deleted.byOffset.Min()
		r.remove(oldest.topic)
	}
	r.bodies.trim()
	r.levels.shed()
	r.next = next
	r.advanced.Broadcast()
}

func (r *retainedStore) insert(m *message, now stamp.Now) {
	lifetime := int64(math.MaxUint32)
	if len(m.Payload) == 0 {
		lifetime = deletionSeconds
	} else if m.Expires {
		lifetime = int64(m.Expiry) + 2 // rounded up; each delivery has the exact test
	}
	e := retainedEntry{
		topic: m.Topic, offset: m.offset, publisher: hashPublisher(m.publisher), owner: retainedOwner(m.user, m.publisher),
		expires: uint32(min(max(m.timestamp, 0)/1000+lifetime, math.MaxUint32)),
		lapses:  uint32(min(now.Elapsed/1000+lifetime, math.MaxUint32)),
	}
	if len(m.Payload) > 0 {
		r.byTopic.ReplaceOrInsert(e)
		r.levels.insert(e.topic)
		r.account(e.owner, e.size())
	} else {
		r.deleted.byTopic.ReplaceOrInsert(e)
		r.deleted.byOffset.ReplaceOrInsert(e)
		r.accountTombstone(e.size() + retainedEntryBytes)
	}
	if !host.Buggify(r.hub.s.h, "broker.mqtt.evict") {
		r.bodies.put(m)
	}
}

func (r *retainedStore) shareOf(owner clientmem.Owner) clientmem.Share {
	return r.hub.s.state.For(clientmem.OwnerOf(r.hub.namespace), owner)
}

func (r *retainedStore) account(owner clientmem.Owner, bytes int64) {
	r.bytes += bytes
	r.shareOf(owner).Add(bytes)
}

func (r *retainedStore) accountTombstone(bytes int64) {
	r.deleted.bytes += bytes
	r.hub.s.state.Add(bytes)
}

func (r *retainedStore) remove(topic string) {
	if old, found := r.byTopic.Delete(retainedEntry{topic: topic}); found {
		r.levels.remove(topic)
		r.account(old.owner, -old.size())
		r.bodies.remove(old.offset)
	}
	if old, found := r.deleted.byTopic.Delete(retainedEntry{topic: topic}); found {
		r.deleted.byOffset.Delete(old)
		r.accountTombstone(-old.size() - retainedEntryBytes)
		r.bodies.remove(old.offset)
	}
}

// expire removes the values and deletions that have expired by now.
func (r *retainedStore) expire(now stamp.Now) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var topics []string
	collect := func(e retainedEntry) bool {
		if int64(e.expires) <= now.Wall/1000 || int64(e.lapses) <= now.Elapsed/1000 {
			topics = append(topics, e.topic)
		}
		return true
	}
	r.byTopic.Ascend(collect)
	r.deleted.byTopic.Ascend(collect)
	for _, topic := range topics {
		r.remove(topic)
	}
	r.advanced.Broadcast()
}

func (r *retainedStore) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(r.byTopic.Len())
}

// admit returns why a message cannot be retained. One that deletes or replaces another always can.
func (r *retainedStore) admit(sc *host.Scope, m *mqttproto.Message, owner clientmem.Owner) *mqttproto.Error {
	if len(m.Payload) == 0 {
		return nil
	}
	if t := r.hub.s.deps.Topics.ByID(r.hub.layout.retained); t != nil && t.Config().Delete {
		return errNotCompacted
	}
	if !r.loaded.Load() {
		if _, err := r.catchUp(sc); err != nil {
			return unavailable(err)
		}
	}
	// Some memory is left for subscriptions, or nobody could read the messages.
	share := r.shareOf(owner)
	if share.Fits(int64(retainedEntryBytes+len(m.Topic)) + share.Limit()/32) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byTopic.Has(retainedEntry{topic: m.Topic}) {
		return nil
	}
	return errRetainedFull
}

// latest returns the last value or deletion of a topic.
func (r *retainedStore) latest(topic string) (retainedEntry, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latestLocked(topic)
}

func (r *retainedStore) latestLocked(topic string) (retainedEntry, bool) {
	if e, found := r.byTopic.Get(retainedEntry{topic: topic}); found {
		return e, true
	}
	return r.deleted.byTopic.Get(retainedEntry{topic: topic})
}

// emptied reports whether a message that was read from a log is a retained one whose payload compaction has removed. By
// this broker's clock it may not have expired yet, and a subscriber would take it for a deletion.
func (r *retainedStore) emptied(m *message) bool {
	if m.partition != mqttsession.RetainedPartition || !m.Expires || len(m.Payload) > 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.deleted.byOffset.Has(retainedEntry{offset: m.offset})
}

// body returns the cached message at an offset, or nil if it has to be read from the log.
func (r *retainedStore) body(offset int64) *message {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bodies.get(offset)
}

// keep caches a message that was read from the log, unless it was replaced.
func (r *retainedStore) keep(m *message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, found := r.latestLocked(m.Topic); found && e.offset == m.offset {
		r.bodies.put(m)
		r.bodies.trim()
	}
}

// step advances a scan by at most scanStepMax topics. It returns the offset of the next matching message, or -1 if it
// has found none, and the topic after which the scan continues, or "" if the scan is over. It skips the messages that
// were retained after the scan began, which reach the subscriber from the tail.
func (r *retainedStore) step(scan *mqttsession.Scan) (offset int64, after string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if scan.Below == mqttsession.OneTopic {
		if e, found := r.latestLocked(scan.After); found {
			return e.offset, ""
		}
		return -1, ""
	}
	prefix := mqttproto.LiteralPrefix(scan.Filter)
	from := prefix
	terms := levelTerms(scan.Filter)
	after = scan.After
	for range scanStepMax {
		e := r.first(from, after)
		if e.topic == "" || !strings.HasPrefix(e.topic, prefix) || prefix == scan.Filter && e.topic != prefix {
			return -1, ""
		}
		after = e.topic
		if !mqttproto.Matches(scan.Filter, e.topic) {
			from = r.levels.seek(terms, mqttproto.Seek(scan.Filter, e.topic))
		} else if e.offset < scan.Below {
			return e.offset, after
		}
	}
	r.levels.build(terms, after, buildStepMax)
	return -1, after
}

// first returns the first entry whose topic is at least from and greater than above, or the zero value.
func (r *retainedStore) first(from, above string) (found retainedEntry) {
	r.byTopic.AscendGreaterOrEqual(retainedEntry{topic: max(from, above)}, func(e retainedEntry) bool {
		if e.topic != above {
			found = e
		}
		return e.topic == above
	})
	return found
}

// bodyCache has the retained messages of one namespace that were used last. Namespaces get equal parts of the memory.
type bodyCache struct {
	s        *Server
	byOffset map[int64]*list.Element
	byUse    list.List // of *message, the latest first
	bytes    int64
}

func (b *bodyCache) get(offset int64) *message {
	e := b.byOffset[offset]
	if e == nil {
		return nil
	}
	b.byUse.MoveToFront(e)
	return e.Value.(*message)
}

func (b *bodyCache) put(m *message) {
	if b.get(m.offset) == nil {
		b.byOffset[m.offset] = b.byUse.PushFront(m)
		b.account(m, 1)
	}
}

func (b *bodyCache) remove(offset int64) {
	if e := b.byOffset[offset]; e != nil {
		delete(b.byOffset, offset)
		b.account(b.byUse.Remove(e).(*message), -1)
	}
}

func (b *bodyCache) account(m *message, sign int64) {
	bytes := sign * int64(retainedEntryBytes+m.size)
	b.bytes += bytes
	b.s.state.Add(bytes)
}

func (b *bodyCache) limit() int64 {
	return max(0, min(bodyBytesMax, b.s.state.Limit()/16)) / max(1, b.s.retainedStores.Load())
}

func (b *bodyCache) trim() {
	for limit := b.limit(); b.bytes > limit; {
		b.remove(b.byUse.Back().Value.(*message).offset)
	}
}
