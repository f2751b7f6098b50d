package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/run"
)

// The sentences of the first screen are Markdown, so that both forms of the report say the same.

// isQuick reports whether the evidence is that of weir sim report quick.
func isQuick(e *Evidence) bool {
	return e.Sweep != nil && e.Sweep.Quick && e.Clusters != nil && e.Clusters.Quick
}

func isFresh(e *Evidence) bool { return isQuick(e) && e.Sweep.Fresh && e.Clusters.Fresh }

// seedsLine names the seeds that ran; "" if none did.
func seedsLine(e *Evidence) string {
	var ranges []string
	for _, s := range ranSweeps(e) {
		ranges = append(ranges, s.Name+" "+s.Seeds)
	}
	if len(ranges) == 0 {
		return ""
	}
	line := "The seeds were " + enumerate(ranges) + "."
	if isFresh(e) {
		line = "This run drew fresh seeds: " + enumerate(ranges) + "."
	}
	if isQuick(e) {
		line += " `" + e.Sweep.Command + "` repeats them on the same build."
	}
	return line
}

// linearizedLine says how many operations were ordered, and through what; "" if none was.
func linearizedLine(e *Evidence) string {
	var ops, seeds, crashes, releases, moves int
	for _, r := range trustedSeeds(e) {
		if !r.OK() || r.Beyond || r.Counts.Linearized == 0 {
			continue
		}
		c := nodeEvents(&r)
		ops += r.Counts.Linearized + r.Counts.OffsetsChecked
		seeds++
		crashes += len(r.Crashes)
		releases += c.Notices + c.Elastic.Reclaimed
		moves += c.Moves + c.Elastic.Balanced
	}
	if seeds == 0 {
		return ""
	}
	return fmt.Sprintf("**Linearizability.** The checkers ordered %s appends, reads and offset commits in "+
		"%s passing %s (crashes: %s, spot releases: %s, reassignments: %s). "+
		"The final log gives the order of the appends and resolves their unknown outcomes, and Porcupine confirms "+
		"that order. For offset commits, it searches for an order. "+
		"Many reads are the simulator's own, of what a broker would answer. "+
		"A fetch may lag, but must return a slice of the final log.",
		count(ops), count(seeds), plural(seeds, "seed"), count(crashes), count(releases), count(moves))
}

// pendingLine counts the events that could have lost a record; "" if there were none.
func pendingLine(e *Evidence) string {
	var w check.Work
	for _, r := range trustedSeeds(e) {
		if r.OK() && !r.Beyond {
			w.Merge(r.Work)
		}
	}
	kills, losses, notices := w[cluster.WorkPendingKills], w[cluster.WorkPendingLosses], w[cluster.WorkPendingNotices]
	pauses, moves := w[cluster.WorkPendingPauses], w[cluster.WorkPendingMoves]
	if kills+losses+notices+pauses+moves == 0 {
		return ""
	}
	return fmt.Sprintf("**With records pending upload.** These events of clusters met acknowledged records that were "+
		"only in a WAL (kills: %s, silent losses: %s, spot notices: %s, pauses: %s, reassignments: %s).",
		count(kills), count(losses), count(notices), count(pauses), count(moves))
}

func trustedSeeds(e *Evidence) []run.Result {
	return slices.Concat(trusted(e.Sweep, e.Seeds), trusted(e.Clusters, e.ClusterSeeds), trusted(e.Core, e.CoreSeeds))
}

// trusted returns the seeds of a sweep, or none if its canary was not rejected.
func trusted(s *run.SweepFile, seeds []run.Result) []run.Result {
	if s == nil || s.Canary != nil && !s.Canary.Failed {
		return nil
	}
	return seeds
}

func firstRunLine(e *Evidence, r *recorded) string {
	pool := r.pooled()
	if !isFresh(e) {
		return pooledRate(r.Release, pool) + " This report's seeds may have been run before, so they do not count."
	}
	own := firstRunOf(e)
	outcome := fmt.Sprintf("%s of %s fresh seeds failed.", count(own.Failed), count(own.seeds.total()))
	// A report that is built again after its run was recorded would otherwise count these seeds twice.
	if slices.ContainsFunc(r.FirstRuns, func(f firstRun) bool { return f.Standalone == own.Standalone }) {
		return pooledRate(r.Release, pool) + " In this run, " + outcome
	}
	pool.add(own)
	return pooledRate(r.Release, pool) + " It includes this run, in which " + outcome
}

