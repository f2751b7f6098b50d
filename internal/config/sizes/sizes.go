package sizes

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Size is three nodes in three zones, which are both controllers and brokers, with the object WAL and zone routing.
type Size struct {
	Name      string
	Machine   string   // on AWS, as the price table names it
	SpotTypes []string // of the autoscaled brokers; each has at least Machine's memory
	Arch      string   // of all those machines, as GOARCH

	MemoryMiB      int // --memory
	Budget         int // the PUTs a second of each WAL; see BudgetFlag
	GatherBelowMiB int // --gather-leaders-below; 0 = off
	// CapacityMiB is --capacity on AWS. At 0, a node takes 0.8 of its instance type's, which leaves room for Raft. On the
	// smallest type that would launch spot brokers below Load.
	CapacityMiB int

	// Load is the megabytes a second at which Median and P99, the times of an acknowledgement, were measured with the
	// size's client files. USDPerDay is the estimate for that load, with one subscription and one day's retention.
	Load        float64
	Median, P99 time.Duration
	USDPerDay   float64
	// Autoscaled says that Load needs spot brokers. The times are then those of the simulated reference day off peak.
	Autoscaled bool
}

// The settings of a size's Java producers. An idempotent producer has five requests in flight to a broker, each with
// one batch of a partition, so at a low budget the default batches of 16 KiB would carry under 100 KB/s a partition.
const (
	BatchBytes   = 256 << 10 // batch.size
	RequestBytes = 4 << 20   // max.request.size
	BufferBytes  = 128 << 20 // buffer.memory, from which each open batch takes BatchBytes however little it holds
)

// All returns the sizes, from the smallest.
func All() []Size {
	const ms = time.Millisecond
	return []Size{{
		Name: "small", Machine: "t4g.small", Arch: "arm64",
		SpotTypes: []string{"t4g.small", "t4g.medium", "c7g.medium", "c8g.medium"},
		MemoryMiB: 896, Budget: 2, GatherBelowMiB: 3, CapacityMiB: 15,
		Load: 7, Median: 590 * ms, P99: 1300 * ms, USDPerDay: 7.5,
	}, {
		Name: "medium", Machine: "c8gn.medium", Arch: "arm64",
		SpotTypes: []string{"c8gn.medium", "c7gn.medium", "c6gn.medium", "c6gn.large"},
		MemoryMiB: 896, Budget: 4, GatherBelowMiB: 3,
		Load: 25, Median: 330 * ms, P99: 680 * ms, USDPerDay: 17.3,
	}, {
		Name: "large", Machine: "m6in.large", Arch: "amd64",
		SpotTypes: []string{"m6in.large", "m6idn.large", "r6in.large", "r6idn.large"},
		MemoryMiB: 4096, Budget: 10,
		Load: 200, Median: 360 * ms, P99: 860 * ms, USDPerDay: 87.4, Autoscaled: true,
	}}
}

// Named returns the size of a name. Its error follows the name of a flag.
func Named(name string) (Size, error) {
	var names []string
	for _, s := range All() {
		if s.Name == name {
			return s, nil
		}
		names = append(names, s.Name)
	}
	return Size{}, fmt.Errorf("%.40q: choose one of %s", name, strings.Join(names, ", "))
}

// defaultBudget is that of a broker on a bucket without --wal-budget.
const defaultBudget = 10

// BudgetFlag returns the value of --wal-budget. The default is not given as a number, because objects grow to keep a
// budget that is set, and a busy broker would then be slower than the size says.
func (s Size) BudgetFlag() string {
	if s.Budget == defaultBudget {
		return "auto"
	}
	return strconv.Itoa(s.Budget)
}

// Summary says what the size carries, what it costs and how long an acknowledgement takes.
func (s Size) Summary() string {
	machines := s.Machine
	if s.Autoscaled {
		machines += " and spot brokers"
	}
	return fmt.Sprintf("three %s carry %g MB/s for %g USD a day, and acknowledge in %g s (p99 %g s)",
		machines, s.Load, s.USDPerDay, s.Median.Seconds(), s.P99.Seconds())
}

// Conditions states in whole sentences what the figures of Summary hold for.
const Conditions = `Those figures are for three zones with zone routing, one subscription and one day's retention.
The costs are calculated at AWS's prices. The loads and times were measured with Java producers on one
x86 machine, and those of large are simulated. An idempotent producer of librdkafka waits longer,
and far longer without the settings of librdkafka-producer.properties; see docs/operate/sizing.md.
`
