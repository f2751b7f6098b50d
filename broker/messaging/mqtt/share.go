package mqtt

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// A shared subscription, $share/NAME/FILTER, gives each message to one of its members. weir serves it with a queue
// group of package bus: a group of consumers of the message topic, whose partition leaders lease each matching message
// to one broker. To accept a message is to acknowledge it to that leader.

const (
	filterKind = "mqtt"
	// shareRenewal is how often a share checks whether its queue group needs renewing.
	shareRenewal = 10 * time.Second
	// shareHeadroom is how much further than needed a renewal extends the group. Each renewal is a write, which on an
	// object WAL costs a PUT and an upload, so an idle share makes only one in this time.
	shareHeadroom = 10 * time.Minute
	// shareLinger is how long a queue group outlives the sessions of its members. It outlasts a failover, during which
	// nobody can renew it.
	shareLinger = time.Minute
	// sharePause is how soon a share whose members are all busy looks again.
	sharePause = 100 * time.Millisecond
	// memoryPause is how long a share waits for the memory of a message. Another broker may have delivered it by then.
	memoryPause = 5 * time.Second
	// leasesMax bounds the shared messages of one connection, so that a slow member leaves the rest to the others.
	leasesMax = 64
)

// compileFilter returns the matcher for a shared subscription's filter. It runs at the leaders of the message topic.
func (s *Server) compileFilter(filter string) (bus.Matcher, error) {
	if !mqttproto.ValidFilter(filter) {
		return nil, errors.New("not an MQTT topic filter")
	}
	return bus.Selector(&shareFilter{router: s.router, filter: filter, key: routing.KeyOf(filter)}), nil
}

// shareFilter implements bus.Selector.
type shareFilter struct {
	router *routing.Router
	filter string
	key    routing.Key
}

func (f *shareFilter) Matches(r *batch.Record) bool {
	return mqttproto.Matches(f.filter, string(r.Key)) && mqttproto.ValidTopic(string(r.Key))
}

func (f *shareFilter) Read(sc *host.Scope, from forward.Partition, offset int64, limit int) (forward.Fetched, error) {
	got, err := f.router.NewReader().Read(sc, routing.Query{From: from, Offset: offset, MaxBytes: limit}, f.key)
	// The group keeps these records. If they are fewer than half of those read, copy them, so that they do not keep their
	// whole batches in memory. A large record is not copied, so that all groups share it.
	if int64(2*len(got.Records)) < got.Next-offset {
		for i := range got.Records {
			if routing.SizeOf(&got.Records[i]) <= queuedef.OrdinaryBytesMax {
				got.Records[i] = copyRecord(got.Records[i])
			}
		}
	}
	return got.Fetched, err
}

func copyRecord(r batch.Record) batch.Record {
	r.Key, r.Value, r.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
	for i := range r.Headers {
		r.Headers[i].Value = slices.Clone(r.Headers[i].Value)
	}
	return r
}

func (f *shareFilter) Watch(p *replica.Partition, parker host.Parker) (stop func()) {
	return f.router.Watch(p, f.key, parker)
}

// shareQueue returns the queue group of $share/NAME/FILTER.
func (h *hub) shareQueue(filter string) bus.Queue {
	name, rest, _ := mqttproto.CutShare(filter)
	return bus.Queue{
		Name: h.namespace.Add(MessageTopic), Group: name, Filter: bus.Filter{Kind: filterKind, Expression: rest},
	}
}

// createShare makes a queue group exist for as long as a session with that expiry interval may come back to it.
func (s *Server) createShare(sc *host.Scope, q bus.Queue, expiry uint32) error {
	return s.deps.Bus.Authorized(nil).CreateGroup(sc, q, time.Duration(expiry)*time.Second+shareLinger)
}

// share is the members of one shared subscription on this broker. Together they are one consumer of the queue group.
//
// Shared messages do not come from the hub's tail. The partition's leader hands each to one broker, as for a queue, and
// the share passes it to one member that has room. The message is accepted when that member completes it, and released
// to the others if the member leaves first, so none is lost with a connection. One task consumes and another renews the
// queue group; both end with the last member.
type share struct {
	s     *Server
	queue bus.Queue
	stop  func()
	turn  atomic.Uint64 // picks the member for the next message, in rotation

	mu      host.Mutex      // guards the fields below; taken after conn.mu
	members []*subscription // once it is empty, the hub has dropped the share
	current *shareConsumer
}

