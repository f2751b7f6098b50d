package resident

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
)

const fetchWait = 500 * time.Millisecond

func frameOf(c *client, req kmsg.Request) []byte {
	var options []kmsg.RequestFormatterOpt
	if c.zone != "" {
		options = append(options, kmsg.FormatterClientID("zone="+c.zone))
	}
	return kmsg.NewRequestFormatter(options...).AppendRequest(nil, req, 1)
}

// kafkaCall sends a request, in a version without tagged fields, on the client's connection.
func kafkaCall[R kmsg.Response](c *client, req kmsg.Request) (resp R, _ error) {
	if err := c.write(frameOf(c, req)); err != nil {
		return resp, err
	}
	const sizeBytes, headerBytes = 4, 8
	frame, err := c.readFrame(c.startRequest(), func(p []byte) int {
		if len(p) < sizeBytes {
			return 0
		}
		return sizeBytes + int(binary.BigEndian.Uint32(p))
	})
	if err != nil {
		return resp, err
	}
	resp = req.ResponseKind().(R)
	return resp, resp.ReadFrom(frame[headerBytes:])
}

// findLeader connects to the leader of the App's partition. Like real clients, it asks the broker that it is connected
// to for as long as that responds.
func findLeader(c *client) error {
	for {
		resp, err := kafkaCall[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{
			Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &c.app.Name}}, AllowAutoTopicCreation: true,
		})
		if err != nil {
			return err
		}
		for _, b := range resp.Brokers {
			for _, p := range resp.Topics[0].Partitions {
				if p.Partition == 0 && p.Leader == b.NodeID {
					return c.dial(fmt.Sprint(b.Host, ":", b.Port))
				}
			}
		}
		if err := c.h.Sleep(c.sc, retryBackoff); err != nil {
			return err
		}
	}
}

// heedCode handles a partition's error code. REQUEST_TIMED_OUT makes neither Java nor librdkafka refresh its metadata.
func heedCode(c *client, code int16) error {
	const requestTimedOut = 7
	if code == 0 {
		return nil
	}
	if code != requestTimedOut {
		if err := findLeader(c); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w with error code %d", errRefused, code)
}

func produceKafka(c *client) error {
	if err := findLeader(c); err != nil {
		return err
	}
	return c.repeat(Pace, func() error {
		sentAt := c.app.w.Now()
		records, err := batch.Build(batch.Plain(), batch.Record{Value: []byte(c.body()), Timestamp: c.h.Wall().UnixMilli()})
		if err != nil {
			return err
		}
		resp, err := kafkaCall[*kmsg.ProduceResponse](c, &kmsg.ProduceRequest{
			// The broker times out first, so that the client keeps the connection.
			Version: 8, Acks: -1, TimeoutMillis: int32((requestTimeout - time.Second).Milliseconds()),
			Topics: []kmsg.ProduceRequestTopic{{
				Topic: c.app.Name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
			}},
		})
		if err != nil {
			return err
		}
		code := resp.Topics[0].Partitions[0].ErrorCode
		if code == 0 && sentAt > c.app.NewestSentAt {
			c.app.owed = append(c.app.owed, sentAt)
		}
		return heedCode(c, code)
	})
}

func fetchRequest(c *client) *kmsg.FetchRequest {
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset, partition.PartitionMaxBytes = c.offset, 1<<20
	req.Version, req.MaxWaitMillis, req.MinBytes = 11, int32(fetchWait.Milliseconds()), 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.app.Name, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

func consumeKafka(c *client) error {
	if err := findLeader(c); err != nil {
		return err
	}
	return c.repeat(0, func() error {
		resp, err := kafkaCall[*kmsg.FetchResponse](c, fetchRequest(c))
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return heedCode(c, resp.ErrorCode)
		}
		fetched := &resp.Topics[0].Partitions[0]
		receiveBatches(c, fetched.RecordBatches)
		return heedCode(c, fetched.ErrorCode)
	})
}

// receiveBatches reads uncompressed batches of one record each.
func receiveBatches(c *client, data []byte) {
	const lengthEnd = 12 // a batch's length does not count its first bytes
	var b kmsg.RecordBatch
	var record kmsg.Record
	for b.ReadFrom(data) == nil && record.ReadFrom(b.Records) == nil {
		c.received(string(record.Value))
		c.offset = b.FirstOffset + 1
		data = data[lengthEnd+b.Length:]
	}
}

// findCoordinator is findLeader for the App's group.
func findCoordinator(c *client) error {
	for {
		resp, err := kafkaCall[*kmsg.FindCoordinatorResponse](c,
			&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: c.app.Name})
		if err != nil {
			return err
		}
		if resp.ErrorCode == 0 {
			return c.dial(fmt.Sprint(resp.Host, ":", resp.Port))
		}
		if err := c.h.Sleep(c.sc, retryBackoff); err != nil {
			return err
		}
	}
}

// heedGroupCode is heedCode for a coordinator's response. Clients stay with one that is loading.
func heedGroupCode(c *client, code int16) error {
	const notAvailable, notCoordinator = 15, 16
	if code == 0 {
		return nil
	}
	if code == notAvailable || code == notCoordinator {
		if err := findCoordinator(c); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w with error code %d", errRefused, code)
}

func commitOffsets(c *client) error {
	if c.app.ServedAt == 0 {
		if err := findLeader(c); err != nil { // it creates the topic
			return err
		}
	}
	return c.repeat(Pace, func() error {
		resp, err := kafkaCall[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
			Version: 7, Group: c.app.Name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: c.app.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Metadata: new(c.body())}},
			}},
		})
		if err != nil {
			return err
		}
		return heedGroupCode(c, resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func fetchOffsets(c *client) error {
	return c.repeat(fetchWait, func() error {
		resp, err := kafkaCall[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{Version: 5, Group: c.app.Name})
		if err != nil {
			return err
		}
		if resp.ErrorCode == 0 && len(resp.Topics) > 0 {
			c.received(*resp.Topics[0].Partitions[0].Metadata)
		}
		return heedGroupCode(c, resp.ErrorCode)
	})
}
