//go:build integration && kafka

package messaging

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirmq/weir/clients/internal/standalone"
	"github.com/weirmq/weir/internal/harness/loadgen"
)

var (
	chosenProtocols = flag.String("protocols", "", "which to compare, separated by commas; all by default")
	compareRounds   = flag.Int("rounds", 3, "how often each server is measured")
	compareOut      = flag.String("out", binDir+"/compare", "the directory for compare.md and compare.svg")
)

// contenders are the servers of a comparison, in the order of its columns.
var contenders = [...]string{"weir, volume WAL", "weir, object WAL", "Peer"}

const peerIndex = len(contenders) - 1

// contest is one protocol on weir and on its peer.
type contest struct {
	protocol, peer string
	startPeer      func(*testing.B) server
	jvm            bool // the peer needs the long warm-up
	loads          []throughput
	// connect returns a function that sends one message, and waits for its acknowledgement.
	connect func(b *testing.B, addr string) (send func() error)
}

// throughput is a load that runs for one window, and returns its messages a second.
type throughput struct {
	name    string
	measure func(*testing.B, server) float64
}

// BenchmarkCompare is make compare. A failed run costs only its cell, and the files are written after each protocol.
func BenchmarkCompare(b *testing.B) {
	if *compareRounds < 1 || *window < time.Second {
		b.Fatal("-rounds must be at least 1, and -window at least 1s")
	}
	chosen, report := chooseContests(b), &comparison{}
	report.watchMachine(b, "Before the first run", func() { time.Sleep(2 * time.Second) })
	for _, c := range chosen {
		rows := c.newRows()
		report.watchMachine(b, "During the runs of "+c.protocol, func() {
			b.Run(c.protocol, func(b *testing.B) { c.run(b, rows) })
		})
		report.rows = append(report.rows, rows...)
		check(b, report.write(*compareOut))
	}
	fmt.Printf("\n%s\n", report.markdown())
}

func chooseContests(b *testing.B) (chosen []contest) {
	all := contests()
	var names []string
	for _, c := range all {
		names = append(names, strings.ToLower(c.protocol))
	}
	known := strings.Join(names, ",")
	for name := range strings.SplitSeq(cmp.Or(*chosenProtocols, known), ",") {
		i := slices.Index(names, strings.ToLower(strings.TrimSpace(name)))
		if i < 0 {
			b.Fatalf("-protocols has %q; choose from %s", name, known)
		}
		chosen = append(chosen, all[i])
	}
	return chosen
}

// newRows returns one for each load, and then two for the latency.
func (c contest) newRows() (rows []*row) {
	for _, l := range c.loads {
		rows = append(rows, &row{protocol: c.protocol, peer: c.peer, name: l.name + ", messages/s"})
	}
	for _, name := range []string{medianLatency, tailLatency} {
		rows = append(rows, &row{protocol: c.protocol, peer: c.peer, name: name})
	}
	return rows
}

func (c contest) startWeir(b *testing.B, wal string) server {
	flags := []string{"--memory", "2GiB", "--wal-size", "1GiB", "--wal", wal}
	if wal == "object" {
		flags = append(flags, "--objstore-config", startSlowStore(b))
	}
	listener := strings.ToLower(c.protocol)
	if listener == "kafka" {
		s := standalone.Start(b, weirBinary, flags...)
		return server{s.Kafka, s.PID()}
	}
	s := standalone.Start(b, weirBinary, append(flags, "--"+listener+"-listen", "127.0.0.1:0")...)
	return server{s.Addr(listener), s.PID()}
}

func (c contest) run(b *testing.B, rows []*row) {
	servers := []server{c.startWeir(b, "volume"), c.startWeir(b, "object"), c.startPeer(b)}
	for i := range servers {
		until := time.Now().Add(*warmUp)
		for more := *warmUp > 0; more; {
			for _, l := range c.loads {
				trial(b, "warm-up", servers, i, func(b *testing.B) { l.measure(b, servers[i]) })
			}
			more = i == peerIndex && c.jvm && servers[i].isRunning() && time.Now().Before(until)
		}
	}
	for round := range *compareRounds {
		for _, i := range loadgen.Order(round, len(servers)) {
			for j, l := range c.loads {
				trial(b, l.name, servers, i, func(b *testing.B) { rows[j].add(b, i, l.measure(b, servers[i]), "messages/s") })
			}
			trial(b, "latency", servers, i, func(b *testing.B) {
				ms := timeSends(b, c.connect(b, servers[i].addr))
				rows[len(c.loads)].add(b, i, ms[len(ms)/2], "median-ms")
				rows[len(c.loads)+1].add(b, i, ms[len(ms)*99/100], "p99-ms")
			})
		}
	}
}

// trial runs a step once all servers are idle. It kills a server on which the step hangs, so that the others
// are still measured.
func trial(b *testing.B, name string, servers []server, i int, step func(*testing.B)) {
	b.Run(contenders[i]+"/"+name, func(b *testing.B) {
		b.ReportMetric(0, "ns/op")
		awaitIdle(b, servers)
		if !servers[i].isRunning() {
			b.Fatal("the server has exited")
		}
		watchdog := time.AfterFunc(*window+timeout, func() { _ = syscall.Kill(servers[i].pid, syscall.SIGKILL) })
		defer watchdog.Stop()
		step(b)
	})
}

func (s server) isRunning() bool { return syscall.Kill(s.pid, 0) == nil }

// awaitIdle lets the writes and uploads of the last run end, and waits at most one window for the latter.
func awaitIdle(b *testing.B, servers []server) {
	const interval = 300 * time.Millisecond
	used := func() (total time.Duration) {
		for _, s := range servers {
			if s.isRunning() {
				total += cpuTime(b, s.pid)
			}
		}
		return total
	}
	syscall.Sync()
	for range *window / interval {
		before := used()
		time.Sleep(interval)
		if used()-before <= interval/10 {
			return
		}
	}
}

// timeSends returns the sorted milliseconds of single sends with pauses between them.
func timeSends(b *testing.B, send func() error) (ms []float64) {
	check(b, send()) // which may connect
	for until := time.Now().Add(*window); time.Now().Before(until); {
		time.Sleep(sendInterval)
		began := time.Now()
		check(b, send())
		ms = append(ms, time.Since(began).Seconds()*1000)
	}
	slices.Sort(ms)
	return ms
}

// watchMachine warns if others take a tenth of the processors during work, which must leave no child running.
func (c *comparison) watchMachine(b *testing.B, when string, work func()) {
	began, before := time.Now(), othersCPU(b)
	work()
	share := (othersCPU(b) - before).Seconds() / time.Since(began).Seconds() / float64(runtime.NumCPU())
	if share > 0.1 {
		warning := fmt.Sprintf("**The machine was busy.** %s, other work took %.0f%% of its processors.", when, 100*share)
		c.warnings = append(c.warnings, warning)
		fmt.Println(warning)
	}
}

// othersCPU is the machine's user and stolen time, less that of this process and its ended children. It leaves system
// time out, because the kernel's own threads write for the servers.
func othersCPU(b *testing.B) time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	check(b, err)
	var user, nice, stolen, rest int64
	_, err = fmt.Sscan(string(stat), new(string), &user, &nice, &rest, &rest, &rest, &rest, &rest, &stolen)
	check(b, err)
	own := statFields(b, os.Getpid())
	return time.Duration(user+nice+stolen-own[11]-own[13]) * 10 * time.Millisecond
}
