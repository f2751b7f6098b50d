package admin

import (
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/stamp"
)

const (
	purgesAtOnce = 16
	purgeTimeout = 30 * time.Second
)

// keeps reports whether the deletion of a topic can be undone. A queue's cannot, because its protocol deletes its
// bindings with it, and many queues are temporary. A topic that purger would remove at once is not kept either.
func (a *Admin) keeps(id uuid.UUID) bool {
	var level metadata.Level
	a.meta.Read(func(s *metadata.State) { level = s.Level() })
	if level < metadata.LevelPipelining || a.DeletedTopicRetention() == 0 || a.storeIsFull() {
		return false
	}
	t := a.topics.ByID(id)
	return t == nil || !t.Internal && !t.Config().Queue.Declared()
}

// DeletedTopicRetention returns how long a deleted topic is kept.
func (a *Admin) DeletedTopicRetention() time.Duration {
	return a.topics.Settings().Duration(clustersettings.DeletedTopicRetention)
}

// KeptTopics is metadata.State.KeptTopics.
func (a *Admin) KeptTopics() (list []metadata.Topic) {
	a.meta.Read(func(s *metadata.State) { list = s.KeptTopics() })
	return list
}

// Undelete brings back one of KeptTopics, and waits until this broker shows it.
func (a *Admin) Undelete(sc *host.Scope, t *metadata.Topic) error {
	limit, err := a.partitionLimit(t.Name, 0)
	if err != nil {
		return err
	}
	return a.apply(sc, &metadatapb.UndeleteTopic{Id: t.ID[:], Undeletes: t.Undeletes, Limit: limit})
}

// Purge removes the data of one of KeptTopics for good, unless it has been undeleted since.
func (a *Admin) Purge(sc *host.Scope, t *metadata.Topic) error {
	return a.apply(sc, &metadatapb.PurgeTopic{Id: t.ID[:], Undeletes: t.Undeletes})
}

func (a *Admin) apply(sc *host.Scope, body any) error {
	res, err := a.member.ProposeBulk(sc, metadata.NewCommand(body))
	if err != nil || a.topics.AwaitApplied(sc, res.GetIndex()) != nil {
		return replica.Explain(replica.ErrTimeout, "the controllers did not respond in time; the change may have been made")
	}
	return refusal(res)
}

// PurgeDeletedTopics makes the reconciling loop purge deleted topics. Call it before the broker starts.
func (a *Admin) PurgeDeletedTopics(loop *reconcile.Loop, every time.Duration, storeIsFull func() bool) {
	a.storeIsFull = storeIsFull
	reconcile.Register(loop, reconcile.Kind[metadata.Topic]{
		Name: "deleted topics", Failing: failing.TopicPurge, List: (&purger{admin: a}).list,
		Remove: func(sc *host.Scope, t metadata.Topic, _ host.Time) error { return a.Purge(sc, &t) },
		Pace: reconcile.Pace{
			Every: every, AtOnce: purgesAtOnce, Timeout: purgeTimeout,
			Retry: backoff.Exponential{Min: time.Second, Max: time.Minute},
		},
	})
}

// purger lists the deleted topics that are to be purged. Only the task of the reconciling loop uses it.
type purger struct {
	admin *Admin
	clock stamp.Clock
	seen  map[int64]stamp.Seen // by the time of a deletion
}

// list returns all kept topics if this broker finds the store full. Otherwise the first live broker lists those that
// have expired, and those that have lost records with a WAL. These would keep that WAL from being released until an
// operator accepts the loss of a topic that nobody sees.
func (p *purger) list() (due []reconcile.Orphan[metadata.Topic]) {
	a := p.admin
	full := a.storeIsFull()
	var kept []metadata.Topic
	holed := map[uuid.UUID]bool{}
	a.meta.Read(func(s *metadata.State) {
		if full || a.member.IsFirstLive(s) {
			kept = s.KeptTopics()
		}
		if len(kept) > 0 {
			holed = topicsWithHoles(s)
		}
	})
	if len(kept) == 0 {
		return nil
	}
	retention := a.DeletedTopicRetention().Milliseconds()
	now := p.clock.Read(a.h.Wall().UnixMilli(), a.h.Now().Sub(0).Milliseconds())
	earlier := p.seen
	p.seen = map[int64]stamp.Seen{}
	for _, t := range kept {
		seen := earlier[t.DeletedMs]
		expired := t.Deleted && now.Wall-now.Correct(t.DeletedMs, &seen) >= retention
		p.seen[t.DeletedMs] = seen
		if full || expired || holed[t.ID] {
			due = append(due, reconcile.Orphan[metadata.Topic]{ID: t.Name + " " + metadata.KafkaID(t.ID), Value: t})
		}
	}
	return due
}

func topicsWithHoles(s *metadata.State) map[uuid.UUID]bool {
	topics := map[uuid.UUID]bool{}
	for _, id := range metadata.Impaired(s) {
		st, _ := s.Outline(id)
		if slices.ContainsFunc(st.Holes, func(h metadata.Hole) bool { return !h.Accepted }) {
			topics[st.Topic] = true
		}
	}
	return topics
}
