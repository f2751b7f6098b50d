package stream

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/host"
)

// A start replays many partitions. If each replay reserved all the memory for cold reads, they would take turns.
func TestReplaysOverlapWithLittleMemory(t *testing.T) {
	const replays = 8
	a := newArchive(50, replays, each(200))
	a.run(t, Config{ColdBytes: 1 << 20}, replays, func(sc *host.Scope, e *Engine, i int) error {
		id := ID(i + 1)
		return e.ReplayFrom(sc, id, 0, a.end(id), func(int64, uint32, []byte) error { return nil })
	})
	assert.GreaterOrEqual(t, a.concurrent, replays, "GETs in flight at once")
}