// firstRunOf returns the outcome of a quick report's sweeps. Nobody has diagnosed their failures yet.
func firstRunOf(e *Evidence) firstRun {
	f := firstRun{Standalone: e.Sweep.Seeds, seeds: seedCounts{standalone: e.Sweep.Count, cluster: e.Clusters.Count}}
	if e.Core != nil {
		f.seeds.core = e.Core.Count
	}
	for _, s := range ranSweeps(e) {
		f.Failed += len(s.Failed)
	}
	return f
}

// pooledRate gives the first-run failure rate of a release, with the size of its sample.
func pooledRate(release string, p pooledRuns) string {
	total := p.seeds.total()
	if total == 0 {
		return fmt.Sprintf("**First-run failure rate: unknown.** No fresh seeds are recorded for version %s.", release)
	}
	causes := ""
	if p.failed > 0 {
		causes = fmt.Sprintf(" (product bugs: %s, errors of a checker or the simulator: %s, undiagnosed: %s)",
			count(p.productBugs), count(p.falseAlarms), count(p.failed-p.productBugs-p.falseAlarms))
	}
	percent := 100 * float64(p.failed) / float64(total)
	return fmt.Sprintf("**First-run failure rate: %s%%.** In the sweeps recorded for version %s, "+
		"%s of %s fresh seeds failed%s. That sample has %s standalone, %s cluster and %s core seeds.",
		short(percent), release, count(p.failed), count(total), causes,
		count(p.seeds.standalone), count(p.seeds.cluster), count(p.seeds.core))
}

// plantedLine sums all blind sets, because one set of ten is too small a sample and a choice among them would flatter.
func plantedLine(r *recorded) string {
	var found, planted int
	var scores []string
	for _, p := range r.PlantedBugs {
		if p.IsBlind {
			found += *p.BySimulator
			planted += p.Of
			scores = append(scores, p.Share(p.BySimulator))
		}
	}
	if len(scores) == 0 {
		return ""
	}
	return fmt.Sprintf("**Planted bugs found by the simulator: %s of %s**, recorded separately. That is the sum of all "+
		"blind sets, each of which a language model wrote before any of its bugs was run. "+
		"Their first scores, from the newest to the oldest, are %s.", count(found), count(planted), enumerate(scores))
}

// seedsAndTestsLine gives the sets that both the simulator and ordinary tests were run against; "" if there is none.
func seedsAndTestsLine(r *recorded) string {
	var sentences []string
	for _, p := range r.PlantedBugs {
		if p.BySimulator != nil && p.ByTests != nil {
			sentences = append(sentences, fmt.Sprintf("%s: the simulator noticed %s, and ordinary tests %s more.",
				p.What, p.Share(p.BySimulator), count(*p.ByTests)))
		}
	}
	if len(sentences) == 0 {
		return ""
	}
	return "**Seeds and tests**, recorded separately. " + strings.Join(sentences, " ")
}

// headlines are the paragraphs below the table of groups.
func headlines(e *Evidence, r *recorded) []string {
	lines := []string{
		linearizedLine(e), pendingLine(e), firstRunLine(e, r), plantedLine(r), seedsAndTestsLine(r),
		"**Not covered.** " + strings.Join(r.NotCovered, " "),
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// realBugsNote explains the kinds that the table of real bugs has.
func realBugsNote(r *recorded) string {
	note := "These are some of the product bugs that seeds found, all fixed. This report did not run the commands, " +
		"which need a clone with the full history."
	for _, k := range []struct{ kind, means string }{
		{"plan and mutant", "the mutant puts the bug back into today's code, and a kept plan finds it"},
		{"failing commit", "the seed was recorded to fail on that commit"},
		{"before the fix", "the fix names the seed but not the commit on which it failed. " +
			"Any change alters what a seed does, so the command may miss the bug"},
	} {
		if slices.ContainsFunc(r.RealBugs, func(b realBug) bool { return b.Kind() == k.kind }) {
			note += fmt.Sprintf(" *%s* means that %s.", strings.ToUpper(k.kind[:1])+k.kind[1:], k.means)
		}
	}
	return note
}
