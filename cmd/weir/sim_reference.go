package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/internal/cost/costfile"
	"github.com/weirmq/weir/internal/reference"
	"github.com/weirmq/weir/internal/reference/page"
)

// referenceMemoryLimit keeps garbage from doubling the size of a run, whose object store is in memory.
const referenceMemoryLimit = 4608 << 20

type referenceFlags struct {
	seed             uint64
	capacity         float64
	byteScale        int64
	prices, out      string
	short, json, log bool
}

func simReferenceCommand() *cobra.Command {
	var f referenceFlags
	cmd := &cobra.Command{
		Use:   "reference",
		Short: "Run the reference day on simulated spot instances and print its bill",
		Long: `Run a 24-hour workload (128 partitions, 80 to 1,200 MiB/s) on the real brokers, controllers, balancer and
autoscaler in the simulator, at reduced byte scale. Each node has a bandwidth limit, and 20 spot instances are
reclaimed, half of them without notice. The bill is metered from the run and printed beside Kafka's.

The command fails if a record is lost, duplicated or undelivered, or if the history is not linearizable. The same
seed and flags always give the same result. The whole day takes up to half an hour and 5 GiB of memory.`,
		Example: `  weir sim reference --short
  weir sim reference --seed 7 --controller-capacity 1 --out day`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return said(f.run(cmd.OutOrStdout(), cmd.ErrOrStderr())) },
	}
	day, flags := reference.Day(), cmd.Flags()
	flags.Uint64Var(&f.seed, "seed", day.Seed, "simulation seed")
	flags.BoolVar(&f.short, "short", false, "run one 70-minute peak with 6 spot losses, in about a minute")
	flags.Float64Var(&f.capacity, "controller-capacity", day.ControllerCapacity,
		"share of a controller's bandwidth that its broker is planned with, from 0.1 to 1")
	flags.Int64Var(&f.byteScale, "byte-scale", 0, fmt.Sprintf("real bytes per simulated byte; halving it doubles the "+
		"records (default: %d, or %d with --short)", day.ByteScale, reference.Short().ByteScale))
	flags.StringVar(&f.prices, "prices", "", "price table FILE, also for each node's bandwidth (default: built in)")
	flags.StringVar(&f.out, "out", "", "write index.html, chart.svg and result.json to this DIRECTORY, replacing them")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	flags.BoolVar(&f.log, "log", false, "print the nodes' logs to stderr, with virtual timestamps")
	return cmd
}

func (f *referenceFlags) options(stderr io.Writer) (o reference.Options, err error) {
	o, every := reference.Day(), 30
	if f.short {
		o, every = reference.Short(), 10
	}
	o.Seed, o.ControllerCapacity, o.ByteScale = f.seed, f.capacity, cmp.Or(f.byteScale, o.ByteScale)
	if f.log {
		o.Log = stderr
	}
	began, last := time.Now(), int(o.To/time.Minute)
	o.Progress = func(s reference.Sample) {
		if s.Minute%every == 0 {
			_, _ = fmt.Fprintf(stderr, "%s  %4.0f MiB/s  %2d brokers  (%v elapsed)\n", reference.Clock(s.Minute),
				s.Produced/(1<<20), s.Brokers, time.Since(began).Round(time.Second))
		}
		if s.Minute == last {
			_, _ = fmt.Fprintln(stderr, "reading every record back and checking the history")
		}
	}
	if o.Prices, err = costfile.LoadPrices(f.prices); err != nil {
		return o, err
	}
	return o, o.Validate()
}

// run reports whether the run passed.
func (f *referenceFlags) run(stdout, stderr io.Writer) (bool, error) {
	o, err := f.options(stderr)
	if err != nil {
		return false, err
	}
	if err := prepareDirectory(f.out); err != nil {
		return false, fmt.Errorf("--out: %w", err)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		limit := referenceMemoryLimit * max(1, reference.Day().ByteScale/o.ByteScale)
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	}
	report, err := reference.Run(o)
	if err != nil {
		return false, err
	}
	result, err := json.Marshal(report)
	if err != nil {
		return false, err
	}
	if result = append(result, '\n'); f.json {
		_, err = stdout.Write(result)
	} else {
		_, err = io.WriteString(stdout, report.String())
	}
	if f.out != "" {
		err = errors.Join(err, writeReferenceFiles(f.out, report, result))
	}
	return report.OK, err
}

// prepareDirectory creates dir, unless that is empty, and proves it writable before a long run.
func prepareDirectory(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	probe, err := os.CreateTemp(dir, ".probe")
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

func writeReferenceFiles(dir string, report *reference.Report, result []byte) error {
	html, err := page.HTML(report)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "index.html"), []byte(html), 0o644),
		os.WriteFile(filepath.Join(dir, "chart.svg"), []byte(page.Chart(report)), 0o644),
		os.WriteFile(filepath.Join(dir, "result.json"), result, 0o644),
	)
}
