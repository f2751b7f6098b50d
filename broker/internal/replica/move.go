package replica

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/stream"
)

// A move is begun in metadata and driven from there by who owns the range (ADR 0016):
//
//	Move seen ─▶ sealed: end and state are final ─▶ handed over ─▶ SealAndOpen applied ─▶ the next owner opens
//
// Every step may be repeated. Nobody but the owner closes a live epoch's range, so it waits for as long as it takes;
// if the owner ends first, who recovers its WAL closes the range at the same end.

const (
	// movesMax bounds the moves that are driven at the same time.
	movesMax = 64
	// handOverWait bounds the attempt to hand a state over: who does not get it asks for it.
	handOverWait = 300 * time.Millisecond

	movePauseMin = 20 * time.Millisecond // before a command is proposed again
	movePauseMax = time.Second
)

// mover hands this broker's replicas over to their next leaders.
type mover struct {
	h         host.Host
	sup       *supervisor.Supervisor
	member    *session.Member
	meta      metadata.Service
	topics    *Topics
	handovers *storage.Handovers
	turns     host.Semaphore // of the moves that are driven

	partitionLog func() *slog.Logger

	mu      host.Mutex          // guards the fields below
	leaving map[stream.ID]int32 // moves from here that are driven, by the epoch that they end
	silent  map[int32]silence   // brokers that do not answer before a move to them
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

// driveMoves begins the moves that this broker's ranges are to make, and notes those that come here.
func (mv *mover) driveMoves(sc *host.Scope) error {
	for seen := uint64(0); ; {
		var moves []metadata.Move
		mv.meta.Read(func(s *metadata.State) {
			seen, _ = s.Index()
			moves = s.Moves()
		})
		mv.topics.noteMoves(moves, seen)
		for _, m := range moves {
			if m.From == mv.member.NodeID && m.FromEpoch == mv.member.Epoch && !m.Recovering && mv.beginMove(m) {
				mv.sup.Go("broker.move", func(sc *host.Scope) error {
					defer mv.endMove(m)
					mv.move(sc, m)
					return nil
				})
			}
		}
		if _, err := mv.meta.Wait(sc, seen, 0); err != nil {
			return nil // watch sees it too
		}
	}
}

// beginMove reports whether nobody drives the move yet.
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
	mv.awaitTarget(sc, m) // with a turn: the controllers count on those that began first
	leaver, err := mv.leaver(sc, m)
	if leaver == nil || err != nil {
		return // it has ended, or this run has
	}
	if r, ok := leaver.(*Replica); ok {
		r.departure.await(sc, mv.h)
	}
	mv.sup.InjectDelay(sc, "broker.move.seal")
	end, state, err := leaver.seal(sc)
	if err != nil {
		mv.partitionLog().Warn("failed to seal partition for reassignment", "stream", m.Stream, "error", err)
		return // this run ends: who recovers the WAL closes the range
	}
	probe.Hit(probe.BrokerMoveSealed)
	window.Enter(mv.h, window.MoveSealed)
	mv.sup.InjectDelay(sc, "broker.move.handover")
	task := failing.Move.For(fmt.Sprint("stream ", m.Stream))
	defer task.Report(mv.h.Log(), nil)
	told := int32(-1)
	retry := backoff.Exponential{Min: movePauseMin, Max: movePauseMax}
	for {
		now, still := mv.moveOf(m)
		if !still {
			return
		}
		if !now.Nobody && state != nil && told != now.To {
			mv.handOver(sc, now, end, state)
			told = now.To
		}
		mv.sup.InjectDelay(sc, "broker.move.propose")
		if r, ok := leaver.(*Replica); ok {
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

// moveOf is the move as metadata has it by now: its target may be another. It reports false once it is over.
func (mv *mover) moveOf(m metadata.Move) (now metadata.Move, still bool) {
	mv.meta.Read(func(s *metadata.State) {
		now, still = s.Move(m.Stream)
		still = still && now.LeaderEpoch == m.LeaderEpoch && now.FromEpoch == mv.member.Epoch && !now.Recovering
	})
	return now, still
}

// sealAndOpen has the range closed at its final end and the next one opened where the move goes. It reports whether
// that is over, by this command or by another.
func (mv *mover) sealAndOpen(sc *host.Scope, m metadata.Move, end int64) (bool, error) {
	cmd := &metadatapb.SealAndOpen{Stream: m.Stream, LeaderEpoch: m.LeaderEpoch, End: end}
	if !m.Nobody {
		cmd.To = &m.To
	}
	res, err := mv.meta.Propose(sc, metadata.NewCommand(cmd))
	if err != nil {
		return false, err // applied later, or not at all: the same command says the same again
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

// handOver gives the state at a range's end to who is to open the next one. It may fail: the state is asked for then.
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

// leaver is a partition of this broker that is to move.
type leaver interface {
	// seal ends the range here. End and state are final: nothing is appended any more, and all that was is
	// acknowledged. A partition that never opened has no state.
	seal(sc *host.Scope) (end int64, state []byte, err error)
}

// leaver returns the partition that a move is of, when this broker has it: metadata may be ahead of what requests see.
// nil once the move is over.
func (mv *mover) leaver(sc *host.Scope, m metadata.Move) (leaver, error) {
	for {
		index := mv.topics.appliedIndex()
		if _, still := mv.moveOf(m); !still {
			return nil, nil
		}
		if x := mv.leaverNow(m); x != nil {
			return x, nil
		}
		if err := mv.topics.AwaitApplied(sc, index+1); err != nil {
			return nil, err
		}
	}
}

func (mv *mover) leaverNow(m metadata.Move) leaver {
	t := mv.topics.ByID(m.Topic)
	if t == nil || int(m.Partition) >= len(t.Partitions) {
		return nil
	}
	ref := &t.Partitions[m.Partition]
	if ref.Replica != nil && ref.Replica.Epoch == m.LeaderEpoch {
		return ref.Replica
	}
	if ref.Broken && ref.LeaderEpoch == m.LeaderEpoch {
		return unopened{end: ref.remains.end}
	}
	return nil
}

// unopened is a partition whose range this broker could not begin: it ends where it started.
type unopened struct{ end int64 }

func (u unopened) seal(*host.Scope) (int64, []byte, error) { return u.end, nil, nil }
