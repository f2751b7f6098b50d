package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
}

func simSweepCommand() *cobra.Command {
	var f sweepFlags
	s := run.Sweep{}
	cmd := &cobra.Command{
		Use:   "sweep",
		Short: "Run a range of seeds in separate processes",
		Long: `Run each seed twice, in two processes with different Go runtime settings, and compare the trace hashes.
A mismatch means nondeterminism, such as map iteration order; the first differing event is reported.
The last line is the verdict, PASS or FAIL. Each failed seed is printed with the command that replays it.

A sweep of 40 or more seeds must also cover a produce with unknown outcome, a fenced commit and a record
restored by recovery, and every feature must have done its work. In one of 200 or more, a fault must have
hit every protocol window. In one of 1,000 or more, every fault kind must fire often enough, including
between an effect and its acknowledgement. One extra seed, the canary, runs with a falsified history;
from 40 seeds on, each checker gets one. The sweep fails if a canary passes.

To measure simulation speed, run load S, which uses one simulation per CPU:

  weir sim sweep --load S --double=false

--out writes sweep.json for weir sim report, and seeds.jsonl with one line per seed.`,
		Args: cobra.NoArgs,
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
			return said(simSweep(cmd, s, f))
		},
	}
	cmd.Flags().StringVar(&f.seeds, "seeds", "1..20", "seed range, as A..B")
	f.world.addTo(cmd)
	cmd.Flags().IntVar(&s.Jobs, "jobs", runtime.GOMAXPROCS(0), "processes to run in parallel")
	cmd.Flags().BoolVar(&s.Double, "double", true, "run each seed in two processes and compare their hashes")
	cmd.Flags().DurationVar(&s.Timeout, "timeout", 120*time.Second, "wall-clock timeout per process")
	cmd.Flags().BoolVar(&f.details, "details", false, "print all counts, windows, faults, unreached probes and the canary")
	cmd.Flags().BoolVar(&f.sites, "sites", false, "list the call sites where crashes were injected")
	cmd.Flags().BoolVar(&f.table, "table", false, "list counts per fault kind: fired, seeds, between effect and response")
	cmd.Flags().BoolVar(&f.canary, "canary", true, "also run a canary seed that must fail")
	cmd.Flags().StringVar(&f.out, "out", "", "write sweep.json and seeds.jsonl to this directory")
	return cmd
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
	progress := run.NewProgress(os.Stderr, s.Range.Len())
	s.Done = progress.Done
	sum := s.Run(ctx)
	progress.End()
	if f.canary && ctx.Err() == nil {
		sum.Canary = s.SendCanary(ctx)
	}
	sum.Table, sum.Load = f.table, f.world.load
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
