package mqtt

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/queueing"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
)

const (
	filterKind = "mqtt"
	// shareLease is how long the messages of a broker that has failed stay with it.
	shareLease = 30 * time.Second
	// shareRenewal is how often leases and the queue group are renewed.
	shareRenewal = 10 * time.Second
	// shareLinger is how long a queue group outlives the sessions of its members. It outlasts a failover, during which
	// nobody can renew it.
	shareLinger = time.Minute
	// sharePause is how soon a share whose members are all busy looks again.
	sharePause = 100 * time.Millisecond
	// leasesMax bounds the shared messages of one connection, so that a slow member leaves the rest to the others.
	leasesMax = 64
)

// compileFilter runs at the leaders of the message topic.
func compileFilter(filter string) (bus.Matcher, error) {
	if !mqttproto.ValidFilter(filter) {
		return nil, errors.New("not an MQTT topic filter")
	}
	return func(r *batch.Record) bool {
		return mqttproto.Matches(filter, string(r.Key)) && mqttproto.ValidTopic(string(r.Key))
	}, nil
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

// share is the members of one shared subscription on this broker. One task leases messages from the queue group and
// deals them out, and another settles them. Brokers compete for the messages as any consumers of a queue do.
type share struct {
	s     *Server
	queue bus.Queue
	turn  int           // used by the receiving task only
	ended atomic.Uint64 // leases

	mu        host.Mutex // guards the fields below; taken after conn.mu
	changed   host.Cond
	members   []*subscription // once it is empty, the hub has dropped the share
	leases    map[*lease]struct{}
	acks      []bus.Ack
	receiving bool
}

// lease is a shared message that a connection has yet to complete.
type lease struct {
	share   *share
	receipt bus.Receipt
}

// join adds a member to the share of its filter. h.mu is held.
func (h *hub) join(sub *subscription) {
	sh := h.shares[sub.Filter]
	if sh != nil {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.members = append(sh.members, sub)
		sh.changed.Broadcast()
		return
	}
	sh = &share{
		s: h.s, queue: h.shareQueue(sub.Filter), members: []*subscription{sub}, leases: map[*lease]struct{}{},
		receiving: true,
	}
	sh.mu.Init(h.s.h)
	sh.changed.Init(h.s.h, &sh.mu)
	h.shares[sub.Filter] = sh
	h.s.h.Go(h.scope, "broker.mqtt.share", sh.receive)
	h.s.spawn("broker.mqtt.settle", sh.settle) // it outlives the hub, to release what the connections hold
}

// leave undoes join. h.mu is held.
func (h *hub) leave(sub *subscription) {
	sh := h.shares[sub.Filter]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.members = slices.DeleteFunc(sh.members, func(member *subscription) bool { return member == sub })
	if len(sh.members) == 0 {
		delete(h.shares, sub.Filter)
	}
	sh.changed.Broadcast()
}

func (sh *share) currentMembers() []*subscription {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return slices.Clone(sh.members)
}

// renew extends the life of the queue group, or creates it again.
func (sh *share) renew(sc *host.Scope) error {
	members := sh.currentMembers()
	if len(members) == 0 {
		return nil
	}
	longest := slices.MaxFunc(members, func(a, b *subscription) int { return cmp.Compare(a.expiry, b.expiry) })
	return sh.s.createShare(sc, sh.queue, longest.expiry)
}

func (sh *share) receive(sc *host.Scope) {
	s := sh.s
	leaseTime, wait := shareLease, tailWait
	for delays := retryDelays(); sc.Err() == nil && !s.deps.Gateway.Supervisor.Draining(); {
		ended, members := sh.ended.Load(), sh.currentMembers()
		if len(members) == 0 {
			break
		}
		room := 0
		for _, member := range members {
			room += member.feed.leaseRoom()
		}
		if room == 0 {
			sh.pause(sc, ended)
			continue
		}
		deliveries, err := s.deps.Bus.Authorized(nil).Receive(sc, sh.queue,
			bus.Receive{Max: min(room, queueing.BatchMax), MaxBytes: readBytes, Lease: &leaseTime, Wait: &wait})
		sh.deal(deliveries)
		if errors.Is(err, bus.ErrNotFound) {
			err = sh.renew(sc)
		}
		if err != nil && delays.Wait(sc, s.h) == nil {
			s.warn("failed to receive messages for a shared MQTT subscription; retrying", "error", err)
		}
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.receiving = false
	sh.changed.Broadcast()
}

// pause waits for a member to complete a message. Room can also come from a write, which the share does not see.
func (sh *share) pause(sc *host.Scope, ended uint64) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.ended.Load() == ended {
		_ = sh.changed.Wait(sc, sh.s.h.Now().Add(sharePause)) // the caller looks again either way
	}
}

// deal gives each message to the next member that has room, or back to the queue.
func (sh *share) deal(deliveries []bus.Delivery) {
	members := sh.currentMembers()
	for i := range deliveries {
		d := &deliveries[i]
		l := &lease{share: sh, receipt: d.Receipt}
		sh.mu.Lock()
		sh.leases[l] = struct{}{}
		sh.mu.Unlock()
		record := batch.Record{Offset: d.Offset, Timestamp: d.SentAt, Value: d.Body, Headers: d.Headers}
		m := newMessage(string(d.Key), &record, d.Partition)
		taken := false
		for tries := 0; tries < len(members) && !taken; tries++ {
			sh.turn = (sh.turn + 1) % len(members)
			taken = members[sh.turn].feed.offerShared(members[sh.turn], m, l)
		}
		if !taken {
			l.end(false)
		}
	}
}

// end accepts the message, or releases it to the other members.
func (l *lease) end(accept bool) {
	sh := l.share
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.leases, l)
	sh.ended.Add(1)
	sh.acks = append(sh.acks, bus.Ack{Receipt: l.receipt, Accept: accept})
	sh.changed.Broadcast()
}

