package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
)

// A broker uploads a partition that has moved away before the older records of its other partitions. That upload may be
// the newest one that the store keeps, and it proves nothing about those records.
func TestRestoreReusesNoOffsetIfOnlyAMovedPartitionsUploadIsLeft(t *testing.T) {
	const moved, stays = 0, 1
	for _, order := range [][]int32{{stays, moved}, {moved, stays}, {stays, moved, stays}, {moved, stays, moved}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			const uploadAge = 2 * time.Second
			c := newCrowd(t, 1, 2)
			for _, p := range c.list {
				p.cfg.ObjectWAL = true
				p.cfg.UploadAge = uploadAge
				p.cfg.Collect.Every = time.Hour // so that no snapshot follows the uploads
			}
			first, second := c.list[0], c.list[1]
			c.form()
			c.fill(2)
			acknowledged := map[int32]int64{moved: 1, stays: 1}
			c.reassign(moved, first.id)
			c.reassign(stays, first.id)
			c.pass(5 * uploadAge)

			for _, partition := range order {
				c.produce(first, partition, "before the move")
				acknowledged[partition]++
				c.pass(100 * time.Millisecond) // each record gets a WAL object of its own
			}
			c.reassign(moved, second.id)
			c.pass(uploadAge / 4)
			kept := c.w.Objects()
			c.pass(2 * uploadAge)
			require.Positive(t, c.crashAndLoseUploads(kept))

			restored := c.restoreAlone()
			for _, partition := range []int32{moved, stays} {
				var offset int64
				require.NoError(t, c.client(restored, func(k *client) (err error) {
					offset, err = k.produce(partition, "after the restore")
					return err
				}))
				require.GreaterOrEqual(t, offset, acknowledged[partition], "partition %d", partition)
			}
		})
	}
}

// crashAndLoseUploads kills all nodes, and deletes the data objects that are not among kept. It returns their number.
func (c *crowd) crashAndLoseUploads(kept []string) (lost int) {
	for _, p := range c.list {
		c.kill(p)
	}
	for _, key := range c.w.Objects() {
		if _, _, err := metadata.ParseKey(key); err == nil && !slices.Contains(kept, key) {
			c.w.DeleteObject(key)
			lost++
		}
	}
	return lost
}

// restoreAlone restores the bucket into a standalone server on a new machine, and starts it.
func (c *crowd) restoreAlone() *peer {
	p := c.peer("restored", 1)
	p.cfg.ClusterListen = ""
	require.NoError(c.t, c.w.Do(p.m, func(h host.Host, sc *host.Scope) error {
		cfg := p.cfg
		cfg.Store = c.w.Store(h)
		_, err := node.Restore(sc, h, cfg, metadata.UUID{})
		return err
	}))
	p.m.Kill()
	c.list = []*peer{p}
	c.boot(p)
	c.until(time.Minute, "the restored server serves", c.serve)
	return p
}
