package replica

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// change is the difference between two views of the topics.
type change struct {
	index      uint64 // of metadata
	next, gone []*Topic
	forgotten  []*Topic // what coordinators and the engine are to forget; see keptTopics.toForget
	openings   []*Replica
	reopenings []*Replica // they failed to open before, and may have to read their whole logs
	leavers    []*Replica // their ranges have ended
	awake      int        // record partitions that were open or opening before
	toWarm     bool       // it leaves partitions dormant that are to open in the background
}

// schedule decides when replicas open and close relative to the publication of a change.
//
// Only the Manager's follow task calls it, or the starting task before that runs.
type schedule interface {
	// continues reports whether v describes the same range as was, and whether its replica stays.
	continues(was *Assignment, v *metadata.Partition) (same, keep bool)
	// apply carries out a change and publishes it.
	apply(sc *host.Scope, c *change) error
	// delete stops the replicas of the topics that are marked for deletion after c, and confirms that (rule 37).
	delete(sc *host.Scope, c *change) error
	// startMoves begins to move replicas to other brokers when metadata says so.
	startMoves()
}

// standalone finishes each step in the follow task, so that requests see only replicas that are open or dormant.
// Reopenings are the exception, because they can take minutes.
type standalone struct{ mgr *Manager }

func (standalone) startMoves() {}

func (standalone) continues(*Assignment, *metadata.Partition) (same, keep bool) { return true, true }

// openingTasks bounds the partitions that a standalone broker opens at a time. Each waits for a WAL commit, which takes
// a tenth of a second on an object WAL, so thousands have to share one.
const openingTasks = 4096

func (s standalone) apply(sc *host.Scope, c *change) error {
	mgr := s.mgr
	err := fanout.Each(sc, mgr.h, len(c.openings), mgr.sup.AtMost(openingTasks, "broker.follow.open"),
		func(sc *host.Scope, i int) error { return c.openings[i].open(sc, mgr.storage) })
	if err != nil {
		return err
	}
	// Forget again, because requests may have committed offsets during the deletion. This comes before publish, while no
	// request can see a new topic of the same name.
	if err := mgr.forgetTopics(sc, c.forgotten...); err != nil {
		return err
	}
	mgr.publish(c)
	mgr.beginOpening(c.reopenings)
	return nil
}

func (s standalone) delete(sc *host.Scope, c *change) error {
	mgr := s.mgr
	// A topic that is kept has to close its ranges, which waits for the WAL and must not hold up the follow task.
	mgr.deleteInTasks(c, isKept)
	leaving := slices.DeleteFunc(slices.Clone(mgr.topics.leavingTopics()), isKept)
	if len(leaving) == 0 {
		return nil
	}
	for _, t := range leaving {
		if err := t.endReplicas(sc); err != nil {
			return err
		}
	}
	// Forget the committed offsets before confirming the deletion. Afterwards the name is free for a new topic, which must
	// not find them, and a crash would leave nobody to forget them.
	if err := mgr.forgetTopics(sc, leaving...); err != nil {
		return err
	}
	return fanout.Each(sc, mgr.h, len(leaving), session.BulkCommands,
		func(sc *host.Scope, i int) error { return mgr.confirmDeleted(sc, leaving[i].ID, false) })
}

// clustered publishes first and does the rest in other tasks, because each step may wait for another broker or for
// the lease. Requests see a replica that is opening as not led here yet.
type clustered struct{ mgr *Manager }

func (s clustered) startMoves() { s.mgr.sup.Go("broker.moves", s.mgr.mover.driveMoves) }

func (s clustered) continues(was *Assignment, v *metadata.Partition) (same, keep bool) {
	same = was.LeaderEpoch == v.LeaderEpoch
	return same, same && s.mgr.leads(v)
}

func (s clustered) apply(_ *host.Scope, c *change) error {
	mgr := s.mgr
	mgr.publish(c)
	if len(c.forgotten) > 0 { // their offsets are hidden meanwhile, and the next coordinator drops any that commit later
		mgr.sup.Go("broker.forget", func(sc *host.Scope) error {
			_ = mgr.forgetTopics(sc, c.forgotten...) // an error is the end of the broker
			return nil
		})
	}
	for _, t := range c.gone {
		c.leavers = t.Replicas(c.leavers)
	}
	mgr.beginOpening(c.openings)
	mgr.beginOpening(c.reopenings)
	mgr.retire(c.leavers)
	return nil
}

func (s clustered) delete(_ *host.Scope, c *change) error {
	s.mgr.deleteInTasks(c, func(*Topic) bool { return true })
	return nil
}

// deleteInTasks starts a task for each selected topic that is marked for deletion, and tells the tasks of a change.
func (mgr *Manager) deleteInTasks(c *change, selected func(*Topic) bool) {
	for _, t := range c.next {
		if t.Deleting && selected(t) {
			mgr.beginDeleting(t).announce(c.index)
		}
	}
	for _, t := range c.gone {
		if news := mgr.deleting[t.ID]; news != nil {
			news.announce(c.index)
			delete(mgr.deleting, t.ID)
		}
	}
}

func (mgr *Manager) publish(c *change) {
	mgr.sup.MarkStarted()
	mgr.topics.install(c.next, c.gone, c.index)
	if c.toWarm {
		mgr.warmer.notify()
	}
}

// beginOpening opens replicas, each in a task of its own.
func (mgr *Manager) beginOpening(replicas []*Replica) {
	for _, r := range replicas {
		mgr.sup.Go("broker.open", func(sc *host.Scope) error {
			mgr.topics.openPublished(sc, r, mgr.sup, mgr.storage)
			return nil
		})
	}
}

// retire closes the replicas whose ranges have ended. Call it after the change is published, so that the errors of
// their parked requests can name the next leaders.
func (mgr *Manager) retire(replicas []*Replica) {
	for _, r := range replicas {
		if r.kind == mgr.records {
			probe.Hit(probe.BrokerPartLeft)
		} else {
			probe.Hit(probe.BrokerCoordinatorLeft)
		}
		r.close(ErrNotLeader)
		mgr.sup.Go("broker.leave", func(sc *host.Scope) error {
			_ = r.end(sc, ErrNotLeader) // an error is the end of the broker
			return nil
		})
	}
}
