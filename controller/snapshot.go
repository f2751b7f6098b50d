package controller

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

// snapshotter takes snapshots without stalling the raft task, which owns it. The raft task only clones the state.
// Another task encodes the clone, and the WAL's commit task writes the result between the batches of entries. A
// snapshot that was needed only for its size, or for a lagging member, is not written.
//
// A stalled raft task would send no Raft heartbeats, so encoding a large state there could cause an election. There is
// at most one job at a time, and it passes through encoding, writing and trimming; each call of advance takes it as far
// as it can. The log is trimmed only after the whole snapshot is durable, so a crash at any point leaves the previous
// snapshot and the entries after it.
type snapshotter struct {
	h    host.Host
	disk *disklog
	st   *storage
	size *sizeEstimate
	wake func() // makes the raft task call advance; does not block
	// serves says that other nodes can ask for snapshots. Otherwise none is kept in memory.
	serves bool

	job       *snapshotJob     // the snapshot in progress, or nil
	latest    *raftpb.Snapshot // the newest encoded snapshot, or nil
	state     api.Part         // the newest state that was encoded, read back or installed; for brokers
	requested bool             // Raft needs a newer snapshot than latest, for a lagging member
}

// snapshotJob is one snapshot on its way from a clone to the log.
type snapshotJob struct {
	header  chunk        // without data
	persist bool         // write it even if the log does not need trimming yet
	logEnd  wal.Position // the end of the log when the state was cloned
	grown   int64        // sizeEstimate.grown when the state was cloned
	encoded host.Future[encodedSnapshot]
	writer  *snapshotWriter // nil while encoding
}

type encodedSnapshot struct {
	message []byte // the members, then the state
	state   []byte // a suffix of message
	took    time.Duration
}

// start begins encoding state, a clone that no other task uses. roll lists the controllers' ids and addresses, which
// the snapshot includes. persist is as in snapshotJob.
func (s *snapshotter) start(sc *host.Scope, state *metadata.State, roll []member, persist bool) {
	index, term := state.Index()
	job := &snapshotJob{
		header:  chunk{index: index, term: term, conf: s.st.conf, roll: roll},
		persist: persist, logEnd: s.disk.log.End(), grown: s.size.grown,
	}
	job.encoded.Init(s.h)
	s.job = job
	s.h.Go(sc, "controller.encode", func(sc *host.Scope) {
		began := s.h.Now()
		members := appendRoll(nil, roll)
		message := metadata.AppendSnapshot(members, state)
		result := encodedSnapshot{message: message, state: message[len(members):]}
		result.took = s.h.Now().Sub(began)
		var err error
		if host.Buggify(s.h, "controller.encode.slow") {
			err = s.h.Sleep(sc, 20*time.Millisecond)
		}
		job.encoded.Complete(result, err)
		s.wake()
	})
}

// advance moves the snapshot in progress forward. It blocks only when further entries would leave no space for it.
func (s *snapshotter) advance(sc *host.Scope, applied uint64) error {
	job := s.job
	if job == nil {
		return nil
	}
	if job.writer == nil {
		if !job.encoded.Done() && !s.outOfSpace() {
			return nil
		}
		if err := s.collect(sc); err != nil || s.job == nil {
			return err
		}
	}
	if s.outOfSpace() {
		return s.finish(sc)
	}
	// Replay requires the oldest entry that the trim leaves to be the one right after the snapshot. Suppose that this
	// entry was written before the first chunk, and a new leader then replaced it: later entries that lie between the
	// chunks would come first. So if the entry exists, do not write the first chunk until it has been applied.
	if !job.writer.started() && applied == job.header.index && s.st.last() > applied {
		return nil
	}
	done, err := job.writer.step(sc, s.wake)
	if done {
		s.job = nil
	}
	return err
}

