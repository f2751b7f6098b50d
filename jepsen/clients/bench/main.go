// Command bench measures weir, and prints Markdown tables. Its first argument selects the measurement:
//
//	kafka           one node beside one of Apache Kafka
//	kafka-cluster   three nodes beside three of Apache Kafka
//	deletion        sends while a large topic is deleted
//	partitions      a restart with a million partitions
//	object-wal      the object WAL without and with zonal stores, and the sizes of weir init
//	transactions    the WAL rounds of each client's read-process-write loop
//	release         this tree beside an earlier release
//	publish         writes the saved parts of make figures into the pages
//
// WEIR_BIN names the server's binary. Each row is printed as soon as it is measured, and a row that fails costs only
// itself. It runs on Linux. docs/evidence/benchmarking.md has the methods, and bench.mk the make targets.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// command is one measurement.
type command interface {
	// declare adds the command's flags, and keeps b.
	declare(b *bench, flags *flag.FlagSet)
	// measure checks those flags, and prints the results.
	measure(ctx context.Context) error
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	commands := map[string]command{
		"kafka": &oneNode{}, "kafka-cluster": &threeNodes{}, "deletion": &deletion{}, "partitions": &manyPartitions{},
		"object-wal": &objectWALTable{}, "transactions": &transactionTable{}, "release": &releaseTable{},
	}
	if len(args) > 0 && args[0] == "publish" {
		return runPublish(args[1:])
	}
	if len(args) == 0 || commands[args[0]] == nil {
		names := strings.Join(slices.Sorted(maps.Keys(commands)), ", ")
		return fmt.Errorf("the first argument must be one of %s; -h after it lists the flags", names)
	}
	cmd := commands[args[0]]
	b := &bench{}
	flags := flag.NewFlagSet(args[0], flag.ExitOnError)
	b.declare(flags)
	cmd.declare(b, flags)
	_ = flags.Parse(args[1:]) // it exits after an error
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag; -h lists them", flags.Arg(0))
	}
	if err := b.open(); err != nil {
		return err
	}
	return errors.Join(measureUntilSignal(b, cmd), os.RemoveAll(b.dir))
}

func measureUntilSignal(b *bench, cmd command) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	began := time.Now()
	err := cmd.measure(ctx)
	if ctx.Err() != nil {
		return loadgen.ErrInterrupted
	}
	if err != nil {
		return err
	}
	fmt.Printf("\nMeasured in %s.\n", time.Since(began).Round(time.Second))
	if b.failures > 0 {
		return fmt.Errorf("%d of the rows failed", b.failures)
	}
	return b.part.Finish()
}
