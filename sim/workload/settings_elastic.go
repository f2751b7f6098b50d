package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// BalanceSettings turn the balancer on in a run.
type BalanceSettings struct {
	Interval time.Duration `json:"interval_ns"` // between load polls
	Capacity int64         `json:"capacity"`    // of every broker, in bytes per second
}

// FleetSettings give a run an autoscaler and a simulated fleet of brokers, besides its nodes.
type FleetSettings struct {
	Min       int           `json:"min"`
	Max       int           `json:"max"`
	Lead      time.Duration `json:"lead_ns"`
	Cooldown  time.Duration `json:"cooldown_ns"`
	Boot      time.Duration `json:"boot_ns"`  // the longest that an instance takes to boot
	Grace     time.Duration `json:"grace_ns"` // from SIGTERM to power-off
	Call      time.Duration `json:"call_ns"`  // the longest that a provider call takes
	ObjectWAL bool          `json:"object_wal,omitempty"`
	// FaultRate is the probability of each provider fault: a call fails, takes effect late, loses its response or
	// returns stale pools, or an instance never boots.
	FaultRate float64      `json:"fault_rate,omitempty"`
	Events    []FleetEvent `json:"events,omitempty"`
	Zones     []string     `json:"zones,omitempty"` // racks that have pools of their own
}

// FleetEventKind is what happens to a fleet. The values are stored in plans; never change them.
type FleetEventKind string

// The kinds of fleet events.
const (
	FleetReclaim FleetEventKind = "reclaim" // a spot instance is reclaimed after a notice of For, or without one
	FleetCrash   FleetEventKind = "crash"   // an instance's broker crashes and restarts after For, or never
	FleetPause   FleetEventKind = "pause"   // an instance is paused for For
	FleetRefuse  FleetEventKind = "refuse"  // spot launches are refused for For
	FleetOutage  FleetEventKind = "outage"  // every provider call fails for For
	FleetGrow    FleetEventKind = "grow"    // an operator launches instances up to the maximum
	FleetZone    FleetEventKind = "zone"    // a zone's instances are lost, and its launches refused for For
)

// FleetEvent is something that happens to a fleet, in a replay as in the run that drew it.
type FleetEvent struct {
	At   time.Duration  `json:"at_ns"` // since the clients began
	Kind FleetEventKind `json:"event"`
	For  time.Duration  `json:"for_ns,omitempty"`
	Pick int            `json:"pick,omitempty"` // which of the running instances or of the zones, modulo their number
}

// ElasticCounts say what the balancer and the autoscaler did in a run.
type ElasticCounts struct {
	Balanced    int `json:"balanced"`     // moves that the balancer began
	Launched    int `json:"launched"`     // instances
	OnDemand    int `json:"on_demand"`    // of the launched instances
	Terminated  int `json:"terminated"`   // instances, by the autoscaler
	Reclaimed   int `json:"reclaimed"`    // spot instances
	FailedCalls int `json:"failed_calls"` // to the provider
}

// Add adds the counts of another run.
func (c *ElasticCounts) Add(o ElasticCounts) {
	*c = ElasticCounts{
		c.Balanced + o.Balanced, c.Launched + o.Launched, c.OnDemand + o.OnDemand, c.Terminated + o.Terminated,
		c.Reclaimed + o.Reclaimed, c.FailedCalls + o.FailedCalls,
	}
}

func (c ElasticCounts) String() string {
	return fmt.Sprintf("%d balancer moves, %d instances launched, %d of them on-demand, %d terminated, %d reclaimed, "+
		"%d failed provider calls", c.Balanced, c.Launched, c.OnDemand, c.Terminated, c.Reclaimed, c.FailedCalls)
}

func (c *ClusterSettings) validateElastic() error {
	switch b, f := c.Balance, c.Fleet; {
	case b != nil && (b.Interval <= 0 || b.Capacity <= 0):
		return errors.New("cluster: balance: interval_ns and capacity must be positive")
	case f == nil:
		return nil
	case b == nil:
		return errors.New("cluster: fleet requires balance")
	case f.Min < 0 || f.Max < max(1, f.Min) || f.Max > maxFleet:
		return fmt.Errorf("cluster: fleet: max must be from 1 to %d, and min from 0 to max", maxFleet)
	case f.Max < 2*len(f.Zones) || slices.Contains(f.Zones, "") ||
		len(slices.Compact(slices.Sorted(slices.Values(f.Zones)))) < len(f.Zones):
		return errors.New("cluster: fleet: zones must have different names, and max must allow two instances in each")
	case min(f.Lead, f.Cooldown) <= 0 || min(f.Boot, f.Grace, f.Call) < 0:
		return errors.New("cluster: fleet: lead_ns and cooldown_ns must be positive, and no duration negative")
	}
	kinds := []FleetEventKind{FleetReclaim, FleetCrash, FleetPause, FleetRefuse, FleetOutage, FleetGrow}
	if len(c.Fleet.Zones) > 0 {
		kinds = append(kinds, FleetZone)
	}
	for i, e := range c.Fleet.Events {
		if !slices.Contains(kinds, e.Kind) || min(e.At, e.For) < 0 || e.Pick < 0 {
			return fmt.Errorf("cluster: fleet: event %d must be one of %v, with no negative field", i+1, kinds)
		}
	}
	return nil
}

// maxFleet bounds the instances of a run.
const maxFleet = 64
