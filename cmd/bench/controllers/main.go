// Command controllers measures the CPU time and memory of three real controller-only processes, under the commands,
// heartbeats, metadata fetches and load reports of an emulated fleet of brokers. It runs on Linux only.
//
//	go run ./cmd/bench/controllers                                         the reference day's peak
//	go run ./cmd/bench/controllers --metadata-mib 24 --partitions 10000    half of what the default log holds
//
// One controller grows the metadata, and two more join. They take snapshots while a follower is stopped, send it one,
// serve the whole fleet's start, run at a steady rate, and lose their leader. The output is a Markdown table with a row
// for each phase. docs/evidence/performance.md has the results.
//
// Concurrency: each emulated broker has a task that commits and one that fetches metadata. They share one replica.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

type options struct {
	dir, binary, flags  string
	brokers, partitions int
	commits, moves      float64 // per second
	metadataMiB         float64
	window              time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.dir, "dir", "", "directory for the logs and the object store; default: the temporary one")
	flag.StringVar(&o.binary, "binary", "", "weir binary to measure; default: build ./cmd/weir")
	flag.StringVar(&o.flags, "weir", "--memory 640MiB", "more flags for weir server, separated by spaces")
	flag.IntVar(&o.brokers, "brokers", 34, "emulated brokers")
	flag.IntVar(&o.partitions, "partitions", 128, "partitions, at least one per broker")
	flag.Float64Var(&o.commits, "commits", 20, "object commits per second; 1,200 MiB/s in uploads of 64 MiB are 19")
	flag.Float64Var(&o.moves, "moves", 1, "partition moves per second")
	flag.Float64Var(&o.metadataMiB, "metadata-mib", 1, "size to which the metadata grows first")
	flag.DurationVar(&o.window, "window", 20*time.Second, "length of the steady phase")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "controllers:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	if o.brokers < 2 || o.partitions < o.brokers || o.commits <= 0 || o.moves <= 0 {
		return errors.New("expected two or more brokers, a partition for each, and positive rates")
	}
	dir, err := os.MkdirTemp(o.dir, "weir-controllers-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if o.binary == "" {
		o.binary = filepath.Join(dir, "weir")
		if err := launch.Build("", "./cmd/weir", o.binary); err != nil {
			return fmt.Errorf("run this from the root of the repository: %w", err)
		}
	}
	h, err := oshost.New(oshost.Config{Data: filepath.Join(dir, "fleet"), Log: slog.DiscardHandler})
	if err != nil {
		return err
	}
	runtime.LockOSThread() // the children's death signal belongs to the thread that started them
	q, err := startQuorum(dir, o)
	defer q.kill()
	if err != nil {
		return err
	}
	sc, cancel := h.Root().Child(0)
	defer cancel()
	f, err := startFleet(sc, h, o, q.addrs())
	if err != nil {
		return err
	}
	if err := (&benchmark{h: h, sc: sc, o: o, quorum: q, fleet: f}).run(); err != nil {
		return fmt.Errorf("%w\n%s", err, q.output())
	}
	for line := range strings.Lines(q.output()) {
		if strings.Contains(line, "--memory") {
			fmt.Print("\nA controller logged: ", line)
		}
	}
	return nil
}

// phaseTimeout ends a run whose controllers make no progress.
const phaseTimeout = 10 * time.Minute

type benchmark struct {
	h      host.Host
	sc     *host.Scope
	o      options
	quorum quorum
	fleet  *fleet

	lagging *controller // the follower that misses the snapshots
}

func (b *benchmark) run() error {
	fmt.Println("| Phase | Seconds | Commands/s | Metadata, MiB | CPU seconds | Share of a core | Peak RSS so far, MiB |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- |")
	for _, phase := range []struct {
		name string
		run  func() error
	}{
		{"Growth at full speed", b.grow}, {"Two controllers join", b.join}, {"Snapshots", b.snapshot},
		{"Follower catches up", b.catchUp}, {"All brokers start", b.startBrokers}, {"Steady", b.steady},
		{"Leader is killed and restarts", b.elect},
	} {
		if err := b.measure(phase.name, phase.run); err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
	}
	return nil
}

