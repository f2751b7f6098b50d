package report

import (
	"maps"
	"slices"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/workload"
)

// probeCoverage says which coverage probes the seeds of both sweeps reached.
type probeCoverage struct {
	Reached, Total int
	Unreached      []string
}

func probes(e *Evidence) probeCoverage {
	seeds := map[string]int{}
	for _, s := range ranSweeps(e) {
		for _, row := range s.Probes {
			seeds[row.Probe] += row.Seeds
		}
	}
	c := probeCoverage{Total: len(seeds)}
	for _, name := range slices.Sorted(maps.Keys(seeds)) {
		if seeds[name] == 0 {
			c.Unreached = append(c.Unreached, name)
		}
	}
	c.Reached = c.Total - len(c.Unreached)
	return c
}

func ranSweeps(e *Evidence) []namedSweep {
	return slices.DeleteFunc(sweeps(e), func(s namedSweep) bool { return s.SweepFile == nil })
}

// faultRow is one kind of fault, and how often it fired in each of ranSweeps and on real processes.
type faultRow struct {
	Fault, What string
	Fired       []uint64
}

func faultRows(e *Evidence) []faultRow {
	var columns [][]run.FaultRow
	for _, s := range ranSweeps(e) {
		columns = append(columns, s.Faults)
	}
	if e.Real != nil {
		columns = append(columns, e.Real.Faults)
	}
	fired := map[string][]uint64{}
	for i, column := range columns {
		for _, f := range column {
			if fired[f.Fault] == nil {
				fired[f.Fault] = make([]uint64, len(columns))
			}
			fired[f.Fault][i] = f.Fired
		}
	}
	var rows []faultRow
	for _, id := range slices.Sorted(maps.Keys(fired)) {
		rows = append(rows, faultRow{id, e.What[id], fired[id]})
	}
	return rows
}

// firedKinds is how many of the rows fired at all.
func firedKinds(rows []faultRow) (n int) {
	for _, row := range rows {
		if slices.Max(row.Fired) > 0 {
			n++
		}
	}
	return n
}

func find(rows []run.FaultRow, id string) *run.FaultRow {
	if i := slices.IndexFunc(rows, func(r run.FaultRow) bool { return r.Fault == id }); i >= 0 {
		return &rows[i]
	}
	return nil
}

// countRow is a named row of a table of counts.
type countRow struct {
	Name   string
	Counts []int
}

// workRows has a column for each of ranSweeps.
func workRows(e *Evidence) (rows []countRow) {
	var all check.Work
	for _, s := range ranSweeps(e) {
		all.Merge(s.Work)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		row := countRow{Name: name}
		for _, s := range ranSweeps(e) {
			row.Counts = append(row.Counts, s.Work[name])
		}
		rows = append(rows, row)
	}
	return rows
}

// windowRows says, for both sweeps together, how often each window was entered and then how often each fault hit it.
func windowRows(e *Evidence) (rows []countRow) {
	all := workload.Windows{}
	for _, s := range ranSweeps(e) {
		all.Merge(s.Windows)
	}
	if len(all) == 0 {
		return nil
	}
	for _, name := range workload.AllWindowNames() {
		row := countRow{name, []int{all[name].Entered}}
		for _, kind := range workload.AimedFaults() {
			row.Counts = append(row.Counts, all[name].Hits[kind])
		}
		rows = append(rows, row)
	}
	return rows
}

func hitWindows(rows []countRow) (n int) {
	for _, row := range rows {
		if slices.Max(row.Counts[1:]) > 0 {
			n++
		}
	}
	return n
}
