package partition

import (
	"math"

	"github.com/weirmq/weir/internal/probe"
)

// Clock is a reading of a leader's two clocks, in milliseconds.
type Clock struct {
	Wall   int64 // Unix time
	Steady int64 // monotonic; it means nothing to another leader
}

// expired summarizes the producers that a partition has dropped at feature level 6.
type expired struct {
	last     int64 // the highest of their last offsets, noOffset if there are none
	markedID int64 // the highest id of those that had a marker, -1 if none had
}

// stamp starts the producer's expiry at the later of now and its batch's timestamp, where Kafka starts it, so a client
// with a slow clock is not forgotten early. A timestamp above the batch's own shows that a leader has stamped it. A
// marker carries a broker's time already.
func (p *producer) stamp(now Clock) {
	p.seen = now.Steady
	if p.wroteDataLast() && p.timestamp == p.newestBatch().timestamp && p.timestamp < math.MaxInt64 {
		p.timestamp = max(now.Wall, p.timestamp+1)
	}
}

// Stamp prepares a state for a new leader. A producer that no leader has stamped expires by its batch's timestamp, as
// in Kafka. Restarting its expiry would keep every producer that an older release has collected for another day.
func (s *State) Stamp(now Clock) {
	for p := s.producers.oldest; p != nil; p = p.newer {
		p.seen = now.Steady
	}
	s.producers.packed.repack(func(p *producer) { p.seen = now.Steady })
}

// StampNewest restarts the expiry of the producer that wrote last. Call it after each append with a producer id.
func (l *Log) StampNewest(now Clock) {
	if p := l.state.producers.newest; p != nil {
		p.stamp(now)
	}
}

// Expiry says which producers to drop.
type Expiry struct {
	// Now, unless it is zero, lowers each stamp to when its producer last wrote or the partition opened, as Steady tells.
	// A wall clock that was ahead then keeps no producer for longer.
	Now Clock
	// IdleSince is the latest stamp that expires. Both clocks must agree.
	IdleSince Clock
}

// Expire drops idle producers, except those with an open transaction or with batches that the Shadow has not seen. It
// returns how many it dropped, and the earliest wall clock stamp of the rest.
func (l *Log) Expire(e Expiry) (dropped int, earliest int64) {
	t := &l.state.producers
	earliest = math.MaxInt64
	mayHaveEvicted := t.count() >= MaxProducers && t.expired.last == noOffset
	for p := range t.list(l.state.end) {
		stamped := p.timestamp
		if e.Now != (Clock{}) {
			stamped = min(stamped, e.Now.Wall-(e.Now.Steady-p.seen))
		}
		idle := stamped <= e.IdleSince.Wall && p.seen <= e.IdleSince.Steady
		needed := p.txnFirst != noOffset || t.shadow != nil && p.last >= t.shadow.end
		if !idle || needed {
			earliest = min(earliest, stamped)
			continue
		}
		probe.Hit(probe.PartitionForgotten)
		t.remove(p)
		t.forgotten = max(t.forgotten, p.last)
		t.expired.add(p)
		dropped++
	}
	t.packed.shrink()
	if mayHaveEvicted && dropped > 0 { // below level 6, only the size of the table showed that
		t.expired.markedID = math.MaxInt64
	}
	return dropped, earliest
}

func (x *expired) add(p *producer) {
	x.last = max(x.last, p.last)
	if p.marker >= 0 {
		x.markedID = max(x.markedID, p.id)
	}
}

// HasProducer reports whether the state remembers a producer.
func (s *State) HasProducer(id int64) bool { return s.producers.get(id) != nil }

// ProducerCount returns how many producers the state remembers.
func (s *State) ProducerCount() int { return s.producers.count() }

// ProducerMemory estimates how many bytes of memory they take.
func (s *State) ProducerMemory() int64 { return s.producers.memory + s.producers.packed.memory() }

// ProducersThatFit returns how many producers fit a snapshot of the given size, with the longest history of each.
func ProducersThatFit(snapshotBytes int) int {
	const rest = 64 << 10 // the epoch history and the abort index
	return max(snapshotBytes-rest, snapshotBytes/2) / (producerFixed + window*appendedSize)
}
