package appfault

import (
	"math"
	"math/rand/v2"
	"time"
)

// Kind is a kind of fault. Kinds are bits, so a value is also a set of them.
type Kind uint32

// The kinds.
const (
	Crash        Kind = 1 << iota // a broker's process ends, and its connections are reset
	SilentLoss                    // a broker's machine disappears, and no peer is told
	Pause                         // a broker stands still, and then goes on
	SlowBroker                    // a broker stands still most of the time
	SpotRelease                   // a broker gets a termination notice
	Move                          // a partition gets another leader
	LostResponse                  // a connection is reset in the place of a response
	HalfResponse                  // a connection is reset in the middle of a response
	Cut                           // nothing passes between one of the application's machines and one broker
	SlowLink                      // little passes from one broker to one of the application's machines
	StoreOutage                   // the object store does not respond
	KillInstance                  // a process of the application ends
	CutInstance                   // a process of the application reaches no broker
	LostRequest                   // a connection is reset in the place of a request that the application has written
	Reset                         // a connection is reset
	Rebalance                     // another member joins a consumer group for a while
	Expiry                        // a consumer group drops a member

	AllKinds = Expiry<<1 - 1
	// InstanceKinds need an instance of the application, and GroupKinds a member of a consumer group.
	InstanceKinds = KillInstance | CutInstance
	GroupKinds    = Rebalance | Expiry
)

// weights say how often each kind is drawn for any request. The other kinds are only aimed at moments.
// Those that hit one connection come most often, because they cost the
// cluster nothing and always meet the request that has set them off.
var weights = [...]struct {
	kind   Kind
	weight int
}{
	{Crash, 3}, {SilentLoss, 2}, {Pause, 1}, {SlowBroker, 1}, {SpotRelease, 3}, {Move, 2},
	{LostResponse, 6}, {HalfResponse, 2}, {Cut, 4}, {SlowLink, 1}, {StoreOutage, 2},
	{KillInstance, 4}, {CutInstance, 2},
}

const weightedKinds = CutInstance<<1 - 1

// Fault is one fault of a seed.
type Fault struct {
	Number  int // unique within the plan, and the same in every run
	Kind    Kind
	Request int           // the application's latest request when it is set off, from 1
	Delay   time.Duration // from then to the fault; without one, it hits the bytes that set it off
	Lasts   time.Duration // how long something is away or slow
	// LongShare, unless 0, asks for a long outage in the place of Lasts. It is its share of the longest one.
	LongShare float64
	// MayOverlap lets an outage begin during another.
	MayOverlap bool
	// IsAimed says that a moment has set it off, and that it must hit the parties to that.
	IsAimed bool
	Choice  uint64 // seeds what else the fault has to choose
}

const (
	// Each seed draws its widest gap between two faults from this range, in requests. Most gaps are much narrower. The
	// wide ones let a client finish a recovery that takes many requests, such as a login and a rebalance.
	leastWidestGap = 16
	WidestGap      = 128
	// longestDelay is about the time of a write to the object WAL, so a fault may hit any stage of its request.
	longestDelay = 80 * time.Millisecond
	// longestInstanceDelay also reaches the work that an application does between two requests.
	longestInstanceDelay = time.Second
	// longestAbsence is more than the lease of a broker, so that some absences end before the failover and some after.
	longestAbsence = 10 * time.Second
	// A silence shows only if it outlasts a client's patience, so silences are longer than absences.
	shortestSilence = 2 * time.Second
	longestSilence  = 15 * time.Second
)

// Plan draws the faults of a seed. One series of them falls on any request, and one more on each kind of moment.
type Plan struct {
	aimed         []series
	allowed       Kind // for those
	rng           *rand.Rand
	kinds         []Kind // each as often as its weight says
	widestGap     float64
	hasLongOutage bool
	requests      int
	spared        int // the first requests, which the series for any request does not count
	drawn         int // faults for any request
	next          Fault
}

// A fault while the application connects may delay its work until a short test has ended the faults. Only one seed in
// startUpSeeds therefore has a fault before the first aimed one, or within startUpRequests.
const (
	startUpSeeds    = 3
	startUpRequests = 48
)

// seriesCount is the step between the numbers of one series. A fault therefore keeps its number in a run that has fewer
// faults, in which the series interleave in another way.
const seriesCount = 1 + len(aims)

