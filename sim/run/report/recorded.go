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
	Release     string         `json:"release"`      // the version whose first runs the report pools
	FirstRuns   []firstRun     `json:"first_runs"`   // the newest first
	PlantedBugs []plantedScore `json:"planted_bugs"` // the newest first
	NotCovered  []string       `json:"not_covered"`  // Markdown, with links relative to docs/evidence
	RealBugs    []realBug      `json:"real_bugs"`
}

// firstRun is the outcome of seeds that nobody had run before.
type firstRun struct {
	Release     string `json:"release"` // the version that Commit led up to; "" = an older one
	Commit      string `json:"commit"`
	Standalone  string `json:"standalone"` // a range of seeds; "" = none
	Cluster     string `json:"cluster"`
	Core        string `json:"core"`
	Failed      int    `json:"failed"`
	ProductBugs int    `json:"product_bugs"`
	FalseAlarms int    `json:"false_alarms"` // errors of a checker or of the simulator

	seeds seedCounts // the lengths of the ranges
}

// seedCounts is a number of seeds of each kind.
type seedCounts struct{ standalone, cluster, core int }

// pooledRuns is the sum of the first runs of one release.
type pooledRuns struct {
	seeds                            seedCounts
	failed, productBugs, falseAlarms int
}

// plantedScore is how many of a set of deliberate bugs were found.
type plantedScore struct {
	What string `json:"what"`
	// IsBlind says that the whole set was written before any of it was run, and that this is its first score.
	IsBlind bool `json:"blind"`
	// BySimulator counts the bugs that seeds or small worlds found, and ByTests the others that ordinary tests found.
	// Each is nil if it was not measured.
	BySimulator *int   `json:"by_simulator"`
	ByTests     *int   `json:"by_tests"`
	Of          int    `json:"of"`
	Commit      string `json:"commit"`
	Method      string `json:"method"`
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
	if r.Release == "" {
		return nil, errors.New("recorded.json: release must name the version whose first runs are pooled")
	}
	for i, p := range r.PlantedBugs {
		if err := p.validate(); err != nil {
			return nil, fmt.Errorf("recorded.json: planted_bugs, row %d: %w", i+1, err)
		}
	}
	for i, b := range r.RealBugs {
		if b.Fix == "" || (b.Seed == 0) == (b.Plan == "") || (b.Plan == "") != (b.Mutant == "") {
			return nil, fmt.Errorf("recorded.json: real_bugs, row %d: needs a fix, and a seed or a plan with a mutant", i+1)
		}
	}
	return r, nil
}

func (p plantedScore) validate() error {
	if p.BySimulator == nil && (p.IsBlind || p.ByTests == nil) {
		return errors.New("needs by_simulator, or by_tests if it is not blind")
	}
	found := 0
	for _, n := range []*int{p.BySimulator, p.ByTests} {
		if n != nil {
			found += *n
		}
	}
	if p.Commit == "" || p.Method == "" || found > p.Of {
		return errors.New("needs a commit, a method and by_simulator + by_tests <= of")
	}
	return nil
}

// Share prints one of the score's counts, as in "6 of 10".
func (p plantedScore) Share(found *int) string {
	if found == nil {
		return "not measured"
	}
	return count(*found) + " of " + count(p.Of)
}

// countSeeds sets f.seeds, and checks the row's figures against it.
func (f *firstRun) countSeeds() error {
	standalone, standaloneErr := rangeLength(f.Standalone)
	cluster, clusterErr := rangeLength(f.Cluster)
	core, coreErr := rangeLength(f.Core)
	if err := errors.Join(standaloneErr, clusterErr, coreErr); err != nil {
		return err
	}
	f.seeds = seedCounts{standalone: standalone, cluster: cluster, core: core}
	total := f.seeds.total()
	if f.Commit == "" || total == 0 || f.Failed > total || f.ProductBugs+f.FalseAlarms > f.Failed {
		return errors.New("needs a commit, a range, and product_bugs + false_alarms <= failed <= seeds")
	}
	return nil
}

// rangeLength returns the number of seeds in a range such as "1..200", or 0 for an empty string.
func rangeLength(seeds string) (int, error) {
	if seeds == "" {
		return 0, nil
	}
	r, err := run.ParseRange(seeds)
	if err != nil {
		return 0, err
	}
	return r.Len(), nil
}

func (c seedCounts) total() int { return c.standalone + c.cluster + c.core }

// pooled sums all first runs of the current release, including those whose failures have since been fixed.
func (r *recorded) pooled() pooledRuns {
	var sum pooledRuns
	for _, f := range r.FirstRuns {
		if f.Release == r.Release {
			sum.add(f)
		}
	}
	return sum
}

func (p *pooledRuns) add(f firstRun) {
	p.seeds.standalone += f.seeds.standalone
	p.seeds.cluster += f.seeds.cluster
	p.seeds.core += f.seeds.core
	p.failed += f.Failed
	p.productBugs += f.ProductBugs
	p.falseAlarms += f.FalseAlarms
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
