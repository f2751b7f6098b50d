package tools

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

// The flags that `weir cost estimate` and `weir sim reference` share.
const (
	keyedUsage        = "give the records keys, even if the workload has none, so that producers cannot choose partitions"
	zoneAffinityUsage = "consumers, and producers without keys, use partitions that are led in their own zone"
	zoneRoutingUsage  = "records between a client and a leader in another zone go through the object store"
)

func (c *estimateFlags) zoneFlags(f *pflag.FlagSet) {
	f.IntVar(&c.Zones, "zones", c.Zones, "zones over which brokers and clients are spread")
	f.BoolVar(&c.keyed, "keyed", false, keyedUsage)
	f.BoolVar(&c.Affinity, "zone-affinity", false, zoneAffinityUsage)
	f.BoolVar(&c.Routing.Enabled, "zone-routing", false, zoneRoutingUsage)
	f.DurationVar(&c.Routing.Interval, "zone-routing-interval", c.Routing.Interval,
		"time between two relay objects of a broker that are not full; unless set, it grows with a lower --wal-budget")
	f.Var(&c.minRate, "zone-routing-min-rate", server.MinRateUsage)
}

func (c *estimateFlags) validateZones(f *pflag.FlagSet) error {
	switch {
	case c.Zones == 1 && (c.Affinity || c.Routing.Enabled):
		return errors.New("--zone-affinity and --zone-routing need several zones; add --zones 3")
	case !c.Routing.Enabled && (f.Changed("zone-routing-interval") || f.Changed("zone-routing-min-rate")):
		return errors.New("--zone-routing-interval and --zone-routing-min-rate need --zone-routing")
	}
	return errors.Join(
		flagBetween("zones", c.Zones, 1, costZonesMax),
		flagBetween("zone-routing-interval", c.Routing.Interval, time.Millisecond, time.Second))
}

// paceRelay gives the relay the server's defaults.
func (c *estimateFlags) paceRelay(f *pflag.FlagSet, prices cost.Prices) {
	c.Routing.MinRate = c.minRate.For(prices, c.Routing.Interval)
	if !f.Changed("zone-routing-interval") {
		c.Routing.Interval = 0
		c.Routing.MinRateFollows = !f.Changed("zone-routing-min-rate")
	}
}

func (c *estimateFlags) zoneAssumptions(w cost.Workload) (list []string) {
	switch {
	case c.Affinity && w.Keyed:
		list = append(list, "Consumers read partitions that are led in their zone. Producers have keys, and cannot choose.")
	case c.Affinity:
		list = append(list, "Producers and consumers use partitions that are led in their zone.")
	}
	switch {
	case c.Routing.Enabled && c.Routing.MinRate == cost.RelayNever:
		list = append(list, "At these prices relay objects never pay, so brokers send all records directly.")
	case c.Routing.Enabled:
		list = append(list, fmt.Sprintf("A broker with %.1f MiB/s or more for other zones writes a relay object every %s.",
			float64(c.RelayPace().MinRate)/(1<<20), c.RelayPace().Interval))
	}
	if len(list) > 0 {
		list = append(list, fmt.Sprintf("Every zone has equally many brokers, at least %d, and its share of each group's "+
			"clients. Overhead between zones is %s of what would otherwise cross.", c.ZoneMinimum(),
			formatPercent(c.DirectShare())))
		if c.ZoneMinimum() == 1 {
			list = append(list, "After the loss of any one broker, the others can carry the load at their full capacity.")
		}
	}
	return list
}
