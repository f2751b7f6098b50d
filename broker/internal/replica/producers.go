package replica

import (
	"container/heap"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// steadyIdleMax is a second condition for expiring a producer: besides being expired by the wall clock, it must have
	// been idle this long by its leader's monotonic clock, or for the expiration if that is shorter. It outlasts a
	// client's retries, so a wall clock that jumps ahead duplicates nothing.
	steadyIdleMax = 10 * time.Minute
	// sweepsPerExpiration limits how often a partition's producers are searched for expired ones.
	sweepsPerExpiration = 8

	// The approximate memory of a producer.
	packedBytes, unpackedBytes = 40, 160
	// reservePart says that the reserve is 1/16 of the memory for producers, and of a partition's maximum.
	reservePart = 16
	// partitionFloor is how many producers a partition may have besides those that would fit the memory unpacked.
	partitionFloor = 1 << 15
)

var (
	errProducerMemory = fmt.Errorf("%w: the topic's producer state fills its share of the broker's memory; "+
		"reuse producers, raise --memory, or lower --producer-id-expiration", ErrProducerLimit)
	errPartitionProducers = fmt.Errorf("%w: the partition's state has reached its maximum size; reuse producers, "+
		"add partitions, or lower --producer-id-expiration", ErrProducerLimit)
)

// producerKeeper bounds the memory that the idempotent producers of a broker's partitions take. It forgets a producer
// only by age, never to make room, because the retry of a forgotten producer would be stored as a duplicate. At the
// memory limit it refuses new producers instead (rule 64), unless the reserve admits them.
//
// Appends call admitLocked and chargeLocked under Partition.mu. The retention task calls expire. A partition with
// producers waits in a queue until its earliest one can expire, so a pass does not visit the others. Lock order:
// Partition.mu, then mu.
type producerKeeper struct {
	ps      *Partitions
	memory  clientmem.Share
	reserve ClientReserve

	mu      host.Mutex // guards the fields below
	queue   sweepQueue
	ordered time.Duration // the expiration that the queue was ordered under
}

// producerAccount is a partition's entry with the producerKeeper.
type producerAccount struct {
	charged int64 // bytes; guarded by Partition.mu
	tracked bool  // it is in the queue or being swept; guarded by Partition.mu

	// Guarded by producerKeeper.mu.
	sweepAt host.Time
	index   int // in the queue, plus one; 0 if it is not there
}

func (k *producerKeeper) init(ps *Partitions, memory clientmem.Share) {
	k.ps, k.memory = ps, memory
	k.mu.Init(ps.h)
	k.reserve.Init(ps.h)
}

func (k *producerKeeper) clock() partition.Clock {
	return partition.Clock{Wall: k.ps.h.Wall().UnixMilli(), Steady: k.ps.clock.elapsedAtMost()}
}

// partitionMax returns how many producers one partition may have.
func (k *producerKeeper) partitionMax() int64 {
	// The next leader decodes all of a partition's producers before it packs them, and must have the memory for that.
	decodable := k.memory.Limit()/unpackedBytes + partitionFloor
	return min(int64(partition.ProducersThatFit(stream.MaxState)), decodable)
}

// admitLocked returns an ErrProducerLimit if a producer is new to p and there is no room for it. p.mu is held.
func (k *producerKeeper) admitLocked(p *Partition, id int64, sender *Sender) error {
	state := p.log.State()
	count := int64(state.ProducerCount())
	most := k.partitionMax()
	switch {
	case state.HasProducer(id):
	case count >= most:
		return errPartitionProducers
	case count >= most-most/reservePart:
		// One client's allowance for the whole broker could fill the rest of this partition.
		return k.admitToReserve(sender, min(k.memory.Limit()/packedBytes, most), errPartitionProducers)
	case !p.PartOf(k.memory).Fits(1):
		return k.admitToReserve(sender, k.memory.Limit()/packedBytes, errProducerMemory)
	}
	return nil
}

// admitToReserve returns full unless sender has some allowance left. capacity is how many producers the full room has.
// It ignores how far the room is overdrawn. The markers of refused transactions add producers too, so their client
// could otherwise close the reserve to all others.
func (k *producerKeeper) admitToReserve(sender *Sender, capacity int64, full error) error {
	if !k.reserve.Take(sender, 1, capacity/reservePart) {
		return full
	}
	return nil
}

func (k *producerKeeper) noteRefusal(p *Partition, sender *Sender, why error) {
	k.ps.counters.ProducersRefused.Add(1)
	describe := func() string { return fmt.Sprintf("%v cannot start producers on topic %s: %v", sender, p.name, why) }
	if !k.reserve.NoteRefusal(describe) {
		return
	}
	k.ps.h.Log().Warn("refusing new idempotent producers until idle ones expire", "topic", p.name, "partition", p.Index,
		"client", sender.String(), "state_bytes", k.ps.counters.ProducerStateBytes.Load(),
		"limit_bytes", k.memory.Limit(), "error", why)
}

// ProducerRefusal says whose new producer the broker has refused lately, and why. It is empty if there is none.
func (ps *Partitions) ProducerRefusal() string { return ps.producers.reserve.Refusal() }

