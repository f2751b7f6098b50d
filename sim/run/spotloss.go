package run

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

// SpotLossJSON is the result file of FindSpotLoss.
const SpotLossJSON = "spot-loss.json"

// SpotLoss is the permanent loss of one broker after a termination notice, as recorded in a cluster seed. Times are
// seconds since the notice.
type SpotLoss struct {
	Build  Build  `json:"build"`
	Seed   uint64 `json:"seed"`
	Hash   Hash   `json:"hash"`
	Replay string `json:"replay"`
	Failed *Brief `json:"failed,omitempty"`

	Node    string  `json:"node"`
	Brokers int     `json:"brokers"`
	Notice  float64 `json:"notice_s"` // since the run began
	Grace   float64 `json:"grace_s"`
	From    float64 `json:"from_s"` // the window that Partitions cover
	To      float64 `json:"to_s"`

	Events     []Mark          `json:"events"`
	Partitions []SpotPartition `json:"partitions"`
	Records    int             `json:"records"` // acknowledged in the whole run
}

// SpotPartition is one partition around a spot loss.
type SpotPartition struct {
	Name    string       `json:"name"`
	Leaders []LeaderSpan `json:"leaders"`
	Acks    []float64    `json:"acks_s"` // when producers received acknowledgements
	// Affected: the lost broker led it at the notice. Gap is then the time from the last acknowledgement under that
	// leader to the first under the next, or 0 if either is missing.
	Affected bool    `json:"affected"`
	Gap      float64 `json:"gap_s"`
}

// LeaderSpan is a period in which a running broker leads a partition.
type LeaderSpan struct {
	Node string  `json:"node"`
	From float64 `json:"from_s"`
	To   float64 `json:"to_s"`
}

// The kinds of SpotLoss.Events.
const (
	spotNotice      = "notice"
	spotOther       = "other" // an unrelated node event
	spotDrain       = "drain"
	spotDown        = "down"
	spotFenced      = "fenced"
	spotTakeover    = "takeover"
	spotLeader      = "leader"
	spotResumed     = "resumed"
	spotWALReleased = "released"
)

const (
	spotSeeds = 50_000 // seeds whose settings are examined; generating them runs nothing
	spotRuns  = 20     // candidates run at most
)

// FindSpotLoss runs cluster seeds that schedule a spot loss, the least disturbed first. It returns the first in which
// a partition fails over through WAL recovery, producers resume and nothing else happens; failing that, the clearest.
// A candidate that fails its checkers is returned at once. It runs in this process, like Seed.
func FindSpotLoss() (*SpotLoss, error) {
	best := &SpotLoss{}
	for _, c := range spotCandidates() {
		switch loss := recordSpotLoss(c); {
		case loss.Failed != nil, loss.clarity() == undisturbedFailover:
			return loss, nil
		case loss.clearerThan(best):
			best = loss
		}
	}
	if best.clarity() == noRecovery {
		return nil, fmt.Errorf("no partition leader was lost after a termination notice in %d candidates among "+
			"cluster seeds 1..%d", spotRuns, spotSeeds)
	}
	return best, nil
}

// spotClarity ranks how well a timeline shows a spot loss and its recovery.
type spotClarity int

const (
	noRecovery spotClarity = iota
	completeDrain
	disturbedFailover // another node event is in the picture
	undisturbedFailover
)

func (l *SpotLoss) clarity() spotClarity {
	switch {
	case !l.hasInOrder(spotResumed):
		return noRecovery
	case !l.hasInOrder(spotTakeover, spotLeader, spotResumed):
		return completeDrain
	case l.hasInOrder(spotOther):
		return disturbedFailover
	}
	return undisturbedFailover
}

// clearerThan breaks ties by the number of unrelated events, never by how fast the recovery was.
func (l *SpotLoss) clearerThan(other *SpotLoss) bool {
	if l.clarity() != other.clarity() {
		return l.clarity() > other.clarity()
	}
	return l.unrelatedEvents() < other.unrelatedEvents()
}

func (l *SpotLoss) unrelatedEvents() (n int) {
	for _, m := range l.Events {
		if m.Kind == spotOther {
			n++
		}
	}
	return n
}

// hasInOrder reports whether the events include these kinds, in this order.
func (l *SpotLoss) hasInOrder(kinds ...string) bool {
	for _, m := range l.Events {
		if len(kinds) > 0 && m.Kind == kinds[0] {
			kinds = kinds[1:]
		}
	}
	return len(kinds) == 0
}

// spotCandidate is a seed that schedules a spot loss.
type spotCandidate struct {
	seed   uint64
	notice workload.Strike
	noise  int
}

func spotCandidates() []spotCandidate {
	var list []spotCandidate
	for seed := uint64(1); seed <= spotSeeds; seed++ {
		s := cluster.Draw(seed)
		for _, strike := range s.Cluster.Strikes {
			if showsSpotLoss(&s, &strike) {
				list = append(list, spotCandidate{seed, strike, noise(&s, &strike)})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b spotCandidate) int { return cmp.Compare(a.noise, b.noise) })
	return list[:min(len(list), spotRuns)]
}

// noise counts the faults and node events within two leases of the notice. A node event outweighs the faults, because
// it changes leaders in the timeline.
func noise(s *workload.Settings, notice *workload.Strike) int {
	const nodeEvent = 10
	n := len(s.Rates)
	from, to := notice.At-2*s.Cluster.Lease, notice.At+2*s.Cluster.Lease
	for _, strike := range s.Cluster.Strikes {
		if strike.At < to && strike.At+strike.Grace+strike.Back > from {
			n += nodeEvent
		}
	}
	for _, aim := range s.Aims {
		if aim.At < to { // it fires whenever its window next opens
			n += nodeEvent
		}
	}
	for _, step := range s.Nemesis {
		if step.At.Sub(0) < to && step.Ends().Sub(0) > from {
			n++
		}
	}
	return n
}

// showsSpotLoss reports whether a strike is the permanent loss of a broker-only node, with too little notice to be sure
// of a complete drain, and with producers at work before it and after the failover.
func showsSpotLoss(s *workload.Settings, strike *workload.Strike) bool {
	const (
		shortNotice = 200 * time.Millisecond
		margin      = 2 * time.Second
	)
	isBroker := func(n workload.ClusterNode) bool {
		return n.Broker && !n.Controller && n.Late == 0 && slices.Contains(strike.Nodes, n.Name)
	}
	return strike.Kind == workload.StrikeNotice && strike.ForEver() && len(strike.Nodes) == 1 &&
		s.Cluster.Fleet == nil && // its brokers come and go without strikes, which the timeline would not explain
		slices.ContainsFunc(s.Cluster.Nodes, isBroker) && int(s.Partitions) >= max(3, brokers(s)) &&
		strike.Grace < shortNotice && strike.At > margin && strike.At+s.Cluster.Lease+2*margin < s.Duration
}

func brokers(s *workload.Settings) (n int) {
	for _, node := range s.Cluster.Nodes {
		if node.Broker {
			n++
		}
	}
	return n
}
