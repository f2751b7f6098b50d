package tunnel

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/hedge"
)

const (
	// An object that is not full stays open for at least 1/gatherShare of the interval.
	gatherShare = 10
	// lateAfter bounds the PUT and the GET of a relay object together, besides the time for its bytes.
	lateAfter = 2 * time.Second
	// busyRate is the bytes per second that relay objects are assumed to get on a saturated network link. An object's
	// timeout grows with the backlog at this rate. A direct copy would wait for the same link, so a backlog must not count
	// as a failure of the store.
	busyRate = 8 << 20
	// lateMax leaves deliverMax for the direct copy within a client's default request timeout of 30 s.
	lateMax = 15 * time.Second
	// ratePeriod is long enough that a short pause does not send the next records directly.
	ratePeriod = 5 * time.Second
	// deleteEvery lets one request delete many objects.
	deleteEvery = 10 * time.Second
	// undeletedMax bounds the keys that are kept while deletes fail. The collector deletes the others.
	undeletedMax = 10_000
)

var errChecksum = errors.New("the checksum does not match")

// relay moves the segments that hold records through the object store, which avoids the charge for network traffic
// between zones. It collects the segments for all peers in one open object, and seals that when it is full or one
// interval after the previous object. A task for each sealed object stores it and sends each peer a notice of its byte
// range. The peer's handler reads and delivers that range before it responds.
//
// The sender keeps every segment until its notice has succeeded. If the object is missing, corrupt or late, it sends
// the segments directly, and the receiver drops the duplicates. So a fault of the store costs time and money, but never
// bytes (rule 102). Mux.mu guards the relay, and is not held during a PUT or a GET.
type relay struct {
	m       *Mux
	store   *hedge.Store
	buffers *bufferPool // by value it would keep a stopped broker alive

	open      []*peerRange // the next object
	openWire  int64        // what the network carries for it; only a simulation scales its bytes
	sealAt    host.Time    // from when on the next object is sealed although it is not full
	growUntil host.Time    // until when a full object stays open, to keep the budget
	opened    host.Cond
	sequence  uint64
	backlog   atomic.Int64 // bytes of the objects in flight
	used      []string     // the keys to delete

	periodEnd                  host.Time
	periodBytes, previousBytes int64 // record bytes in the current and the previous ratePeriod
}

// peerRange is the part of an object that one peer reads. Two brokers have two links if each is the other's entry.
type peerRange struct {
	peer     Broker
	links    []*Link
	segments map[*Link][]outgoing
	notice   notice
}

func (r *relay) init(m *Mux) {
	r.m = m
	r.buffers = &bufferPool{}
	r.store = hedge.New(m.h, countedStore{m.cfg.Store, m.cfg.Counters})
	r.opened.Init(m.h, &m.mu)
}

// pays counts size bytes of records, and reports whether the recent rate is high enough for relay objects to cost less
// than sending directly (see zone.Routing.MinRate).
func (r *relay) pays(size int) bool {
	if now := r.m.h.Now(); now >= r.periodEnd {
		r.previousBytes, r.periodBytes = r.periodBytes, 0
		if now.Sub(r.periodEnd) >= ratePeriod {
			r.previousBytes = 0
		}
		r.periodEnd = now.Add(ratePeriod)
	}
	r.periodBytes += int64(size)
	return max(r.periodBytes, r.previousBytes)/int64(ratePeriod/time.Second) >= r.m.cfg.Pace().MinRate
}

// add puts segments into the next object. A call without segments makes that object test the path through the store for
// l; see breaker.
func (r *relay) add(l *Link, segments ...outgoing) {
	if len(r.open) == 0 {
		// A request arrives in pieces. If an idle relay sealed the first at once, the rest would wait a whole interval.
		r.sealAt = max(r.sealAt, r.m.h.Now().Add(r.m.cfg.Pace().Interval/gatherShare))
		r.opened.Signal()
	}
	i := slices.IndexFunc(r.open, func(p *peerRange) bool { return p.peer == l.peer })
	if i < 0 {
		i = len(r.open)
		r.open = append(r.open, &peerRange{peer: l.peer, segments: map[*Link][]outgoing{}})
	}
	part := r.open[i]
	if !slices.Contains(part.links, l) {
		part.links = append(part.links, l)
	}
	if !slices.Contains(l.relaying, part) {
		l.relaying = append(l.relaying, part)
	}
	part.segments[l] = append(part.segments[l], segments...)
	for _, out := range segments {
		r.openWire += r.wireSize(out.data) + segmentOverhead
	}
	if r.openWire >= zone.GrownObjectBytes || r.openWire >= zone.FullObjectBytes && r.m.h.Now() >= r.growUntil {
		r.seal()
	}
}

func (r *relay) sealOnTime(sc *host.Scope) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	for sc.Err() == nil { // which is also the only error of a wait that matters
		switch {
		case len(r.open) == 0:
			_ = r.opened.Wait(sc, 0)
		case r.m.h.Now() < r.sealAt:
			_ = r.opened.Wait(sc, r.sealAt)
		default:
			r.seal()
		}
	}
}

