package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/observe/failing"
)

// Cause identifies a kind of problem in probes, JSON and metric labels.
type Cause string

// The causes.
const (
	Starting          Cause = "starting"
	Draining          Cause = "draining"
	Failed            Cause = "failed"
	Fenced            Cause = "fenced"
	NoQuorum          Cause = "no_quorum"
	NoLease           Cause = "no_lease"
	StoreUnreachable  Cause = "store_unreachable"
	StoreDenied       Cause = "store_denied"
	StoreFull         Cause = "store_full"
	StoreCannotFence  Cause = "store_cannot_fence"
	UploadsStalled    Cause = "uploads_stalled"
	WALFull           Cause = "wal_full"
	WALStalled        Cause = "wal_stalled"
	OfflinePartitions Cause = "offline_partitions"
	SettingsDiffer    Cause = "settings_differ"
	QueueStalled      Cause = "queue_stalled"

	FeatureLevelLow       Cause = "feature_level_low"
	CoordinatorMemoryFull Cause = "coordinator_memory_full"
	ZoneRoutingDegraded   Cause = "zone_routing_degraded"
	// Unreachable is reported about a node, never by it.
	Unreachable Cause = "unreachable"
)

// Causes lists what a node can report about itself.
var Causes = []Cause{
	DataLoss, UnrecordedLoss, ReadsStalled,
	Starting, Draining, Failed, Fenced, NoQuorum, NoLease, StoreUnreachable, StoreDenied, StoreFull, UploadsStalled,
	WALFull, WALStalled, OfflinePartitions, DNSFailing,
	WALStoreUnreachable, WALStoreDenied, WALStoreMissing, StoreCannotFence,
	ZonalStoreFailing, ZonalStoreRefused, ZonalStoreMissing,
	SettingsDiffer, StuckTransactions, QueueStalled, ZoneRoutingDegraded, ProducersRefused, CoordinatorMemoryFull,
	FeatureLevelLow, Isolated, LinkFailed, PeerUnreachable, TaskFailing, WALBudgetHoldsClients,
}

// How long a condition must last to count as a problem.
const (
	storeFailingMax = 5 * time.Second
	walStallMax     = 5 * time.Second
	uploadStallMax  = time.Minute
)

// Facts is what a running node knows about itself. The zero value is a healthy controller.
type Facts struct {
	Broker, ObjectWAL        bool
	Draining, Failed, Fenced bool

	NoLeader bool // the node's controller knows of no leader
	Forming  bool // the node has not been part of a quorum since it started
	LevelLow bool // the node waits for weir cluster upgrade
	Voter    bool // the node's controller has a vote
	NoLease  bool
	Isolated bool // the broker has suspended its clients
	Links    []Link
	// Unreachable says that no node can connect to the broker.
	Unreachable bool

	SettingsDiffer string // how the node's flags differ from the cluster settings

	StoreFailing           time.Duration // how long all reads, or all writes, have failed
	StoreDenied, StoreFull bool
	UploadStall, WALStall  time.Duration
	WALFull                bool
	WALStore               WALStoreFacts
	WALBudget              BudgetFacts
	ZonalStores            []Problem
	FencingFault           string // why a store cannot fence, and the remedy

	CoordinatorsFull bool // their memory has no room for new groups, transactional IDs or sessions

	StuckTransactions int
	StuckExample      string // what one of them waits for
	QueueStall        string // why a queue keeps messages back
	ProducerRefusal   string // whose new producers get no room, and why
	ZoneRouting       string // why records cross zones although routing is on

	OfflinePartitions int
	OpeningPartitions int // assigned to this broker, which is still loading their state

	Damage           Damage
	UnrecordedLosses int // lost objects that only this broker knows of
	StalledReads     int // offsets that consumers keep asking for in vain

	FailingTasks []failing.Task
}

// Problem is one finding.
type Problem struct {
	Cause   Cause  `json:"cause"`
	Message string `json:"message"`
	Outage  bool   `json:"outage"` // clients are affected, or will be unless it ends
}

// Report is the health of one node.
type Report struct {
	// Ready is false if clients are better served elsewhere. A fault that all brokers share leaves it true while the
	// broker can serve anything, so that a load balancer keeps its backends.
	Ready bool `json:"ready"`
	// Voting is true if the node's controller has a vote and knows of a leader, so that the quorum can count on it.
	Voting bool `json:"voting"`
	// Live is false only if a restart would help.
	Live              bool      `json:"live"`
	Problems          []Problem `json:"problems"`
	OfflinePartitions int       `json:"offlinePartitions"`
	FailingTasks      []string  `json:"failingTasks,omitempty"`
	Damage
}

