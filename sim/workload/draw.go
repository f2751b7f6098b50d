package workload

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	requestTimeout = host.Time(3 * time.Second)
	// absentPartition is one that the topic does not have: its refusal is known before anything is appended.
	absentPartition = 99
	// retriesMax is how often an idempotent producer sends a batch again before it gives up.
	retriesMax = 11
	// inFlightMax is how many batches of a partition an idempotent producer has under way at once: so many are
	// remembered by the broker.
	inFlightMax = 5
	// idleEvery leaves an idle partition without a record for several failovers in a row.
	idleEvery  = 50
	largeEvery = 100
)

// stream returns the generator of one named thing in a seed. Execution never draws from it.
func stream(seed uint64, name string, n int32) *rand.Rand {
	h := uint64(0xcbf29ce484222325)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 0x100000001b3
	}
	return rand.New(rand.NewPCG(seed, h+uint64(uint32(n))*0x9E3779B97F4A7C15))
}

// drawer draws the operations of one client.
type drawer struct {
	rng   *rand.Rand
	c     *Client
	s     *Settings
	at    host.Time // of the operation that is being drawn
	phase int       // of a client whose operations follow each other
}

// drawOps draws every operation of every client: each client from a stream of its own, before anything runs.
func drawOps(seed uint64, s *Settings) []Op {
	lists, n := make([][]Op, len(s.Clients)), 0
	for i := range s.Clients {
		d := &drawer{rng: stream(seed, "client", s.Clients[i].ID), c: &s.Clients[i], s: s}
		lists[i] = d.all()
		n += len(lists[i])
	}
	return inTime(lists, n)
}

// inTime merges lists of n operations in all, each in the order of its times. At one time that of the first list comes
// first.
func inTime(lists [][]Op, n int) []Op {
	ops := make([]Op, 0, n)
	for len(ops) < n {
		next := -1
		for i, list := range lists {
			if len(list) > 0 && (next < 0 || list[0].At < lists[next][0].At) {
				next = i
			}
		}
		ops = append(ops, lists[next][0])
		lists[next] = lists[next][1:]
	}
	return ops
}

func (d *drawer) all() []Op {
	about := d.s.Duration / max(d.c.Think, time.Millisecond)
	ops := make([]Op, 0, about+about/8+8)
	for at := host.Time(0); ; {
		at = d.nextAfter(at)
		if d.c.Role == RoleMember && d.oneIn(25) {
			at += d.upTo(4 * rebalanceTime)
		}
		if at >= host.Time(d.s.Duration) {
			return ops
		}
		if d.c.LeavesAt > 0 && at >= host.Time(d.c.LeavesAt) {
			return depart(ops)
		}
		d.at = at
		op := d.one()
		op.Client, op.At = d.c.ID, at
		ops = append(ops, op)
	}
}

func (d *drawer) one() Op {
	switch d.c.Role {
	case RoleProducer:
		return d.produce()
	case RoleExactly:
		return d.exactly()
	case RoleReader:
		return d.read()
	case RoleCommitter:
		return d.offsets()
	case RoleMember:
		return d.member()
	case RoleAdmin:
		return d.admin()
	case RoleTrimmer:
		return d.trim()
	case RoleTransactor, RoleTransformer:
		return d.transact()
	case RoleCommittedReader:
		return d.readCommitted()
	}
	if f := featureOfRole(d.c.Role); f != nil {
		return f.drawOp(d)
	}
	panic("workload: a client of role " + string(d.c.Role))
}

func (d *drawer) partition() int32 {
	// A request in a calm period would wake an idle partition, and so repair it before it is judged.
	isCalm := d.s.StormLeft(d.at.Sub(0)) == 0
	if d.s.IdlePartitions > 0 && (!d.oneIn(idleEvery) || isCalm) {
		return d.rng.Int32N(d.s.Partitions - d.s.IdlePartitions)
	}
	return d.rng.Int32N(d.s.Partitions)
}

// upTo draws a time below most.
func (d *drawer) upTo(most time.Duration) host.Time {
	return host.Time(d.rng.Int64N(max(1, int64(most))))
}

// one of n.
func (d *drawer) oneIn(n int) bool { return d.rng.IntN(n) == 0 }

// patience is how long a client waits for an answer: mostly long enough, sometimes not for a slow sync.
func (d *drawer) patience() host.Time {
	if d.rng.IntN(4) < d.c.Hasty {
		return host.Time(20*time.Millisecond) + d.upTo(200*time.Millisecond)
	}
	return requestTimeout
}

// does draws whether a client does what a bad one would.
func (d *drawer) does(k fault.Kind) bool { return d.rng.Int64N(int64(sim.Always)) < int64(d.s.rate(k)) }

// pause is how long a client waits before it sends again: mostly a while, sometimes not at all.
func (d *drawer) pause() host.Time {
	if d.oneIn(3) {
		return d.upTo(2 * time.Millisecond)
	}
	return d.upTo(400 * time.Millisecond)
}

