package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/sim/run"
)

// sweepFlags are those of a sweep that package run does not know.
type sweepFlags struct {
	seeds   string
	world   worldFlags
	sites   bool
	details bool
	table   bool
	canary  bool
	out     string

	requireCoverage bool
	cover           bool
}

const (
	// coverageSeedsMin is the shortest sweep of which package run demands any coverage.
	coverageSeedsMin = 40
	// Fresh seeds start above those that people choose, in a space so large that two sweeps do not overlap.
	freshSeedsFrom, freshSeedsSpace = 1_000_000_000, 1_000_000_000_000
	// freshSeedsMax is more than a sweep can run, and within the limit of run.ParseRange.
	freshSeedsMax = 100_000_000
)

const sweepHelp = `Run each seed twice, in two processes with different Go runtime settings, and compare
the trace hashes. A mismatch means nondeterminism, such as map iteration order; the first differing event
is reported.
The last line is the verdict, PASS or FAIL. Each failed seed is printed with the command that replays it.

--for runs fresh seeds for a time, from a random seed that it prints; --double=false runs each only once:

  weir sim sweep --for 10m --double=false

A sweep names the rare situations that it did not reach. With --require-coverage it then fails: 40 or more
seeds must include a produce with unknown outcome, a fenced commit, a record restored by recovery and the
work of every feature; 200 or more, a fault in every protocol window; 1,000 or more, every fault kind
often enough, including between an effect and its acknowledgement.

One extra seed, the canary, runs with a falsified history; from 40 standalone seeds on, each checker gets
one. The sweep fails if a canary passes.

--cover reaches the coverage of 40 seeds with as few as it can. It chooses the seeds whose settings can do
the most of what is still missing, and stops when nothing is:

  weir sim sweep --cover --seeds 1..1000

To measure simulation speed, run load S, which uses one simulation per CPU:

  weir sim sweep --load S --double=false

--out writes sweep.json for weir sim report, and seeds.jsonl with one line per seed.`

func simSweepCommand() *cobra.Command {
	var f sweepFlags
	s := run.Sweep{}
	cmd := &cobra.Command{
		Use:   "sweep",
		Short: "Run a range of seeds in separate processes",
		Long:  sweepHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if s.Range, err = run.ParseRange(f.seeds); err != nil {
				return err
			}
			if _, err = f.world.run(); err != nil {
				return err
			}
			if s.Jobs < 1 {
				return fmt.Errorf("--jobs %d: must be at least 1", s.Jobs)
			}
			if err = f.checkLength(cmd, s); err != nil {
				return err
			}
			if s.For > 0 && !cmd.Flags().Changed("seeds") {
				first := freshSeedsFrom + rand.Uint64N(freshSeedsSpace)
				s.Range = run.Range{First: first, Last: first + freshSeedsMax - 1}
				fmt.Fprintf(cmd.OutOrStdout(), "running fresh seeds from %d for %v\n", first, s.For)
			}
			return said(simSweep(cmd, s, f))
		},
	}
	cmd.Flags().StringVar(&f.seeds, "seeds", "1..20", "seed range, as A..B")
	cmd.Flags().DurationVar(&s.For, "for", 0, "start no seed after this time; without --seeds, begin at a random seed")
	cmd.Flags().BoolVar(&f.requireCoverage, "require-coverage", false, "fail if the seeds miss a rare situation")
	cmd.Flags().BoolVar(&f.cover, "cover", false, "run only the seeds of the range that required coverage needs")
	f.world.addTo(cmd)
	cmd.Flags().IntVar(&s.Jobs, "jobs", runtime.GOMAXPROCS(0), "processes to run in parallel")
	cmd.Flags().BoolVar(&s.Double, "double", true, "run each seed in two processes and compare their hashes")
	cmd.Flags().Uint64Var(&s.DoubleEvery, "double-every", 1, "run only one in this many seeds in two processes")
	cmd.Flags().DurationVar(&s.Timeout, "timeout", 120*time.Second, "wall-clock timeout per process")
	cmd.Flags().BoolVar(&f.details, "details", false, "print all counts, windows, faults, unreached probes and the canary")
	cmd.Flags().BoolVar(&f.sites, "sites", false, "list the call sites where crashes were injected")
	cmd.Flags().BoolVar(&f.table, "table", false, "list counts per fault kind: fired, seeds, between effect and response")
	cmd.Flags().BoolVar(&f.canary, "canary", true, "also run a canary seed that must fail")
	cmd.Flags().StringVar(&f.out, "out", "", "write sweep.json and seeds.jsonl to this directory")
	return cmd
}

