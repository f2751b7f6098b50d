package stream_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// tinyBatch is the size of a record batch with a value of one byte.
const tinyBatch = 69

// appendToAll appends a tiny batch to each stream, as one request does, and waits for the last.
func (r *rig) appendToAll(sc *host.Scope) {
	for i, x := range r.streams {
		require.NoError(r, r.append(sc, x, tinyBatch, i == len(r.streams)-1))
	}
}

// The sizes are those of a broker with 256 MiB of memory. Its index fills long before one slab does.
func TestTinyBatchesToManyStreamsAreUploadedFromMemory(t *testing.T) {
	const producers, requests = 8, 600
	r := newRig(t, sim.Config{Seed: 1}, 200)
	r.slabs, r.slab, r.wcfg.Capacity = 4, 16<<20, 1<<30
	r.cfg.MaxEntries, r.cfg.ColdBytes, r.cfg.BlockBytes = 128<<10, 16<<20, 0
	r.cfg.UploadAge, r.cfg.UploadBytes = 10*time.Second, 16<<20
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		var longest time.Duration
		tasks := host.NewGroup(h, sc)
		for range producers {
			tasks.Go("producer", func(sc *host.Scope) error {
				for range requests {
					began := h.Now()
					r.appendToAll(sc)
					longest = max(longest, h.Now().Sub(began))
				}
				return nil
			})
		}
		require.NoError(r, tasks.Wait())
		require.NoError(r, r.e.Flush(sc))
		t.Logf("longest request %v, %d bytes read back", longest, r.e.Stats().LogReadBytes)
		require.Less(r, longest, 600*time.Millisecond)
		require.LessOrEqual(r, r.e.Stats().LogReads, uint64(len(r.streams)), "only the opening states")
		return errors.Join(r.verifyStream(sc, r.streams[7]), r.stop(sc))
	})
}

// A store outage leaves no choice but to evict entries that wait for their upload.
func TestEvictedEntriesAreReadBackTogether(t *testing.T) {
	for name, c := range map[string]struct {
		streams, requests int
		objectWAL         bool
		coldBytes         int64
		reads             uint64
	}{
		"interleaved streams":     {streams: 100, requests: 100, coldBytes: 16 << 20, reads: 10},
		"more than one window":    {streams: 100, requests: 100, coldBytes: 1 << 20, reads: 30},
		"one entry in each frame": {streams: 1, requests: 400, coldBytes: 1 << 20, reads: 10},
		"object WAL":              {streams: 100, requests: 100, objectWAL: true, coldBytes: 16 << 20, reads: 300},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Config{Seed: 2}, c.streams)
			r.cfg.UploadAge, r.cfg.UploadBytes, r.cfg.ColdBytes, r.wcfg.Capacity = 1<<50, 1<<30, c.coldBytes, 16<<20
			boot := r.boot
			if c.objectWAL {
				boot = r.bootOnObjects
			}
			r.do(func(h host.Host, sc *host.Scope) error {
				require.NoError(r, boot(h, sc))
				require.NoError(r, r.e.Flush(sc))
				for range c.requests {
					r.appendToAll(sc)
				}
				for r.e.Evict() {
				}
				before := r.e.Stats().LogReads
				require.NoError(r, r.e.Flush(sc))
				reads := r.e.Stats().LogReads - before
				require.Positive(r, reads)
				require.LessOrEqual(r, reads, c.reads)
				require.Zero(r, r.e.Stats().PendingBytes)
				return errors.Join(r.verify(sc), r.e.Close())
			})
		})
	}
}

// lateStore calls before ahead of each PUT.
type lateStore struct {
	objectstore.Store
	before func(*host.Scope)
}

func (s *lateStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.before != nil {
		s.before(sc)
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// An index that grows leaves a planned upload with copies of its entries, which eviction does not update.
func TestEntriesEvictedAfterTheirUploadWasPlannedAreReadBackTogether(t *testing.T) {
	const requests = 200
	r, store := newRig(t, sim.Config{Seed: 2}, 1), &lateStore{}
	r.cfg.UploadAge, r.cfg.UploadBytes, r.cfg.ColdBytes, r.wcfg.Capacity = 1<<50, 1<<30, 1<<20, 16<<20
	r.wrap = func(_ host.Host, s objectstore.Store) objectstore.Store {
		store.Store = s
		return store
	}
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, r.e.Flush(sc))
		for range requests {
			require.NoError(r, r.append(sc, r.streams[0], tinyBatch, false))
		}
		r.appendToAll(sc)
		store.before = func(sc *host.Scope) {
			store.before = nil
			for range 2 * requests {
				r.appendToAll(sc)
			}
			for r.e.Evict() {
			}
		}
		before := r.e.Stats().LogReads
		require.NoError(r, r.e.Flush(sc))
		reads := r.e.Stats().LogReads - before
		require.Positive(r, reads)
		require.LessOrEqual(r, reads, uint64(20))
		return errors.Join(r.verify(sc), r.e.Close())
	})
}