// shareConsumer is one subscription of a share to its queue group. If that fails, as when the group is deleted or the
// holds are lost, the share starts a new one. The old one's channel stays open until its last lease has ended, so that
// members can still settle the messages that they have.
type shareConsumer struct {
	*share
	channel      bus.Channel
	subscription *bus.Subscription
	starved      atomic.Bool  // Credit has been called since a lease last ended, so the next end wakes the subscription
	pausedUntil  atomic.Int64 // a host.Time; see deal
	users        atomic.Int64 // counts its leases and its task; the last to end closes channel

	refused atomic.Pointer[refusedMessage] // the latest, or nil
}

// refusedMessage is a large message that a share has returned for lack of memory.
type refusedMessage struct {
	size int
	at   host.Time
}

// lease is a shared message that a connection has yet to complete.
type lease struct {
	from    *shareConsumer
	receipt bus.Receipt
}

// join adds a member to the share of its filter. h.mu is held.
func (h *hub) join(sub *subscription) {
	sh := h.shares[sub.Filter]
	if sh != nil {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.members = append(sh.members, sub)
		if sh.current != nil {
			sh.current.subscription.Wake()
		}
		return
	}
	sc, stop := h.scope.Child(0)
	sh = &share{s: h.s, queue: h.shareQueue(sub.Filter), members: []*subscription{sub}, stop: stop}
	sh.mu.Init(h.s.h)
	h.shares[sub.Filter] = sh
	h.s.h.Go(sc, "broker.mqtt.share", sh.consume)
	h.s.h.Go(sc, "broker.mqtt.renew", sh.keepGroup)
}

// leave undoes join. h.mu is held.
func (h *hub) leave(sub *subscription) {
	sh := h.shares[sub.Filter]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.members = slices.DeleteFunc(sh.members, func(member *subscription) bool { return member == sub })
	if len(sh.members) == 0 {
		delete(h.shares, sub.Filter)
		sh.stop()
	}
}

func (sh *share) currentMembers() []*subscription {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return slices.Clone(sh.members)
}

// groupLife is until when a queue group is known to last. The group ends by whichever clock gets there first.
type groupLife struct {
	wall   time.Time
	steady host.Time
}

// renew extends the life of the queue group, or creates it again, unless it is known to last long enough. It returns
// the new value of lastsUntil, which may be zero.
func (sh *share) renew(sc *host.Scope, lastsUntil groupLife) (groupLife, error) {
	members := sh.currentMembers()
	if len(members) == 0 {
		return lastsUntil, nil
	}
	longest := slices.MaxFunc(members, func(a, b *subscription) int { return cmp.Compare(a.expiry, b.expiry) })
	keep := time.Duration(longest.expiry)*time.Second + shareLinger
	needed := groupLife{sh.s.h.Wall().Add(keep), sh.s.h.Now().Add(keep)}
	if !needed.wall.After(lastsUntil.wall) && needed.steady <= lastsUntil.steady {
		return lastsUntil, nil
	}
	if err := sh.s.deps.Bus.Authorized(nil).CreateGroup(sc, sh.queue, keep+shareHeadroom); err != nil {
		return lastsUntil, err
	}
	return groupLife{needed.wall.Add(shareHeadroom), needed.steady.Add(shareHeadroom)}, nil
}

func (sh *share) keepGroup(sc *host.Scope) {
	var lastsUntil groupLife
	for more := true; more; more = sh.s.h.Sleep(sc, shareRenewal) == nil {
		sh.reportRevoked()
		var err error
		lastsUntil, err = sh.renew(sc, lastsUntil)
		failing.MQTTDelivery.For(sh.queue.Group).Report(sh.s.h.Log(), err)
		if err != nil && sc.Err() == nil {
			sh.s.warn("failed to renew a shared MQTT subscription", "error", err)
		}
	}
}

func (sh *share) consume(sc *host.Scope) {
	s := sh.s
	for delays := retryDelays(); ; {
		k := sh.newConsumer()
		err := k.subscription.Run(sc)
		k.release()
		if err == nil {
			return
		}
		if errors.Is(err, bus.ErrNotFound) {
			_, err = sh.renew(sc, groupLife{})
		}
		if delays.Wait(sc, s.h) == nil && err != nil {
			s.warn("failed to receive messages for a shared MQTT subscription; retrying", "error", err)
		}
	}
}

