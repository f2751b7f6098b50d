package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirmq/weir/fault/mutant/guard"
)

const resultsFile = "fault/mutant/guard/results.txt"

var (
	only      = flag.String("only", "", "a regular expression that selects guards by `CLASS NAME`")
	unnoticed = flag.Bool("unnoticed", false, "select only the guards whose removal nothing is known to notice")

	workDir    = flag.String("dir", "bin/guards", "run: directory for the overlay, the binaries, the journal and the logs")
	stageList  = flag.String("stages", strings.Join(stages, ","), "run: own tests, seeds, other packages' tests")
	seedCount  = flag.Int("seeds", 16, "run: seeds of each topology")
	budget     = flag.Duration("budget", 10*time.Second, "run: CPU time for each guard, in each stage and topology")
	jobs       = flag.Int("jobs", runtime.GOMAXPROCS(0), "run: processes at a time")
	pauseAfter = flag.Duration("pause-after", 24*time.Hour, "run: start no process after this time")
)

func main() {
	flag.Parse()
	if err := execute(flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func execute(command string) error {
	if flag.NArg() != 1 || !slices.Contains([]string{"list", "run", "update"}, command) {
		return errors.New("usage: go run ./fault/mutant/guard/remove [flags] list | run | update")
	}
	src, err := readSource(os.DirFS("."))
	if err != nil {
		return err
	}
	results, err := readResults(src)
	if err != nil {
		return err
	}
	selected, err := selectGuards(results)
	if err != nil {
		return err
	}
	if command == "run" {
		err = removeEach(src, selected)
	}
	if command != "list" { // also after an error, which leaves only finished outcomes
		err = errors.Join(err, os.WriteFile(resultsFile, []byte(guard.Format(results)), 0o644))
	}
	if command != "update" && err == nil {
		fmt.Print(describe(src, selected))
	}
	fmt.Print(formatTable(guard.Tally(results)))
	return err
}

func readResults(src *source) ([]guard.Result, error) {
	text, err := os.ReadFile(resultsFile)
	if err != nil {
		return nil, fmt.Errorf("%w; run the command from the repository root", err)
	}
	recorded, err := guard.Parse(string(text))
	return src.results(recorded), err
}

func selectGuards(results []guard.Result) (selected []*guard.Result, _ error) {
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return nil, fmt.Errorf("-only: %w", err)
	}
	matched := false
	for i, r := range results {
		if !pattern.MatchString(string(r.Class) + " " + r.Name) {
			continue
		}
		matched = true
		if !*unnoticed || r.NoticedBy() == "" {
			selected = append(selected, &results[i])
		}
	}
	if !matched {
		return nil, fmt.Errorf("-only %q matches no guard; see the list command", *only)
	}
	return selected, nil
}

func removeEach(src *source, selected []*guard.Result) (err error) {
	chosen := strings.Split(*stageList, ",")
	if slices.ContainsFunc(chosen, func(stage string) bool { return !slices.Contains(stages, stage) }) {
		return fmt.Errorf("-stages %s: the stages are %s", *stageList, strings.Join(stages, ", "))
	}
	if *jobs < 1 || *seedCount < 1 || *budget <= 0 {
		return errors.New("-jobs, -seeds and -budget must be positive")
	}
	dir, err := filepath.Abs(*workDir)
	if err != nil {
		return err
	}
	b, err := newBuilder(dir, src)
	if err != nil {
		return err
	}
	j, err := openJournal(filepath.Join(dir, "journal.jsonl"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.close()) }()
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	running, cancel := context.WithTimeout(interrupted, *pauseAfter)
	defer cancel()
	r := &runner{journal: j, jobs: *jobs, budget: *budget, running: running, out: os.Stdout}
	r.execute = func(c *check, removed string, cpuLimit time.Duration) (execution, error) {
		return runProcess(c, removed, cpuLimit, filepath.Join(dir, "logs"))
	}
	e := &experiment{runner: r, coreDirs: src.dirs(), tests: b.tests}
	e.seeds = func() ([]*check, error) { return b.seeds(*seedCount) }
	for _, stage := range chosen {
		if err := e.runStage(stage, selected); err != nil {
			return err
		}
	}
	return nil
}
