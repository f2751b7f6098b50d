package report

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/sim/run"
)

// place is a rare place in the code, and how many seeds of each kind of world reached it.
type place struct {
	Name         string
	One, Several string // for people
	one, several int
}

// placeList is every rare place that a sweep knew.
type placeList struct {
	Reached, Never []place
	One, Several   int // places that worlds of this kind reached
	Rare           int // of those reached, by no more than four of five seeds of either kind
}

// places merges what both sweeps reached, by name: a world of one node cannot reach what brokers do to each other.
func places(e *Evidence) *placeList {
	byName := map[string]*place{}
	var all []*place
	at := func(name string) *place {
		if byName[name] == nil {
			byName[name] = &place{Name: name, One: "not run", Several: "not run"}
			all = append(all, byName[name])
		}
		return byName[name]
	}
	common := map[string]bool{}
	if s := e.Sweep; s != nil {
		for _, row := range s.Probes {
			p := at(row.Probe)
			p.one, p.One = row.Seeds, seedsOf(row, s)
			common[row.Probe] = row.Seeds*5 > s.Count*4
		}
	}
	if s := e.Clusters; s != nil {
		for _, row := range s.Probes {
			p := at(row.Probe)
			p.several, p.Several = row.Seeds, seedsOf(row, s)
			common[row.Probe] = common[row.Probe] || row.Seeds*5 > s.Count*4
		}
	}
	slices.SortFunc(all, func(a, b *place) int { return cmp.Compare(a.Name, b.Name) })
	list := &placeList{}
	for _, p := range all {
		if p.one+p.several == 0 {
			list.Never = append(list.Never, *p)
			continue
		}
		list.Reached = append(list.Reached, *p)
		if p.one > 0 {
			list.One++
		}
		if p.several > 0 {
			list.Several++
		}
		if !common[p.Name] {
			list.Rare++
		}
	}
	return list
}

func seedsOf(row run.ProbeRow, s *run.SweepFile) string {
	if row.Seeds == 0 {
		return "never"
	}
	return count(row.Seeds) + " of " + count(s.Count)
}

// heldRow is one thing that histories held, in each kind of world.
type heldRow struct{ What, One, Several string }

// held says what the histories held. Where nothing of a kind happened, the verdict on it is worth nothing.
func held(e *Evidence) []heldRow {
	var list []heldRow
	in := func(s *run.SweepFile, of func(check.Counts) int) string {
		if s == nil {
			return "not run"
		}
		return count(of(s.Counts))
	}
	for _, row := range []struct {
		what string
		of   func(check.Counts) int
	}{
		{"produces acknowledged", func(c check.Counts) int { return c.Acked }},
		{"records acknowledged", func(c check.Counts) int { return c.AckedRecords }},
		{"produces with unknown outcome", func(c check.Counts) int { return c.Unknown }},
		{"… of which had been applied", func(c check.Counts) int { return c.UnknownApplied }},
		{"produces that definitely failed", func(c check.Counts) int { return c.Failed }},
		{"successful fetches", func(c check.Counts) int { return c.Fetches }},
		{"records read", func(c check.Counts) int { return c.ReadRecords }},
		{"end offsets listed", func(c check.Counts) int { return c.ListEnds }},
		{"offsets committed", func(c check.Counts) int { return c.Commits }},
		{"committed offsets fetched", func(c check.Counts) int { return c.CommitsRead }},
		{"offset commits rejected by generation fencing", func(c check.Counts) int { return c.Fenced }},
		{"recoveries of a broker", func(c check.Counts) int { return c.Recoveries }},
		{"records acknowledged before the last recovery", func(c check.Counts) int { return c.Recovered }},
		{"log operations linearized by Porcupine", func(c check.Counts) int { return c.Linearized }},
		{"group offset operations linearized", func(c check.Counts) int { return c.OffsetsChecked }},
		{"records in final logs", func(c check.Counts) int { return c.FinalRecords }},
	} {
		list = append(list, heldRow{row.what, in(e.Sweep, row.of), in(e.Clusters, row.of)})
	}
	return list
}
