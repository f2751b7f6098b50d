package replica

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// BeginMove records a move in metadata, and the partition's current leader drives it from there (ADR 0016):
//
//	move seen ─▶ sealed: end and state are final ─▶ handed over ─▶ SealAndOpen applied ─▶ the next leader opens
//
// Every step may be repeated. Only the leader may close the range of a live broker epoch, because only it knows that
// appends have stopped (rule 25), so it retries for as long as it takes. If it dies first, the recoverer of its WAL
// closes the range at the same end.

const (
	// movesMax bounds the moves that are driven at the same time.
	movesMax = 64
	// handOverWait bounds the attempt to send a state to the next leader. It can be short, because a leader that has
	// not received the state asks for it.
	handOverWait = 300 * time.Millisecond

	movePauseMin = 20 * time.Millisecond // before a command is proposed again
	movePauseMax = time.Second
)

// mover hands this broker's partitions over to their next leaders. No records are copied: those that are pending upload
// stay in this broker's WAL, and the next leader reads them from here.
//
// The task "broker.moves" watches metadata and starts one task for each move; leaving keeps it from starting a second
// for the same range. A move's task seals the range before it proposes SealAndOpen, and never appends in that leader
// epoch again. So no acknowledged record lies past the end at which the next leader starts (rule 24). The command names
// the leader epoch, so a late retry cannot close the next leader's range (rule 23).
type mover struct {
	h         host.Host
	sup       *supervisor.Supervisor
	member    *session.Member
	meta      metadata.Service
	topics    *Topics
	handovers *storage.Handovers
	turns     host.Semaphore // one unit for each move in progress

	partitionLog func() *slog.Logger

	mu      host.Mutex          // guards the fields below
	leaving map[stream.ID]int32 // the leader epoch that each move with a task is ending
	silent  map[int32]silence   // targets that did not respond to a readiness check
}

func newMover(m *Manager) *mover {
	mv := &mover{
		h: m.h, sup: m.sup, member: m.member, meta: m.meta, topics: m.topics, handovers: m.storage.Handovers,
		leaving: map[stream.ID]int32{}, silent: map[int32]silence{}, partitionLog: m.storage.PartitionLog,
	}
	mv.mu.Init(m.h)
	mv.turns.Init(m.h, movesMax)
	return mv
}

// driveMoves is the task "broker.moves". It starts a task for each move away from this broker, and records the moves to
// this broker so that early requests can wait for them.
func (mv *mover) driveMoves(sc *host.Scope) error {
	for seen := uint64(0); ; {
		var moves []metadata.Move
		mv.meta.Read(func(s *metadata.State) {
			seen, _ = s.Index()
			moves = s.Moves()
		})
		mv.topics.noteMoves(moves, seen)
		for _, m := range moves {
			//guard:admit FromEpoch
			//guard:stays FromEpoch moveOf would end the task, but only after it has taken a turn
			if m.From == mv.member.NodeID && m.FromEpoch == mv.member.Epoch && !m.Recovering && mv.beginMove(m) {
				mv.sup.Go("broker.move", func(sc *host.Scope) error {
					defer mv.endMove(m)
					mv.move(sc, m)
					return nil
				})
			}
		}
		if _, err := mv.meta.Wait(sc, seen, 0); err != nil {
			return nil // the metadata service or the broker has ended, which is handled elsewhere
		}
	}
}

// beginMove claims a move for a new task. It reports false if a task is driving that move, or a later one, already.
func (mv *mover) beginMove(m metadata.Move) bool {
	mv.mu.Lock()
	defer mv.mu.Unlock()
	id := stream.ID(m.Stream)
	if at, under := mv.leaving[id]; under && at >= m.LeaderEpoch {
		return false
	}
	mv.leaving[id] = m.LeaderEpoch
	return true
}

func (mv *mover) endMove(m metadata.Move) {
	mv.mu.Lock()
	defer mv.mu.Unlock()
	if id := stream.ID(m.Stream); mv.leaving[id] == m.LeaderEpoch {
		delete(mv.leaving, id)
	}
}

// move drives one move until metadata shows that its range is closed.
func (mv *mover) move(sc *host.Scope, m metadata.Move) {
	if mv.turns.Acquire(sc, 1) != nil {
		return
	}
	defer mv.turns.Release(1)
	mv.awaitTarget(sc, m) // while holding a turn: the controllers expect the earliest moves to proceed first
	moving, err := mv.awaitPartition(sc, m)
	if moving == nil || err != nil {
		return // the move is over, or the broker is stopping
	}
	if r, ok := moving.(*Replica); ok {
		r.departure.await(sc, mv.h)
	}
	mv.sup.InjectDelay(sc, "broker.move.seal")
	window.Enter(mv.h, window.MoveBegun)
	end, state, err := moving.seal(sc)
	if err != nil {
		mv.partitionLog().Warn("failed to seal partition for reassignment", "stream", m.Stream, "error", err)
		return // the broker is stopping or has failed; the recoverer of its WAL closes the range
	}
	probe.Hit(probe.BrokerMoveSealed)
	window.Enter(mv.h, window.MoveSealed)
	mv.sup.InjectDelay(sc, "broker.move.handover")
	task := failing.Move.For(fmt.Sprint("stream ", m.Stream))
	defer task.Report(mv.h.Log(), nil)
	told := int32(-1) // the target that the state was last sent to; -1 for none
	retry := backoff.Exponential{Min: movePauseMin, Max: movePauseMax}
	for {
		now, still := mv.moveOf(m)
		if !still {
			return
		}
		if !now.Nobody && state != nil && told != now.To {
			mv.handOver(sc, now, end, state)
			told = now.To
			window.Enter(mv.h, window.MoveHandedOver)
		}
		mv.sup.InjectDelay(sc, "broker.move.propose")
		if r, ok := moving.(*Replica); ok {
			r.Machine.Yield()
		}
		done, err := mv.sealAndOpen(sc, now, end)
		if done || sc.Err() != nil {
			return
		}
		probe.Hit(probe.BrokerMoveAgain)
		task.Report(mv.h.Log(), err)
		mv.partitionLog().Warn("partition reassignment is delayed",
			"stream", m.Stream, "epoch", m.LeaderEpoch, "to", now.To, "error", err)
		if retry.Wait(sc, mv.h) != nil {
			return
		}
	}
}