// checkLength refuses a time that allows no sweep, and options that might have no effect.
func (f *sweepFlags) checkLength(cmd *cobra.Command, s run.Sweep) error {
	switch {
	case cmd.Flags().Changed("for") && s.For <= 0:
		return fmt.Errorf("--for %v: must be positive, such as 10m", s.For)
	case s.DoubleEvery == 0 || s.DoubleEvery > 1 && !s.Double:
		return fmt.Errorf("--double-every %d: must be at least 1, and cannot be used with --double=false", s.DoubleEvery)
	case f.cover && (s.For > 0 || f.world.load != "" || f.world.core || f.out != "" || s.Range.Len() < coverageSeedsMin):
		return errors.New("--cover needs --seeds to choose from, such as 1..1000, " +
			"and none of --for, --load, --core and --out")
	case f.requireCoverage && (s.For > 0 || f.world.load != "" || s.Range.Len() < coverageSeedsMin):
		return fmt.Errorf("--require-coverage needs --seeds with at least %d seeds, and neither --for nor --load",
			coverageSeedsMin)
	}
	return nil
}

// selfProgram is this program as a child: of seeds and of plans.
func selfProgram() (run.Program, error) {
	self, err := os.Executable()
	if err != nil {
		return run.Program{}, fmt.Errorf("locate the weir executable: %w", err)
	}
	return run.Program{Path: self, Args: []string{"sim", "run"}, ReplayArgs: []string{"sim", "replay"}}, nil
}

// interruptible is the command's context, ended by Ctrl-C.
func interruptible(cmd *cobra.Command) (context.Context, func()) {
	return signal.NotifyContext(cmd.Context(), cli.StopSignals()...)
}

// commandLine is how this command was called, as a person would type it.
func commandLine() string {
	args := []string{os.Args[0]}
	if filepath.IsAbs(args[0]) {
		args[0] = filepath.Base(args[0])
	}
	for _, a := range os.Args[1:] {
		if strings.ContainsAny(a, " \t'\"$") {
			a = "'" + a + "'"
		}
		args = append(args, a)
	}
	return strings.Join(args, " ")
}

// simSweep runs a sweep and returns whether all of it passed.
func simSweep(cmd *cobra.Command, s run.Sweep, f sweepFlags) (passed bool, err error) {
	if s.Program, err = selfProgram(); err != nil {
		return false, err
	}
	s.Program.Args = append(s.Program.Args, f.world.args()...)
	ctx, stop := interruptible(cmd)
	defer stop()
	if f.out != "" {
		seeds, err := seedsFile(f.out)
		if err != nil {
			return false, err
		}
		defer func() { err = errors.Join(err, seeds.Close()) }()
		enc := json.NewEncoder(seeds)
		s.Each = func(r *run.Result) { _ = enc.Encode(r) } // sweep.json says how many there should be
	}
	total := s.Range.Len()
	if s.For > 0 || f.cover {
		total = 0
	}
	progress := run.NewProgress(os.Stderr, total)
	s.Done = progress.Done
	var sum *run.Summary
	if f.cover {
		sum = s.Cover(ctx, f.world.draw)
	} else {
		sum = s.Run(ctx)
	}
	progress.End()
	s.Range = sum.Range // the number of canaries depends on it
	if f.cover || f.world.cluster || f.world.core {
		s.Range.Last = s.Range.First // the other canaries use standalone seeds, and --cover has sent them already
	}
	if f.canary && ctx.Err() == nil {
		sum.Canary = s.SendCanary(ctx)
	}
	sum.Table, sum.Load, sum.RequireCoverage = f.table, f.world.load, f.requireCoverage || f.cover
	if f.out != "" {
		if err := run.WriteJSON(f.out, run.SweepJSON, sum.File(commandLine())); err != nil {
			return false, err
		}
	}
	return sum.OK(), sum.WriteVerdict(cmd.OutOrStdout(), f.details, f.sites)
}

func seedsFile(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	return os.Create(filepath.Join(dir, run.SeedsJSON))
}