// measure runs a phase, and prints the most that any controller used.
func (b *benchmark) measure(name string, phase func() error) error {
	before, err := b.quorum.usage()
	if err != nil {
		return err
	}
	began, first := time.Now(), b.fleet.applied()
	if err := phase(); err != nil {
		return err
	}
	seconds, commands := time.Since(began).Seconds(), b.fleet.applied()-first
	after, err := b.quorum.usage()
	if err != nil {
		return err
	}
	var most usage
	for i, u := range after {
		most = usage{max(most.cpu, u.cpu-before[i].cpu), max(most.peakRSS, u.peakRSS)}
	}
	fmt.Printf("| %s | %.1f | %.0f | %.1f | %.2f | %.1f%% | %d |\n", name, seconds, float64(commands)/seconds,
		b.fleet.metadataMiB(), most.cpu.Seconds(), 100*most.cpu.Seconds()/seconds, most.peakRSS>>20)
	return nil
}

// await polls until done, and fails if a controller has exited or the fleet has failed.
func (b *benchmark) await(done func() bool) error {
	for deadline := time.Now().Add(phaseTimeout); !done(); time.Sleep(100 * time.Millisecond) {
		if err := errors.Join(b.quorum.exited(), b.fleet.err()); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no result within %s", phaseTimeout)
		}
	}
	return nil
}

func (b *benchmark) grow() error {
	// These sizes of an object and of a reference are generous, so that no step overshoots.
	commitBytes := 64 + 14*b.o.partitions/b.o.brokers
	for {
		missing := b.o.metadataMiB - b.fleet.metadataMiB()
		if missing <= b.o.metadataMiB/50 {
			return nil
		}
		if err := b.fleet.commitRounds(1 + int(missing*(1<<20))/commitBytes/b.o.brokers); err != nil {
			return err
		}
	}
}

func (b *benchmark) join() error {
	for _, c := range b.quorum[1:] {
		if err := b.restart(c); err != nil {
			return err
		}
	}
	return b.await(func() bool {
		status, err := b.fleet.meta.LeaderStatus(b.sc)
		return err == nil && !slices.ContainsFunc(status.Members, func(m api.Member) bool { return !m.Voter })
	})
}

// roles returns the leader and one follower.
func (b *benchmark) roles() (leader, follower *controller, err error) {
	status, err := b.fleet.meta.LeaderStatus(b.sc)
	for _, c := range b.quorum {
		if c.addr == status.Self.Addr {
			leader = c
		} else {
			follower = c
		}
	}
	return leader, follower, err
}

// snapshot kills a follower, and fills the log until both others have dropped the entries that it lacks.
func (b *benchmark) snapshot() (err error) {
	if _, b.lagging, err = b.roles(); err != nil {
		return err
	}
	if err := b.lagging.stop(); err != nil {
		return err
	}
	if err := b.fleet.pad(); err != nil {
		return err
	}
	missed := b.fleet.applied()
	for _, c := range b.quorum {
		for c != b.lagging && b.fleet.hasEntriesAfter(c.addr, missed) {
			if err := errors.Join(b.fleet.pad(), b.quorum.exited()); err != nil {
				return err
			}
		}
	}
	return nil
}

// catchUp restarts the stopped follower, which reads its own snapshot and then replaces it by the leader's.
func (b *benchmark) catchUp() error { return b.restart(b.lagging) }

func (b *benchmark) restart(c *controller) error {
	applied := b.fleet.applied()
	if err := c.start(); err != nil {
		return err
	}
	return b.await(func() bool {
		status, err := b.fleet.meta.StatusOf(b.sc, c.addr)
		return err == nil && status.Applied >= applied
	})
}

func (b *benchmark) startBrokers() error {
	b.fleet.follow()
	return b.await(b.fleet.following)
}

func (b *benchmark) steady() error {
	b.fleet.startTraffic()
	end := time.Now().Add(b.o.window)
	return b.await(func() bool { return time.Now().After(end) })
}

func (b *benchmark) elect() error {
	leader, _, err := b.roles()
	if err != nil {
		return err
	}
	if err := leader.stop(); err != nil {
		return err
	}
	resumed := b.fleet.applied() + uint64(b.o.commits)
	if err := b.await(func() bool { return b.fleet.applied() > resumed }); err != nil {
		return err
	}
	return b.restart(leader)
}
