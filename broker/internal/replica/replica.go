package replica

import (
	"errors"
	"fmt"
	"sync/atomic"
	"uuid"

	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

// Replica is one range of a stream that this broker leads, from opening to closing, whatever the stream holds.
//
// weir keeps no follower replicas, so a Replica is always the leader, for exactly one leader epoch. The Manager creates
// it and runs open once, which moves it from partOpening to one of the other phases for good. It opens only after the
// state at the start of its range has been restored, so that it recognizes the retries of batches that its predecessor
// stored (rule 26).
//
// Request tasks read phase without a lock. A move, a deletion or a shutdown may call close at any time, also during the
// opening. openMu ensures that either open sees that the replica has ended, or close cancels the opening.
type Replica struct {
	Index   int32 // of the partition
	Epoch   int32
	ID      stream.ID
	Start   int64
	Stream  *stream.Stream // set before Machine.Serve
	Machine Machine

	topic    uuid.UUID
	name     string // of the topic
	kind     *streamKind
	logStart int64
	givenUp  int       // accepted losses of the stream, when the replica was created
	since    host.Time // when this broker learned that it is to lead the range, or when it woke

	beganDormant bool
	queued       bool // it has joined the waker's queue; guarded by waker.mu

	opened      openGate      // open has ended, with its error
	phase       atomic.Uint32 // a partPhase; what open sets may be read once it is not partOpening
	needsObject bool          // it is broken because an object is missing or corrupt, or holds up an earlier WAL's upload
	broken      string        // why the stream cannot be opened
	departure   departure

	openMu host.Mutex // guards the fields below
	cancel func()     // ends the opening; nil unless one is under way
	ended  bool       // close has been called
}

// openGate is a supervisor.Gate that frees its memory once it has opened without an error.
type openGate struct {
	gate atomic.Pointer[supervisor.Gate]
}

func (g *openGate) Init(h host.Host) {
	gate := &supervisor.Gate{}
	gate.Init(h)
	g.gate.Store(gate)
}

// Open must be called only once.
func (g *openGate) Open(err error) {
	g.gate.Load().Open(err)
	if err == nil {
		g.gate.Store(nil)
	}
}

func (g *openGate) Wait(sc *host.Scope) error {
	if gate := g.gate.Load(); gate != nil {
		return gate.Wait(sc)
	}
	return nil
}

// partPhase says whether a replica is still opening and, if not, how its opening ended.
type partPhase = uint32

const (
	partOpening partPhase = iota
	partOpen
	partBroken  // its bytes cannot be read
	partFailed  // the opening failed for another reason, or the replica was closed first
	partDormant // comes before partOpening, if at all; see dormant.go
)

// TopicID returns the id of the replica's topic.
func (r *Replica) TopicID() uuid.UUID { return r.topic }

// IsOpen reports whether the replica has opened. It stays true after the replica closes.
func (r *Replica) IsOpen() bool { return r.phase.Load() == partOpen }

// IsBroken reports whether the replica failed to open because its stream is unreadable.
func (r *Replica) IsBroken() bool { return r.phase.Load() == partBroken }

// Size returns the bytes of the durable batches, without I/O. Like a Kafka segment, the oldest object counts whole when
// the log start offset is inside it. r may be nil.
func (r *Replica) Size() (bytes int64) {
	switch {
	case r == nil:
	case r.unopened():
		r.partition().ps.meta.Read(func(s *metadata.State) { bytes = metadata.StoredOf(s, uint64(r.ID)).Bytes })
	case r.IsOpen():
		for x := range r.Stream.Extents(r.Stream.LogStart(), r.Stream.DurableEnd()) {
			bytes += x.Bytes
		}
	}
	return bytes
}

func (r *Replica) isClosed() bool {
	r.openMu.Lock()
	defer r.openMu.Unlock()
	return r.ended
}

// partition returns the machine of a replica that holds records. It is nil for other kinds and for a nil replica.
func (r *Replica) partition() (p *Partition) {
	if r != nil {
		p, _ = r.Machine.(*Partition)
	}
	return p
}

// prepareOpening must be called before requests can see the replica in partOpening.
func (r *Replica) prepareOpening(h host.Host) {
	r.since = h.Now()
	r.opened.Init(h)
}

// open begins the partition's range: it builds the state at the range's start (PROTOCOL rule 26:
// checkpoint and replay), writes it as the range's first record, and is ready to append. A partition whose
// bytes cannot be read stays offline; the others go on (rule 38).
func (r *Replica) open(sc *host.Scope, store *storage.Storage) error {
	sc, cancel := sc.Child(0)
	defer cancel()
	if !r.begin(cancel) {
		return r.settle(partFailed, nil)
	}
	err := r.openRange(sc, store)
	if storage.Unreadable(err) {
		probe.Hit(probe.BrokerPartBroken)
		r.broken = err.Error()
		// The object may have been put back or given up since it stopped the upload of an earlier WAL.
		r.needsObject = stream.ObjectDamaged(err) || errors.Is(err, stream.ErrHole) && store.Repairs.AwaitsRecovery(r.ID)
		store.PartitionLog().Error("partition is offline", "topic", r.name, "partition", r.Index, "reason", r.broken)
		return r.settle(partBroken, nil)
	}
	if err != nil {
		return r.settle(partFailed, fmt.Errorf("open partition %d of topic %s: %w", r.Index, r.name, err))
	}
	return r.settle(partOpen, nil)
}

// begin lets close end the opening; it reports false if the replica was closed before.
func (r *Replica) begin(cancel func()) bool {
	r.openMu.Lock()
	defer r.openMu.Unlock()
	r.cancel = cancel
	return !r.ended
}

// settle ends the opening.
func (r *Replica) settle(phase partPhase, err error) error {
	r.openMu.Lock()
	defer r.openMu.Unlock()
	r.cancel = nil
	before := r.phase.Swap(phase)
	if !invariant.Holds(before == partOpening, invariant.Contract) {
		invariant.Fail(invariant.Contract, "stream %d epoch %d ends its opening in phase %d", r.ID, r.Epoch, before)
	}
	r.opened.Open(err)
	return err
}

func (r *Replica) openRange(sc *host.Scope, store *storage.Storage) error {
	snapshot, err := store.StateFor(sc, r.ID, r.Epoch, r.Start, &r.kind.turns)
	if err != nil {
		return err
	}
	if snapshot, err = r.Machine.Restore(snapshot); err != nil {
		return err
	}
	open := stream.OpenRange{ID: r.ID, Epoch: stream.Epoch(r.Epoch), Start: r.Start, LogStart: r.logStart, State: snapshot}
	if p := r.partition(); p != nil {
		open.Shadow = p.newShadow()
	}
	r.Stream, err = store.Engine.Open(sc, open)
	if err != nil {
		return err
	}
	r.Machine.Serve()
	if p := r.partition(); p != nil {
		return p.writeKeptMarkers(sc)
	}
	return nil
}

// close fails the replica's requests with reason and cancels its opening. It does not block.
func (r *Replica) close(reason error) {
	r.Machine.Close(reason)
	r.openMu.Lock()
	defer r.openMu.Unlock()
	if r.IsDormant() && !r.ended {
		r.partition().ps.counters.DormantPartitions.Add(-1)
	}
	r.ended = true
	if r.cancel != nil {
		r.cancel()
	}
}

// awaitIdle waits for the opening and the tasks of a drained or closed replica, and reports whether it had opened.
func (r *Replica) awaitIdle(sc *host.Scope) (bool, error) {
	if err := r.opened.Wait(sc); err != nil && sc.Err() != nil {
		return false, sc.Err()
	}
	if !r.IsOpen() {
		return false, nil
	}
	return true, r.Machine.Wait(sc)
}

// end closes the replica and then its stream.
func (r *Replica) end(sc *host.Scope, reason error) error {
	r.close(reason)
	open, err := r.awaitIdle(sc)
	if open && err == nil {
		r.Stream.Close()
	}
	return err
}

// seal implements movable. It drains the machine and waits for its tasks before it seals the stream, so that the
// snapshot describes exactly the records below the returned end.
func (r *Replica) seal(sc *host.Scope) (int64, []byte, error) {
	r.Machine.Drain()
	if phase := r.phase.Load(); phase == partOpening || phase == partDormant {
		probe.Hit(probe.BrokerMoveOpening)
		r.close(ErrNotLeader) // the opening may wait indefinitely for its state, and must not block the move
	}
	if open, err := r.awaitIdle(sc); !open || err != nil {
		return r.Start, nil, err
	}
	end, err := r.Stream.Seal(sc)
	if err != nil {
		return 0, nil, err
	}
	return end, r.Machine.Snapshot(end), nil
}