// collect waits for the encoder, records the size, and either prepares the write or ends the job.
func (s *snapshotter) collect(sc *host.Scope) error {
	job := s.job
	result, err := job.encoded.Wait(sc, 0)
	if err != nil {
		return err
	}
	snap := job.header
	snap.data = result.state
	s.requested = false
	if s.serves {
		s.latest = &raftpb.Snapshot{
			Data:     result.message,
			Metadata: &raftpb.SnapshotMetadata{ConfState: snap.conf, Index: &snap.index, Term: &snap.term},
		}
	}
	s.offer(snap)
	s.size.measured, s.size.index = int64(len(snap.data)), snap.index
	s.size.grown -= job.grown
	s.size.at, s.size.took = s.h.Now(), result.took
	changed, steady := s.size.refreshAfter()
	// Wake the raft task when the measurement expires. A controller that is the only member has no Raft ticks to do so.
	s.h.Go(sc, "controller.measure", func(sc *host.Scope) {
		if s.h.Sleep(sc, changed) == nil {
			s.wake()
		}
		if steady > changed && s.h.Sleep(sc, steady-changed) == nil {
			s.wake()
		}
	})
	// Do not write the snapshot if the log has one that is as new, or if nobody asked for that and no trim is due.
	if snap.index <= s.disk.snapIndex || !job.persist && !s.disk.due(s.size.bytes()) {
		s.job = nil
		return nil
	}
	job.writer, err = newSnapshotWriter(s.disk, s.st, snap)
	return err
}

// offer makes an encoded state available to brokers that ask for a snapshot, so that none has to be encoded for them.
func (s *snapshotter) offer(snap chunk) {
	if s.serves {
		s.state = api.Part{Index: snap.index, Total: uint64(len(snap.data)), Data: snap.data}
	}
}

// outOfSpace reports whether more entries would leave too little space in the log, a ring of fixed size, for this
// snapshot or for the next one.
func (s *snapshotter) outOfSpace() bool {
	unwritten := s.size.bytes()
	if w := s.job.writer; w != nil {
		unwritten = int64(len(w.rest))
	}
	afterTrim := int64(s.disk.log.End()-s.job.logEnd) + s.size.bytes()
	return !s.disk.fits(max(s.disk.occupied(), afterTrim) + unwritten)
}

// finish writes the rest of an encoded snapshot and waits for it. It drops a snapshot that is still being encoded.
func (s *snapshotter) finish(sc *host.Scope) error {
	job := s.job
	s.job = nil
	if job == nil || job.writer == nil {
		return nil
	}
	return job.writer.finish(sc)
}

// forMember returns a snapshot that includes index atLeast. If there is none it requests one and returns nil.
func (s *snapshotter) forMember(atLeast uint64) *raftpb.Snapshot {
	if s.latest != nil && s.latest.GetMetadata().GetIndex() >= atLeast {
		return s.latest
	}
	s.requested = true
	return nil
}

// tendSnapshots advances the snapshot in progress, and starts the next one when the log, a lagging member or the
// size estimate needs it.
func (c *Controller) tendSnapshots(sc *host.Scope) error {
	s := &c.snapshots
	if err := s.advance(sc, c.applied); err != nil {
		return err
	}
	c.weigh()
	c.purgeDeletedTopics()
	c.releaseHeld()
	if s.job != nil || c.applied == 0 {
		return nil
	}
	// Write the snapshot if the log needs trimming, or if a member waits to join a log that has no snapshot yet.
	persist := c.applied > c.disk.snapIndex && (c.snapshotNow && c.st.base == 0 || c.disk.due(c.size.bytes()))
	// Otherwise encode one only for a lagging member, for proposals that wait for a measurement of the size (held), or
	// because the size estimate is due.
	if !persist && !s.requested && len(c.held) == 0 && !c.size.due(c.h.Now(), c.applied, c.room.most) {
		return nil
	}
	// A snapshot that is encoded anyway is worth writing earlier. The commands of a restart are small for the time that
	// they take to apply, and every later start would apply them again.
	persist = persist || c.applied > c.disk.snapIndex && c.disk.hasGrownBy(c.disk.snapBytes/4)
	s.start(sc, c.cloneState(), c.roll, persist)
	return s.advance(sc, c.applied)
}

func (c *Controller) cloneState() *metadata.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Clone()
}
