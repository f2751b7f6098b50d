package workload

import (
	"fmt"
	"slices"
)

// WorkZonesLost counts the zones that were lost while the applications of the others had to be served.
const WorkZonesLost = "zones lost beside connected applications"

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
	return nil
}
