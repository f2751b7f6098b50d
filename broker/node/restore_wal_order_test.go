package node_test

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A partition moves, and the store then loses the uploads of both its leaders. The second leader's WAL has lost the
// partition's opening state to a trim, so its recovery needs a record that only the first leader's WAL has. A
// standalone server recovers one WAL at a time, and must serve the partition whichever WAL it takes first.
func TestARestoredServerRecoversWALsThatDependOnEachOther(t *testing.T) {
	const partition, uploadAge = 0, 2 * time.Second
	for source := range 2 {
		t.Run(fmt.Sprint("the partition leaves broker ", source+1), func(t *testing.T) {
			c := newCrowd(t, 1, 2)
			for _, p := range c.list {
				p.cfg.ObjectWAL = true
				p.cfg.UploadAge = uploadAge
				p.cfg.Collect.Every = time.Hour
			}
			first, second := c.list[source], c.list[1-source]
			c.form()
			c.fill(1)
			c.reassign(partition, first.id)
			c.pass(5 * uploadAge)
			snapshots := c.objectsWhere(isMetadataKey)
			uploads := c.objectsWhere(isDataKey)

			inFirstWAL := c.walWrittenBy(func() { c.produce(first, partition, "only in the first WAL") })
			firstWAL := c.objectsWhere(inFirstWAL)
			c.reassign(partition, second.id)
			for range 3 {
				c.produce(second, partition, "only in a lost upload")
				c.pass(3 * uploadAge)
			}
			c.produce(second, partition, "only in the second WAL")

			c.kill(first)
			c.kill(second)
			c.keepOnly(isMetadataKey, snapshots)
			c.keepOnly(isDataKey, uploads)
			c.keepOnly(inFirstWAL, firstWAL)
			require.NoError(t, c.w.RunUntil(c.w.Now().Add(time.Minute))) // until listings no longer show the deleted keys
			restored := c.restoreAlone()
			c.produce(restored, partition, "after the restore")
		})
	}
}

// walWrittenBy returns a filter for the keys of the object WAL that gains an object during write.
func (c *crowd) walWrittenBy(write func()) func(key string) bool {
	before := c.objectsWhere(isWALKey)
	write()
	for _, added := range c.w.Objects() {
		if _, existed := before[added]; isWALKey(added) && !existed {
			return func(key string) bool { return strings.HasPrefix(key, path.Dir(added)) }
		}
	}
	require.FailNow(c.t, "no WAL has gained an object")
	return nil
}
