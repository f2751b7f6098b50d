package assignor

import (
	"cmp"
	"slices"
)

// Racks tells where the leaders of partitions are.
type Racks interface {
	// Of returns the racks of a topic's partitions, as far as they are known. The caller must not change them.
	Of(topic [16]byte) []string
	// Version changes whenever an earlier result of Of may be out of date.
	Version() uint64
}

// CommonRack returns the rack in which most of the topics have their partition with this index, or "" if none is known.
// Each element of topics lists the racks of one topic's partitions.
func CommonRack(topics [][]string, index int32) (best string) {
	votes := map[string]int{}
	for _, racks := range topics {
		if int(index) >= len(racks) || racks[index] == "" {
			continue
		}
		rack := racks[index]
		votes[rack]++
		if votes[rack] > votes[best] {
			best = rack
		}
	}
	return best
}

// bundle is the partitions with one index in some topics. They all go to the same member.
type bundle struct {
	topics []Topic
	index  int32
	rack   string
}

func (g Group) bundles(topics []Topic) []bundle {
	racks := make([][]string, len(topics))
	for i, t := range topics {
		racks[i] = g.Racks(t.ID)
	}
	list := make([]bundle, topics[0].Partitions)
	for i := range topics[0].Partitions {
		list[i] = bundle{topics, i, CommonRack(racks, i)}
	}
	return list
}

// separately puts each partition of a pool in a bundle of its own, all in one set. They are sorted by index, which
// spreads each topic over the members.
func (g Group) separately(p *pool) [][]bundle {
	var list []bundle
	for i := range p.topics {
		list = append(list, g.bundles(p.topics[i:i+1])...)
	}
	slices.SortStableFunc(list, func(a, b bundle) int { return cmp.Compare(a.index, b.index) })
	return [][]bundle{list}
}

// copartitioned bundles the topics of a pool that have the same partition count, and returns one set for each count.
func (g Group) copartitioned(p *pool) (sets [][]bundle) {
	byCount := map[int32][]Topic{}
	for _, t := range p.topics {
		byCount[t.Partitions] = append(byCount[t.Partitions], t)
	}
	for _, t := range p.topics {
		if topics := byCount[t.Partitions]; topics[0] == t {
			sets = append(sets, g.bundles(topics))
		}
	}
	return sets
}

// localized makes a balanced assignment rack-aware. sets divides a pool into sets of bundles, and Localize runs on
// each.
func (g Group) localized(
	balanced [][]Partition, pools []*pool, sets func(*pool) [][]bundle, interchangeable bool,
) [][]Partition {
	if g.Racks == nil {
		return balanced
	}
	owners, previous := map[Partition]int{}, map[Partition]int{}
	for i, m := range g.Members {
		for _, x := range balanced[i] {
			owners[x] = i
		}
		for _, x := range m.Previous {
			previous[x] = i
		}
	}
	result := make([][]Partition, len(g.Members))
	for _, p := range pools {
		racks := make([]string, len(p.members))
		for at, i := range p.members {
			racks[at] = g.Members[i].Rack
		}
		for _, set := range sets(p) {
			units := make([]Unit, len(set))
			for k, b := range set {
				first := Partition{b.topics[0].ID, b.index}
				units[k] = Unit{Rack: b.rack, Owner: p.position(owners, first), Previous: p.position(previous, first)}
			}
			Localize(units, racks, interchangeable)
			for k, b := range set {
				i := p.members[units[k].Owner]
				for _, t := range b.topics {
					result[i] = append(result[i], Partition{t.ID, b.index})
				}
			}
		}
	}
	return result
}

// position returns where the owner of x is among the pool's members, or Nobody.
func (p *pool) position(owners map[Partition]int, x Partition) int {
	i, owned := owners[x]
	at, subscribed := slices.BinarySearch(p.members, i)
	if !owned || !subscribed {
		return Nobody
	}
	return at
}
