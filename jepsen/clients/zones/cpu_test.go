//go:build integration && kafka

package zones

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

var (
	loadMiB     = flag.Int("mib", 40, "MiB a second that BenchmarkRoutedCPU produces; 0 is as many as possible")
	loadProfile = flag.String("broker-profile", "", "file for a CPU profile of broker 1, taken after the measurement")
)

const (
	loadWarmUp   = 10 * time.Second
	loadMeasured = 30 * time.Second
)

// BenchmarkRoutedCPU measures the brokers' CPU time for each MiB that is produced, routed and consumed.
func BenchmarkRoutedCPU(b *testing.B) {
	l := startKeyedLoad(b, *loadMiB)
	l.pass(loadWarmUp)
	var used time.Duration
	var acknowledged, consumed int64
	m := l.during(func() {
		used = -l.cpuTime()
		acknowledged = -l.acknowledged.Load()
		consumed = -l.consumed.Load()
		for b.Loop() {
			l.pass(loadMeasured)
		}
		used += l.cpuTime()
		acknowledged += l.acknowledged.Load()
		consumed += l.consumed.Load()
	})
	// A cluster that skipped the relay or left its consumers behind would look cheaper than it is.
	if m.relayed() < 1.25*float64(acknowledged) || float64(consumed) < 0.95*float64(acknowledged) {
		b.Fatalf("of %d bytes, %.0f were relayed and %d consumed", acknowledged, m.relayed(), consumed)
	}
	mib := float64(acknowledged) / (1 << 20)
	b.ReportMetric(used.Seconds()*1000/mib, "cpu-ms/MiB")
	b.ReportMetric(mib/b.Elapsed().Seconds(), "MiB/s")
	b.ReportMetric(0, "ns/op")
	if *loadProfile != "" {
		profile := l.get(1, fmt.Sprint("/debug/pprof/profile?seconds=", loadMeasured.Seconds()))
		check(b, os.WriteFile(*loadProfile, []byte(profile), 0o600))
	}
}

func (c *cluster) cpuTime() (total time.Duration) {
	for _, node := range c.Status() {
		used, err := launch.CPUTimeOf(node.PID)
		check(c.t, err)
		total += used
	}
	return total
}

func TestBrokersThatUseEveryCoreCauseNoElection(t *testing.T) {
	l := startKeyedLoad(t, unthrottled)
	terms := l.controllerTerms()
	l.pass(loadMeasured)
	t.Logf("%d MiB acknowledged, with %v of the brokers' CPU", l.acknowledged.Load()>>20, l.cpuTime())
	if l.consumed.Load() == 0 {
		t.Fatal("no record has arrived")
	}
	if after := l.controllerTerms(); !maps.Equal(terms, after) {
		t.Errorf("the controllers' terms went from %v to %v", terms, after)
	}
}

// controllerTerms returns the Raft term of each node.
func (c *cluster) controllerTerms() map[int]string {
	terms := map[int]string{}
	for _, id := range c.Running() {
		_, rest, found := strings.Cut(c.get(id, "/metrics"), "\nweir_controller_term ")
		if !found {
			c.t.Fatalf("node %d reports no term", id)
		}
		terms[id], _, _ = strings.Cut(rest, "\n")
	}
	return terms
}