// NewPlan returns the plan of a seed. Any request may set off one of kinds, and a moment one of aimedKinds.
func NewPlan(seed uint64, kinds, aimedKinds Kind) *Plan {
	p := &Plan{rng: rand.New(rand.NewPCG(seed, 1)), allowed: aimedKinds}
	for i, a := range aims {
		s := series{moment: a.moment, firstGaps: a.firstGaps, aims: a.aims}
		s.rng = rand.New(rand.NewPCG(seed, uint64(4+i)))
		s.turn = seed - 1 + 8*uint64(i) // the series must not all have their earliest faults in the same seeds
		s.widestGap = logUniform(s.rng, leastWidestAimedGap, widestAimedGap)
		p.aimed = append(p.aimed, s)
	}
	if rand.New(rand.NewPCG(seed, 3)).IntN(startUpSeeds) > 0 {
		p.spared = startUpRequests
	}
	p.widestGap = logUniform(p.rng, leastWidestGap, WidestGap)
	p.hasLongOutage = p.rng.IntN(3) == 0
	for _, w := range weights {
		for i := 0; i < w.weight && kinds&w.kind != 0; i++ {
			p.kinds = append(p.kinds, w.kind)
		}
	}
	if len(p.kinds) > 0 {
		p.drawNext()
	}
	return p
}

// SomeKinds leaves some of the allowed kinds out for a seed. A bug that needs one kind several times is otherwise rare.
func SomeKinds(seed uint64, allowed Kind) (kinds Kind) {
	rng := rand.New(rand.NewPCG(seed, 2))
	for allowed&weightedKinds != 0 && kinds == 0 {
		for _, w := range weights {
			if rng.IntN(3) > 0 {
				kinds |= allowed & w.kind
			}
		}
	}
	return kinds
}

// Count counts the moments in some bytes, and returns the faults that they set off. possible has the kinds that would
// find a target on their connection.
func (p *Plan) Count(moments Moments, possible Kind) (due []Fault) {
	if moments&Request != 0 {
		p.requests++
	}
	if moments&Unreadable != 0 { // no fault is ever aimed at it
		p.spared = min(p.spared, p.requests-1)
	}
	for i := range p.aimed {
		s := &p.aimed[i]
		if moments&s.moment == 0 {
			continue
		}
		if a, isDue := s.count(possible & p.allowed); isDue {
			due = append(due, p.drawAimed(s, a, (s.drawn-1)*seriesCount+2+i))
			p.spared = min(p.spared, p.requests)
		}
	}
	if moments&Request != 0 && len(p.kinds) > 0 && p.requests == p.spared+p.next.Request {
		f := p.next
		f.Request = p.requests
		due = append(due, f)
		p.drawNext()
	}
	return due
}

func (p *Plan) drawAimed(s *series, a aim, number int) Fault {
	f := Fault{Number: number, Kind: a.kind, Request: p.requests, IsAimed: true}
	if a.most > 0 {
		f.Delay = drawDuration(s.rng, a.least, a.most)
	}
	p.drawOutage(&f, s.rng)
	if f.Kind == Cut && s.drawn == 1 { // only a silence that outlasts a sender's timeout shows what the sender does then
		f.LongShare = drawLongShare(s.rng)
	}
	return f
}

// Requests returns how many requests have been counted.
func (p *Plan) Requests() int { return p.requests }

func (p *Plan) drawNext() {
	rng := p.rng
	f := Fault{Number: p.drawn*seriesCount + 1, Kind: p.kinds[rng.IntN(len(p.kinds))]}
	p.drawn++
	// The first gaps are narrower, so that every seed of a short test has faults.
	widestGap := min(p.widestGap, float64(leastWidestGap*p.drawn))
	f.Request = p.next.Request + int(logUniform(rng, 1, widestGap))
	f.Delay = drawDuration(rng, time.Millisecond, longestDelay)
	if f.Kind&InstanceKinds != 0 {
		f.Delay = drawDuration(rng, time.Millisecond, longestInstanceDelay)
	}
	p.drawOutage(&f, rng)
	p.next = f
}

func (p *Plan) drawOutage(f *Fault, rng *rand.Rand) {
	f.Lasts = drawDuration(rng, 500*time.Millisecond, longestAbsence)
	if f.Kind&(Pause|Cut|CutInstance) != 0 {
		f.Lasts = drawDuration(rng, shortestSilence, longestSilence)
	}
	if p.hasLongOutage && rng.IntN(3) == 0 && f.Kind&GroupKinds == 0 {
		f.LongShare = drawLongShare(rng)
	}
	f.MayOverlap = rng.IntN(2) == 0
	f.Choice = rng.Uint64()
}

// Rand returns the generator for the choices of a fault.
func (f Fault) Rand() *rand.Rand { return rand.New(rand.NewPCG(f.Choice, 0)) }

func drawLongShare(rng *rand.Rand) float64 { return (1 + rng.Float64()) / 2 }

func logUniform(rng *rand.Rand, least, most float64) float64 {
	return least * math.Pow(most/least, rng.Float64())
}

func drawDuration(rng *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(logUniform(rng, float64(least), float64(most))).Round(time.Millisecond)
}
