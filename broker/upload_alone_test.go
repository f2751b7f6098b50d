package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
)

// TestOthersTakeOverFromABrokerThatAloneCannotUpload: its ring would get full, and its partitions take nothing.
func TestOthersTakeOverFromABrokerThatAloneCannotUpload(t *testing.T) {
	r := newCluster(t, 3)
	r.drive()
	r.do(r.broker(1), func(c *wire) { c.topic(wireTopic, 3) })
	alone := r.partition(wireTopic, 0).Owner
	send := func(partition int32) {
		r.do(r.broker(r.partition(wireTopic, partition).Owner), func(c *wire) {
			req := produceOf(batchOf(batch.Plain(), "x"))
			req.Topics[0].Partitions[0].Partition = partition
			c.expect(c.produced(req).ErrorCode == 0, "it is acknowledged")
		})
	}
	send(0)
	r.w.Block(r.broker(alone).m.Name(), "store")
	began := r.w.Now()
	for r.partition(wireTopic, 0).Owner == alone && r.w.Now().Sub(began) < 10*time.Minute {
		for p := int32(1); p < 3; p++ {
			if r.partition(wireTopic, p).Owner != alone {
				send(p)
			}
		}
		require.NoError(t, r.w.RunUntil(r.w.Now()+host.Time(5*time.Second)))
	}
	r.until(time.Minute, "another has the partition", func() bool {
		p := r.partition(wireTopic, 0)
		return p.Owned && p.Owner != alone
	})
	send(0)
}
