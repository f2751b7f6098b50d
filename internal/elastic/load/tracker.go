package load

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// Spans, in polls.
const (
	smoothing    = 6  // a new sample has at least 1/smoothing of the weight
	reportExpiry = 2  // a broker's report stays recent
	rateExpiry   = 12 // a partition's rates stay known without a new sample
)

// stampRange is how far from the leader's clock a mean timestamp may be. Others do not come from a producer's clock, or
// belong to a replay of old records.
const stampRange = 15 * time.Minute

// tracker turns one leader's polls into rates. It does no I/O.
type tracker struct {
	poll       int
	now        host.Time // of this poll
	wall       time.Time
	brokers    map[int32]brokerSample
	partitions map[uint64]*partitionSample
}

type brokerSample struct {
	poll                int
	epoch               int64
	capacity            float64
	stalled, backlogged bool
}

type partitionSample struct {
	poll     int
	at       host.Time // on the clock of the broker that led the partition in counters.LeaderEpoch
	counters Counters

	samples          int
	smoothed, recent Rates
	variance         float64

	stamp    stampSample // it survives a move, as a producer's backlog does
	progress Progress    // up to stamp
}

// stampSample is the mean timestamp of the batches that one poll found.
type stampSample struct {
	poll int
	at   host.Time // on the leader's clock
	mean time.Time
}

func newTracker() *tracker {
	return &tracker{brokers: map[int32]brokerSample{}, partitions: map[uint64]*partitionSample{}}
}

// beginPoll forgets what is too old to use.
func (t *tracker) beginPoll(now host.Time, wall time.Time) {
	t.poll++
	t.now, t.wall = now, wall
	for id, b := range t.brokers {
		if t.poll-b.poll >= reportExpiry {
			delete(t.brokers, id)
		}
	}
	for id, p := range t.partitions {
		if t.poll-p.poll > rateExpiry {
			delete(t.partitions, id)
		}
	}
}

func (t *tracker) observe(broker int32, r *Report) {
	t.brokers[broker] = brokerSample{t.poll, r.Epoch, float64(r.Capacity), r.Stalled, r.Backlogged}
	for _, c := range r.Partitions {
		p := t.partitions[c.Stream]
		switch {
		case p == nil:
			p = &partitionSample{}
			t.partitions[c.Stream] = p
		case c.LeaderEpoch < p.counters.LeaderEpoch:
			continue // the former leader has not closed it yet
		case c.LeaderEpoch == p.counters.LeaderEpoch && r.At > p.at:
			p.sample(c, r.At.Sub(p.at).Seconds())
			t.sampleStamps(p, c)
		}
		p.poll, p.at, p.counters = t.poll, r.At, c
	}
}

func (p *partitionSample) sample(c Counters, seconds float64) {
	rate := func(now, before uint64) float64 { return float64(now-min(now, before)) / seconds }
	p.recent = Rates{rate(c.In, p.counters.In), rate(c.Out, p.counters.Out), rate(c.Requests, p.counters.Requests)}
	p.samples = min(p.samples+1, smoothing)
	mix := func(old, sample float64) float64 { return old + (sample-old)/float64(p.samples) }
	if deviation := p.recent.In + p.recent.Out - p.smoothed.In - p.smoothed.Out; p.samples > 1 {
		p.variance = mix(p.variance, deviation*deviation)
	}
	p.smoothed = Rates{
		mix(p.smoothed.In, p.recent.In), mix(p.smoothed.Out, p.recent.Out), mix(p.smoothed.Requests, p.recent.Requests),
	}
}

func (t *tracker) sampleStamps(p *partitionSample, c Counters) {
	if c.In <= p.counters.In || c.Stamps == p.counters.Stamps {
		return
	}
	// The sum wraps around, but its distance from the same bytes stamped with the current time is small.
	bytes, now := c.In-p.counters.In, t.wall.UnixMilli()
	ahead := float64(int64(c.Stamps-p.counters.Stamps-bytes*uint64(now))) / float64(bytes)
	if math.Abs(ahead) > float64(stampRange.Milliseconds()) {
		return
	}
	before := p.stamp
	p.stamp = stampSample{t.poll, t.now, time.UnixMilli(now).Add(time.Duration(ahead * float64(time.Millisecond)))}
	p.progress = Progress{}
	if before.poll != 0 && t.poll-before.poll <= rateExpiry {
		p.progress = Progress{Advanced: p.stamp.mean.Sub(before.mean), Over: t.now.Sub(before.at)}
	}
}

// annotate adds the measurements to a view that describe returned.
func (t *tracker) annotate(c *Cluster) {
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if s, found := t.brokers[b.ID]; found && s.epoch == b.Epoch {
			b.Reported, b.Capacity, b.Stalled, b.Backlogged = true, s.capacity, s.stalled, s.backlogged
		}
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if s := t.partitions[p.Stream]; s != nil && s.samples > 0 {
			p.Measured, p.Rates, p.Recent, p.Variance = true, s.smoothed, s.recent, s.variance
			if s.stamp.poll == t.poll {
				p.Progress = s.progress
			}
		}
	}
	slices.SortFunc(c.Partitions, func(a, b Partition) int { return cmp.Compare(a.Stream, b.Stream) })
}

// describe returns a view with the brokers, as metadata shows them.
func describe(s *metadata.State) *Cluster {
	c := &Cluster{}
	seats := s.Seats()
	for _, b := range s.Brokers() {
		if !b.Live {
			continue
		}
		seated := slices.ContainsFunc(seats, func(x metadata.Seat) bool { return x.Broker == b.ID })
		v := Broker{
			ID: b.ID, Epoch: b.Epoch, Rack: b.Rack, Available: seated && len(b.Endpoints) > 0, Draining: b.Draining,
			Empty: true,
		}
		for _, w := range s.HeldBy(b.ID, b.Epoch) {
			v.ObjectWAL = v.ObjectWAL || w.Resumed && w.OfObjects()
			v.Empty = v.Empty && w.Resumed && w.OpenRanges == 0 && len(s.Owed(w.ID)) == 0 && !s.Pinned(w.ID)
		}
		c.Brokers = append(c.Brokers, v)
	}
	return c
}

func describePartition(s *metadata.State, p *metadata.Partition) Partition {
	v := Partition{Stream: p.Stream, Topic: p.Topic, Index: p.Partition, LeaderEpoch: p.LeaderEpoch, Broker: p.Owner}
	v.PinnedTo, v.Pinned = s.Pin(p.Stream)
	move, moving := s.Move(p.Stream)
	if moving && !move.Nobody {
		v.Broker = move.To
	}
	// Half the limit, so that a drain or an operator can still move the partition.
	v.Moving, v.Movable = moving, !moving && s.OwedRanges(p.Stream) < metadata.MaxOwedRanges/2
	return v
}
