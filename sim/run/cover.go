package run

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// coverBatch is how many seeds are chosen at a time. It does not depend on the machine, so neither do the seeds.
	coverBatch = 4
	// coverSeedsMax ends the search for something that no seed can do any more.
	coverSeedsMax = 160
	// coverCandidatesMax bounds the seeds whose settings are drawn.
	coverCandidatesMax = 2000
)

// candidate is a seed that has not run yet, with the requirements that its settings rule out.
type candidate struct {
	seed       uint64
	impossible []string
}

// Cover runs seeds of the range until they have done all that a long sweep must do, or one has failed. It reads each
// seed's settings from draw, and chooses those that can do the most of what is still missing. Standalone seeds also
// have their histories falsified, until every checker has rejected one.
func (s Sweep) Cover(ctx context.Context, draw func(seed uint64) workload.Settings) *Summary {
	s.prepare()
	begin := time.Now()
	sum := s.newSummary()
	sum.covering = true
	sum.RequireCoverage = true
	if draw(s.Range.First).Cluster != nil {
		sum.Cluster = &workload.ClusterCounts{}
	}
	var candidates []candidate
	for i := range uint64(min(s.Range.Len(), coverCandidatesMax)) {
		settings := draw(s.Range.First + i)
		candidates = append(candidates, candidate{s.Range.First + i, impossibleWith(&settings)})
	}
	// Of two seeds that are equally useful, the one with more features runs first.
	slices.SortStableFunc(candidates, func(a, b candidate) int { return len(a.impossible) - len(b.impossible) })
	for ctx.Err() == nil && len(sum.Failed) == 0 && sum.Done() < coverSeedsMax {
		var seeds []uint64
		seeds, candidates = chooseSeeds(candidates, sum.missed())
		if len(seeds) == 0 {
			break
		}
		s.runBatch(ctx, sum, seeds)
	}
	sum.interrupted = ctx.Err() != nil
	sum.Elapsed = time.Since(begin)
	return sum
}

// chooseSeeds takes the next batch from the candidates. A requirement counts for less with each seed that may meet it.
func chooseSeeds(candidates []candidate, missing []string) (seeds []uint64, rest []candidate) {
	worth := map[string]int{}
	for _, name := range missing {
		worth[name] = 1 << (2 * coverBatch)
	}
	for range coverBatch {
		best, most := -1, 0
		for i, c := range candidates {
			if gain := c.gain(worth); gain > most {
				best, most = i, gain
			}
		}
		if best < 0 {
			break
		}
		for name := range maps.Keys(worth) {
			if !slices.Contains(candidates[best].impossible, name) {
				worth[name] /= 4
			}
		}
		seeds = append(seeds, candidates[best].seed)
		candidates = slices.Delete(candidates, best, best+1)
	}
	return seeds, candidates
}

func (c candidate) gain(worth map[string]int) (sum int) {
	for name, n := range worth {
		if !slices.Contains(c.impossible, name) {
			sum += n
		}
	}
	return sum
}

// runBatch runs seeds side by side, and adds their results in the order given.
func (s Sweep) runBatch(ctx context.Context, sum *Summary, seeds []uint64) {
	world := s.Program.world()
	results := make([]*Result, len(seeds))
	var workers sync.WaitGroup
	for i, seed := range seeds {
		own := s
		own.Program.Args = slices.Concat(s.Program.Args, falsifyFlags(sum, i))
		workers.Go(func() { results[i] = own.one(ctx, seed, uint64(sum.Done()+i)) })
	}
	workers.Wait()
	for _, r := range results {
		if ctx.Err() != nil && r.Incomplete {
			continue // the interrupt has killed it
		}
		r.World = world
		if s.Done != nil {
			s.Done(r)
		}
		s.add(sum, r)
	}
}

// falsifyFlags names the falsifications for the nth seed of a batch. Each costs a check of the whole history, so the
// first batch shares them out: most apply to any of its seeds.
func falsifyFlags(sum *Summary, nth int) (flags []string) {
	for i, f := range sum.falsifications() {
		if f.n == 0 && (sum.Done() > 0 || i%coverBatch == nth) {
			flags = append(flags, "--falsify", strconv.Itoa(i))
		}
	}
	return flags
}

// falsifications says how often each of check.Falsifications was rejected, if the sweep requires them.
func (s *Summary) falsifications() (list []happening) {
	if !s.covering || s.Cluster != nil {
		return nil
	}
	for _, f := range check.Falsifications() {
		list = append(list, happening{workFalsified + f.Name, s.Work[workFalsified+f.Name]})
	}
	return list
}

// impossibleWith lists the names in Summary.missed that a run with these settings cannot have.
func impossibleWith(s *workload.Settings) []string {
	names := s.ImpossibleWork()
	c := s.Cluster
	if c == nil {
		return names
	}
	hasStrike := func(kind workload.StrikeKind) bool {
		return slices.ContainsFunc(c.Strikes, func(x workload.Strike) bool { return x.Kind == kind })
	}
	for name, possible := range map[string]bool{
		"zombies":             hasStrike(workload.StrikeZombie),
		"splits":              hasStrike(workload.StrikeSplit),
		"controllers removed": hasStrike(workload.StrikeRemove) || hasStrike(workload.StrikeBlank),
		"disks replaced":      hasStrike(workload.StrikeBlank),
		"notices":             hasStrike(workload.StrikeNotice),
		"drains":              hasStrike(workload.StrikeDrain),
		"frozen clocks":       slices.ContainsFunc(c.Strikes, func(x workload.Strike) bool { return x.Still }),
		"losses":              slices.ContainsFunc(c.Strikes, func(x workload.Strike) bool { return x.ForEver() }),
		"nodes that joined":   slices.ContainsFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.Late > 0 }),
		"nodes frozen":        len(c.Frozen) > 0,

		"volumes detached from running nodes": c.Cloud != nil,
	} {
		if !possible {
			names = append(names, name)
		}
	}
	return names
}