// moveOf returns the move as metadata has it now, possibly with another target. It reports false once the move is over,
// or has been taken over by a recovery.
func (mv *mover) moveOf(m metadata.Move) (now metadata.Move, still bool) {
	mv.meta.Read(func(s *metadata.State) {
		now, still = s.Move(m.Stream)
		//guard:admit LeaderEpoch FromEpoch
		still = still && now.LeaderEpoch == m.LeaderEpoch && now.FromEpoch == mv.member.Epoch && !now.Recovering
	})
	return now, still
}

// sealAndOpen proposes to close the range at end and to open the next range on the move's target. It reports whether
// the range is closed now, by this command or by an earlier one.
func (mv *mover) sealAndOpen(sc *host.Scope, m metadata.Move, end int64) (bool, error) {
	cmd := &metadatapb.SealAndOpen{Stream: m.Stream, LeaderEpoch: m.LeaderEpoch, End: end}
	if !m.Nobody {
		cmd.To = &m.To
	}
	res, err := mv.member.Repeating.Propose(sc, metadata.NewCommand(cmd))
	if err != nil {
		return false, err // the outcome is unknown, and the command is safe to repeat
	}
	switch res.GetRefusal() {
	case metadatapb.Refusal_REFUSAL_NONE, metadatapb.Refusal_REFUSAL_LEADER_EPOCH, metadatapb.Refusal_REFUSAL_SEALED,
		metadatapb.Refusal_REFUSAL_STREAM_DELETED, metadatapb.Refusal_REFUSAL_UNKNOWN_STREAM:
		return true, nil
	case metadatapb.Refusal_REFUSAL_BELOW_COMMITTED:
		invariant.Fail(invariant.EndNotBelowCommitted,
			"stream %d epoch %d was sealed at %d: %s", m.Stream, m.LeaderEpoch, end, res.GetDetail())
	}
	return false, session.RefusedError("move a partition", res)
}

// handOver sends the state at the end of a range to the next leader. This only saves time: if it fails, the next leader
// asks for the state.
func (mv *mover) handOver(sc *host.Scope, m metadata.Move, end int64, state []byte) {
	h := peer.HandOver{From: mv.member.NodeID, FromEpoch: mv.member.Epoch, Stream: m.Stream, LeaderEpoch: m.LeaderEpoch,
		End: end, State: state}
	if m.To == mv.member.NodeID {
		mv.handovers.Keep(h)
		return
	}
	address := mv.targetOf(m)
	if address == "" || len(state) > peer.EntryMax {
		return
	}
	_, err := mv.member.Pool().Call(sc, address, peer.MethodHandOver, h.Encode(), handOverWait)
	if err != nil {
		probe.Hit(probe.BrokerHandOverLost)
	}
}

// movable is a partition of this broker that is to move.
type movable interface {
	// seal stops appends, waits for those in flight, and returns the final end offset and state of the range. A
	// partition that never opened has no state.
	seal(sc *host.Scope) (end int64, state []byte, err error)
}

// awaitPartition returns the partition that m moves. The mover reads metadata directly and may be ahead of the Manager,
// so it waits until the Manager has published that partition. It returns nil once the move is over.
func (mv *mover) awaitPartition(sc *host.Scope, m metadata.Move) (movable, error) {
	for {
		index := mv.topics.appliedIndex()
		if _, still := mv.moveOf(m); !still {
			return nil, nil
		}
		if x := mv.findPartition(m); x != nil {
			return x, nil
		}
		if err := mv.topics.AwaitApplied(sc, index+1); err != nil {
			return nil, err
		}
	}
}

func (mv *mover) findPartition(m metadata.Move) movable {
	t := mv.topics.ByID(m.Topic)
	if t == nil || int(m.Partition) >= len(t.Partitions) {
		return nil
	}
	ref := &t.Partitions[m.Partition]
	//guard:admit Epoch
	if ref.Replica != nil && ref.Replica.Epoch == m.LeaderEpoch {
		return ref.Replica
	}
	//guard:admit LeaderEpoch
	if ref.Broken && ref.LeaderEpoch == m.LeaderEpoch {
		return unopened{end: ref.remains.end}
	}
	return nil
}

// unopened is a partition that this broker failed to open. It has appended nothing, so its range ends where it started.
type unopened struct{ end int64 }

func (u unopened) seal(*host.Scope) (int64, []byte, error) { return u.end, nil, nil }
