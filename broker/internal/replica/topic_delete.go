package replica

import (
	"errors"
	"time"
	"uuid"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// Deleting a topic in a cluster takes two steps (rule 37), because its partitions have many leaders, and none of them
// may acknowledge a record once the name is free again. First, each leader stops appending and closes its ranges
// without a successor, which is its confirmation. Then a broker that sees no range left with a live leader other than
// itself proposes DeleteTopic.

const (
	// deletingAgain is how long a deletion waits for a change of its topic before it checks again anyway.
	deletingAgain = time.Second
	// deletingLate is how long a broker waits for the first live broker to propose DeleteTopic before it does so
	// itself. That broker may be live and yet do nothing, because it keeps restarting, or because it is waiting for a
	// range that a hole keeps this broker from closing.
	deletingLate = 5 * time.Second
)

// topicNews wakes the task that deletes a topic when that topic changes. If each waited for any change of metadata,
// deleting thousands of topics would take millions of wakeups.
//
// The follow task calls announce, and the topic's task "broker.delete" calls wait. The index makes a change that is
// announced before the wait count too.
type topicNews struct {
	mu      host.Mutex
	changed host.Cond
	index   uint64 // of metadata, as of the latest change
}

func (n *topicNews) announce(index uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index = index
	n.changed.Broadcast()
}

// wait returns once a change after an index is announced.
func (n *topicNews) wait(sc *host.Scope, after uint64, until host.Time) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.index <= after {
		if err := n.changed.Wait(sc, until); err != nil {
			return err
		}
	}
	return nil
}

// beginDeleting looks after a topic marked for deletion, in a task of its own, until it is gone. The follow task calls
// it with every change of the topic.
func (mgr *Manager) beginDeleting(t *Topic) *topicNews {
	if news := mgr.deleting[t.ID]; news != nil {
		return news
	}
	news := &topicNews{}
	news.mu.Init(mgr.h)
	news.changed.Init(mgr.h, &news.mu)
	mgr.deleting[t.ID] = news
	mgr.sup.Go("broker.delete", func(sc *host.Scope) error {
		if err := mgr.deleteTopic(sc, t, news); err != nil {
			failUnlessEnding(sc, mgr.sup, mgr.storage, err)
		}
		return nil
	})
	return news
}

func (mgr *Manager) deleteTopic(sc *host.Scope, t *Topic, news *topicNews) error {
	if err := t.endReplicas(sc); err != nil {
		return err
	}
	// since is when this broker found the deletion ready, or 0 while it is not.
	for since := host.Time(0); ; {
		if err := mgr.sealDeleted(sc, t); err != nil {
			return err
		}
		d := mgr.deletion(t)
		switch {
		case d.gone:
			return nil
		case !d.ready:
			since = 0
		case since == 0:
			since = mgr.h.Now()
		}
		if d.ready && (d.first || mgr.h.Now() >= since.Add(deletingLate)) {
			probe.Hit(probe.BrokerDeletedByOne)
			err := mgr.confirmDeleted(sc, t.ID, d.keep)
			failing.TopicDelete.For(t.Name).Report(mgr.h.Log(), err)
			if err != nil && sc.Err() == nil {
				mgr.h.Log().Warn("waiting for the controllers", "to", "delete a topic", "topic", t.Name, "error", err)
			}
		}
		err := news.wait(sc, d.index, mgr.h.Now().Add(deletingAgain))
		if err != nil && !errors.Is(err, host.ErrTimeout) {
			return err
		}
	}
}

// sealDeleted closes the ranges of t that this broker leads, and opens no successors.
func (mgr *Manager) sealDeleted(sc *host.Scope, t *Topic) error {
	var owned []metadata.Partition
	mgr.meta.Read(func(s *metadata.State) {
		for i := range t.Partitions {
			// A later range is from after an undeletion. Sealing it at its start would lose its records.
			if v, _ := s.PartitionOf(t.Partitions[i].stream); mgr.leads(&v) && v.LeaderEpoch == t.Partitions[i].LeaderEpoch {
				owned = append(owned, v)
			}
		}
	})
	if len(owned) == 0 {
		return nil
	}
	return mgr.sup.Each(sc, len(owned), func(sc *host.Scope, i int) error {
		return mgr.sealDeletedRange(sc, t.Partitions[owned[i].Partition].Replica, &owned[i])
	})
}

// sealDeletedRange closes the range v. r is the partition's replica, if there is one.
func (mgr *Manager) sealDeletedRange(sc *host.Scope, r *Replica, v *metadata.Partition) error {
	end := v.Start
	if r != nil && r.IsOpen() && r.Epoch == v.LeaderEpoch {
		var err error
		if end, err = r.Stream.Seal(sc); errors.Is(err, stream.ErrDead) {
			return nil // the broker ends, and is fenced
		} else if err != nil {
			return err
		}
	}
	seal := &metadatapb.SealAndOpen{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, End: end}
	return mgr.member.Retry(sc, "failed to close deleted partition", func() error {
		_, err := mgr.member.ProposeBulk(sc, metadata.NewCommand(seal))
		return err
	})
}

// deletion is how far the deletion of a topic has come.
type deletion struct {
	index uint64
	gone  bool // it is complete, and may have been undone since
	keep  bool // it can be undone
	ready bool // no other broker leads a range, and this one has stopped appending
	first bool // this broker is the first live one, and so proposes DeleteTopic without delay
}

func (mgr *Manager) deletion(marked *Topic) (d deletion) {
	id := marked.ID
	mgr.meta.Read(func(s *metadata.State) {
		d.index, _ = s.Index()
		t, there := s.Topic(id)
		if !there || t.Undeletes != marked.undeletes {
			d.gone = true
			return
		}
		d.keep = t.Keep
		for i := range t.Streams {
			if v, _ := s.Partition(id, int32(i)); v.Owned && (v.Owner != mgr.member.NodeID || v.OwnerEpoch != mgr.member.Epoch) {
				return
			}
		}
		d.ready, d.first = true, mgr.member.IsFirstLive(s)
	})
	return d
}

// confirmDeleted tells the controller that this broker appends no more to a topic marked as deleting.
func (mgr *Manager) confirmDeleted(sc *host.Scope, id uuid.UUID, keep bool) error {
	del := &metadatapb.DeleteTopic{Id: id[:]}
	if !keep { // otherwise a late command could confirm the next deletion of the same topic
		del.Confirmed = []*metadatapb.Confirmation{{Broker: mgr.member.NodeID, Epoch: mgr.member.Epoch}}
	}
	window.Enter(mgr.h, window.TopicEmptied)
	_, err := mgr.member.ProposeBulk(sc, metadata.NewCommand(del))
	return err
}

// endReplicas ends this broker's replicas of a topic that is marked for deletion.
func (t *Topic) endReplicas(sc *host.Scope) error {
	for _, r := range t.Replicas(nil) {
		if err := r.end(sc, ErrUnknownPartition); err != nil {
			return err
		}
	}
	return nil
}
