package main

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/workload"
)

func simCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "Run the broker in a simulated world of crashes and faults",
		Long: `The real broker runs on simulated machines, disks, networks and object stores under one seeded
scheduler, with clients on it and faults around it; what the clients saw is judged. A seed is a run: the
same seed gives the same run, event for event. A plan is a run written down: it can be made smaller, told
as a story and kept.

  weir sim run --seed 7                 one seed, with its verdict
  weir sim sweep --seeds 1..200         many, each in two processes
  weir sim shrink --seed N --out p.json a seed that failed as a small plan
  weir sim story p.json                 what happens in it, line by line`,
		PersistentPreRunE: func(*cobra.Command, []string) error { return checkPlanted(os.Getenv("WEIR_MUTANT")) },
	}
	cmd.AddCommand(simRunCommand(), simSweepCommand(), simShrinkCommand(), simReplayCommand(), simStoryCommand(),
		simCheckCommand(), simModelsCommand(), simReportCommand())
	if mutant.Enabled {
		cmd.AddCommand(simMutantsCommand())
	}
	return cmd
}

// checkPlanted refuses the name of a planted bug that would not be on: seeds would pass, and seem to have missed it.
func checkPlanted(id string) error {
	known := slices.Concat(mutant.All(), mutant.ObjectWAL())
	for _, c := range mutant.Covered() {
		known = append(known, c.Bug)
	}
	switch {
	case id == "":
	case !slices.ContainsFunc(known, func(b mutant.Bug) bool { return string(b.ID) == id }):
		return fmt.Errorf("WEIR_MUTANT=%s: there is no such planted bug; weir-mutants sim mutants --list names them", id)
	case !mutant.Enabled:
		return fmt.Errorf("WEIR_MUTANT=%s: this build has no planted bugs; make bin/weir-mutants builds one that has", id)
	}
	return nil
}

// simFlags are those of a command that runs one world.
type simFlags struct {
	seed        uint64
	plan        string
	save        string
	log, trace  bool
	child       bool
	canary      bool
	world       worldFlags
	first, last uint64
	until       uint64
}

func simRunCommand() *cobra.Command {
	var f simFlags
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run one seed",
		Long: `Runs one seed, or with --plan a plan, and prints its verdict, what it did and its hash.

--save writes the run into a folder: its plan, the history that clients saw (weir sim check judges it
again), its story and its timeline.

--until EVENT stops before anything later happens and prints what the world is like: every machine with its
tasks, what each waits for and since when, its volumes with what is not synced, timers, links, connections,
the store's objects, and the faults still to come. --trace numbers the events; a failure names its own:

  weir sim run --seed 7                    … failed: seed 7, event 10022, 2.836930428s: …
  weir sim run --seed 7 --until 10022      the world at that moment
  weir sim run --seed 7 --until 10022 --trace --first 9900`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			execute, err := f.world.run()
			if err != nil {
				return err
			}
			if f.plan != "" {
				plan, err := run.LoadPlan(f.plan)
				if err != nil {
					return err
				}
				f.seed, execute = plan.Seed, run.Replay(plan)
			}
			return said(f.run(execute))
		},
	}
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "the seed")
	f.world.addTo(cmd)
	cmd.Flags().StringVar(&f.plan, "plan", "", "run the plan in this file instead; its seed counts")
	f.addTo(cmd)
	return cmd
}

// addTo adds the flags that a seed and a plan share.
func (f *simFlags) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.log, "log", false, "print the broker's log, stamped with virtual time")
	flags.BoolVar(&f.trace, "trace", false,
		"print every event: number, virtual seconds, kind, who a b in hex, hash, task, what")
	flags.StringVar(&f.save, "save", "", "write plan, history, story and timeline into this folder")
	flags.BoolVar(&f.child, "json", false, "print the result as one line of JSON")
	flags.BoolVar(&f.canary, "canary", false, "lie about one answer: the seed must fail")
	flags.Uint64Var(&f.until, "until", 0, "stop after this event and print what the world is like")
	flags.Uint64Var(&f.first, "first", 0, "with --trace: from this event on")
	flags.Uint64Var(&f.last, "last", 0, "with --trace: up to this event; the run goes on to its verdict")
	for _, name := range []string{"json", "canary"} { // for the children of a sweep
		_ = flags.MarkHidden(name) // it exists
	}
}

// said turns a verdict that was printed into the command's error.
func said(ok bool, err error) error {
	if err == nil && !ok {
		return errSaid
	}
	return err
}

// run runs a world and returns whether it passed.
func (f *simFlags) run(execute run.Func) (bool, error) {
	if f.last > 0 && f.last < f.first {
		return false, fmt.Errorf("--first %d --last %d: the last is below the first", f.first, f.last)
	}
	if f.canary {
		execute = run.WithCanary(execute)
	}
	var saved error
	var keep func(*workload.Result, []run.Life)
	if f.save != "" {
		keep = func(r *workload.Result, lives []run.Life) { saved = run.Save(f.save, r, lives) }
	}
	if f.child {
		c := run.ChildOptions{Seed: f.seed, Trace: f.trace, First: f.first, Last: f.last, Keep: keep}
		ok, err := run.Child(execute, c, os.Stdout)
		if err == nil {
			err = saved
		}
		return ok, err
	}
	r, err := f.forPeople(execute, keep)
	if err == nil {
		err = saved
	}
	return r.OK(), err
}

// forPeople runs a world and prints its result.
func (f *simFlags) forPeople(execute run.Func, keep func(*workload.Result, []run.Life)) (*run.Result, error) {
	out := bufio.NewWriterSize(os.Stdout, 64<<10)
	o := run.SeedOptions{Seed: f.seed, Keep: keep, First: f.first, Last: f.last, Until: f.until}
	o.Sites = f.until > 0 || f.log || f.trace || f.save != ""
	if f.until > 0 {
		o.Dump = out
	}
	if f.log {
		o.Log = out
	}
	if f.trace {
		o.Trace = out
	}
	o.Stuck = func(r *run.Result, stacks []byte) {
		r.File, r.World = f.plan, strings.Join(append([]string{""}, f.world.args()...), " ")
		_ = r.Write(out)
		_ = out.Flush()
		_, _ = os.Stderr.Write(stacks)
		os.Exit(1)
	}
	r := run.Seed(execute, o)
	if !r.OK() && !o.Sites { // only a failure tells of places in the code, and naming them takes a third of a run's time
		o.Sites = true
		if again := run.Seed(execute, o); again.Hash == r.Hash && !again.OK() {
			r = again
		} else {
			r.Failure += "\nonce more, it went another way: something in it does not follow from the seed"
		}
	}
	if f.until > r.Events {
		fmt.Fprintf(out, "--until %d: the run had ended before, with event %d\n", f.until, r.Events)
	}
	r.File = f.plan
	if err := r.Write(out); err != nil {
		return r, err
	}
	return r, out.Flush()
}
