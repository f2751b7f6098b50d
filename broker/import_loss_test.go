package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// promoteCopy promotes wireTopic at the end of a copyOf.
func (c *wire) promoteCopy(force bool) error {
	req := testrig.ImportOf(importwire.Promote, importwire.Change{Ends: []int64{importStart + 10}})
	req.Force = force
	_, err := importwire.ResultOf(ask[*kmsg.DescribeClusterResponse](c, req.Kafka()))
	return err
}

func TestACopyWithALostObjectIsPromotedOnlyAfterARepairOrByForce(t *testing.T) {
	for _, force := range []bool{false, true} {
		q := testrig.NewQueueCluster(t, 1)
		q.Do(q.Via, func(c *testrig.Client) {
			assert.Zero(t, c.Produce(copyOf(wireOf(c).beginImport(1), sourceBatch(0, "a"))).ErrorCode)
			c.Idle(30 * time.Second) // uploaded
		})
		id := q.Partition(wireTopic, 0).Stream
		var extents []metadata.Extent
		q.State(func(s *metadata.State) { extents, _ = s.AppendExtents(nil, id) })
		require.NotEmpty(t, extents)
		x := extents[0]
		loss := metadata.Loss{Object: x.Object, Root: x.Object, Missing: true, Extents: []metadata.LostExtent{{Extent: x}}}
		require.Zero(t, q.Propose(q.Via, &metadatapb.RecordLoss{Loss: loss.Proto()}).GetRefusal())
		q.Do(q.Via, func(c *testrig.Client) {
			assert.ErrorContains(t, wireOf(c).promoteCopy(false), "lost records of partition 0")
		})

		if !force {
			loss.Extents = nil
			require.Zero(t, q.Propose(q.Via, &metadatapb.RecordLoss{Loss: loss.Proto()}).GetRefusal())
		}
		q.Do(q.Via, func(c *testrig.Client) { assert.NoError(t, wireOf(c).promoteCopy(force)) })
	}
}

func TestAPromotionNamesTheRecordsThatAWALHasLost(t *testing.T) {
	q := testrig.NewQueueCluster(t, 1)
	q.Do(q.Via, func(c *testrig.Client) {
		assert.Zero(t, c.Produce(copyOf(wireOf(c).beginImport(1), sourceBatch(0, "corrupt"))).ErrorCode)
		c.CreateTopic("behind", 1)
		wireOf(c).keyedNow("behind", 0, nil) // a later write shows that the damage is no torn tail
	})
	heir, st := q.LoseFromCorrupt(q.Via)
	q.Do(heir, func(c *testrig.Client) { assert.ErrorContains(t, wireOf(c).promoteCopy(false), "weir recover") })

	accept := &metadatapb.AcceptLoss{Stream: st.ID, Operator: "test", NextStart: importStart + 1000, To: &heir.ID}
	require.Zero(t, q.Propose(heir, accept).GetRefusal())
	q.AwaitLeader(heir, 0)
	q.Do(heir, func(c *testrig.Client) {
		assert.ErrorContains(t, wireOf(c).promoteCopy(false), "--force")
		assert.NoError(t, wireOf(c).promoteCopy(true))
	})
}
