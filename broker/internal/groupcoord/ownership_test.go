package groupcoord_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/testrig/corerig"
)

func errorOf[T any](_ T, err error) error { return err }

func TestAStaleGroupCoordinatorRefuses(t *testing.T) {
	corerig.CheckQueries(t, func(b *corerig.Broker) []corerig.Query {
		memory := coordinator.NewMemory(b.Memory.Share(clientmem.Coordinators, 0))
		gs := groupcoord.NewGroups(b.Supervisor, b.Member, b.Storage, b.Topics, memory)
		topic := b.Start().CreateTopic().TopicID()
		b.CreateInternalTopic(replica.OffsetsTopic)
		commit := func() error {
			result, err := groupcoord.Ask[group.CommitResult](b.Scope, gs, "g", func(token group.Token) group.Event {
				offsets := []group.Offset{{Topic: corerig.Topic, TopicID: topic, Offset: 5}}
				return group.Commit{Token: token, Generation: -1, Offsets: offsets}
			})
			if err != nil {
				return err
			}
			return groupcoord.AsError(result.Kinds[0], nil)
		}
		require.NoError(b.T, commit())
		offsets := func() error {
			_, _, err := gs.Offsets(b.Scope, "g", false)
			return err
		}
		heartbeat := func() error {
			result, err := groupcoord.Ask[group.HeartbeatResult](b.Scope, gs, "g", func(token group.Token) group.Event {
				return group.Heartbeat{Token: token, MemberID: "joined at the next coordinator"}
			})
			return groupcoord.AsError(result.Kind, err)
		}
		notCoordinator := coordinator.ErrNotCoordinator
		return []corerig.Query{
			{Name: "repeated commit", Ask: commit, Refusal: notCoordinator, Linearizable: true},
			{Name: "offsets", Ask: offsets, Refusal: notCoordinator, Linearizable: true},
			{
				Name: "unknown member", Ask: heartbeat,
				Answer: groupcoord.RefusalError{Kind: group.UnknownMember}, Refusal: notCoordinator,
			},
			{Name: "read", Ask: func() error { return errorOf(gs.InUse("g")) }, Refusal: notCoordinator},
			{Name: "tenure", Ask: func() error { return errorOf(gs.Tenure("g")) }, Refusal: notCoordinator},
			{Name: "list", Ask: func() error { return errorOf(gs.List()) }, Refusal: coordinator.ErrNotAvailable},
		}
	})
}
