package reference

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/zone"
)

// Layout is where the nodes, the clients and the WALs are.
type Layout struct {
	Zones     int  `json:"zones"`
	Affinity  bool `json:"zone_affinity"` // see cost.Deployment
	Routing   bool `json:"zone_routing"`
	ObjectWAL bool `json:"object_wal"`
	// WALBudget is the request budget that the operator has set, in PUTs per second; 0 = the default.
	WALBudget float64 `json:"wal_budget,omitempty"`
}

// tuned reports whether the layout differs from the published one, so that requests may wait for the object store.
// Clients are then set up for long round trips, and links are smoothed.
func (l Layout) tuned() bool { return l.Zones > 1 || l.ObjectWAL }

// DefaultLinger returns about a fifth of a request's longest round trip. With less, a producer sends its five requests
// at once, and later records wait a whole round trip before they leave.
func (l Layout) DefaultLinger() (linger time.Duration) {
	perStage := 30 * time.Millisecond
	if l.WALBudget > 0 {
		perStage = max(perStage, (l.budgetInterval() * 3 / 10).Round(time.Millisecond))
	}
	if l.Routing {
		linger += perStage
	}
	if l.ObjectWAL {
		linger += perStage
	}
	return linger
}

func (l Layout) budgetInterval() time.Duration {
	return time.Duration(float64(time.Second) / l.WALBudget)
}

// fullObjectBytes returns the size at which a WAL or relay object is written without waiting.
func (l Layout) fullObjectBytes() int64 {
	if l.WALBudget > 0 {
		return zone.GrownObjectBytes
	}
	return zone.FullObjectBytes
}

// zoneNames returns nil for one zone.
func (l Layout) zoneNames() []string {
	if l.Zones == 1 {
		return nil
	}
	return []string{"a", "b", "c"}[:l.Zones]
}

// zoneOf returns the zone of the i-th controller, producer or consumer.
func (l Layout) zoneOf(i int) string {
	if l.Zones == 1 {
		return ""
	}
	return l.zoneNames()[i%l.Zones]
}

// Describe returns the layout in words.
func (l Layout) Describe() string {
	text := "one zone"
	if l.Zones > 1 {
		text = fmt.Sprint(l.Zones, " zones")
	}
	if l.Affinity {
		text += ", affinity"
	}
	if l.Routing {
		text += ", zone routing"
	}
	if l.ObjectWAL {
		text += ", object WAL"
	}
	if l.WALBudget > 0 {
		text += fmt.Sprint(" with a budget of ", l.WALBudget)
	}
	return text
}

// deployment returns the run's settings as weir cost estimate takes them.
func (o *Options) deployment() cost.Deployment {
	d := cost.DefaultDeployment()
	d.Zones, d.Affinity, d.Routing.Enabled, d.ObjectWAL = o.Zones, o.Affinity, o.Routing, o.ObjectWAL
	d.ControllerCapacity, d.Lead, d.WALPutTime = o.ControllerCapacity, o.Cloud.lead(), o.StoreLatency
	d.WALBudget = o.WALBudget
	d.Routing.Interval = zone.Routing{}.Pace(o.WALBudget).Interval
	d.Routing.MinRate = o.Prices.RelayBreakEven(d.Routing.Interval)
	if !o.ObjectWAL {
		d.UploadBytes, d.UploadAge = uploadSize, uploadAge
	}
	return d
}
