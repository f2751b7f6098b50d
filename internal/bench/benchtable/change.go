package benchtable

import (
	"slices"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// tolerance is the share by which a median may be worse than the release's before it counts as a loss.
const tolerance = 0.1

// Change is one measure of a case, on this tree and on an earlier release.
type Change struct {
	Case, WAL    string
	Measure      string // with its unit
	LessIsBetter bool
	Now, Before  Cell
}

// ChangeHeader returns the first two lines of a table of changes.
func ChangeHeader(release string) string {
	before := "Release `" + release + "`"
	return loadgen.Header("Case", "WAL", "Measure", "Now", before, "Now ÷ release", "Loss of over a tenth")
}

// Line returns the change as a line of that table.
func (c Change) Line() string {
	var loss string
	switch {
	case c.IsClearLoss():
		loss = "**Yes**"
	case c.isLoss():
		loss = "Yes, but the ranges overlap"
	}
	ratio := Row{LessIsBetter: c.LessIsBetter, Peer: c.Before}.ratio(c.Now)
	return loadgen.Row(c.Case, c.WAL, c.Measure, c.Now.String(), c.Before.String(), ratio, loss)
}

func (c Change) isLoss() bool {
	switch {
	case len(c.Now.Runs) == 0 || len(c.Before.Runs) == 0:
		return false
	case c.LessIsBetter:
		return c.Now.Median() > c.Before.Median()*(1+tolerance)
	}
	return c.Now.Median() < c.Before.Median()*(1-tolerance)
}

// IsClearLoss reports whether the median is worse by over a tenth, and every run is worse than all of the release.
func (c Change) IsClearLoss() bool {
	switch {
	case !c.isLoss():
		return false
	case c.LessIsBetter:
		return slices.Min(c.Now.Runs) > slices.Max(c.Before.Runs)
	}
	return slices.Max(c.Now.Runs) < slices.Min(c.Before.Runs)
}
