package appcluster

import (
	"math"
	"math/rand/v2"
	"time"
)

// Kind is a kind of fault. Kinds are bits, so a value is also a set of them.
type Kind uint8

// The kinds.
const (
	Crash Kind = 1 << iota
	SpotRelease
	Move
	LostResponse
	StoreOutage

	AllKinds = StoreOutage<<1 - 1
)

// Fault is one fault of a seed.
type Fault struct {
	Number  int // its place in the plan, from 1
	Kind    Kind
	Request int           // which of the application's requests sets it off, from 1
	Delay   time.Duration // from that request to the fault
	Lasts   time.Duration // how long a broker or the store is away
	Choice  uint64        // seeds what else the fault has to choose
}

const (
	// PlanLength and gapGrowth spread the faults over millions of requests. Each gap is longer than the one before, so a
	// client that spends requests on recovering from one fault is eventually left the time for that.
	PlanLength = 32
	gapGrowth  = 1.5
	// longestDelay is about the time of a write to the object WAL, so a fault may hit any stage of its request.
	longestDelay = 80 * time.Millisecond
	// longestAbsence is more than the lease of a broker, so that some absences end before the failover and some after.
	longestAbsence = 10 * time.Second
)

// Draw returns the faults of a seed, in the order of their requests.
func Draw(seed uint64, allowed Kind) (plan []Fault) {
	rng := rand.New(rand.NewPCG(seed, uint64(AllKinds)))
	kinds := drawKinds(rng, allowed)
	if len(kinds) == 0 {
		return nil
	}
	request := 0
	gap := logUniform(rng, 4, 64)
	for number := 1; number <= PlanLength; number++ {
		request += 1 + rng.IntN(int(gap))
		gap *= gapGrowth
		plan = append(plan, Fault{
			Number: number, Kind: kinds[rng.IntN(len(kinds))], Request: request,
			Delay:  drawDuration(rng, time.Millisecond, longestDelay),
			Lasts:  drawDuration(rng, 500*time.Millisecond, longestAbsence),
			Choice: rng.Uint64(),
		})
	}
	return plan
}

// drawKinds leaves some kinds out of each seed. A bug that needs one kind several times is otherwise rare.
func drawKinds(rng *rand.Rand, allowed Kind) (kinds []Kind) {
	for allowed&AllKinds != 0 && len(kinds) == 0 {
		for kind := Crash; kind&AllKinds != 0; kind <<= 1 {
			if allowed&kind != 0 && rng.IntN(3) > 0 {
				kinds = append(kinds, kind)
			}
		}
	}
	return kinds
}

func logUniform(rng *rand.Rand, least, most float64) float64 {
	return least * math.Pow(most/least, rng.Float64())
}

func drawDuration(rng *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(logUniform(rng, float64(least), float64(most))).Round(time.Millisecond)
}
