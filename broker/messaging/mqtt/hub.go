package mqtt

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// readBytes is how much one read of a log asks for.
	readBytes = 512 << 10
	// lookupBytes is how much a read for one known record asks for.
	lookupBytes = 8 << 10
	// tailWait is how long a tail's read waits for messages, and so how soon the tail notices that it has no subscribers.
	tailWait = 5 * time.Second
)

// hub is this broker's view of one layout of the topics. While it has subscribers, a task tails each partition of the
// message topic for their filters, and offers the records to the feeds whose subscriptions match.
//
// All subscribers of a tenant on this broker share those reads, so the leader sends each message to this broker once
// for all the subscribers that keep up. A tail task only offers a message and never waits for a feed, so one slow
// client delays no other.
//
// Leaders send a tail only the records that may match its filters. A new subscription therefore calls announce, and
// takes its position only when every tail is reading with its filter; otherwise the tail could pass messages for it
// unseen (rule 95). The hub ends when one of its topics is deleted or changes its layout, and its connections end with
// it.
type hub struct {
	layout
	namespace tenant.Namespace
	s         *Server
	scope     *host.Scope // ends with the layout
	cancel    func()
	ends      endQuery
	retained  retainedStore
	epochs    epochWatch
	stats     statistics
	usedAt    host.Time // by a connection; guarded by Server.mu

	mu         host.Mutex // guards the fields below
	tree       mqttproto.Tree[*subscription]
	interest   *routing.Interest // the filters of tree, and those that are about to be
	registered host.Cond         // a tail has begun a read with a newer version of interest, or has stopped
	shares     map[string]*share // by filter; their members are not in tree
	attached   int               // how many feeds use the tails
	tails      []tail
	matches    []*subscription // for dispatch
	feeds      []*feed         // for dispatch
}

// tail is the position of a hub in one partition.
type tail struct {
	// Every record below next has been offered. It changes under hub.mu, and feeds read it without.
	next      atomic.Int64
	running   bool
	version   uint64 // the version of hub.interest with which its current read began
	interrupt func() // ends that read, unless nil
}

// subscription is one filter of one connection. It is never modified, so tasks may use it without a lock.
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
	h.registered.Init(s.h, &h.mu)
	h.interest = routing.NewInterest(s.deps.Member.NewID)
	h.epochs.init(h)
	h.stats.sample.Store(&statisticsSample{loads: h.stats.loads()})
	partitions := make([]int32, l.partitions)
	for i := range partitions {
		partitions[i] = int32(i)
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

// announce adds filters to what the tails ask the leaders for, until withdraw is called. It returns once every running
// tail reads with them. Only then may a feed take its position from the tails (rule 95).
func (h *hub) announce(sc *host.Scope, filters []string) (withdraw func(), err error) {
	keys := keysOf(filters)
	h.mu.Lock()
	defer h.mu.Unlock()
	var version uint64
	for _, k := range keys {
		version = max(version, h.interest.Add(k))
	}
	for err == nil && h.interruptTailsBelow(version) {
		err = h.registered.Wait(sc, 0)
	}
	if err != nil {
		err = fmt.Errorf("waiting for the leaders of the topic %s: %w", MessageTopic, err)
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, k := range keys {
			h.interest.Remove(k)
		}
	}, err
}

// keysOf returns the routing keys of filters. It leaves out shared subscriptions, whose messages come from their queue
// groups.
func keysOf(filters []string) (keys []routing.Key) {
	for _, filter := range filters {
		if !strings.HasPrefix(filter, mqttproto.SharePrefix) {
			keys = append(keys, routing.KeyOf(filter))
		}
	}
	return keys
}

// interruptTailsBelow interrupts the running tails that read with an older version of the interest, and reports whether
// there are any. h.mu is held.
func (h *hub) interruptTailsBelow(version uint64) (found bool) {
	for i := range h.tails {
		if t := &h.tails[i]; t.running && t.version < version {
			found = true
			if t.interrupt != nil {
				t.interrupt()
			}
		}
	}
	return found
}

// follow is the task of one tail.
func (h *hub) follow(sc *host.Scope, partition int32) {
	reader, delays := h.s.router.NewReader(), retryDelays()
	q := routing.Query{From: h.partition(partition), Offset: h.tails[partition].next.Load(), MaxBytes: readBytes}
	task := failing.MQTTDelivery.For(fmt.Sprint(q.From))
	defer task.Report(h.s.h.Log(), nil) // no subscriber is left
	for h.advance(partition, q.Offset) {
		got, err := h.readTail(sc, reader, q)
		if errors.Is(err, errInterrupted) {
			q.Wait = 0 // a read without a wait is never interrupted, so new subscriptions cannot starve the tail
			continue
		}
		if err == nil {
			err = h.prepare(sc, partition, &got)
		}
		task.Report(h.s.h.Log(), err)
		if err != nil {
			if delays.Wait(sc, h.s.h) == nil {
				probe.Hit(probe.MQTTTailRetried)
				h.s.warn("failed to read messages for MQTT subscribers; retrying", "error", err)
			}
			continue
		}
		for i := range got.Records {
			h.dispatch(partition, &got.Records[i])
		}
		q.Offset, q.Wait = max(q.Offset, got.Next), tailWait
		delays.Reset()
	}
}

var errInterrupted = errors.New("the tail has new filters")

func (h *hub) readTail(sc *host.Scope, reader *routing.Reader, q routing.Query) (routing.Result, error) {
	t := &h.tails[q.From.Index]
	sc, cancel := sc.Child(0)
	defer cancel()
	h.mu.Lock()
	registration := h.interest.Registration()
	t.version, t.interrupt = registration.Version, nil
	if q.Wait > 0 {
		t.interrupt = cancel
	}
	h.registered.Broadcast()
	h.mu.Unlock()
	got, err := reader.Tail(sc, q, registration)
	if err != nil && sc.Err() != nil {
		err = errInterrupted
	}
	return got, err
}

// prepare checks the leader epochs of a read, in case the log has lost its end (rule 96), and brings the retained store
// up to date if the read needs that. Call it before using any of the records.
func (h *hub) prepare(sc *host.Scope, partition int32, got *routing.Result) error {
	err := h.epochs.observe(partition, got)
	isRetained := func(r batch.Record) bool { return propertiesOf(&r).Retain }
	if err == nil && h.byPublisher && partition >= 0 && slices.ContainsFunc(got.Records, isRetained) {
		_, err = h.retained.catchUp(sc) // for retainedFeed.correct
	}
	return err
}

// advance moves a tail, and reports whether its task goes on.
func (h *hub) advance(partition int32, next int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &h.tails[partition]
	t.next.Store(next)
	t.running = h.attached > 0 && h.scope.Err() == nil
	if !t.running {
		h.registered.Broadcast()
	}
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
	} else {
		h.interest.Waste(routing.SizeOf(r))
	}
	clear(h.matches)
	clear(h.feeds)
	h.feeds = h.feeds[:0]
	h.tails[partition].next.Store(r.Offset + 1)
}
