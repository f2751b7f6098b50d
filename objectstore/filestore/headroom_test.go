package filestore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

type (
	bulkBody        struct{ objectstore.Body }
	replacementBody struct{ objectstore.Body }
)

func (bulkBody) Bulk() bool            { return true }
func (replacementBody) Replaces() bool { return true }

// The volume has 32 MiB, of which 4 are headroom, and each object takes 256 KiB.
func TestReplacementsTakeNoRoomFromUploads(t *testing.T) {
	r := newDeleteRig(t, 0)
	r.m.Volume("v").SetCapacity(32 << 20)
	body := objectstore.BytesBody(make([]byte, 256<<10))
	r.do(func(h host.Host, sc *host.Scope) error {
		var keys []string
		fill := func(body objectstore.Body) (objects int) {
			for ; ; objects++ {
				key := fmt.Sprint("k", len(keys), "-", h.Now())
				if err := r.s.PutIfAbsent(sc, key, body); err != nil {
					assert.ErrorIs(t, err, host.ErrNoSpace)
					assert.ErrorIs(t, err, objectstore.ErrTerminal, "the writer must learn of it at once")
					return objects
				}
				keys = append(keys, key)
			}
		}
		free := func(objects int) {
			_, err := r.s.DeleteBatch(sc, keys[:objects])
			assert.NoError(t, err)
			keys = keys[objects:]
		}
		fill(bulkBody{body})
		free(4)
		assert.Equal(t, 8, fill(replacementBody{body}), "half of the headroom")
		assert.Equal(t, 4, fill(bulkBody{body}), "the room that uploads had before")

		free(3)
		assert.Equal(t, 3, fill(replacementBody{body}), "deletions repay the loan")
		assert.NoError(t, h.Sleep(sc, 3*time.Minute))
		assert.InDelta(t, 4, fill(replacementBody{body}), 1, "a loan expires, but a quarter of the headroom stays free")
		return nil
	})
}