// chargeLocked accounts for p's producers after they have changed or were loaded. It never refuses. p.mu is held.
func (k *producerKeeper) chargeLocked(p *Partition) {
	if p.log.PackingIsDue() && k.isShort() || host.Buggify(k.ps.h, "broker.producers.pack") {
		p.log.PackProducers()
	}
	account, bytes := &p.producers, p.log.State().ProducerMemory()
	if p.closed != nil || bytes == account.charged {
		return
	}
	k.ps.counters.ProducerStateBytes.Add(bytes - account.charged)
	p.PartOf(k.memory).Add(bytes - account.charged)
	account.charged = bytes
	if !account.tracked {
		k.enqueueLocked(p, 0)
	}
}

// isShort reports whether memory is short enough for producers to be packed, that is, kept in a compact encoding. Until
// then they stay unpacked, which spares busy ones the decoding.
func (k *producerKeeper) isShort() bool { return !k.memory.FitsLeaving(2, 0) }

// packQuiet packs the producers of partitions that have had no append since memory became short.
func (k *producerKeeper) packQuiet() {
	k.mu.Lock()
	parts := slices.Clone(k.queue)
	k.mu.Unlock()
	for _, p := range parts {
		p.mu.Lock()
		if p.closed == nil {
			k.chargeLocked(p)
		}
		p.mu.Unlock()
	}
}

// PartOf returns s with the partition's tenant and topic as the owners to which bytes are charged.
func (p *Partition) PartOf(s clientmem.Share) clientmem.Share {
	return s.For(clientmem.OwnerOf(tenant.Of(p.name)), clientmem.OwnerOf(p.name))
}

// releaseLocked forgets a closed partition. p.mu is held.
func (k *producerKeeper) releaseLocked(p *Partition) {
	account := &p.producers
	if !account.tracked {
		return
	}
	k.ps.counters.ProducerStateBytes.Add(-account.charged)
	p.PartOf(k.memory).Add(-account.charged)
	account.charged, account.tracked = 0, false
	k.mu.Lock()
	defer k.mu.Unlock()
	if account.index > 0 {
		heap.Remove(&k.queue, account.index-1)
	}
}

// enqueueLocked schedules the next sweep of p. p.mu is held.
func (k *producerKeeper) enqueueLocked(p *Partition, after time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p.producers.tracked, p.producers.sweepAt = true, k.ps.h.Now().Add(after)
	heap.Push(&k.queue, p)
}

// expire sweeps the partitions that are due.
func (k *producerKeeper) expire(expiration time.Duration) {
	for _, p := range k.due(expiration) {
		k.sweep(p, expiration)
	}
	k.reserve.Renew(expiration)
	if k.isShort() {
		k.packQuiet()
	}
}

// due takes partitions out of the queue: all of them if the expiration has changed.
func (k *producerKeeper) due(expiration time.Duration) (parts []*Partition) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.ps.h.Now()
	for len(k.queue) > 0 && (expiration != k.ordered || k.queue[0].producers.sweepAt <= now) {
		parts = append(parts, heap.Pop(&k.queue).(*Partition))
	}
	k.ordered = expiration
	return parts
}

func (k *producerKeeper) sweep(p *Partition, expiration time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return
	}
	reading := k.ps.clock.read()
	now := partition.Clock{Wall: reading.Wall, Steady: reading.Elapsed}
	since := partition.Clock{
		Wall: now.Wall - expiration.Milliseconds(), Steady: now.Steady - min(expiration, steadyIdleMax).Milliseconds(),
	}
	dropped, earliest := p.log.Expire(partition.Expiry{Now: now, IdleSince: since})
	k.ps.counters.ProducersExpired.Add(int64(dropped))
	k.chargeLocked(p)
	count := p.log.State().ProducerCount()
	if count == 0 {
		p.producers.tracked = false
		return
	}
	// Wait until the earliest producer expires, but no longer than one expiration: a producer that arrives next may expire
	// before those with timestamps in the future.
	const waitMaxMs = 365 * 24 * 3_600_000 // so that no sum overflows
	waitMs := min(max(min(earliest, now.Wall), since.Wall)-since.Wall, waitMaxMs)
	k.enqueueLocked(p, max(time.Duration(waitMs)*time.Millisecond, min(expiration/sweepsPerExpiration, steadyIdleMax)))
}

// sweepQueue is a heap of partitions by the time of their next sweep.
type sweepQueue []*Partition

func (q *sweepQueue) Len() int { return len(*q) }

func (q *sweepQueue) Less(i, j int) bool {
	return (*q)[i].producers.sweepAt < (*q)[j].producers.sweepAt
}

func (q *sweepQueue) Swap(i, j int) {
	parts := *q
	parts[i], parts[j] = parts[j], parts[i]
	parts[i].producers.index, parts[j].producers.index = i+1, j+1
}

func (q *sweepQueue) Push(x any) {
	p := x.(*Partition)
	*q = append(*q, p)
	p.producers.index = len(*q)
}

func (q *sweepQueue) Pop() any {
	parts, last := *q, len(*q)-1
	p := parts[last]
	parts[last], p.producers.index = nil, 0
	*q = parts[:last]
	return p
}
