package admin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// Assignment lists the replicas that a client chose for each new partition. A partition has no followers, so only
// its leader matters: the first replica that can take partitions.
type Assignment [][]int32

// checkReplicas applies Kafka's rules for the replica list of one partition.
func checkReplicas(s *metadata.State, replicas []int32) error {
	if len(replicas) == 0 {
		return replica.Explain(ErrAssignment, "the replica list is empty; name at least one broker")
	}
	for i, id := range replicas {
		if _, known := s.Broker(id); !known {
			return replica.Explain(ErrAssignment, fmt.Sprintf("the replica list names broker %d, which is not registered", id))
		}
		if slices.Contains(replicas[:i], id) {
			return replica.Explain(ErrAssignment, fmt.Sprintf("the replica list names broker %d more than once", id))
		}
	}
	return nil
}

// leaders validates the assignment and returns the leader of each partition.
func (as Assignment) leaders(s *metadata.State) ([]int32, error) {
	available := map[int32]bool{}
	for _, seat := range s.Seats() {
		available[seat.Broker] = true
	}
	leaders := make([]int32, len(as))
	for n, replicas := range as {
		if err := checkReplicas(s, replicas); err != nil {
			return nil, err
		}
		first := slices.IndexFunc(replicas, func(id int32) bool { return available[id] })
		switch {
		case len(replicas) != len(as[0]):
			return nil, replica.Explain(ErrAssignment, fmt.Sprintf(
				"the replica lists must have one length, but have %d and %d brokers", len(as[0]), len(replicas)))
		case first < 0:
			return nil, replica.Explain(ErrAssignment, fmt.Sprintf(
				"every broker in the replica list %v is fenced, draining or still starting", replicas))
		}
		leaders[n] = replicas[first]
	}
	return leaders, nil
}

// owners returns the leaders of n new partitions, and whether the controllers may choose others.
func (a *Admin) owners(n int32, as Assignment) (owners []int32, place bool, err error) {
	if as == nil {
		owners, place = a.member.Owners(n)
		return owners, place, nil
	}
	if len(as) != int(n) {
		return nil, false, replica.Explain(ErrAssignment,
			fmt.Sprintf("the request adds %d partitions, but has %d replica lists", n, len(as)))
	}
	a.meta.Read(func(s *metadata.State) { owners, err = as.leaders(s) })
	return owners, false, err
}

// pinAssigned pins the partitions from first on to the leaders that a client chose for them, so that the balancer does
// not move them.
func (a *Admin) pinAssigned(sc *host.Scope, topic string, first int32, leaders []int32) error {
	if !a.member.Failover() {
		return nil
	}
	partitions := map[int32][]int32{}
	for i, id := range leaders {
		partitions[id] = append(partitions[id], first+int32(i))
	}
	for _, id := range slices.Sorted(maps.Keys(partitions)) {
		res, err := a.member.ProposeBulk(sc, metadata.NewCommand(&metadatapb.SetPins{
			Topic: topic, Partitions: partitions[id], Broker: &id,
		}))
		if err != nil {
			return replica.Explain(replica.ErrTimeout,
				"the partitions were created, but the controllers did not confirm their pins; reassign them to pin them")
		}
		if err := refusal(res); err != nil {
			return err
		}
	}
	return nil
}
