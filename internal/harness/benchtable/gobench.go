package benchtable

import (
	"regexp"
	"slices"
	"strconv"
)

// FromBenchmark returns a row for each sub-benchmark in the output of go test -bench. The metric in unit must be a
// cost on the volume WAL.
func FromBenchmark(output, name, unit string) (rows []Row) {
	outcome := regexp.MustCompile(`(?m)(?:^Benchmark\w+/(\w+).*\s([\d.]+) ` + regexp.QuoteMeta(unit) +
		`|--- FAIL: Benchmark\w+/(\w+))`)
	for _, match := range outcome.FindAllStringSubmatch(output, -1) {
		full := name + ", " + match[1] + match[3]
		at := slices.IndexFunc(rows, func(r Row) bool { return r.Case == full })
		if at < 0 {
			at = len(rows)
			rows = append(rows, Row{Case: full, Measure: unit, LessIsBetter: true})
		}
		cell := &rows[at].Volume
		cell.Planned++
		figure, err := strconv.ParseFloat(match[2], 64)
		if err == nil { // a failure has no figure
			cell.Runs = append(cell.Runs, figure)
		}
	}
	return rows
}
