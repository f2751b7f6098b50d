package stream

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

// countingLog is a volume WAL with the given content.
type countingLog struct {
	Log
	content []byte
	reads   int
}

func (*countingLog) ReadsAcrossFrames() bool { return true }

func (l *countingLog) ReadAt(_ *host.Scope, at wal.Extent, dst []byte) error {
	l.reads++
	copy(dst, l.content[at.Position():])
	return nil
}

func TestOpeningStatesShareDiskReads(t *testing.T) {
	const blocks, stateBytes = 100, 50
	log := &countingLog{content: make([]byte, blocks*wal.BlockSize)}
	for i := range log.content {
		log.content[i] = byte(i % 251)
	}
	got := make([]byte, len(log.content))
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		e := &Engine{log: log}
		e.states.init(h)
		for at := 0; at < len(got); at += stateBytes {
			in := wal.Extent{FrameOff: uint32(at), Len: stateBytes}
			if err := e.states.read(sc, e, in, got[at:at+stateBytes]); err != nil {
				return err
			}
		}
		return nil
	}))
	require.NoError(t, w.Close())
	require.True(t, bytes.Equal(log.content, got))
	require.LessOrEqual(t, log.reads, 2*blocks, "one for each block, and one for a state that crosses its end")
}
