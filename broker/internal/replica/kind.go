package replica

import (
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// Kind says what the streams of a topic hold: records, or the log of a coordinator. The Manager opens, moves and closes
// all kinds in the same way.
type Kind interface {
	// NewMachine returns the machine of a replica of t that is about to open.
	NewMachine(t *Topic, r *Replica) Machine
	// NewShadow restores the state that checkpoints are built from, at an offset. A nil state is the empty one.
	NewShadow(at int64, state []byte) (stream.Shadow, error)
	// ForgetTopic durably drops what the machines of this kind store about a deleted topic.
	ForgetTopic(sc *host.Scope, topics ...*Topic) error
}

// Machine is the state of one replica, and the only writer of its stream. Drain, Yield and Close may be called at any
// time, repeatedly and from any task. Only Wait may block.
//
// Opening calls Restore and then Serve. A move calls Drain, Wait, Snapshot and Yield in that order, and Close once
// metadata names the next leader. The Snapshot becomes the next leader's opening state, so it must reflect exactly the
// records below end; otherwise that leader could store a retried batch twice (rule 26).
type Machine interface {
	// Restore loads the state at the start of the range, and returns its encoding, which is written as the range's first
	// entry.
	Restore(snapshot []byte) ([]byte, error)
	// Serve is called after Restore, once the restored state is durable and Replica.Stream is set.
	Serve()
	// Drain stops new appends, because the range is about to be sealed for a move.
	Drain()
	// Yield follows Drain once the next leader may be serving, so that the state here may be stale.
	Yield()
	// Close fails waiting and future requests with reason.
	Close(reason error)
	// Wait returns when the tasks of a machine that was served have ended, after Drain or Close.
	Wait(sc *host.Scope) error
	// Snapshot encodes the state of a range that was sealed at end.
	Snapshot(end int64) []byte
}

// streamKind is a Kind with its own limit on state lookups, so that a few coordinators never queue behind thousands of
// partitions.
type streamKind struct {
	Kind
	turns storage.StateLimiter
}

// openingsMax bounds how many opening partitions look up their state at the same time. A partition whose state is
// already here takes no slot, and neither does one that is waiting to retry. So an outage of the store does not delay
// the partitions that can open without it.
const openingsMax = 256

func newStreamKind(h host.Host, kind Kind) *streamKind {
	k := &streamKind{Kind: kind}
	k.turns.Init(h, openingsMax, openingsMax)
	return k
}
