package stream

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/host"
)

// keyGiver is a catalog that gives up every key.
type keyGiver struct{ Catalog }

func (keyGiver) GiveUp(*host.Scope, uint64) error { return nil }

// archive.run requires that all memory has come back.
func TestRarePathsReturnWhatTheyBorrow(t *testing.T) {
	refusal := errors.New("refused")
	for name, take := range map[string]func(*testing.T, *host.Scope, *Engine){
		"a replay whose owner refuses an entry": func(t *testing.T, sc *host.Scope, e *Engine) {
			assert.ErrorIs(t, e.ReplayFrom(sc, 1, 0, 1, func(int64, uint32, []byte) error { return refusal }), refusal)
		},
		"a cold read that is kept for a client": func(t *testing.T, sc *host.Scope, e *Engine) {
			read, err := e.Read(sc, 1, 0, 1, 1<<10, false)
			if assert.NoError(t, err) {
				assert.True(t, read.Keep())
				read.Release()
			}
		},
		"a search that a former leader refuses": func(t *testing.T, sc *host.Scope, e *Engine) {
			_, _, err := e.walkElsewhere(sc, 1, 0, 1, nil, nil)
			assert.ErrorIs(t, err, refusal)
		},
		"a large entry whose reader leaves during the load": func(t *testing.T, sc *host.Scope, e *Engine) {
			load := e.largeBlocks.join(largeKey{}, 1<<10, func(sc *host.Scope) (blockEntries, error) {
				return blockEntries{}, e.h.Sleep(sc, time.Second)
			})
			assert.NoError(t, e.h.Sleep(sc, time.Millisecond))
			load.leave()
		},
		"a key that is given up": func(t *testing.T, sc *host.Scope, e *Engine) {
			assert.NoError(t, e.GiveUp(sc, 1))
			assert.True(t, e.uploading.TryAcquire(1), "uploads can go on")
			e.uploading.Release(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newArchive(1, 1, each(200))
			a.Catalog = keyGiver{}
			cfg := Config{ColdBytes: 1 << 20, Owed: func(*host.Scope, OwedRead) ([]OwedEntry, error) { return nil, refusal }}
			a.run(t, cfg, 1, func(sc *host.Scope, e *Engine, _ int) error {
				take(t, sc, e)
				return nil
			})
		})
	}
}
