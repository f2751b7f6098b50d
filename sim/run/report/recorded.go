package report

import (
	"bytes"
	_ "embed" // the recorded results
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirmq/weir/sim/run"
)

//go:embed recorded.json
var recordedJSON []byte

// recorded is what earlier runs found. The report labels all of it as recorded, and none of it decides a status.
type recorded struct {
	FirstRuns   []firstRun     `json:"first_runs"`   // the newest first
	PlantedBugs []plantedScore `json:"planted_bugs"` // the first is the score on the first screen
	NotCovered  []string       `json:"not_covered"`  // Markdown, with links relative to docs/evidence
	RealBugs    []realBug      `json:"real_bugs"`
}

// firstRun is the outcome of seeds that nobody had run before.
type firstRun struct {
	Commit      string `json:"commit"`
	Standalone  string `json:"standalone"` // a range of seeds; "" = none
	Cluster     string `json:"cluster"`
	Core        string `json:"core"`
	Failed      int    `json:"failed"`
	ProductBugs int    `json:"product_bugs"`
	FalseAlarms int    `json:"false_alarms"` // errors of a checker or of the simulator

	Count int `json:"-"` // of the seeds in all ranges
}

// plantedScore is how many of a set of deliberate bugs were found.
type plantedScore struct {
	What   string `json:"what"`
	Found  int    `json:"found"`
	Of     int    `json:"of"`
	Commit string `json:"commit"`
	Method string `json:"method"`
}

// realBug is a bug of the product that a seed found. It has either a seed, or a plan and a mutant.
type realBug struct {
	What string `json:"what"`
	Fix  string `json:"fix"` // a commit

	Seed     uint64 `json:"seed"`
	Cluster  bool   `json:"cluster"`
	FailedAt string `json:"failed_at"` // the commit on which the seed failed; "" = nobody wrote it down

	Plan   string `json:"plan"`   // a file, relative to the repository
	Mutant string `json:"mutant"` // that puts the bug back
}

func parseRecorded(text []byte) (*recorded, error) {
	r := &recorded{}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(r); err != nil {
		return nil, fmt.Errorf("recorded.json: %w", err)
	}
	if len(r.FirstRuns) == 0 || len(r.PlantedBugs) == 0 {
		return nil, errors.New("recorded.json: first_runs and planted_bugs need at least one row each")
	}
	for i := range r.FirstRuns {
		if err := r.FirstRuns[i].countSeeds(); err != nil {
			return nil, fmt.Errorf("recorded.json: first_runs, row %d: %w", i+1, err)
		}
	}
	for i, p := range r.PlantedBugs {
		if p.Commit == "" || p.Method == "" || p.Found > p.Of {
			return nil, fmt.Errorf("recorded.json: planted_bugs, row %d: needs a commit, a method and found <= of", i+1)
		}
	}
	for i, b := range r.RealBugs {
		if b.Fix == "" || (b.Seed == 0) == (b.Plan == "") || (b.Plan == "") != (b.Mutant == "") {
			return nil, fmt.Errorf("recorded.json: real_bugs, row %d: needs a fix, and a seed or a plan with a mutant", i+1)
		}
	}
	return r, nil
}

// countSeeds sets Count, and checks the row's figures against it.
func (f *firstRun) countSeeds() error {
	for _, seeds := range []string{f.Standalone, f.Cluster, f.Core} {
		if seeds == "" {
			continue
		}
		r, err := run.ParseRange(seeds)
		if err != nil {
			return err
		}
		f.Count += r.Len()
	}
	if f.Commit == "" || f.Count == 0 || f.Failed > f.Count || f.Undiagnosed() < 0 {
		return errors.New("needs a commit, a range, and product_bugs + false_alarms <= failed <= seeds")
	}
	return nil
}

// Undiagnosed is how many failures have no known cause.
func (f firstRun) Undiagnosed() int { return f.Failed - f.ProductBugs - f.FalseAlarms }

// Seeds names the row's ranges.
func (f firstRun) Seeds() string {
	var ranges []string
	if f.Standalone != "" {
		ranges = append(ranges, "standalone "+f.Standalone)
	}
	if f.Cluster != "" {
		ranges = append(ranges, "cluster "+f.Cluster)
	}
	if f.Core != "" {
		ranges = append(ranges, "core "+f.Core)
	}
	return enumerate(ranges)
}

// Rate is the share of the seeds that failed, for people.
func (f firstRun) Rate() string { return short(100*float64(f.Failed)/float64(f.Count)) + "%" }

// Latest sums the first runs of the newest commit.
func (r *recorded) Latest() firstRun {
	sum := firstRun{Commit: r.FirstRuns[0].Commit}
	for _, f := range r.FirstRuns {
		if f.Commit == sum.Commit {
			sum.Count += f.Count
			sum.Failed += f.Failed
			sum.ProductBugs += f.ProductBugs
			sum.FalseAlarms += f.FalseAlarms
		}
	}
	return sum
}

// Kind says what Command relies on; realBugsNote explains the kinds.
func (b realBug) Kind() string {
	switch {
	case b.Plan != "":
		return "plan and mutant"
	case b.FailedAt != "":
		return "failing commit"
	}
	return "before the fix"
}

// Command reproduces the bug in a checkout with the full history.
func (b realBug) Command() string {
	if b.Plan != "" {
		return fmt.Sprintf("make bin/weir-mutants && WEIR_MUTANT=%s bin/weir-mutants sim replay %s", b.Mutant, b.Plan)
	}
	commit := b.FailedAt
	if commit == "" {
		commit = b.Fix + "~1"
	}
	world := ""
	if b.Cluster {
		world = " --cluster"
	}
	return fmt.Sprintf("git checkout %s && go run ./cmd/weir sim run%s --seed %d", commit, world, b.Seed)
}
