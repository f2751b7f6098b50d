package streamsgroup

import (
	"cmp"
	"slices"
)

// Tasks names some tasks of one subtopology.
type Tasks struct {
	Subtopology string
	Partitions  []int32
}

// Assignment lists a member's tasks by role.
type Assignment struct{ Active, Standby []Tasks }

// TaskOffset is the sum of the changelog offsets of a task.
type TaskOffset struct {
	Subtopology string
	Partition   int32
	Offset      int64
}

// task names its subtopology by index, which is stable because a group's topology never changes. The index is -1 for a
// subtopology that a client reports and the topology lacks.
type task struct{ subtopology, partition int32 }

func (t task) compare(u task) int {
	return cmp.Or(cmp.Compare(t.subtopology, u.subtopology), cmp.Compare(t.partition, u.partition))
}

// replica is a task in one role.
type replica struct {
	task
	standby bool
}

func compareReplicas(a, b replica) int {
	switch {
	case a.standby == b.standby:
		return a.compare(b.task)
	case a.standby:
		return 1
	}
	return -1
}

// replicaSet is sorted, with active replicas first. It is never changed in place.
type replicaSet []replica

func newReplicaSet(list []replica) replicaSet {
	slices.SortFunc(list, compareReplicas)
	return slices.Compact(list)
}

func (s replicaSet) has(r replica) bool {
	_, ok := slices.BinarySearchFunc(s, r, compareReplicas)
	return ok
}

// resolve converts an assignment that a client reports to a replicaSet. It returns nil only if a is nil.
func (t *Topology) resolve(a *Assignment) replicaSet {
	if a == nil {
		return nil
	}
	list := []replica{}
	for i, tasks := range slices.Concat(a.Active, a.Standby) {
		subtopology := t.index(tasks.Subtopology)
		for _, p := range tasks.Partitions {
			list = append(list, replica{task{subtopology, p}, i >= len(a.Active)})
		}
	}
	return newReplicaSet(list)
}

// named is the inverse of resolve.
func (t *Topology) named(s replicaSet) (a Assignment) {
	for i, r := range s {
		list := &a.Active
		if r.standby {
			list = &a.Standby
		}
		if len(*list) == 0 || s[i-1].subtopology != r.subtopology {
			*list = append(*list, Tasks{Subtopology: t.Subtopologies[r.subtopology].ID})
		}
		last := &(*list)[len(*list)-1]
		last.Partitions = append(last.Partitions, r.partition)
	}
	return a
}

// heldReplica is a replica that a member was given and has not released.
type heldReplica struct {
	replica
	since    int32 // the member epoch from which it has held it (KIP-1251); 0 after a static member has left
	revoking bool
}

// taskOffset is a TaskOffset of a task that exists.
type taskOffset struct {
	task
	offset int64
}
