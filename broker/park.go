package broker

import (
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
)

// Requests are parked in two places (PROTOCOL A36). The old owner keeps appends that came after the seal, without their
// records, until it can name the next owner: they were never framed, so the answer is definite. The next owner keeps
// requests for a partition that it is about to open, while that is new: they keep up all that comes behind them on
// their connections, and clients send one for each partition.

const (
	// parkedMax bounds the appends that one sealed partition keeps; more are answered at once.
	parkedMax = 4096
	// arrivalWait bounds how long a request waits for partitions to open here, and how long after such an opening became
	// known requests do so.
	arrivalWait = time.Second
)

// shutLocked answers an append to a part that is closed. The partition may be opened here again, and then the
// producer's next batch may be here before this one is again. p.mu is held.
func (p *part) shutLocked(it *produceItem) {
	if p.closed == codeNotLeaderOrFollower {
		p.b.skipped.note(p.destination(), it.data, p.b.h.Now())
	}
	it.settle(p.closed, "")
}

// parkLocked keeps an append until the part is closed, or its request's time is over. p.mu is held.
func (p *part) parkLocked(it *produceItem, unknownProducer bool) {
	if unknownProducer { // as in shutLocked
		p.b.skipped.note(p.destination(), it.data, p.b.h.Now())
	}
	if it.call.acks == 0 || len(p.parked) >= parkedMax { // who hears nothing is told by the end of its connection
		it.settle(codeNotLeaderOrFollower, "")
		return
	}
	probe.Hit(probe.BrokerAppendParked)
	p.parked = append(p.parked, it)
}

// unparkLocked answers the appends that were parked. p.mu is held.
func (p *part) unparkLocked() {
	for _, it := range p.parked {
		it.settle(p.closed, "")
	}
	p.parked = nil
}

// turnAway answers an append that found the range sealed. A duplicate of what is in the log is answered as such: it
// waits for its original, as ever (rule 29).
func (p *part) turnAway(it *produceItem, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed == codeNone && p.leaving {
		if d, err := p.log.Check(it.data); err == nil && d.Duplicate {
			p.duplicateLocked(it, d)
		} else {
			p.parkLocked(it, err == nil && d.Unknown)
		}
		return
	}
	if p.closed != codeNone {
		p.shutLocked(it)
		return
	}
	it.settle(codeKafkaStorageError, "nothing was appended: "+cause.Error())
}

// noteMoves remembers which partitions are about to come here, as of an index of metadata.
func (b *Broker) noteMoves(moves []metadata.Move, index uint64) {
	v := &b.moving
	applied := b.appliedIndex()
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, c := range v.coming {
		if c.index < applied { // the index that requests use shows what became of it
			delete(v.coming, id)
		}
	}
	for _, m := range moves {
		if !m.Nobody && m.To == b.cfg.NodeID && m.ToEpoch == b.epoch {
			id, since := stream.ID(m.Stream), b.h.Now()
			if c, known := v.coming[id]; known && c.epoch == m.LeaderEpoch {
				since = c.since
			}
			v.coming[id] = arrival{epoch: m.LeaderEpoch, index: index, since: since}
		}
	}
}

// arrival is a range that was about to be followed by one of this broker when metadata was at index.
type arrival struct {
	epoch int32
	index uint64
	since host.Time // when this broker first saw it
}

// awaitPart is partition n of t once it is open, if it is about to be: a request waits for that, but not past until.
// For all its partitions that is at most arrivalWait after it came, or after the records for the others were appended.
func (b *Broker) awaitPart(sc *host.Scope, t *topic, n int32, until host.Time) (*part, Code) {
	p, code := t.partition(n)
	if code == codeNone || b.arrives(t, n) == 0 {
		return p, code
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		now := b.topics.byID[t.id]
		if now == nil || now.deleting {
			return nil, codeUnknownTopicOrPartition
		}
		if p, code = now.partition(n); code == codeNone {
			return p, code
		}
		since := b.arrives(now, n)
		if since == 0 {
			return p, code
		}
		wait := min(until, since.Add(arrivalWait))
		if b.h.Now() >= wait {
			return nil, codeNotLeaderOrFollower
		}
		probe.Hit(probe.BrokerRequestParked)
		if b.follows.Wait(sc, wait) != nil {
			return nil, codeNotLeaderOrFollower
		}
	}
}

// arrives returns since when partition n of t is being opened here, or about to be; 0 if it is not.
func (b *Broker) arrives(t *topic, n int32) host.Time {
	if b.cfg.Cluster == nil || n < 0 || int(n) >= len(t.parts) || t.internal {
		return 0
	}
	ref := &t.parts[n]
	if p := ref.part; p != nil {
		if p.isOpen() || p.isBroken() || p.isClosed() {
			return 0
		}
		return p.since
	}
	id := stream.ID(ref.stream)
	v := &b.moving
	v.mu.Lock()
	defer v.mu.Unlock()
	if h := v.states[id]; h != nil && h.LeaderEpoch >= ref.leaderEpoch && h.From != b.cfg.NodeID {
		return h.since
	}
	if c, known := v.coming[id]; known && c.epoch >= ref.leaderEpoch {
		return c.since
	}
	return 0
}

// arrived wakes the requests that wait for a partition to open.
func (b *Broker) arrived() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.followedLocked()
}

// followedLocked wakes whoever waits for what requests see to change; b.mu is held.
func (b *Broker) followedLocked() {
	b.follows.Broadcast()
	b.arrivals.wake()
}

// watchArrivals has w woken when a partition has opened.
func (b *Broker) watchArrivals(w *fetchWaiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.arrivals.add(w)
}

func (b *Broker) unwatchArrivals(w *fetchWaiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.arrivals.remove(w)
}
