// Command bench measures weir on a store with latency, and prints Markdown tables.
//
//	bench stock      client libraries with no setting changed: make figures-stock-30ms
//	bench targets    latency, throughput, restarts and cost under fixed loads: make figures-object-wal
//	bench release    this tree beside an earlier release, on both WALs: make compare-release
//
// WEIR_BIN names the server's binary. Each row is printed as soon as it is measured, and a row that fails costs only
// itself. docs/evidence/benchmarking.md has the method.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
)

// bench is what the commands share: their common flags and their tools.
type bench struct {
	bin, stores, serverFlags string
	window, drain            time.Duration

	dir      string // temporary
	tools    *stock.Tools
	failures int // rows
}

// command is a table. It is measured once for each store.
type command interface {
	// declare adds the command's own flags, and sets the defaults of the common ones in b.
	declare(b *bench, flags *flag.FlagSet)
	// check reads the command's own flags, and selects its rows.
	check() error
	measure(ctx context.Context, store mems3.Latency)
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	commands := map[string]command{"stock": &stockTable{}, "targets": &targetsTable{}, "release": &releaseTable{}}
	if len(args) == 0 || commands[args[0]] == nil {
		return errors.New("the first argument must be stock, targets or release; -h after it lists the flags")
	}
	b, cmd := &bench{}, commands[args[0]]
	stores, err := b.parse(cmd, args)
	if err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "weir-bench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if b.tools, err = stock.NewTools(b.bin, b.dir); err != nil {
		return err
	}
	if err := cmd.check(); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for _, store := range stores {
		began := time.Now()
		cmd.measure(ctx, store)
		if ctx.Err() != nil {
			return loadgen.ErrInterrupted
		}
		fmt.Printf("\nMeasured in %s.\n\n", time.Since(began).Round(time.Second))
	}
	if b.failures > 0 {
		return fmt.Errorf("%d of the rows failed", b.failures)
	}
	return nil
}

// parse reads and checks the flags, and returns the stores that they select.
func (b *bench) parse(cmd command, args []string) ([]mems3.Latency, error) {
	flags := flag.NewFlagSet(args[0], flag.ExitOnError)
	cmd.declare(b, flags)
	flags.StringVar(&b.stores, "stores", b.stores, "the stores to measure on, separated by commas: 30ms, realistic")
	flags.DurationVar(&b.window, "window", b.window, "how long a load is measured")
	flags.DurationVar(&b.drain, "drain", 3*time.Second, "how long messages may take after the window")
	flags.StringVar(&b.serverFlags, "weir", "", "more flags for weir server, separated by spaces")
	flags.StringVar(&b.bin, "bin", "bin", "the directory in which make has put weir and the clients' libraries")
	_ = flags.Parse(args[1:]) // it exits after an error
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("%q is not a flag; -h lists them", flags.Arg(0))
	}
	if b.window < time.Second || b.drain < time.Second {
		return nil, errors.New("-window and -drain must be at least 1s")
	}
	if _, err := os.Stat(b.binary()); err != nil {
		return nil, fmt.Errorf("%w; run make build, or set WEIR_BIN", err)
	}
	return choose("-stores", b.stores, []mems3.Latency{mems3.Constant(), mems3.Realistic()},
		func(l mems3.Latency) string { return l.Name })
}

// choose returns the items whose names are in a list with commas, or all if the list is empty.
func choose[T any](flagName, list string, all []T, nameOf func(T) string) ([]T, error) {
	if list == "" {
		return all, nil
	}
	var known []string
	for _, item := range all {
		known = append(known, nameOf(item))
	}
	wanted := strings.Split(list, ",")
	for _, name := range wanted {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%s has %q; choose from %s", flagName, name, strings.Join(slices.Compact(known), ","))
		}
	}
	return slices.DeleteFunc(all, func(item T) bool { return !slices.Contains(wanted, nameOf(item)) }), nil
}

func (b *bench) binary() string { return cmp.Or(os.Getenv("WEIR_BIN"), filepath.Join(b.bin, "weir")) }

func (b *bench) start(store mems3.Latency, flags ...string) (*rig.Server, error) {
	return rig.Start(b.spec(store, flags...))
}

func (b *bench) spec(store mems3.Latency, flags ...string) rig.Spec {
	return rig.Spec{
		Binary: b.binary(), Dir: b.dir, Latency: store, Flags: slices.Concat(strings.Fields(b.serverFlags), flags),
	}
}

// printLoad prints the row of a load: its labels, and then its figures or why there are none.
func (b *bench) printLoad(labels []string, m rig.Measurement, messageSize int, err error) {
	cells := make([]string, len(rig.Columns()))
	if err != nil {
		cells[len(cells)-1] = b.failed(labels[0], err)
	} else {
		cells = m.Cells(messageSize)
		if m.Err() != nil {
			b.failures++
		}
	}
	fmt.Print(loadgen.Row(slices.Concat(labels, cells)...))
}

// failed reports why a row has no figures, and returns the text for its cell.
func (b *bench) failed(row string, err error) string {
	b.failures++
	fmt.Fprintf(os.Stderr, "bench: %s: %v\n", row, err)
	firstLine, _, _ := strings.Cut(err.Error(), "\n")
	return fmt.Sprintf("**failed: %.200s**", firstLine)
}