// settle sends acknowledgements and renewals. One that fails is not repeated: the message is delivered again instead.
func (sh *share) settle(sc *host.Scope) {
	s := sh.s
	for renewAt := s.h.Now(); ; {
		acks, more := sh.awaitAcks(sc, renewAt)
		if !more {
			return
		}
		var err error
		if s.h.Now() >= renewAt {
			renewAt = s.h.Now().Add(shareRenewal)
			err = sh.renew(sc)
		}
		for chunk := range slices.Chunk(acks, queueing.BatchMax) {
			_, failure := s.deps.Bus.Authorized(nil).Settle(sc, sh.queue, chunk)
			err = cmp.Or(err, failure)
		}
		if err != nil && sc.Err() == nil {
			s.warn("failed to store the progress of a shared MQTT subscription", "error", err)
		}
	}
}

// awaitAcks waits for acknowledgements or for renewAt, when it adds the renewals. It reports false at the share's end.
func (sh *share) awaitAcks(sc *host.Scope, renewAt host.Time) (acks []bus.Ack, more bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for len(sh.acks) == 0 && sh.s.h.Now() < renewAt {
		if !sh.receiving && len(sh.leases) == 0 || sc.Err() != nil {
			return nil, false
		}
		_ = sh.changed.Wait(sc, renewAt) // the loop tests both reasons
	}
	acks, sh.acks = sh.acks, nil
	if sh.s.h.Now() >= renewAt {
		for _, l := range slices.SortedFunc(maps.Keys(sh.leases), compareLeases) {
			acks = append(acks, bus.Ack{Receipt: l.receipt, Hide: shareLease})
		}
	}
	return acks, sc.Err() == nil
}

func compareLeases(a, b *lease) int {
	x, y := a.receipt, b.receipt
	return cmp.Or(cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset), cmp.Compare(x.Count, y.Count))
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
	d, _ := newDelivery(m, member) // it has no start offsets and no No Local option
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