// Has reports whether one of the problems has that cause.
func (r Report) Has(c Cause) bool {
	return slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Cause == c })
}

// Outage reports whether one of the problems is an outage.
func (r Report) Outage() bool {
	return slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Outage })
}

// NotStarted is the report of a node whose start has not finished.
func NotStarted() Report {
	return Report{Live: true, Problems: []Problem{{
		Cause: Starting, Message: "recovering the WAL, or waiting for controller quorum or the object store; see the log",
	}}}
}

// Offline is the problem of n offline partitions.
func Offline(n int) Problem {
	return Problem{OfflinePartitions, fmt.Sprintf("%d partition(s) are offline; see weir recover", n), true}
}

// Evaluate returns the report of a running node.
func Evaluate(f Facts) Report {
	r := Report{Live: !f.Failed && !f.Fenced, Voting: f.Voter && !f.NoLeader, Problems: []Problem{}}
	outage := func(holds bool, c Cause, message string) {
		if holds {
			r.Problems = append(r.Problems, Problem{c, message, true})
		}
	}
	outage(f.Fenced, Fenced, "the broker was fenced and its partitions were reassigned; restart it")
	outage(f.Failed && !f.Fenced, Failed, "the node has failed; see the log and restart it")
	if f.Draining {
		r.Problems = append(r.Problems, Problem{Cause: Draining, Message: "the node is draining"})
	}
	if f.SettingsDiffer != "" {
		r.Problems = append(r.Problems, Problem{Cause: SettingsDiffer, Message: f.SettingsDiffer})
	}
	if f.ZoneRouting != "" {
		r.Problems = append(r.Problems, Problem{Cause: ZoneRoutingDegraded, Message: "records cross zones: " + f.ZoneRouting})
	}
	if f.QueueStall != "" {
		r.Problems = append(r.Problems, Problem{Cause: QueueStalled, Message: f.QueueStall})
	}
	noLease := f.NoLease && r.Live && !f.Draining // a broker that stops gives up its lease
	walStalled := f.WALStall > walStallMax
	// A broker with a working WAL keeps asking for its lease, so only the lack of a quorum denies it.
	outage(f.NoLeader || noLease && !walStalled, NoQuorum, "the node cannot reach a controller quorum")
	outage(noLease, NoLease, "the broker's lease has expired; it serves no reads or writes")
	failing := f.StoreFailing > storeFailingMax
	outage(failing && f.StoreDenied, StoreDenied, "the object store denies access; check for expired credentials")
	outage(failing && !f.StoreDenied && !f.StoreFull, StoreUnreachable, "object store requests are failing")
	outage(f.StoreFull, StoreFull, "the object store is out of space")
	outage(f.FencingFault != "", StoreCannotFence, f.FencingFault)
	r.Problems = append(r.Problems, f.WALStore.problems()...)
	r.Problems = append(r.Problems, f.ZonalStores...)
	outage(f.UploadStall > uploadStallMax, UploadsStalled, "pending uploads are making no progress")
	outage(f.WALFull, WALFull, "the WAL is full; producers are blocked until uploads free space")
	outage(f.StuckTransactions > 0, StuckTransactions, stuckMessage(f))
	outage(f.ProducerRefusal != "", ProducersRefused, f.ProducerRefusal)
	outage(f.CoordinatorsFull, CoordinatorMemoryFull, "the memory for groups, offsets, transactional IDs and sessions "+
		"is full, so new ones are refused; raise --memory, or delete unused groups")
	outage(walStalled, WALStalled, "a WAL write is not completing; producers are blocked")
	r.OfflinePartitions = f.OfflinePartitions
	if failing {
		r.OfflinePartitions += f.OpeningPartitions // their state is in the store
	}
	if r.OfflinePartitions > 0 {
		r.Problems = append(r.Problems, Offline(r.OfflinePartitions))
	}

	r.addLosses(f)
	r.addLinks(f)
	r.addFailingTasks(f.FailingTasks)
	r.Problems = append(r.Problems, f.WALBudget.problems()...)
	if f.LevelLow {
		r.Problems = append(r.Problems, upgradeNeeded)
	}
	r.Ready = r.Live && !f.Draining && !f.LevelLow
	if f.Broker {
		// The lease outlasts an election. An object WAL stalls with the store, which all brokers share.
		r.Ready = r.Ready && !f.NoLease && (!walStalled || f.ObjectWAL)
	} else {
		// The rest of the quorum may be started only once this controller is ready.
		r.Ready = r.Ready && (!f.NoLeader || f.Forming)
	}
	return r
}
