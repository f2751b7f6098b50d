package smallworld

import (
	"math/bits"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

// zonalStores says which zonal stores the object WALs of a setup have. It is the name of its kind of WAL.
type zonalStores string

const (
	threeStores zonalStores = "zonal-stores"
	// oneStoreDead has lost the store of the leader's zone just before the event, so the WALs still list it.
	oneStoreDead zonalStores = "dead-zonal-store"

	storeZones = 3
	// zonalRequest is the longest that a zonal store takes for a request.
	zonalRequest = 6 * time.Millisecond
	// unwritableTime is how soon a store that refuses writes has left the lists of the WALs.
	unwritableTime = 45 * time.Second
)

// zonalStoresOf gives zonal stores to three scenarios: one whose clients follow the leader, one whose clients stay,
// and one whose load leaves much to recover.
func zonalStoresOf(s Scenario) []zonalStores {
	name := s.protocol.Name
	if s.load != nil && s.load.name == resident.Java.Name {
		return []zonalStores{threeStores}
	}
	if s.routed || s.zonal || name != resident.Kafka.Name && name != resident.AMQP.Name {
		return nil
	}
	return []zonalStores{threeStores, oneStoreDead}
}

func (z zonalStores) settings() zonalstores.Settings {
	if z == "" {
		return zonalstores.Settings{}
	}
	return zonalstores.Settings{Stores: storeZones, Latency: sim.Latency{Min: zonalRequest / 3, Max: zonalRequest / 2}}
}

func zoneOfPart(p part) string { return zonalstores.Zone(bits.TrailingZeros8(uint8(p)) % storeZones) }

// awaitZonalCommits waits until both leaders commit to the zonal stores, and then lets one die if the setup says so.
func (x *world) awaitZonalCommits() error {
	if x.stores == "" {
		return nil
	}
	err := x.await("the zonal stores to be used", func() bool {
		return x.zonalStores.Uses(x.playing(leader).Machine) && x.zonalStores.Uses(x.playing(other).Machine)
	})
	if x.stores == oneStoreDead {
		x.zonalStores.LoseZone(zoneOfPart(leader))
	}
	return err
}

// zonalEvents are the events of the leader, and the loss of its zone's store with or without it.
func zonalEvents(s Setup) []event {
	list := brokerEvents(s, leader)
	if s.stores == oneStoreDead {
		return list
	}
	return append(list, zoneEvents()...)
}

func zoneEvents() []event {
	loseStore := func(x *world, m *member) { x.zonalStores.LoseZone(m.cfg.Rack) }
	loseZone := func(x *world, m *member) {
		loseStore(x, m)
		m.crash()
	}
	return []event{
		{name: "lose-store", target: leader, happen: loseStore, lasts: longPause},
		{name: "lose-zone", target: leader, touches: leader, harm: loss, stall: failoverStall, happen: loseZone},
		{
			name: "lose-zone+listing-refused", target: leader, touches: leader, harm: loss, stall: failoverStall + retryStall,
			happen: func(x *world, m *member) {
				loseZone(x, m)
				x.zonalStores.RefuseNextListings()
			},
		},
		{
			name: "unwritable-stores+crash", target: leader, touches: applicationBrokers | other, harm: loss,
			stall: failoverStall, lasts: unwritableTime + failoverStall, late: true,
			happen: func(x *world, m *member) {
				x.zonalStores.RefuseWrites(zoneOfPart(front), zoneOfPart(leader))
				x.w.After(host.Time(unwritableTime), m.crash)
			},
		},
	}
}
