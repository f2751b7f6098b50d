package stream

import (
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

// stateBlocks caches the blocks of a volume WAL from which opening states were last read. One block holds the states of
// dozens of partitions, which open again in about the same order, and each would otherwise cost a disk read. A WAL
// position is written only once, so a cached block never becomes stale.
//
// The tasks that open partitions call read concurrently, without Engine.mu. A block's position selects its slot, and
// each slot has its own semaphore.
type stateBlocks [32]stateBlock

type stateBlock struct {
	turn  host.Semaphore // held across the read, so that neighbors wait for one read
	at    wal.Position
	bytes []byte // nil unless verified
}

func (s *stateBlocks) init(h host.Host) {
	for i := range s {
		s[i].turn.Init(h, 1)
	}
}

// read fills dst with the opening state at an extent of e's log.
func (s *stateBlocks) read(sc *host.Scope, e *Engine, in wal.Extent, dst []byte) error {
	log, ok := e.log.(contiguousLog)
	skip := in.FrameOff % wal.BlockSize
	// Bypass the cache if the WAL cannot read whole blocks, if the state is still in memory, or if it spans two blocks.
	if !ok || !log.ReadsAcrossFrames() || in.Slab != nil || skip+in.Len > wal.BlockSize {
		return e.readPatiently(sc, in, dst)
	}
	whole := wal.Extent{Frame: in.Frame, FrameOff: in.FrameOff - skip, Len: wal.BlockSize}
	block := &s[whole.Position()/wal.BlockSize%wal.Position(len(s))]
	if err := block.turn.Acquire(sc, 1); err != nil {
		return err
	}
	defer block.turn.Release(1)
	if block.bytes == nil || block.at != whole.Position() {
		bytes := make([]byte, wal.BlockSize)
		if err := e.readPatiently(sc, whole, bytes); err != nil {
			return err
		}
		block.at, block.bytes = whole.Position(), bytes
	}
	copy(dst, block.bytes[skip:])
	return nil
}
