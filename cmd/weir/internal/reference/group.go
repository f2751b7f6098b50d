package reference

import "github.com/weirmq/weir/internal/host"

// group models a rack-aware consumer group: balance comes first, then the leader's zone, then the current owner. Its
// members share their positions, so a handover needs no commit.
type group struct {
	members  []member
	owners   []int       // by partition, an index into members
	assigned []host.Time // by partition, when its owner last changed
}

type member struct {
	consumer *consumer
	router   *router
}

func newGroup(members []member, partitions int) *group {
	g := &group{members: members, owners: make([]int, partitions), assigned: make([]host.Time, partitions)}
	position, end := make([]int64, partitions), make([]int64, partitions)
	for _, m := range members {
		c := m.consumer
		c.group, c.first, c.position, c.end = g, 0, position, end
	}
	return g
}

func (g *group) assign(leaders []*route, now host.Time) {
	quota := (len(leaders) + len(g.members) - 1) / len(g.members)
	counts, placed := make([]int, len(g.members)), make([]bool, len(leaders))
	owns := func(m, p int) bool { return g.owners[p] == m }
	local := func(m, p int) bool { return g.members[m].router.local(leaders[p]) }
	stays := func(m, p int) bool { return owns(m, p) && (leaders[p] == nil || local(m, p)) }
	for _, suits := range []func(m, p int) bool{stays, local, owns, func(int, int) bool { return true }} {
		for p := range leaders {
			for m := range g.members {
				if placed[p] || counts[m] == quota || !suits(m, p) {
					continue
				}
				placed[p] = true
				counts[m]++
				if !owns(m, p) {
					g.owners[p], g.assigned[p] = m, now
					g.members[m].router.notify(0, int32(p))
				}
			}
		}
	}
}
