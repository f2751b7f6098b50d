package stream_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// pieceStore reads each upload in pieces of one size, evicts every slab after a number of bytes, and checks the
// checksum that the body announced.
type pieceStore struct {
	objectstore.Store
	r              *rig
	piece, evictAt int
}

func (s pieceStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	announced, known := objectstore.KnownCRC32C(body)
	require.True(s.r, known)
	var all []byte
	for from, p := objectstore.OpenBody(sc, body), make([]byte, s.piece); ; {
		n, err := from.Read(p)
		all = append(all, p[:n]...)
		if err == io.EOF {
			break
		}
		require.NoError(s.r, err)
		for len(all) >= s.evictAt && s.r.e.Evict() {
		}
	}
	require.Equal(s.r, crc32.Checksum(all, crc32.MakeTable(crc32.Castagnoli)), announced)
	return s.Store.PutIfAbsent(sc, key, objectstore.BytesBody(all))
}

func TestAnUploadHasTheSameBytesHoweverItIsRead(t *testing.T) {
	const entries = 12
	for _, piece := range []int{7, 1000, 1 << 20} {
		for _, evictAt := range []int{0, 500, 1 << 30} {
			t.Run(fmt.Sprintf("pieces of %d, evicted at %d", piece, evictAt), func(t *testing.T) {
				r := newRig(t, sim.Config{Seed: 1}, 2)
				r.cfg.UploadAge = time.Hour
				r.wrap = func(_ host.Host, store objectstore.Store) objectstore.Store {
					return pieceStore{store, r, piece, evictAt}
				}
				r.do(func(h host.Host, sc *host.Scope) error {
					require.NoError(r, r.boot(h, sc))
					for i := range entries {
						require.NoError(r, r.append(sc, r.streams[i%2], []int{40_000, 3000, 1}[i%3], true))
					}
					require.NoError(r, r.e.Flush(sc))
					require.LessOrEqual(r, r.e.Stats().LogReads, uint64(entries), "no entry is read back twice")
					for r.e.Evict() {
					}
					return errors.Join(r.verify(sc), r.stop(sc))
				})
			})
		}
	}
}
