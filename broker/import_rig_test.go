package broker_test

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/importwire"
	"github.com/weirmq/weir/internal/manage"
)

// importStart is the first offset of wireTopic on its source.
const importStart = 1 << 33

// imports sends a request, and returns its topics or the code of its refusal.
func (c *wire) imports(req importwire.Request) ([]importwire.Topic, manage.Code) {
	topics, err := importwire.ResultOf(ask[*kmsg.DescribeClusterResponse](c, req.Kafka()))
	if refusal, ok := errors.AsType[*manage.Error](err); ok {
		return nil, refusal.Code
	}
	c.must(err)
	return topics, ""
}

// importOf is a request about wireTopic, unless the change names another.
func importOf(op importwire.Op, change importwire.Change) importwire.Request {
	if change.Name == "" {
		change.Name = wireTopic
	}
	return importwire.Request{Op: op, Topics: []importwire.Change{change}}
}

func (c *wire) changeImport(op importwire.Op, change importwire.Change) importwire.Topic {
	topics, code := c.imports(importOf(op, change))
	c.expect(code == "", "%s succeeds, not with %q", op, code)
	return topics[0]
}

func (c *wire) beginImport(partitions int) [16]byte {
	starts := slices.Repeat([]int64{importStart}, partitions)
	return c.changeImport(importwire.Create, importwire.Change{Starts: starts}).ID
}

// sourceBatch is a committed batch of a transaction, so many offsets after importStart.
func sourceBatch(at int64, values ...string) batch.Batch {
	b := batchOf(batch.Options{ProducerID: 1, Transactional: true}, values...)
	b.SetBaseOffset(importStart + at)
	return b
}

// copyOf appends the first ten offsets of partition 0.
func copyOf(topic [16]byte, batches ...batch.Batch) *kmsg.ProduceRequest {
	req := produceOf(nil)
	copied := importwire.Append{TopicID: topic, From: importStart, To: importStart + 10}
	req.Topics[0].Partitions[0] = copied.Partition(0, slices.Concat(batches...))
	return req
}

func (c *wire) groupInUse(group string) bool {
	req := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	req.Groups[0].UnknownTags.Set(importwire.Tag, []byte{1})
	_, used := importwire.Field(&ask[*kmsg.OffsetFetchResponse](c, req).Groups[0].UnknownTags)
	return used
}
