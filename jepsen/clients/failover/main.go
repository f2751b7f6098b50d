// Command failover measures what Kafka applications see when a broker leaves, on weir and on Apache Kafka, and prints
// Markdown tables. `make bench-failover` runs it, and `make verify-failover` runs its tests with real clusters.
// docs/evidence/failover.md has the method.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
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
)

func main() {
	var err error
	if isRunProcess() {
		err = serveRun()
	} else {
		err = benchmark(os.Args[1:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "failover:", err)
		os.Exit(1)
	}
}

func benchmark(args []string) error {
	m, err := parse(args)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	results, err := m.measure(ctx)
	fmt.Print(tables(results))
	return err
}

func parse(args []string) (*matrix, error) {
	m := &matrix{}
	common := &m.common
	flags := flag.NewFlagSet("failover", flag.ExitOnError)
	listFlag(flags, &m.systems, "systems", []system{weir, kafka})
	listFlag(flags, &m.events, "events", []event{silent, kill, notice, move})
	listFlag(flags, &m.loads, "loads", []load{light, full})
	listFlag(flags, &m.routings, "routing", []routing{direct, otherZone, sameZone})
	listFlag(flags, &m.victims, "lose", []victim{spot, fixedAtPeak, fixed, leader}, gathering)
	listFlag(flags, &m.libraries, "clients", libraries)
	listFlag(flags, &m.variants, "variants", variants[:1], variants[1:]...)
	flags.Func("set", "a client `setting`, as LIBRARY[.producer|.consumer]:NAME=VALUE; repeatable", common.addSetting)
	serverFlags := flags.String("weir", "", "more flags for weir server, separated by spaces")
	flags.StringVar(&common.Binary, "binary", cmp.Or(os.Getenv("WEIR_BIN"), "bin/weir"), "the weir to measure")
	flags.StringVar(&common.Bin, "bin", "bin", "the directory that make failover-tools has filled")
	flags.StringVar(&common.Dir, "out", "bin/failover", "the directory for each run's result and logs")
	flags.BoolVar(&common.Debug, "debug", false, "turn on the clients' debug logs")
	flags.DurationVar(&common.Interval, "interval", 100*time.Millisecond, "the time between a partition's records")
	flags.DurationVar(&common.Watch, "watch", 3*time.Second, "go on at least this long after the new leaders are ready")
	flags.DurationVar(&common.Wait, "wait", 2*time.Minute, "give up on clients this long after the event")
	flags.BoolVar(&m.fresh, "fresh", false, "repeat the runs that have a saved result")
	flags.BoolVar(&m.savedOnly, "saved", false, "run nothing, and print the saved results, whatever their settings were")
	_ = flags.Parse(args) // it exits after an error
	common.ServerFlags = strings.Fields(*serverFlags)
	common.Clients = combine(m.libraries, m.variants)
	switch {
	case flags.NArg() > 0:
		return nil, fmt.Errorf("%q is not a flag; -h lists them", flags.Arg(0))
	case common.Interval <= 0 || common.Wait <= common.Watch:
		return nil, errors.New("-interval must be positive, and -wait longer than -watch")
	case len(common.Clients) == 0:
		return nil, errors.New("none of these -clients has any of these -variants; java4 has all of them")
	case len(m.plans()) == 0:
		return nil, errors.New("a move or a notice needs -systems weir and -lose spot, and Kafka needs -routing off")
	case m.savedOnly:
		return m, nil
	}
	return m, common.findFiles()
}

// listFlag declares a flag that selects from the usual values, which are its default, and from further ones.
func listFlag[T ~string](flags *flag.FlagSet, chosen *[]T, name string, usual []T, further ...T) {
	*chosen = usual
	all := slices.Concat(usual, further)
	flags.Func(name, fmt.Sprintf("a `list` with commas from %v (default %v)", all, usual), func(list string) error {
		*chosen = nil
		for item := range strings.SplitSeq(list, ",") {
			if !slices.Contains(all, T(item)) || slices.Contains(*chosen, T(item)) {
				return fmt.Errorf("%q is unknown or repeated; choose from %v", item, all)
			}
			*chosen = append(*chosen, T(item))
		}
		return nil
	})
}

func (p *plan) addSetting(text string) error {
	target, assignment, _ := strings.Cut(text, ":")
	owner, role, _ := strings.Cut(target, ".")
	name, value, assigns := strings.Cut(assignment, "=")
	knownRole := role == "" || role == "producer" || role == "consumer"
	if !assigns || !knownRole || !slices.Contains(libraries, library(owner)) {
		return fmt.Errorf("write LIBRARY[.producer|.consumer]:NAME=VALUE, with a library from %v", libraries)
	}
	p.Settings = append(p.Settings, setting{library(owner), role, name, value})
	return nil
}

// findFiles makes the plan's paths absolute, and identifies the binary.
func (p *plan) findFiles() error {
	for _, path := range []*string{&p.Binary, &p.Bin, &p.Dir} {
		absolute, err := filepath.Abs(*path)
		if err != nil {
			return err
		}
		*path = absolute
	}
	if _, err := os.Stat(filepath.Join(p.Bin, javaClasses)); err != nil {
		return fmt.Errorf("%w; run make failover-tools, or set -bin", err)
	}
	binary, err := os.ReadFile(p.Binary)
	if err != nil {
		return fmt.Errorf("%w; run make build, or set -binary", err)
	}
	p.BinaryHash = fmt.Sprintf("%x", sha256.Sum256(binary))
	return nil
}
