package cost

import (
	"math"
	"time"

	"github.com/weirmq/weir/internal/zone"
)

// This file estimates the traffic between zones. With zone routing, brokers pass records for other zones through the
// object store, in relay objects, which costs requests instead of cross-zone transfer.

const (
	// readersPerZone is how many brokers in each other zone read a relay object. That is one if the writer's entry there
	// (the broker that tunnels that zone's clients to it) is also its target, and otherwise two. The value is taken from
	// simulated runs, which had 1 to 1.4.
	readersPerZone = 1.25
	// usualOtherZones is how many zones read a broker's relay objects in the usual cluster of three.
	usualOtherZones = 2
)

// RelayNever is the result of RelayBreakEven for prices at which relay objects are not cheaper at any rate.
const RelayNever = math.MaxInt64

// RelayBreakEven returns the bytes per second at which the requests for a broker's relay objects, one per interval,
// cost as much as sending their bytes between zones.
func (p Prices) RelayBreakEven(interval time.Duration) int64 {
	perObject := (p.Put + p.Delete + readersPerZone*usualOtherZones*p.Get) / 1000
	perByte := p.CrossZone / GiB
	// An object is sealed when it is full, so a higher rate makes a byte no cheaper than that.
	if perObject >= perByte*zone.FullObjectBytes {
		return RelayNever
	}
	return int64(math.Ceil(perObject / perByte / interval.Seconds()))
}

// DirectShare returns the traffic that still crosses zones, as a share of the traffic that would cross without affinity
// and zone routing. The values are taken from simulated peaks with spot losses.
func (d Deployment) DirectShare() float64 {
	if d.Routing.Enabled {
		return 0.002 // requests without records, and moves
	}
	return 0.005 // also the consumers of partitions that a full zone has lent to another
}

// RelayPace returns when the brokers seal their relay objects.
func (d Deployment) RelayPace() zone.Pace { return d.Routing.Pace(d.WALBudget) }

func (d Deployment) zoneAware() bool { return d.Zones > 1 && (d.Affinity || d.Routing.Enabled) }

// remote returns the bytes that clients send to leaders in other zones and fetch from them, per produced byte.
func (d Deployment) remote(w Workload) (in, out float64) {
	elsewhere := 1 - 1/float64(max(d.Zones, 1))
	switch {
	case !d.Affinity:
		return elsewhere, elsewhere * float64(w.Subscriptions)
	case w.Keyed:
		return elsewhere, 0
	}
	return 0, 0
}

// Egress returns the bytes that brokers send per produced byte: to subscriptions, and in data, WAL and relay objects.
func (d Deployment) Egress(w Workload) float64 {
	copies := float64(w.Subscriptions + 1)
	if d.ObjectWAL {
		copies++
	}
	if d.Routing.Enabled {
		in, out := d.remote(w)
		copies += in + out
	}
	return copies
}

// ZoneMinimum returns the fewest brokers that the autoscaler keeps in each zone. One suffices if other zones can
// recover its WAL, and no loss of a spot instance can empty the zone.
func (d Deployment) ZoneMinimum() int {
	if d.ObjectWAL && (!d.Spot || d.servingControllers() >= d.Zones) {
		return 1
	}
	return 2
}

// fillZones rounds a number of brokers up until all zones have equally many, and at least their minimum. Controllers
// that serve count towards the zones, but are in neither the argument nor the result.
func (m model) fillZones(brokers int) int {
	perZone := (brokers + m.servingControllers() + m.Zones - 1) / m.Zones
	return max(m.ZoneMinimum(), perZone)*m.Zones - m.servingControllers()
}

// addZoneMinute adds one minute's relay requests and traffic between zones to u.
func (m model) addZoneMinute(u *Usage, byteRate float64, brokers int) {
	gib, crossed := 60*byteRate/GiB, u.Traffic.Crossed
	spread := Traffic{InGiB: gib, OutGiB: gib * float64(m.Subscriptions), Zones: m.Zones}
	crossed.Nodes += m.DirectShare() * spread.weirCrossZone().Total()

	in, out := m.remote(m.Workload)
	nodes := float64(brokers + m.servingControllers())
	inSenders := nodes
	outSenders := nodes
	inRate := byteRate * (in + out) / nodes
	outRate := inRate
	if m.isGathered(byteRate) {
		// The leader sends only to consumers, and the nodes of the other zones only their producers' records.
		inSenders = nodes * (1 - 1/float64(m.Zones))
		outSenders = 1
		inRate = byteRate * in / inSenders
		outRate = byteRate * out
	}
	if !m.relays(inRate) {
		crossed.Producers += gib * in
	}
	if !m.relays(outRate) {
		crossed.Consumers += gib * out
	}
	readers := min(readersPerZone*float64(m.Zones-1), nodes-1)
	if m.isGathered(byteRate) {
		u.Relay = u.Relay.Add(m.relayRequests(inRate, 1).Scale(60 * inSenders))
	}
	u.Relay = u.Relay.Add(m.relayRequests(outRate, readers).Scale(60 * outSenders))
}

// relays reports whether a broker with so many bytes per second for other zones writes them to relay objects.
func (m model) relays(byteRate float64) bool {
	return m.Routing.Enabled && byteRate > 0 && byteRate >= float64(m.pace.MinRate)
}

// relayRequests returns the requests per second for the relay objects of one broker.
func (m model) relayRequests(byteRate, readers float64) Requests {
	if !m.relays(byteRate) {
		return Requests{}
	}
	messages := byteRate / float64(m.MessageSize)
	full := byteRate / zone.FullObjectBytes
	if m.pace.Spacing > 0 {
		full = max(min(full, 1/m.pace.Spacing.Seconds()), byteRate/zone.GrownObjectBytes)
	}
	puts := min(messages, max(1/m.pace.Interval.Seconds(), full))
	return Requests{Put: puts, Get: min(messages, puts*readers), Delete: puts}
}