func (sh *share) newConsumer() *shareConsumer {
	k := &shareConsumer{share: sh}
	k.users.Store(1)
	k.channel = sh.s.deps.Bus.Authorized(nil).NewChannel(k.lose)
	k.subscription = k.channel.Subscribe(sh.queue, k)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.current = k
	return k
}

func (k *shareConsumer) release() {
	if k.users.Add(-1) == 0 {
		k.channel.Close()
	}
}

// lose ends the subscription after the leader has lost its leases, so that the share starts a new one. The members keep
// their connections, because QoS 1 allows a message to be delivered twice.
func (k *shareConsumer) lose(err error) { k.subscription.Fail(err) }

// Credit implements bus.Consumer. A member may also gain room when a write to its client ends, which wakes nobody here,
// so the credit always asks for a retry after sharePause.
func (k *shareConsumer) Credit() bus.Credit {
	k.starved.Store(true)
	credit := bus.Credit{RetryAfter: sharePause}
	if k.s.h.Now() < host.Time(k.pausedUntil.Load()) {
		return credit
	}
	members := k.entitledMembers()
	if r := k.refused.Load(); r != nil && k.s.h.Now().Sub(r.at) < memoryPause && !k.hasMemory(members, r.size) {
		return credit
	}
	for _, member := range members {
		if room := member.feed.leaseRoom(); room > 0 {
			credit.Messages += room
			credit.Weight++
		}
	}
	return credit
}

// hasMemory reports whether a member may queue a copy of a large message. Each share makes its own.
func (k *shareConsumer) hasMemory(members []*subscription, size int) bool {
	return slices.ContainsFunc(members, func(member *subscription) bool {
		return k.s.deliveries.admits(member.feed.c.delivering, &message{size: size}, true)
	})
}

// OverLimit implements bus.Consumer. It does nothing, because a member holds at most leasesMax messages and cannot be
// what fills the limit.
func (*shareConsumer) OverLimit() {}

// Offer implements bus.Consumer.
func (k *shareConsumer) Offer(deliveries []bus.Delivery) int {
	members := k.entitledMembers()
	for i := range deliveries {
		d := &deliveries[i]
		record := batch.Record{Offset: d.Offset, Timestamp: d.SentAt, Value: d.Body, Headers: d.Headers}
		if size := routing.SizeOf(&record); size > queuedef.OrdinaryBytesMax && !k.hasMemory(members, size) {
			k.refused.Store(&refusedMessage{size: size, at: k.s.h.Now()})
			return i
		}
		k.refused.Store(nil)
		m, l := newMessage(string(d.Key), &record, d.Partition), &lease{k, d.Receipt}
		k.users.Add(1)
		if !k.deal(members, m, l) {
			k.release()
			return i
		}
	}
	return len(deliveries)
}

// end accepts the message, or releases it to the other members.
func (l *lease) end(accept bool) {
	k := l.from
	k.channel.Settle(k.queue, bus.Ack{Receipt: l.receipt, Accept: accept})
	k.pausedUntil.Store(0)
	if k.starved.Swap(false) {
		k.subscription.Wake()
	}
	k.release()
}

// leaseRoom returns how many shared messages the feed takes now. It takes c.mu.
func (f *feed) leaseRoom() int {
	c := f.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.serving || f.stalled || f.bytes > queueBytesMax/2 || f.bytes > 0 && !c.s.deliveries.share.Fits(readBytes) {
		return 0
	}
	return min(leasesMax, c.out.window) - f.leases
}

// offerShared queues a shared message, unless the member has left or has no room. It takes c.mu.
func (f *feed) offerShared(member *subscription, m *message, l *lease) bool {
	c := f.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.serving || f.stalled || f.subscriptions[member.Filter] != member || f.leases >= min(leasesMax, c.out.window) {
		return false
	}
	d, _ := newDelivery(m, member) // a shared subscription covers every message: it has no start offsets or No Local
	d.lease = l
	f.leases++
	f.hold(m)
	f.queue = append(f.queue, d)
	c.out.wake()
	return true
}

// endLease is lease.end for a lease of the feed, or nil. c.mu is held.
func (f *feed) endLease(l *lease, accept bool) {
	if l != nil {
		f.leases--
		l.end(accept)
	}
}
