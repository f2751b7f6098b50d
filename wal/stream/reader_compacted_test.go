package stream

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestAReaderDropsWhatItHasReadAheadOfACompaction(t *testing.T) {
	const id ID = 1
	a := newArchive(1, 1, each(256<<10))
	var objects []string
	a.run(t, Config{}, 1, func(sc *host.Scope, e *Engine, _ int) error {
		reader := e.NewReader(sc, func() {})
		for offset := int64(0); offset < 2; {
			read, err := reader.Read(id, offset, a.end(id), 1, false)
			switch {
			case err == nil:
				objects = append(objects, read.Object)
				a.relocate(read.Object)
				read.Release()
				offset++
				e.streams[id] = &streamLog{id: id, compacted: a.end(id)}
			case !errors.Is(err, ErrNotAtHand):
				return err
			}
			reader.EndRound()
			if err := e.h.Sleep(sc, 100*time.Millisecond); err != nil {
				return err
			}
		}
		return nil
	})
	require.NotEqual(t, objects[0], objects[1])
}