func (d *drawer) batch(p int32) Batch {
	b := Batch{Partition: p, Records: make([]int, 1+d.rng.IntN(d.c.Records))}
	for i := range b.Records {
		b.Records[i] = d.rng.IntN(d.c.Bytes + 1)
	}
	if d.c.Large > 0 && d.oneIn(largeEvery) {
		b.Records[0] = d.c.Large
	}
	if d.c.Codecs && d.oneIn(2) {
		b.Codec = 1 + int8(d.rng.IntN(codecs))
	}
	return b
}

// produce is a request with one batch; or with one for each of several partitions, often with one that does not
// exist.
func (d *drawer) produce() Op {
	op := Op{Kind: OpProduce, Patience: d.patience(), Partition: d.partition()}
	if d.c.Pipelines && d.startsBurst() {
		return d.burst(op)
	}
	if !d.oneIn(3) {
		op.Batches = []Batch{d.batch(op.Partition)}
		op.Unheard = d.c.Unheard && d.oneIn(8)
		op.Broken = d.c.Broken && !op.Unheard && d.oneIn(12)
		return op
	}
	if d.oneIn(2) {
		op.Batches = append(op.Batches, d.batch(absentPartition))
	}
	busy := d.s.Partitions - d.s.IdlePartitions
	for i := range 1 + d.rng.Int32N(busy) {
		op.Batches = append(op.Batches, d.batch((op.Partition+i)%busy))
	}
	return op
}

// exactly is one batch of an idempotent producer, or up to five that are sent before the first is answered.
func (d *drawer) exactly() Op {
	op := Op{Kind: OpProduce, Idempotent: true, Patience: d.patience(), Pause: d.pause(), Partition: d.partition()}
	if d.does(fault.RepeatInit) || d.c.Restless && d.oneIn(6) {
		return Op{Kind: OpInitAgain, Patience: requestTimeout}
	}
	if d.does(fault.EpochBump) {
		return Op{Kind: OpEpochBump, Patience: requestTimeout}
	}
	op.Retries, op.Again = retriesMax, d.does(fault.SameSequence)
	n := 1
	if d.oneIn(5) {
		n = 2 + d.rng.IntN(inFlightMax-1)
	}
	for range n {
		op.Batches = append(op.Batches, d.batch(op.Partition))
	}
	return op
}

// member is an operation of a group's member. Now and then it sleeps through a rebalance, and commits with the
// generation that it knows.
func (d *drawer) member() Op {
	op := Op{Kind: OpHeartbeat, Partition: d.partition(), Patience: requestTimeout}
	switch n := d.rng.IntN(24); {
	case n == 0:
		op.Kind = OpJoin
	case n == 1:
		op.Kind = OpLeave
	case n < 9:
		op.Kind, op.Late = OpMemberCommit, n == 2
	case n < 12:
		op.Kind = OpFetchCommitted
	}
	return op
}

func (d *drawer) read() Op {
	op := Op{Kind: OpFetch, Partition: d.partition(), Patience: requestTimeout}
	if d.oneIn(6) {
		op.Kind = OpListEnd
		return op
	}
	op.Rewind = d.oneIn(cmp.Or(d.c.Rewinds, 40))
	op.MaxBytes = 1 << (10 + d.rng.IntN(8))
	op.Wait = d.upTo(d.c.Wait)
	if d.does(fault.SlowConsumer) {
		op.Slow = d.upTo(300 * time.Millisecond)
	}
	return op
}

func (d *drawer) offsets() Op {
	op := Op{Kind: OpCommit, Partition: d.partition(), Patience: requestTimeout}
	if d.oneIn(3) {
		op.Kind = OpFetchCommitted
	}
	return op
}

// admin creates a topic, fills it until it has objects of its own, and deletes it, over and over: deleted topics
// must free what they held, and nothing of theirs may show in a topic of the same name.
func (d *drawer) admin() Op {
	op := Op{Kind: OpFillTopic, Partition: d.rng.Int32N(adminPartitions + 1), Patience: requestTimeout}
	switch {
	case d.phase == 0:
		op.Kind = OpCreateTopic
		d.phase = 6 + d.rng.IntN(20)
	case d.phase == 1:
		op.Kind = OpDeleteTopic
	case d.oneIn(6):
		op.Kind = OpDescribeTopic
	case d.does(fault.StaleMetadata):
		op.Kind = OpOldTopic
	case d.oneIn(12):
		op.Kind, op.Partition = OpGrowTopic, adminPartitions+d.rng.Int32N(3)
	case d.oneIn(5):
		op.Kind = OpReadTopic
	default:
		op.Batches = []Batch{{Partition: op.Partition, Records: []int{500 + d.rng.IntN(d.c.Bytes+1)}}}
	}
	d.phase--
	return op
}
