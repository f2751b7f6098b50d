package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// The work of the checks of zones.
const (
	WorkZonesLost      = "zones lost beside connected applications"
	WorkTunneled       = "responses through tunnels"
	WorkTunneledLogins = "logins through tunnels"
	WorkRelayObjects   = "relay objects"
	WorkRoutesMoved    = "zone routes moved to another entry"
	WorkLocalPeriods   = "periods with no record between zones"
	// WorkOnlyBrokersLost counts those that were lost under load, an autoscaler and zone routing.
	WorkOnlyBrokersLost = "only brokers of a zone lost"
)

func zoneWork() []string {
	names := []string{WorkZonesLost, WorkTunneled, WorkTunneledLogins, WorkRelayObjects, WorkRoutesMoved,
		WorkLocalPeriods, WorkOnlyBrokersLost}
	for _, kind := range RelayFaultKinds() {
		names = append(names, kind.Work())
	}
	return names
}

// RoutingSettings enable zone routing on the brokers that have a rack.
type RoutingSettings struct {
	Interval time.Duration `json:"interval_ns"`
	MinRate  int64         `json:"min_rate,omitempty"`
	SASL     bool          `json:"sasl,omitempty"` // routes the SASL listener instead of the plaintext one
	Faults   []RelayFault  `json:"faults,omitempty"`
}

// HasSASL reports whether Kafka clients of the run log in.
func (s *Settings) HasSASL() bool { return s.Has(RoleTenant) }

// RelayFault hits a share of the requests for relay objects for a time, or until the faults end.
type RelayFault struct {
	Kind    RelayFaultKind `json:"fault"`
	At      time.Duration  `json:"at_ns"` // since the clients began
	For     time.Duration  `json:"for_ns"`
	Percent int            `json:"percent"`
}

// RelayFaultKind says what happens to a relay object. The words are stored in plans.
type RelayFaultKind string

// The first two hit a PUT or a GET, and the others the object just before a GET.
const (
	RelayDelayed RelayFaultKind = "delayed"
	RelayFailed  RelayFaultKind = "refused"
	RelayCorrupt RelayFaultKind = "corrupted"
	RelayDeleted RelayFaultKind = "deleted"
)

// RelayFaultKinds lists all of them.
func RelayFaultKinds() []RelayFaultKind {
	return []RelayFaultKind{RelayDelayed, RelayFailed, RelayCorrupt, RelayDeleted}
}

// Work returns the name under which Result.Work counts the fault.
func (k RelayFaultKind) Work() string { return "relay objects " + string(k) + " by faults" }

// ZoneLoss says what becomes of a zone that a run loses at its end. The words are stored in plans.
type ZoneLoss string

// The kinds of zone loss.
const (
	ZoneReturns   ZoneLoss = "returns"   // its nodes start again once the other zones have served alone
	ZoneDestroyed ZoneLoss = "destroyed" // with its disks
)

func (c *ClusterSettings) validateZones() error {
	if !slices.Contains([]ZoneLoss{"", ZoneReturns, ZoneDestroyed}, c.ZoneLoss) {
		return fmt.Errorf("cluster: zone_loss is %q: must be %s or %s", c.ZoneLoss, ZoneReturns, ZoneDestroyed)
	}
	if c.Routing == nil {
		return nil
	}
	if c.Routing.Interval < 0 || c.Routing.MinRate < 0 {
		return errors.New("cluster: routing: interval_ns and min_rate must not be negative")
	}
	for i, f := range c.Routing.Faults {
		if !slices.Contains(RelayFaultKinds(), f.Kind) || f.For <= 0 || f.Percent < 1 || f.Percent > 100 {
			return fmt.Errorf("cluster: routing: fault %d must be one of %v, with a positive for_ns and a percent of 1 to 100",
				i+1, RelayFaultKinds())
		}
	}
	return nil
}
