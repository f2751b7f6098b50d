package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
)

func TestGroupsStayWithinTheirShareOfMemory(t *testing.T) {
	const partitions, codeStateFull = 100, 28
	memory := int64(512 << 20)
	r := groupRig(t, func(c *node.Config) {
		c.Memory, c.SlabBytes, c.WALCapacity = memory, 4<<20, 32<<20
		c.UploadAge, c.UploadBytes, c.ObjectBytes = time.Minute, 8<<20, 16<<20
	})
	r.client(func(c *client) error { return c.createTopic("wide", partitions) })
	commit := func(group int) int16 {
		req := commitRequest(fmt.Sprint("group-", group), "wide", 1)
		req.Topics[0].Partitions = nil
		for p := range int32(partitions) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: p, Metadata: new(strings.Repeat("m", 4000))})
		}
		return r.ask(req, func(resp kmsg.Response) int16 {
			return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[partitions-1].ErrorCode
		})
	}
	require.False(t, r.node.Health().Has(health.CoordinatorMemoryFull))
	groups := 0
	for ; commit(groups) == 0; groups++ {
		require.Less(t, groups, 96, "each group takes 1 MB of heap")
	}
	require.Greater(t, groups, 72)
	require.EqualValues(t, codeStateFull, commit(groups))
	require.True(t, r.node.Health().Has(health.CoordinatorMemoryFull))

	require.NoError(t, r.stop())
	memory /= 2 // the stored state is over three times its share from here on
	require.NoError(t, r.boot())
	for group := range 16 {
		require.Zero(t, commit(group))
	}
	require.EqualValues(t, codeStateFull, commit(groups))
	r.newTransactor("a new id still fits", false)
}

// 100,000 groups a month, kept for a week, are 3,000 for each coordinator partition. They arrive so slowly that each
// has an upload to itself.
func TestUploadsOfShortLivedGroupsFollowTheirRecords(t *testing.T) {
	const stored, trickle = 3000, 1500
	r := groupRig(t, func(c *node.Config) {
		c.Collect, c.UploadAge = node.Default(c.Memory).Collect, time.Second
		c.SlabBytes, c.WALCapacity, c.MetaBytes = 1<<20, 8<<20, 4<<20
	})
	ids := neighbors(trickle + stored + trickle)
	create := func(groups int, pause time.Duration) (written, uploaded int) {
		before := r.w.StoreCounts().BytesPut
		r.client(func(c *client) error {
			for _, id := range ids[:groups] {
				req := commitRequest(id, "t", 1)
				req.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 60))
				written += len(req.AppendTo(nil))
				resp, err := c.do(req)
				if err != nil {
					return err
				}
				code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
				if err := errors.Join(kerr.ErrorForCode(code), c.h.Sleep(c.sc, pause)); err != nil {
					return err
				}
			}
			return nil
		})
		ids = ids[groups:]
		r.elapse(2 * time.Second)
		uploaded = int(r.w.StoreCounts().BytesPut - before)
		t.Logf("%d groups, %v apart: %d bytes written, %d uploaded", groups, pause, written, uploaded)
		return written, uploaded
	}
	r.elapse(time.Minute)
	_, alone := create(trickle, 1100*time.Millisecond)
	written, uploaded := create(stored, time.Millisecond)
	require.Less(t, uploaded, 2*written)
	_, beside := create(trickle, 1100*time.Millisecond)
	require.Less(t, beside, 2*alone, "the stored groups are not uploaded again")
}
