package tools

import (
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/shrink"
	"github.com/weirmq/weir/sim/workload"
)

func simShrinkCommand() *cobra.Command {
	var seed uint64
	var plan, out string
	var world worldFlags
	s := run.Shrinker{}
	cmd := &cobra.Command{
		Use:   "shrink",
		Short: "Minimize a failing seed or plan",
		Long: `Record a failing seed as a plan, then remove whatever the failure does not need: later events, random
latencies, corruption, cluster disruptions, nodes, faults, clients, operations, long fault windows and
unusual settings.
A smaller plan is kept only if the same oracle fails; large reductions are tried with three seeds. The
result shows how much the failure depends on scheduling: a plan that always fails is a good regression test.
--out holds the smallest plan so far as JSON, even after an interruption.

  weir sim shrink --seed 7 --out seven.json
  weir sim replay --story seven.json
  weir sim shrink --cluster --seed 7    shrink a cluster seed`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if _, err = world.run(); err != nil {
				return err
			}
			if s.Program, err = selfProgram(); err != nil {
				return err
			}
			s.Program.Args = append(s.Program.Args, world.args()...)
			return simShrink(cmd, s, seed, plan, out)
		},
	}
	cmd.Flags().Uint64Var(&seed, "seed", 1, "the failing seed")
	world.addTo(cmd)
	cmd.Flags().StringVar(&plan, "plan", "", "shrink this failing plan instead of a seed")
	cmd.Flags().StringVar(&out, "out", "", "write the shrunk plan to this file")
	cmd.Flags().IntVar(&s.Budget, "budget", 1000, "maximum number of plans to try")
	cmd.Flags().IntVar(&s.Jobs, "jobs", runtime.GOMAXPROCS(0), "processes to run in parallel")
	cmd.Flags().DurationVar(&s.Timeout, "timeout", 60*time.Second, "wall-clock timeout per process")
	return cmd
}

func simShrink(cmd *cobra.Command, s run.Shrinker, seed uint64, plan, out string) error {
	ctx, stop := interruptible(cmd)
	defer stop()
	show, clear := statusLine(os.Stderr)
	s.Progress = func(p shrink.Progress) {
		show(fmt.Sprintf("%d tried, %d kept, %d left: %s (%d)", p.Tried, p.Kept, p.Left, p.Pass, p.Size))
	}
	kept := false
	s.Keep = func(p workload.Plan) error {
		if out == "" {
			return nil
		}
		if err := run.SavePlan(out, p); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
		kept = true
		return nil
	}
	var small *run.Shrunk
	var err error
	if plan != "" {
		p, e := run.LoadPlan(plan)
		if e != nil {
			return e
		}
		small, err = s.Plan(ctx, p)
	} else {
		small, err = s.Seed(ctx, seed)
	}
	clear()
	if err != nil && ctx.Err() != nil && kept {
		return fmt.Errorf("interrupted; resume from the smallest plan so far: weir sim shrink --plan %s --out %[1]s", out)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(),
		"%s: %s\n%s, in %d tries\nalso fails with different latencies and task order: %d of 5\n",
		small.Begin.Oracle, small.Begin.Cause(), &small.Size, small.Size.Tried, small.Size.Noise)
	if small.Plan.Note == "" {
		small.Plan.Note = fmt.Sprintf("%s, seed %d, shrunk", small.Begin.Oracle, small.Begin.Seed)
	}
	if out == "" {
		return nil
	}
	if err := s.Keep(small.Plan); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "replay: weir sim replay %s\n", out)
	return nil
}

// statusLine returns what shows a line on a terminal, each in the place of the one before, and what clears it. What
// is no terminal is shown nothing.
func statusLine(f *os.File) (show func(string), clear func()) {
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return func(string) {}, func() {}
	}
	return func(s string) { fmt.Fprintf(f, "\r%s\x1b[K", s) }, func() { fmt.Fprint(f, "\r\x1b[K") }
}

func simReplayCommand() *cobra.Command {
	var f simFlags
	var story bool
	cmd := &cobra.Command{
		Use:   "replay FILE…",
		Short: "Replay plans and print their verdicts",
		Long: `Replay each plan, injecting only the faults it lists, and print the verdict. --story prints the events
first.
A regression plan passes once its bug is fixed.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, files []string) error {
			if f.save != "" && len(files) > 1 {
				return fmt.Errorf("--save %s: a directory holds one run, but %d plans were given; replay them one at a time",
					f.save, len(files))
			}
			all := true
			for _, file := range files {
				plan, err := run.LoadPlan(file)
				if err != nil {
					return err
				}
				f.seed, f.plan = plan.Seed, file
				if story && !f.child {
					text, _ := tell(plan)
					fmt.Fprintf(cmd.OutOrStdout(), "%s\n", text)
				}
				ok, err := f.run(run.Replay(plan))
				if err != nil {
					return err
				}
				all = all && ok
			}
			return said(all, nil)
		},
	}
	f.addTo(cmd)
	cmd.Flags().BoolVar(&story, "story", false, "print the events before the verdict")
	return cmd
}

func simStoryCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "story FILE",
		Short: "Print the events of a plan with their time and node",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			plan, err := run.LoadPlan(args[0])
			if err != nil {
				return err
			}
			text, _ := tell(plan)
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return err
		},
	}
}

// tell runs a plan and returns its story, and whether it passed.
func tell(plan workload.Plan) (string, bool) {
	var story run.Story
	r := run.Seed(run.Replay(plan), run.SeedOptions{
		Seed: plan.Seed,
		Keep: func(r *workload.Result, lives []run.Life) { story = run.Tell(r, lives) },
	})
	if plan.Note != "" {
		story.Title += ": " + plan.Note
	}
	return story.String(), r.OK()
}
