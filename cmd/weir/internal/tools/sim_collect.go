package tools

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/run/report"
)

const overlayCommand = "./fault/mutant/overlay"

// collectStep is one command of weir sim report collect.
type collectStep struct {
	title string
	args  []string
	// result is the file that the step writes even when it finds a failure; "" = the step must succeed.
	result string
}

// collectSteps builds as the Makefile does, so that the commands that the report quotes work afterwards.
func collectSteps(dir string) []collectStep {
	clusters := filepath.Join(dir, run.ClustersDir)
	core := filepath.Join(dir, run.CoreDir)
	with := func(command string, args ...string) []string { return append(strings.Fields(command), args...) }
	return []collectStep{
		{"build weir", with("go build -buildvcs=auto -o bin/weir ./cmd/weir"), ""},
		{"apply the mutant edits", with("go run", overlayCommand, "bin/overlay"), ""},
		{"build weir with mutants",
			with("go build -buildvcs=auto -overlay bin/overlay/overlay.json -tags mutants -o bin/weir-mutants ./cmd/weir"), ""},
		{"standalone seeds", with("bin/weir sim sweep --seeds 1..100 --out", dir), filepath.Join(dir, run.SweepJSON)},
		{"cluster seeds", with("bin/weir sim sweep --cluster --seeds 1..32 --out", clusters),
			filepath.Join(clusters, run.SweepJSON)},
		{"core seeds", with("bin/weir sim sweep --core --seeds 1..100 --out", core), filepath.Join(core, run.SweepJSON)},
		{"a spot loss", with("bin/weir sim report spot-loss --out", dir), filepath.Join(dir, run.SpotLossJSON)},
		{"mutants", append(with("bin/weir-mutants sim mutants --most 200 --out", dir), report.ClaimMutants()...),
			filepath.Join(dir, run.MutantsJSON)},
	}
}

func simCollectCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "collect",
		Short: "Run a small set of seeds and mutants and write the report",
		Long: `Build weir with and without mutants, run standalone, cluster and core seeds, a spot loss and the mutants of
each claim, and write report.html. Run it in the repository root; it needs only Go. It fails unless the
report's verdict is PASS.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := os.Stat(overlayCommand); err != nil {
				return fmt.Errorf("mutants are built from source: run this command in the root of the weir repository: %w", err)
			}
			if err := collect(cmd, collectSteps(out)); err != nil {
				return err
			}
			e, err := report.Load(out, "docs")
			if err != nil {
				return err
			}
			file := filepath.Join(out, "report.html")
			if err := writeReport(file, e); err != nil {
				return fmt.Errorf("--out: %w", err)
			}
			verdict, passed := e.Verdict()
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n%s\n", verdict, file)
			return said(passed, err)
		},
	}
	cmd.Flags().StringVar(&out, "out", "bin/report", "directory for the results and report.html")
	return cmd
}

// collect runs the steps in order. A step that finds a failure and records it does not stop the others.
func collect(cmd *cobra.Command, steps []collectStep) error {
	ctx, stop := interruptible(cmd)
	defer stop()
	begin := time.Now()
	for i, step := range steps {
		cmd.PrintErrf("[%d/%d, %s] %s\n", i+1, len(steps), time.Since(begin).Round(time.Second), step.title)
		if step.result != "" { // an earlier run's result must not stand in for this one's
			if err := os.Remove(step.result); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("--out: %w", err)
			}
		}
		child := exec.CommandContext(ctx, step.args[0], step.args[1:]...)
		child.Stdout, child.Stderr = cmd.ErrOrStderr(), cmd.ErrOrStderr()
		child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) } // it ends its own children
		err := child.Run()
		if ctx.Err() != nil {
			return errors.New("interrupted; no report was written")
		}
		if _, missing := os.Stat(step.result); err != nil && missing != nil {
			return fmt.Errorf("%s: %w", strings.Join(step.args, " "), err)
		}
	}
	return nil
}

func simSpotLossCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "spot-loss",
		Short: "Simulate one spot loss and record its timeline",
		Long: `Run a built-in plan with no other fault: a broker gets a termination notice, moves its partitions, and loses
its machine before it has uploaded its WAL, which another broker then recovers. Print the events and write
spot-loss.json, from which the report draws a timeline, and spot-loss-plan.json for weir sim replay.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			loss, err := run.FindSpotLoss()
			if err != nil {
				return err
			}
			if err := saveSpotLoss(out, loss); err != nil {
				return fmt.Errorf("--out: %w", err)
			}
			var b strings.Builder
			for _, e := range loss.Events {
				fmt.Fprintf(&b, "%7.3f s  %s\n", e.At, e.Text)
			}
			if loss.Failed != nil {
				fmt.Fprintf(&b, "the run failed: %s\n", loss.Failed.Cause)
			}
			plan := filepath.Join(out, run.SpotLossPlanJSON)
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%shash=%s\nreplay: weir sim replay %s\n", &b, loss.Hash, plan)
			return said(loss.Failed == nil, err)
		},
	}
	cmd.Flags().StringVar(&out, "out", "bin/evidence", "directory for spot-loss.json and its plan")
	return cmd
}

func saveSpotLoss(dir string, loss *run.SpotLoss) error {
	if err := run.WriteJSON(dir, run.SpotLossJSON, loss); err != nil {
		return err
	}
	return run.SavePlan(filepath.Join(dir, run.SpotLossPlanJSON), run.SpotLossPlan())
}