// seal closes the open object and starts a task that sends it. The objects in flight need no limit of their own,
// because their bytes count against the memory of the streams.
func (r *relay) seal() {
	r.sequence++
	ranges, wireSize, sequence := r.open, r.openWire, r.sequence
	r.open = nil
	r.openWire = 0
	now, pace := r.m.h.Now(), r.m.cfg.Pace()
	r.sealAt = now.Add(pace.Interval)
	r.growUntil = now.Add(pace.Spacing)
	r.m.h.Go(r.m.root, "tunnel.relay", func(sc *host.Scope) { r.send(sc, sequence, ranges, wireSize) })
}

func (r *relay) send(sc *host.Scope, sequence uint64, ranges []*peerRange, wireSize int64) {
	object := r.layOut(sequence, ranges)
	backlog := r.backlog.Add(wireSize)
	defer r.backlog.Add(-wireSize)
	timeout := min(lateAfter+time.Duration(backlog)*(time.Second/busyRate), lateMax)
	sc, cancel := sc.Child(r.m.h.Now().Add(timeout))
	defer cancel()
	key := zone.RelayKey(r.m.cluster, r.m.self.Epoch, sequence)
	putErr := r.put(sc, key, object)
	notices := host.NewGroup(r.m.h, sc)
	for _, part := range ranges {
		notices.Go("tunnel.notify", func(sc *host.Scope) error {
			err := putErr
			if err == nil {
				_, err = r.m.callWithRetry(sc, sc.Until(), part.peer.ID, methodNotice, encode(nil, part.notice, codeNotice))
			}
			r.settle(part, err)
			return nil
		})
	}
	_ = notices.Wait() // settle has their errors
	r.deleteLater(key)
}

func (r *relay) wireSize(data []byte) int64 {
	if scale := r.m.cfg.Scale; scale != nil {
		return scale.Size(data)
	}
	return int64(len(data))
}

// layOut returns the object of some ranges, and fills in their notices.
func (r *relay) layOut(sequence uint64, ranges []*peerRange) *object {
	var o object
	for _, part := range ranges {
		var messages []message
		for _, l := range part.links {
			m, dataBytes := messageOf(l.id, part.segments[l])
			messages = append(messages, m)
			r.m.cfg.Counters.RelayedBytes.Add(dataBytes)
		}
		part.notice = o.addRange(messages)
		part.notice.epoch = r.m.self.Epoch
		part.notice.sequence = sequence
	}
	return &o
}

func (r *relay) put(sc *host.Scope, key string, o *object) error {
	err := r.store.PutIfAbsent(sc, key, o)
	if errors.Is(err, objectstore.ErrExists) {
		return nil // an earlier attempt; the readers verify the bytes
	}
	return err
}

// settle frees the segments of a range that its peer has read, or else sends them directly (rule 102).
func (r *relay) settle(part *peerRange, err error) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	for _, l := range part.links {
		isTest := len(part.segments[l]) == 0
		if !isTest && !slices.Contains(l.relaying, part) { // it was resent already, so the breaker ignores its outcome
			release(part.segments[l])
			continue
		}
		l.breaker.observe(r.m.h.Now(), err, isTest)
		if err != nil && !isTest {
			r.m.cfg.Counters.Fallbacks.Add(1)
			l.resendRelayed() // later objects too, whose timeouts have grown with the backlog behind this one
		}
		l.relaying = slices.DeleteFunc(l.relaying, func(other *peerRange) bool { return other == part })
		release(part.segments[l])
	}
	part.segments = nil
}

func (r *relay) serveNotice(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	n, err := decode(request, codeNotice)
	if err != nil {
		return nil, err
	}
	if !r.m.started.Load() {
		return nil, refuse("the broker is starting")
	}
	key := zone.RelayKey(r.m.cluster, n.epoch, n.sequence)
	encoded, err := r.store.ReadRange(sc, key, n.offset, int(n.length), r.buffers.get) // the streams' credit covers it
	defer r.buffers.put(encoded)                                                       // decoding copies the segments
	if err == nil && crc32.Checksum(encoded, castagnoli) != n.checksum {
		err = errChecksum
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", key, err)
	}
	messages, err := decode(encoded, codeMessages)
	if err != nil {
		return nil, err
	}
	r.m.deliver(messages) // the next ping tells the sender of a link that has ended
	return nil, nil
}

func (r *relay) deleteLater(key string) {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	if len(r.used) < undeletedMax {
		r.used = append(r.used, key)
	}
}

func (r *relay) deleteOnTime(sc *host.Scope) {
	for r.m.h.Sleep(sc, deleteEvery) == nil {
		r.deleteUsed(sc)
	}
}

func (r *relay) deleteUsed(sc *host.Scope) {
	r.m.mu.Lock()
	keys := r.used
	r.used = nil
	r.m.mu.Unlock()
	var failure error
	for i, err := range objectstore.DeleteAll(sc, r.m.h, r.m.cfg.Store, keys) {
		if err != nil {
			failure = err
			r.deleteLater(keys[i])
		}
	}
	failing.RelayDelete.UntilSuccess().Report(r.m.h.Log(), failure)
}
