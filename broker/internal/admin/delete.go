package admin

import (
	"uuid"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// CheckDeletionEnabled returns ErrDeletionDisabled while the cluster's delete.topic.enable is false.
func (a *Admin) CheckDeletionEnabled() error {
	if a.topics.AppliedSettings().Values[clustersettings.DeleteTopics] != 0 {
		return nil
	}
	return replica.Explain(ErrDeletionDisabled,
		"Topic deletion is disabled: the broker setting delete.topic.enable is false.")
}

// FindDeletable returns the id of the topic to delete under a name. That includes one that is not served yet.
func (a *Admin) FindDeletable(name string) (uuid.UUID, error) {
	if t := a.topics.Live(name); t != nil {
		return t.ID, nil
	}
	if id, found := a.topics.PendingID(name); found {
		return id, nil
	}
	return uuid.UUID{}, replica.ErrUnknownPartition
}

// MarkDeleting begins the deletion of a topic and returns the metadata index of the mark. The leaders of its partitions
// finish it (rule 37); AwaitDeleted waits for that. The data stays if the topic can be undeleted (rule 126).
func (a *Admin) MarkDeleting(sc *host.Scope, name string, id uuid.UUID) (uint64, error) {
	if err := a.CheckDeletionEnabled(); err != nil {
		return 0, err
	}
	if replica.IsInternal(name, id) && !a.isOfDeletedTenant(name) {
		return 0, replica.ErrInternalTopic
	}
	if sc.Err() != nil {
		return 0, replica.ErrTimeout // and nothing is deleted
	}
	res, err := a.member.ProposeBulk(sc, metadata.NewCommand(&metadatapb.MarkDeleting{Id: id[:], Keep: a.keeps(id)}))
	if err != nil {
		return 0, replica.ErrTimeout
	}
	return res.GetIndex(), refusal(res)
}

// AwaitDeleted waits until a topic that MarkDeleting has marked is gone. After ErrTimeout the deletion goes on.
func (a *Admin) AwaitDeleted(sc *host.Scope, id uuid.UUID, mark uint64) error {
	// Wait for the mark first, because a topic that is too new for requests to see would look as if it were gone.
	if a.topics.AwaitApplied(sc, mark) != nil || a.topics.AwaitGone(sc, id) != nil {
		return replica.ErrTimeout
	}
	return nil
}

// RecordDeletion asks to delete the records of a partition below Offset.
type RecordDeletion struct {
	Topic     string
	Partition int32
	Offset    int64 // or replica.Latest

	LogStart int64 // afterwards; -1 with an error
	Err      error
}

// DeleteRecords raises the log start offsets of partitions that this broker leads, for a client, and sets LogStart and
// Err of each deletion. It waits until openBy for a partition that is moving here.
func (a *Admin) DeleteRecords(sc *host.Scope, deletions []RecordDeletion, openBy host.Time) {
	var refused error
	if a.CatchUp(sc) != nil {
		refused = replica.ErrTimeout
	}
	for _, want := range deletions { // dormant partitions open together
		if t := a.topics.Live(want.Topic); t != nil && refused == nil {
			t.Wake(want.Partition)
		}
	}
	local := make([]replica.RecordDeletion, len(deletions))
	for i, want := range deletions {
		d := &local[i]
		d.Offset = want.Offset
		switch t := a.topics.Live(want.Topic); {
		case refused != nil:
			d.Err = refused
		case t == nil:
			d.Err = replica.ErrUnknownPartition
		case t.BrokerOnly():
			d.Err = replica.ErrInternalTopic
		default:
			d.Partition, d.Err = a.topics.AwaitAwake(sc, t, want.Partition, openBy)
		}
	}
	a.partitions.DeleteRecords(sc, local)
	for i, d := range local {
		deletions[i].LogStart, deletions[i].Err = d.LogStart, d.Err
	}
}
