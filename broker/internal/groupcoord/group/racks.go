package group

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// SetRacks tells the coordinator in which racks the leaders of partitions are. Only groups whose members have racks use
// this, and they react to a change at their next heartbeat.
func (c *Coordinator) SetRacks(racks assignor.Racks) { c.racks = racks }

// unknownRacks is the assignor.Racks of a coordinator that has been given none.
type unknownRacks struct{}

func (unknownRacks) Of([16]byte) []string { return nil }
func (unknownRacks) Version() uint64      { return 0 }

// rackBasis is the racks that a group's targets were computed from.
type rackBasis struct {
	used    bool   // some member had a rack
	version uint64 // of the coordinator's racks, if so
	stale   bool   // a member's rack has changed since
}

func (cg *consumerGroup) racksChanged() bool {
	return cg.racks.stale || cg.racks.used && cg.racks.version != cg.g.coord.racks.Version()
}

// currentRacks returns the value of assignor.Group.Racks for new targets.
func (cg *consumerGroup) currentRacks() func(topic [16]byte) []string {
	cg.racks = rackBasis{used: slices.ContainsFunc(cg.members, func(m *consumerMember) bool { return m.rack != "" })}
	if !cg.racks.used {
		return nil
	}
	cg.racks.version = cg.g.coord.racks.Version()
	return cg.g.coord.racks.Of
}

func (c streamsCoordinator) RacksVersion() uint64 { return c.g.coord.racks.Version() }

func (c streamsCoordinator) Racks(topic string) []string {
	t, _ := c.g.coord.catalog.find(topic)
	return c.g.coord.racks.Of(t.ID)
}
