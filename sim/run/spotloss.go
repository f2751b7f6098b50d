package run

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim/workload"
)

// SpotLossJSON is the result file of FindSpotLoss.
const SpotLossJSON = "spot-loss.json"

// SpotLoss is the permanent loss of one broker after a termination notice, as recorded in a simulated cluster.
// Times are seconds since the notice.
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
	spotDrain       = "drain"
	spotDown        = "down"
	spotFenced      = "fenced"
	spotTakeover    = "takeover"
	spotLeader      = "leader"
	spotResumed     = "resumed"
	spotWALReleased = "released"
)

// FindSpotLoss runs SpotLossPlan and returns its timeline. It is an error if the run passes its checkers without
// showing a clean spot loss. It runs in this process, like Seed.
func FindSpotLoss() (*SpotLoss, error) {
	loss := recordSpotLoss(SpotLossPlan())
	if loss.Failed != nil {
		return loss, nil
	}
	if err := loss.checkClean(); err != nil {
		return nil, fmt.Errorf("the built-in spot loss plan needs new timings: %w", err)
	}
	return loss, nil
}

// checkClean requires every step of a spot loss, and a cluster that served every partition until the notice.
func (l *SpotLoss) checkClean() error {
	steps := []string{spotNotice, spotDrain, spotLeader, spotDown, spotFenced, spotTakeover, spotWALReleased}
	if !l.hasInOrder(steps...) || !l.hasInOrder(spotResumed) {
		return fmt.Errorf("expected the events %v and resumed writes, got %v", steps, l.Events)
	}
	for _, p := range l.Partitions {
		led := slices.ContainsFunc(p.Leaders, func(s LeaderSpan) bool { return s.From <= l.From && s.To >= 0 })
		if !led || len(p.Acks) == 0 || p.Acks[0] >= 0 {
			return fmt.Errorf("%s had no serving leader before the notice", p.Name)
		}
	}
	return nil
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

func brokers(s *workload.Settings) (n int) {
	for _, node := range s.Cluster.Nodes {
		if node.Broker {
			n++
		}
	}
	return n
}
