package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fillOutboundMemory leaves responses unread until the outbound budget of the smallest server and its overdraft are
// taken. The broker disconnects such clients after 1.5 s, if another waits.
func fillOutboundMemory(dial func(string) *wire) {
	var names []string // invalid, so the response only repeats them
	for _, n := range numbered(17) {
		names = append(names, n+strings.Repeat("x", 30<<10))
	}
	for range 2 {
		stalled := dial("9092")
		stalled.send(metadataOf(12, false, names...))
		stalled.must(stalled.h.Sleep(stalled.sc, 100*time.Millisecond))
	}
}

func TestLargeKafkaResponsesWaitForMemory(t *testing.T) {
	const partitions = 400
	large := []byte(strings.Repeat("x", 40<<10))
	onSmallestServer(t, func(dial func(string) *wire) {
		c, neighbour := dial("9092"), dial("9092")
		c.topic(wireTopic, partitions)
		c.topic("small", 1)
		c.startGroupCoordinator()
		c.idle(time.Second)
		configs := &kmsg.DescribeConfigsRequest{Version: 4}
		for _, name := range numbered(200) {
			assert.Zero(t, c.committed(commitOf(8, name+strings.Repeat("g", 100), "", -1, 1, "")))
			configs.Resources = append(configs.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name})
		}
		trial := createOf(time.Minute, numbered(30)...)
		trial.ValidateOnly = true
		trial.Version = 6 // the next has random topic ids
		commit := commitOf(8, "wide", "", -1, 1, "")
		for n := range int32(partitions) {
			commit.Topics[0].Partitions = append(commit.Topics[0].Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: n, Offset: 1})
		}
		assert.Zero(t, c.committed(commit))
		join := joinOf(5, "joined", "")
		join.SessionTimeoutMillis = 600_000
		join.Protocols[0].Metadata = large
		member, generation := c.joinedWith(join)
		assert.Zero(t, c.heartbeat(3, "joined", member, generation))

		for _, req := range []kmsg.Request{
			&kmsg.MetadataRequest{Version: 12},
			metadataOf(12, false, wireTopic),
			&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000},
			&kmsg.DescribeLogDirsRequest{Version: 4},
			&kmsg.ElectLeadersRequest{Version: 2},
			configs,
			trial,
			&kmsg.ListGroupsRequest{Version: 4},
			&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{"joined"}},
			&kmsg.OffsetFetchRequest{Version: 7, Group: "wide"},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "wide", MemberEpoch: -1}}},
		} {
			name := kmsg.NameForKey(req.Key())
			want := ask[kmsg.Response](c, req)
			fillOutboundMemory(dial)
			c.send(req)
			assert.Less(t, neighbour.secondsOf(func() { neighbour.metadataOf("small") }), 0.1, name)
			waited := c.secondsOf(func() {
				got, err := c.receive()
				assert.NoError(t, err, name)
				assert.Equal(t, want, got, name)
			})
			assert.InDelta(t, 1.5, waited, 0.6, "%s waits until the stalled client is disconnected", name)
		}
	})
}
