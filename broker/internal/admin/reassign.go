package admin

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// reassignTries bounds the attempts to begin a move while the partition's leader keeps changing.
const reassignTries = 5

// CheckReassignment returns an error if the partition does not exist or a replica list is given and invalid.
func (a *Admin) CheckReassignment(topic string, partition int32, replicas []int32) (err error) {
	if _, _, _, known := a.reassigned(topic, partition); !known {
		return replica.ErrUnknownPartition
	}
	if replicas != nil {
		a.meta.Read(func(s *metadata.State) { err = checkReplicas(s, replicas) })
	}
	return err
}

// Reassign moves one partition to the first broker in replicas, and pins it there. A nil list asks to cancel its move.
func (a *Admin) Reassign(sc *host.Scope, topic string, partition int32, replicas []int32) error {
	if err := a.CheckReassignment(topic, partition, replicas); err != nil {
		return err
	}
	var res *metadatapb.Result
	for range reassignTries {
		v, move, moving, known := a.reassigned(topic, partition)
		switch {
		case !known:
			return replica.ErrUnknownPartition
		case replicas == nil && moving:
			return replica.Explain(ErrReassigning, "a reassignment in progress cannot be cancelled")
		case replicas == nil:
			return replica.Explain(ErrNotReassigning, "no reassignment is in progress for the partition")
		case moving && (move.Nobody || move.To != replicas[0]):
			if a.awaitAutomaticMove(sc, move) {
				continue
			}
			return replica.Explain(ErrReassigning, "the partition is already being reassigned to another broker")
		case moving || v.Owned && v.Owner == replicas[0]:
			return a.pin(sc, topic, partition, replicas[0])
		}
		cmd := &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &replicas[0]}
		if a.member.Failover() {
			cmd.Origin = metadatapb.MoveOrigin_MOVE_ORIGIN_OPERATOR
		}
		var err error
		if res, err = a.member.ProposeBulk(sc, metadata.NewCommand(cmd)); err != nil {
			return replica.Explain(replica.ErrTimeout,
				"the controllers did not respond; the reassignment may or may not have started")
		}
		switch res.GetRefusal() {
		case metadatapb.Refusal_REFUSAL_LEADER_EPOCH, metadatapb.Refusal_REFUSAL_SEALED, metadatapb.Refusal_REFUSAL_MOVING:
			continue // this broker's metadata was out of date
		case metadatapb.Refusal_REFUSAL_NO_TARGET:
			return replica.Explain(ErrAssignment, res.GetDetail())
		case metadatapb.Refusal_REFUSAL_OWED:
			return replica.Explain(ErrReassigning, res.GetDetail())
		case metadatapb.Refusal_REFUSAL_HOLE, metadatapb.Refusal_REFUSAL_NOT_OWNED:
			return replica.Explain(ErrNoLeader, res.GetDetail())
		}
		return refusal(res)
	}
	return replica.Explain(ErrNoLeader, cmp.Or(res.GetDetail(), "the partition keeps changing its leader; retry"))
}

// reassigned returns a partition from metadata, and its move if it has one.
func (a *Admin) reassigned(topic string, n int32) (v metadata.Partition, m metadata.Move, moving, known bool) {
	a.meta.Read(func(s *metadata.State) {
		t, there := s.TopicByName(topic)
		if !there || t.Deleting {
			return
		}
		if v, known = s.Partition(t.ID, n); known {
			m, moving = s.Move(v.Stream)
		}
	})
	return v, m, moving, known
}

// Reassignment is a move with the name of its topic.
type Reassignment struct {
	metadata.Move
	TopicName string
}

// Moves returns the moves that have begun, by topic and partition.
func (a *Admin) Moves() (list []Reassignment) {
	a.meta.Read(func(s *metadata.State) {
		for _, m := range s.Moves() {
			list = append(list, Reassignment{m, s.TopicName(m.Topic)})
		}
	})
	slices.SortFunc(list, func(x, y Reassignment) int {
		if x.TopicName != y.TopicName {
			return strings.Compare(x.TopicName, y.TopicName)
		}
		return int(x.Partition - y.Partition)
	})
	return list
}
