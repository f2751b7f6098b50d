package streamsgroup

import shared "github.com/weirmq/weir/broker/internal/groupcoord/assignor"

func (g *Group) basis(standbys int, racked bool) assignorBasis {
	basis := assignorBasis{layout: g.layout, standbys: standbys, racked: racked}
	if racked {
		basis.racks = g.coord.RacksVersion()
	}
	return basis
}

// taskRacks returns, for each task in order, the rack that leads most of its input partitions.
func (g *Group) taskRacks() (racks []string) {
	for s, tasks := range g.layout.tasks {
		var inputs [][]string
		for _, name := range g.topology.Subtopologies[s].Inputs() {
			inputs = append(inputs, g.coord.Racks(name))
		}
		for partition := range tasks {
			racks = append(racks, shared.CommonRack(inputs, partition))
		}
	}
	return racks
}

// localize exchanges active tasks so that they run in their racks. Members keep their counts, and so processes keep
// their proportions.
func (a *assignor) localize(taskRacks []string) {
	racks, index := make([]string, len(a.members)), map[*assignee]int{}
	for i, m := range a.members {
		racks[i], index[m] = m.rack, i
	}
	units := make([]shared.Unit, len(a.placements))
	for k, p := range a.placements {
		units[k] = shared.Unit{Rack: taskRacks[k], Owner: index[p.active], Previous: shared.Nobody}
	}
	for i, m := range a.members {
		for _, r := range m.previous {
			if a.find(r.task) == nil {
				continue
			}
			u := &units[a.first[r.subtopology]+int(r.partition)]
			if r.standby {
				u.Standbys = append(u.Standbys, i)
			} else {
				u.Previous = i
			}
		}
	}
	shared.Localize(units, racks, false)
	for k, u := range units {
		a.placements[k].active = a.members[u.Owner]
	}
}
