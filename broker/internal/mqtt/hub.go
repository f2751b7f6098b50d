package mqtt

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
)

const (
	// readBytes is how much one read of a log asks for.
	readBytes = 512 << 10
	// tailWait is the long poll of a tail, and so how soon it notices that it has no subscribers.
	tailWait = 5 * time.Second
)

// hub is this broker's view of one layout of the topics. While it has subscribers, a task tails each partition of the
// message topic and offers the records to the feeds whose subscriptions match.
type hub struct {
	layout
	namespace tenant.Namespace
	s         *Server
	scope     *host.Scope // ends with the layout
	cancel    func()
	ends      endQuery
	retained  retainedStore
	usedAt    host.Time // by a connection; guarded by Server.mu

	mu       host.Mutex // guards the fields below
	tree     mqttproto.Tree[*subscription]
	shares   map[string]*share // by filter; their members are not in tree
	attached int               // feeds
	tails    []tail
	matches  []*subscription // for dispatch
	feeds    []*feed         // for dispatch
}

// tail is the position of a hub in one partition.
type tail struct {
	// Every record below next has been offered. It changes under hub.mu, and feeds read it without.
	next    atomic.Int64
	running bool
}

// subscription is immutable.
type subscription struct {
	mqttsession.Subscription
	feed   *feed
	shared bool
	expiry uint32 // of its session
}

func newHub(s *Server, n tenant.Namespace, l layout) *hub {
	h := &hub{layout: l, namespace: n, s: s, tails: make([]tail, l.partitions), shares: map[string]*share{}}
	h.scope, h.cancel = s.root().Child(0)
	h.mu.Init(s.h)
	partitions := make([]forward.Partition, l.partitions)
	for i := range partitions {
		partitions[i] = l.partition(int32(i))
	}
	h.ends.init(h, partitions...)
	h.retained.init(h)
	return h
}

// attach counts a feed, and starts the tails at recent end offsets if they do not run. h.mu is held.
func (h *hub) attach(ends []int64) {
	h.attached++
	for i := range h.tails {
		t := &h.tails[i]
		if t.running {
			continue
		}
		t.running = true
		t.next.Store(ends[i])
		h.s.h.Go(h.scope, "broker.mqtt.tail", func(sc *host.Scope) { h.follow(sc, int32(i)) })
	}
}

func (h *hub) follow(sc *host.Scope, partition int32) {
	reader := h.s.deps.Forwarder.NewReader()
	for next := h.tails[partition].next.Load(); h.advance(partition, next); {
		got, err := h.read(sc, reader, partition, next, tailWait)
		if err != nil {
			return
		}
		for i := range got.Records {
			h.dispatch(partition, &got.Records[i])
		}
		next = max(next, got.Next)
	}
}

// read is Reader.Read, which fails only when sc ends.
func (h *hub) read(
	sc *host.Scope, reader *forward.Reader, partition int32, offset int64, wait time.Duration,
) (forward.Fetched, error) {
	for delays := retryDelays(); sc.Err() == nil; {
		got, err := reader.Read(sc, h.partition(partition), offset, readBytes, wait)
		if err == nil {
			return got, nil
		}
		if delays.Wait(sc, h.s.h) == nil {
			h.s.warn("failed to read messages for MQTT subscribers; retrying", "error", err)
		}
	}
	return forward.Fetched{}, sc.Err()
}

// advance moves a tail, and reports whether its task goes on.
func (h *hub) advance(partition int32, next int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &h.tails[partition]
	t.next.Store(next)
	t.running = h.attached > 0
	return t.running
}

func (h *hub) dispatch(partition int32, r *batch.Record) {
	topic, valid := topicOf(r)
	if !valid {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.matches = h.tree.AppendMatches(h.matches[:0], topic)
	for _, sub := range h.matches {
		f := sub.feed
		if len(f.matches) == 0 {
			h.feeds = append(h.feeds, f)
		}
		f.matches = append(f.matches, sub)
	}
	if len(h.feeds) > 0 {
		m := newMessage(topic, r, partition)
		for _, f := range h.feeds {
			f.offerLive(m)
		}
	}
	clear(h.matches)
	clear(h.feeds)
	h.feeds = h.feeds[:0]
	h.tails[partition].next.Store(r.Offset + 1)
}
