package admin

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// ErrUnusable means that an internal topic cannot be created until an operator acts. Its message says how.
var ErrUnusable = errors.New("the internal topic cannot be created")

// internalTopic says how a topic with a reserved name is created.
type internalTopic struct {
	partitions int32          // unless CreateTopics comes first; fixed from then on
	level      metadata.Level // below it, the name is not reserved
	feature    string
}

var internalTopics = map[string]internalTopic{
	coordinator.OffsetsTopic:      {partitions: coordinator.OffsetsPartitions},
	coordinator.TransactionsTopic: {8, metadata.LevelTransactions, "a transaction"},
	coordinator.ShareStateTopic:   {8, metadata.LevelTransactions, "a share group"},
}

// reserves reports whether a topic created under that name is internal.
func (a *Admin) reserves(sc *host.Scope, name string) (bool, error) {
	spec, known := internalTopics[name]
	if !known || a.member.HasLevel(spec.level) {
		return known, nil
	}
	if a.topics.CatchUp(sc) != nil {
		return false, replica.Explain(replica.ErrTimeout, "the controllers did not respond; nothing was created")
	}
	return a.member.HasLevel(spec.level), nil
}

// newTopicID returns the id for a topic, which records whether it is internal.
func (a *Admin) newTopicID(sc *host.Scope, name string) ([]byte, error) {
	id := a.member.NewID()
	reserved, err := a.reserves(sc, name)
	if reserved && name != coordinator.OffsetsTopic {
		replica.MarkInternal(id)
	}
	return id, err
}

// EnsureOffsetsTopic creates the offsets topic if there is none yet.
func (a *Admin) EnsureOffsetsTopic(sc *host.Scope) error {
	return a.EnsureInternalTopic(sc, coordinator.OffsetsTopic)
}

// EnsureInternalTopic creates an internal topic if there is none yet. Errors other than ErrUnusable are temporary.
func (a *Admin) EnsureInternalTopic(sc *host.Scope, name string) error {
	if t := a.topics.ByName(name); t != nil && t.Internal {
		return nil
	}
	spec := internalTopics[name]
	if reserved, err := a.reserves(sc, name); err != nil {
		return err
	} else if !reserved {
		return replica.Explain(ErrUnusable, session.NeedsLevel(spec.feature, spec.level))
	}
	_, err := a.CreateTopic(sc, &TopicSpec{Name: name, Partitions: spec.partitions})
	if !errors.Is(err, ErrTopicExists) && !errors.Is(err, ErrTopicName) {
		return err
	}
	var other metadata.Topic
	found := false
	a.meta.Read(func(s *metadata.State) { other, found = s.TopicInTheWay(name) })
	switch {
	case !found || other.Deleting:
		return ErrNoLeader
	case !replica.IsInternal(other.Name, other.ID):
		return replica.Explain(ErrUnusable, fmt.Sprintf(
			"the ordinary topic %s has the name of the internal topic %s; copy its records elsewhere and delete it",
			other.Name, name))
	}
	a.topics.Refresh(sc)
	return nil
}
