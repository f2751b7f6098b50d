package assignor

import "slices"

// Unit is what is assigned as a whole: a partition, the partitions of one number in co-partitioned topics, or a task.
type Unit struct {
	Rack     string // "" if it is not known
	Owner    int    // index of a member
	Previous int    // the owner in the last assignment, or Nobody
	Standbys []int  // members that already have its state, and so are the next best owners
}

// Nobody is the index of no member.
const Nobody = -1

// Localize changes the owners of a balanced assignment so that as many units as possible are in their owner's rack.
// racks has the rack of each member. Units otherwise stay with their previous owner, and earlier units have priority.
//
// Each member keeps its number of units, unless interchangeable is set. The members' numbers must then differ by at
// most one, and a member may pass its extra unit to another.
func Localize(units []Unit, racks []string, interchangeable bool) {
	l := localizer{units: units, racks: racks, room: make([]int, len(racks))}
	for _, u := range units {
		l.room[u.Owner]++
	}
	if interchangeable {
		l.tradeRemainders()
	}
	l.owners = slices.Repeat([]int{Nobody}, len(units))
	l.fill(true)
	// Keep the balanced assignment unless the new one has more units in their own racks.
	gain := 0
	for i, u := range units {
		if l.owners[i] != Nobody {
			gain++
		}
		if l.isLocal(u, u.Owner) {
			gain--
		}
	}
	if gain <= 0 {
		return
	}
	l.fill(false)
	for i := range units {
		units[i].Owner = l.owners[i]
	}
}

// localizer is an assignment in progress.
type localizer struct {
	units  []Unit
	owners []int    // by unit
	racks  []string // by member
	room   []int    // by member: how many more units it may take
}

func (l *localizer) isLocal(u Unit, member int) bool {
	return u.Rack != "" && u.Rack == l.racks[member]
}

// tradeRemainders decides which members get the extra units of an uneven division. It moves room for one unit from a
// member whose rack has more room than units to a member whose rack has more units than room.
func (l *localizer) tradeRemainders() {
	excess, had := map[string]int{}, make([]int, len(l.racks))
	for _, u := range l.units {
		if u.Rack != "" {
			excess[u.Rack]++
		}
		if u.Previous != Nobody {
			had[u.Previous]++
		}
	}
	members := make([]int, len(l.racks))
	for m, rack := range l.racks {
		members[m] = m
		excess[rack] -= l.room[m]
	}
	slices.SortStableFunc(members, func(a, b int) int { return had[a] - had[b] })
	base, givers := slices.Min(l.room), members
	for _, to := range slices.Backward(members) {
		if l.room[to] > base || excess[l.racks[to]] <= 0 {
			continue
		}
		at := slices.IndexFunc(givers, func(m int) bool { return l.room[m] > base && excess[l.racks[m]] < 0 })
		if at < 0 {
			return
		}
		from := givers[at]
		givers = givers[at+1:]
		l.room[from]--
		l.room[to]++
		excess[l.racks[from]]++
		excess[l.racks[to]]--
	}
}

// fill gives out the units that have no owner yet, either within their racks or anywhere.
func (l *localizer) fill(local bool) {
	offer := func(i, m int) {
		if l.owners[i] == Nobody && m != Nobody && l.room[m] > 0 && (!local || l.isLocal(l.units[i], m)) {
			l.owners[i] = m
			l.room[m]--
		}
	}
	for i, u := range l.units {
		offer(i, u.Previous)
	}
	for i, u := range l.units {
		for _, m := range u.Standbys {
			offer(i, m)
		}
		offer(i, u.Owner)
	}
	scope := func(rack string) string {
		if local {
			return rack
		}
		return ""
	}
	waiting := map[string][]int{}
	for m, rack := range l.racks {
		waiting[scope(rack)] = append(waiting[scope(rack)], slices.Repeat([]int{m}, l.room[m])...)
	}
	// The units that move anyway go first, so that fewer of the others have to.
	for _, stays := range []bool{false, true} {
		for i, u := range l.units {
			queue := waiting[scope(u.Rack)]
			if l.owners[i] == Nobody && len(queue) > 0 && stays == (u.Owner == u.Previous) {
				offer(i, queue[0])
				waiting[scope(u.Rack)] = queue[1:]
			}
		}
	}
}
