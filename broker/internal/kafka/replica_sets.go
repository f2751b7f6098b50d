package kafka

import (
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
)

// repeatedReplicasMax bounds a replica list that is longer than the list of brokers, because CreateTopics accepts any
// replication factor.
const repeatedReplicasMax = 9

// replicaSets derives the replica lists of one response. A partition has no followers: the brokers after its leader
// are candidate leaders, which hold no copy and serve no fetch. Lists depend only on metadata, so all brokers agree.
type replicaSets struct {
	live    []session.Endpoint // by id
	zones   [][]int32          // the ids in each rack; built on first use
	oneRack bool               // derived replicas share the leader's rack
	derived map[derivedSet][]int32
	anyLive []session.Endpoint // on any listener; found on first use
}

type derivedSet struct {
	leader int32
	factor int
}

// of returns the replicas of partition n of t under a leader: the leader, the live brokers of its assignment, and
// others from as many racks as possible. The caller must not change the list.
func (r *replicaSets) of(t *replica.Topic, n, leader int32) []int32 {
	assigned, factor := t.RequestedReplicas(n)
	if assigned == nil {
		return r.derive(leader, factor)
	}
	list := append(make([]int32, 0, factor), leader)
	for _, id := range assigned {
		if id != leader && len(list) < factor && r.isLive(id) {
			list = append(list, id)
		}
	}
	return r.fill(list, factor)
}

// includes reports whether a broker is among the replicas of a partition that has a leader.
func (r *replicaSets) includes(t *replica.Topic, n, broker int32) bool {
	leader := t.Partitions[n].Leader
	return leader >= 0 && slices.Contains(r.of(t, n, leader), broker)
}

func (r *replicaSets) isLive(id int32) bool {
	_, found := slices.BinarySearchFunc(r.live, id, func(e session.Endpoint, id int32) int { return int(e.ID) - int(id) })
	return found
}

// isLiveElsewhere reports whether a broker is live, but lacks the listener of the response.
func (r *replicaSets) isLiveElsewhere(s *Server, id int32) bool {
	if r.anyLive == nil {
		r.anyLive = s.Member.Brokers()
	}
	_, found := session.FindEndpoint(r.anyLive, id)
	return found && !r.isLive(id)
}

func (r *replicaSets) derive(leader int32, factor int) []int32 {
	key := derivedSet{leader, factor}
	if r.derived[key] == nil {
		if r.derived == nil {
			r.derived = map[derivedSet][]int32{}
		}
		r.derived[key] = r.fill([]int32{leader}, factor)
	}
	return r.derived[key]
}

// fill extends a list that begins with the leader to factor entries. With too few brokers it repeats them: a shorter
// list would look like a change of the factor or a shrunken ISR, and an unknown id like a dead broker.
func (r *replicaSets) fill(list []int32, factor int) []int32 {
	if len(list) >= factor {
		return list
	}
	for id := range r.successors(list[0]) {
		if len(list) == factor {
			break
		}
		if !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	for i := 0; len(list) < min(factor, repeatedReplicasMax); i++ {
		list = append(list, list[i])
	}
	return list
}

// successors yields all live brokers, one from each rack in turn. It starts at the leader's rack and in each rack at
// the index that the leader has in its own, so that replicas are spread as evenly as leaders are. With oneRack it
// yields only that rack.
func (r *replicaSets) successors(leader int32) iter.Seq[int32] {
	zones := r.byZone()
	firstZone, place, longest := 0, 0, 0
	for z, ids := range zones {
		if i, found := slices.BinarySearch(ids, leader); found {
			firstZone, place = z, i
		}
		longest = max(longest, len(ids))
	}
	if r.oneRack && len(zones) > 0 {
		zones, firstZone = zones[firstZone:firstZone+1], 0
	}
	return func(yield func(int32) bool) {
		for round := range longest {
			for z := range zones {
				ids := zones[(firstZone+z)%len(zones)]
				if round < len(ids) && !yield(ids[(place+round)%len(ids)]) {
					return
				}
			}
		}
	}
}

func (r *replicaSets) byZone() [][]int32 {
	if r.zones != nil {
		return r.zones
	}
	racks := map[string][]int32{}
	for _, e := range r.live {
		rack := ""
		if e.Rack != nil {
			rack = *e.Rack
		}
		racks[rack] = append(racks[rack], e.ID)
	}
	for _, rack := range slices.Sorted(maps.Keys(racks)) {
		r.zones = append(r.zones, racks[rack])
	}
	return r.zones
}

// changesFactor reports whether a reassignment names more or fewer brokers than the partition's replication factor.
func changesFactor(t *replica.Topic, n int32, replicas []int32) bool {
	if t == nil || !t.Has(n) || replicas == nil {
		return false
	}
	_, factor := t.RequestedReplicas(n)
	return len(replicas) != factor
}

// storeReplicaLists stores the replica list of each reassignment that resp reports as successful. If storing fails, it
// puts the error in those results.
func storeReplicaLists(
	s *Server, sc *host.Scope, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
) {
	var lists admin.ReplicaLists
	var results []*kmsg.AlterPartitionAssignmentsResponseTopicPartition
	for i, rt := range req.Topics {
		t := s.Topics.Live(rt.Topic)
		for j, p := range rt.Partitions {
			if result := &resp.Topics[i].Partitions[j]; result.ErrorCode == 0 && t != nil && p.Replicas != nil {
				lists.Add(t.ID, p.Partition, p.Replicas)
				results = append(results, result)
			}
		}
	}
	code, text := describeError(s.Admin.SetReplicas(sc, &lists))
	for _, result := range results {
		result.ErrorCode, result.ErrorMessage = int16(code), errorMessage(text)
	}
}
