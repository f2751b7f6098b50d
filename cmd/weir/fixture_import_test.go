package main

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
)

// Both imported topics have one partition. It begins at importStart, and has one record in each importSpan offsets.
const (
	copyingTopic  = "copying"
	promotedTopic = "promoted"
	copiedGroup   = "copied"

	importStart       = 100
	importSpan        = 10
	importEnd         = importStart + 2*importSpan // a crashed fixture has the second span only in its WAL
	importSourceEpoch = 7
)

var importSource = importwire.Source{ClusterID: "kafka", TopicID: "source"}

func (c eventsClient) alterImport(op importwire.Op, change importwire.Change) importwire.Topic {
	resp, err := importwire.Request{Op: op, Topics: []importwire.Change{change}}.Kafka().RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	topics, err := importwire.ResultOf(resp)
	require.NoError(c.t, err)
	require.Len(c.t, topics, 1)
	return topics[0]
}

func (c eventsClient) describeImport(topic string) importwire.Topic {
	return c.alterImport(importwire.Describe, importwire.Change{Name: topic})
}

// sourceBatch returns a batch of one record, as Kafka would serve it.
func (c eventsClient) sourceBatch(offset int64) []byte {
	const lengthAt, lengthEnd, checksumAt, checksumEnd = 8, 12, 17, 21
	record := kmsg.Record{Value: []byte(eventValue(0, offset))}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().Add(c.shift).UnixMilli()
	batch := kmsg.RecordBatch{
		FirstOffset: offset, PartitionLeaderEpoch: importSourceEpoch, Magic: 2, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil),
	}
	data := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(data[lengthAt:], uint32(len(data)-lengthEnd))
	binary.BigEndian.PutUint32(data[checksumAt:], crc32.Checksum(data[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return data
}

// copySpan imports a record and the gap after it. It tries the brokers until it finds the leader.
func (c eventsClient) copySpan(topic string, from int64) {
	id := c.describeImport(topic).ID
	span := importwire.Append{TopicID: id, From: from, To: from + importSpan, SourceEpoch: importSourceEpoch}
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{span.Partition(0, c.sourceBatch(from))},
	}}
	for ; ; time.Sleep(fixturePoll) {
		resp, err := req.RequestWith(c.ctx, c)
		require.NoError(c.t, err)
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); !kerr.IsRetriable(err) {
			require.NoError(c.t, err)
			return
		}
	}
}

// copyOffset fails if the coordinator takes the group's stored offset for a commit of its own.
func (c eventsClient) copyOffset(offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = copiedGroup
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: copyingTopic, TopicID: c.describeImport(copyingTopic).ID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}},
	}}
	importwire.MarkCommit(req)
	resp, err := req.RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	require.NoError(c.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// requireImports checks that the copy goes on where it stopped, and that the promoted topic takes ordinary writes.
func (c eventsClient) requireImports() {
	copying := c.describeImport(copyingTopic)
	require.Equal(c.t, importwire.Copying, copying.Phase)
	require.Equal(c.t, importSource, copying.Source)
	require.Equal(c.t, []int64{importStart}, copying.Starts)
	require.Equal(c.t, "of the copier", copying.Note)
	c.requireImportPosition()
	c.copySpan(copyingTopic, importEnd)

	offsets, err := kadm.NewClient(c.Client).FetchOffsets(c.ctx, copiedGroup)
	require.NoError(c.t, err)
	require.EqualValues(c.t, importEnd, offsets[copyingTopic][0].At)
	c.copyOffset(importEnd + 1)

	promoted := c.describeImport(promotedTopic)
	require.Equal(c.t, importwire.Promoted, promoted.Phase)
	require.Equal(c.t, []int64{importEnd}, promoted.Ends)
	require.Equal(c.t, []int64{importEnd}, promoted.Holds)
	own := &kgo.Record{Topic: promotedTopic, Value: []byte(eventValue(0, importEnd)), Timestamp: time.Now().Add(c.shift)}
	require.NoError(c.t, c.ProduceSync(c.ctx, own).FirstErr())

	for _, topic := range []string{copyingTopic, promotedTopic} {
		for i, r := range c.readTopic(topic, 3) {
			require.EqualValues(c.t, importStart+i*importSpan, r.Offset, topic)
			require.Equal(c.t, eventValue(0, r.Offset), string(r.Value), topic)
		}
	}
}

func (c eventsClient) requireImportPosition() {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = importwire.PositionTimestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: copyingTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	resp, err := req.RequestWith(c.ctx, c)
	require.NoError(c.t, err)
	want := importwire.Position{End: importEnd, SourceEpoch: importSourceEpoch}
	require.Equal(c.t, want, importwire.PositionOf(resp.Topics[0].Partitions[0]))
}
