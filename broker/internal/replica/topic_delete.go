package replica

import (
	"errors"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/stream"
)

// Deletion in a cluster (PROTOCOL rule 37). A topic has many owners, and one command cannot name what all of them
// say. So each stops appending and closes its ranges for nobody, which is its confirmation; whoever sees none open any
// more, or only such whose owners were fenced, deletes the topic.

const (
	// deletingAgain is how long a deletion waits for news before it looks again.
	deletingAgain = time.Second
	// deletingLate is how long it waits for the broker that should end it. That one may be live and yet do nothing: it
	// starts, again and again, or a hole keeps this one from closing a range.
	deletingLate = 5 * time.Second
)

// beginDeleting looks after a topic marked for deletion, in a task of its own, until it is gone. The follow task calls
// it with every look.
func (mgr *Manager) beginDeleting(t *Topic) {
	if mgr.deleting[t.ID] {
		return
	}
	mgr.deleting[t.ID] = true
	mgr.sup.Go("broker.delete", func(sc *host.Scope) error {
		if err := mgr.deleteTopic(sc, t); err != nil && sc.Err() == nil && !mgr.sup.Draining() {
			mgr.sup.Fail(err)
		}
		return nil
	})
}

func (mgr *Manager) deleteTopic(sc *host.Scope, t *Topic) error {
	if err := t.endReplicas(sc); err != nil {
		return err
	}
	for since := host.Time(0); ; {
		if err := mgr.sealDeleted(sc, t); err != nil {
			return err
		}
		d := mgr.deletion(t.ID)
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
			err := mgr.confirmDeleted(sc, t.ID)
			if err != nil && sc.Err() == nil {
				mgr.h.Log().Warn("waiting for the controllers", "to", "delete a topic", "topic", t.Name, "error", err)
			}
		}
		_, err := mgr.meta.Wait(sc, d.index, mgr.h.Now().Add(deletingAgain))
		if err != nil && !errors.Is(err, host.ErrTimeout) {
			return err
		}
	}
}

// sealDeleted closes the ranges of a topic that this broker owns, for nobody.
func (mgr *Manager) sealDeleted(sc *host.Scope, t *Topic) error {
	for i := range t.Partitions {
		var v metadata.Partition
		mgr.meta.Read(func(s *metadata.State) { v, _ = s.PartitionOf(t.Partitions[i].stream) })
		if !mgr.leads(&v) {
			continue
		}
		end := v.Start
		if p := t.Partitions[i].Replica; p != nil && p.IsOpen() && p.Epoch == v.LeaderEpoch {
			var err error
			if end, err = p.Stream.Seal(sc); errors.Is(err, stream.ErrDead) {
				return nil // the broker ends, and is fenced
			} else if err != nil {
				return err
			}
		}
		cmd := &metadatapb.SealAndOpen{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, End: end}
		if _, err := mgr.member.ProposeWithRetry(sc, "failed to close deleted partition", cmd); err != nil {
			return err
		}
	}
	return nil
}

// deletion is how far the deletion of a topic has come.
type deletion struct {
	index uint64
	gone  bool
	ready bool // no owner can append any more, but for this broker, which does not
	first bool // it is this broker that says so
}

func (mgr *Manager) deletion(id metadata.UUID) (d deletion) {
	mgr.meta.Read(func(s *metadata.State) {
		d.index, _ = s.Index()
		t, there := s.Topic(id)
		if !there {
			d.gone = true
			return
		}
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
func (mgr *Manager) confirmDeleted(sc *host.Scope, id metadata.UUID) error {
	confirmed := []*metadatapb.Confirmation{{Broker: mgr.member.NodeID, Epoch: mgr.member.Epoch}}
	del := &metadatapb.DeleteTopic{Id: id[:], Confirmed: confirmed}
	window.Enter(mgr.h, window.TopicEmptied)
	_, err := mgr.meta.Propose(sc, metadata.NewCommand(del))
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
