package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/importwire"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// promoteCopy promotes wireTopic at the end of a copyOf.
func (c *wire) promoteCopy(force bool) error {
	req := importOf(importwire.Promote, importwire.Change{Ends: []int64{importStart + 10}})
	req.Force = force
	_, err := importwire.ResultOf(ask[*kmsg.DescribeClusterResponse](c, req.Kafka()))
	return err
}

func TestACopyWithALostObjectIsPromotedOnlyAfterARepairOrByForce(t *testing.T) {
	for _, force := range []bool{false, true} {
		q := newQueues(t, 1)
		q.do(q.via, func(c *wire) {
			assert.Zero(t, c.produced(copyOf(c.beginImport(1), sourceBatch(0, "a"))).ErrorCode)
			c.idle(30 * time.Second) // uploaded
		})
		id := q.partition(wireTopic, 0).Stream
		var extents []metadata.Extent
		q.state(func(s *metadata.State) { extents, _ = s.AppendExtents(nil, id) })
		require.NotEmpty(t, extents)
		x := extents[0]
		loss := metadata.Loss{Object: x.Object, Root: x.Object, Missing: true, Extents: []metadata.LostExtent{{Extent: x}}}
		require.Zero(t, q.propose(q.via, &metadatapb.RecordLoss{Loss: loss.Proto()}).GetRefusal())
		q.do(q.via, func(c *wire) { assert.ErrorContains(t, c.promoteCopy(false), "lost records of partition 0") })

		if !force {
			loss.Extents = nil
			require.Zero(t, q.propose(q.via, &metadatapb.RecordLoss{Loss: loss.Proto()}).GetRefusal())
		}
		q.do(q.via, func(c *wire) { assert.NoError(t, c.promoteCopy(force)) })
	}
}

func TestAPromotionNamesTheRecordsThatAWALHasLost(t *testing.T) {
	q := newQueues(t, 1)
	q.do(q.via, func(c *wire) {
		assert.Zero(t, c.produced(copyOf(c.beginImport(1), sourceBatch(0, "corrupt"))).ErrorCode)
		c.topic("behind", 1)
		c.keyedNow("behind", 0, nil) // a later write shows that the damage is no torn tail
	})
	heir, st := q.loseFromCorrupt(q.via)
	q.do(heir, func(c *wire) { assert.ErrorContains(t, c.promoteCopy(false), "weir recover") })

	accept := &metadatapb.AcceptLoss{Stream: st.ID, Operator: "test", NextStart: importStart + 1000, To: &heir.id}
	require.Zero(t, q.propose(heir, accept).GetRefusal())
	q.leads(heir, 0)
	q.do(heir, func(c *wire) {
		assert.ErrorContains(t, c.promoteCopy(false), "--force")
		assert.NoError(t, c.promoteCopy(true))
	})
}
