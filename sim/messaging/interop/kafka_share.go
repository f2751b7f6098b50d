package interop

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

const (
	shareAccept  = 1
	shareClose   = -1 // a session epoch
	shareRecords = 100
	// shareFetchesMax bounds the fetches of a session that gets nothing.
	shareFetchesMax = 20
)

// shareGroup names the Kafka share group that reads the topic.
func (s *space) shareGroup() string { return storedName(s.tenant, sharedName+"-kafka") }

// configureShareGroup has the group get every committed message, even after several lost responses.
func (c installer) configureShareGroup() bool {
	set := func(key, value string) bool {
		return c.admin().Alter(kmsg.ConfigResourceTypeGroupConfig, c.as.shareGroup(), "share."+key, value)
	}
	return c.settings.queue ||
		set("auto.offset.reset", "earliest") && set("isolation.level", "read_committed") && set("delivery.count.limit", "10")
}

// readShare joins the share group, and accepts what one fetch from each partition acquires.
func (c *Client) readShare() {
	group, topic := c.as.shareGroup(), c.as.stored()
	joined := c.kafka.AskCoordinator(&kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: group, MemberID: fmt.Sprint("member-", c.id), SubscribedTopicNames: []string{topic},
	})
	if !joined {
		return
	}
	req := &kmsg.MetadataRequest{Version: 10, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	described, ok := c.kafka.Ask(req).(*kmsg.MetadataResponse)
	if !ok {
		return
	}
	for _, p := range described.Topics[0].Partitions {
		c.acceptFrom(described.Topics[0].TopicID, p.Partition)
	}
}

// acceptFrom opens a share session for one partition, and closes it with the acknowledgements.
func (c *Client) acceptFrom(topicID [16]byte, partition int32) {
	c.shareSessions++
	wanted := []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}}
	req := &kmsg.ShareFetchRequest{
		Version: 1, GroupID: new(c.as.shareGroup()), MemberID: new(fmt.Sprint("session-", c.shareSessions)),
		MaxWaitMillis: 100, MaxBytes: fetchBytes, MaxRecords: shareRecords,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topicID, Partitions: wanted}},
	}
	got := pollShare(c, req, partition)
	if got == nil {
		return
	}
	if err := c.scanAcquired(got); err != nil {
		c.w.Violated("share fetch from partition %d of %s: %w", partition, c.as.stored(), err)
	}
	for _, a := range got.AcquiredRecords {
		wanted[0].AcknowledgementBatches = append(wanted[0].AcknowledgementBatches,
			kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{shareAccept},
			})
	}
	req.ShareSessionEpoch, req.MaxRecords = shareClose, 0
	c.kafka.AskLeader(c.as.stored(), partition, req)
}

// pollShare returns what the partition gave, or nil if the session failed. A new session gets no records before one
// write of the group's state, which can outlast a fetch. So once messages are demanded, it keeps its session as real
// consumers do.
func pollShare(c *Client, req *kmsg.ShareFetchRequest, partition int32) *kmsg.ShareFetchResponseTopicPartition {
	for ; req.ShareSessionEpoch < shareFetchesMax; req.ShareSessionEpoch++ {
		resp, ok := c.kafka.AskLeader(c.as.stored(), partition, req).(*kmsg.ShareFetchResponse)
		if !ok || resp.ErrorCode != 0 {
			return nil
		}
		got := &kmsg.ShareFetchResponseTopicPartition{}
		if len(resp.Topics) > 0 {
			got = &resp.Topics[0].Partitions[0]
		}
		if len(got.AcquiredRecords) > 0 || got.ErrorCode != 0 || !c.healed {
			return got
		}
	}
	return &kmsg.ShareFetchResponseTopicPartition{}
}

func (c *Client) scanAcquired(got *kmsg.ShareFetchResponseTopicPartition) error {
	for data := got.Records; len(data) > 0; {
		b, err := batch.Parse(data)
		if err != nil {
			return err
		}
		data = data[b.Size():]
		if b.Control() {
			continue
		}
		_ = c.decoder.OpenCompacted(b) // Err repeats it
		for r := (batch.Record{}); c.decoder.Next(&r); {
			if slices.ContainsFunc(got.AcquiredRecords, func(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
				return a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset
			}) {
				c.received(kafkaShare, kafka, contentOfRecord(&r))
			}
		}
		if err := c.decoder.Err(); err != nil {
			return err
		}
	}
	return nil
}
