package appfault

import (
	"math/rand/v2"
	"slices"
	"time"
)

// aim is a fault that suits a moment, with the range of its delay. One without a delay hits the moment's own bytes.
type aim struct {
	kind        Kind
	least, most time.Duration
}

const ms = time.Millisecond

// aims lists for each moment the faults that show the usual mistakes around it.
var aims = [...]struct {
	moment    Moments
	firstGaps firstGaps
	aims      []aim
}{
	{Send, usualGaps, []aim{
		{kind: LostRequest},              // the sender does not wait for a confirmation
		{Crash, 4 * ms, 24 * ms},         // it takes the broker's answer to something else for one
		{kind: LostResponse},             // it sends again what is stored
		{kind: KillInstance},             // it has noted the message as sent
		{kind: Cut},                      // it times out, and the message arrives all the same
		{Crash, 2 * ms, 24 * ms},         // the broker has the message only in its memory
		{KillInstance, 2 * ms, 200 * ms}, // it sends again after its restart
	}},
	{Delivery, deliveryGaps, []aim{
		{KillInstance, ms, 100 * ms},              // the messages count as done before the work is
		{Rebalance, ms, 300 * ms},                 // the consumer holds records of a partition that it loses
		{Reset, ms, 100 * ms},                     // the work needs the connection, or its acknowledgement does
		{KillInstance, 100 * ms, 8 * time.Second}, // a timer commits while a batch is still in the works
		{Expiry, ms, 300 * ms},                    // the consumer works on without its partitions
		{kind: LostResponse},                      // the broker does not send the messages again
		{CutInstance, ms, 300 * ms},               // two instances work on the same messages
	}},
	{Ack, usualGaps, []aim{
		{KillInstance, ms, 4 * ms},       // the acknowledgement comes before the work, however short that is
		{kind: LostRequest},              // a redelivery repeats the work
		{Reset, ms, 30 * ms},             // the work after the acknowledgement needs the connection
		{kind: KillInstance},             // a successor repeats the work
		{Rebalance, ms, 100 * ms},        // the commit covers rows that are only in memory
		{KillInstance, 4 * ms, 200 * ms}, // the consumer waits for the broker's answer, and then works
	}},
	{Heartbeat, heartbeatGaps, []aim{
		{Rebalance, ms, 100 * ms}, {Expiry, ms, time.Second}, {Rebalance, 100 * ms, 2 * time.Second},
	}},
}

// firstGaps are the ranges in which a series has its first fault, counted in its moments.
type firstGaps [3]struct{ least, most float64 }

var (
	usualGaps = firstGaps{{1, 2}, {2, 6}, {4, 20}}
	// A consumer that prefetches may get all messages of a test in one delivery.
	deliveryGaps = firstGaps{{1, 2}, {1, 2.5}, {2, 16}}
	// A member that has just joined holds no records yet.
	heartbeatGaps = firstGaps{{3, 4}, {4, 8}, {6, 22}}
)

// Each seed draws its widest gap between two aimed faults from this range, in moments. A gap is at least
// leastAimedGap, so that the moment that a fault has spoiled can succeed.
const (
	leastAimedGap       = 3
	leastWidestAimedGap = 24
	widestAimedGap      = 192
	// The gaps grow with each fault, up to this factor. A long run repeats its moments, and would otherwise spend most of
	// its time recovering.
	mostGapGrowth = 8
)

// series draws the faults of a seed at one kind of moment.
type series struct {
	moment    Moments
	firstGaps firstGaps
	aims      []aim
	rng       *rand.Rand
	// turn differs by one between consecutive seeds. They take turns at the pairs of a first fault and a first gap, of
	// which twenty random draws would miss a third.
	turn      uint64
	widestGap float64

	drawn   int // faults
	waitsOn int // further moments; 0 before the first
}

// count counts a moment, and returns the aim that is due. possible has the kinds that would find a target.
func (s *series) count(possible Kind) (_ aim, isDue bool) {
	if s.waitsOn > 1 {
		s.waitsOn--
		return aim{}, false
	}
	candidates := slices.DeleteFunc(slices.Clone(s.aims), func(a aim) bool { return a.kind&possible == 0 })
	choices := uint64(len(candidates))
	if choices == 0 {
		return aim{}, false
	}
	if s.waitsOn == 0 {
		gap := s.firstGaps[s.turn/choices%uint64(len(s.firstGaps))]
		s.waitsOn = int(logUniform(s.rng, gap.least, gap.most))
		return s.count(possible)
	}
	choice := s.rng.Uint64()
	if s.drawn == 0 {
		choice = s.turn
	}
	s.drawn++
	s.waitsOn = int(logUniform(s.rng, leastAimedGap, s.widestGap)) * min(s.drawn, mostGapGrowth)
	return candidates[choice%choices], true
}
