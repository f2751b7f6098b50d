package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
)

// fetchBatches returns the batches of one read_committed fetch from partition 0, on a new connection.
func (r *tableRig) fetchBatches(offset int64, maxBytes int32) (batches []batch.Batch) {
	req := fetchRequest(0, offset)
	req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 1, maxBytes
	var data []byte
	r.retry(0, "fetch", func(k *client) error {
		resp, err := k.do(req)
		if err != nil {
			return err
		}
		p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		data = p.RecordBatches
		return answered(p.ErrorCode)
	})
	for len(data) > 0 {
		b, err := batch.Parse(data)
		require.NoError(r.t, err)
		batches, data = append(batches, b), data[len(b):]
	}
	return batches
}

func TestRestartsLeaveNoEmptyBatchesInACompactedLog(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newChangelogRig(t, seed)
			r.keys = 1
			for range 3 {
				for range 3 {
					r.put(r.writers[1])
					r.finish(r.writers[1], true)
				}
				r.pass(time.Second)
				r.kill(r.owner(r.list[0], 0))
				r.revive()
			}
			r.compactEagerly()
			r.pass(time.Minute)
			for offset := range int64(18) {
				for _, maxBytes := range []int32{1, 1 << 20} {
					batches := r.fetchBatches(offset, maxBytes)
					require.NotEmpty(t, batches, "from offset %d", offset)
					require.Equal(t, max(offset, 16), batches[0].BaseOffset())
					for _, b := range batches {
						require.EqualValues(t, 1, b.Count(), "the batch at offset %d", b.BaseOffset())
					}
				}
			}
		})
	}
}

func TestTheLastRecordOfALogExpiresOnceAnotherFollows(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{})
	r.compactEagerly()
	r.append(0, batch.None, tableRecord{key: "k", value: "v"}, tableRecord{key: "k"})
	r.pass(time.Minute)
	require.Equal(t, map[int64]tableRecord{1: r.ledgers[0].records[1]}, r.read(0))
	require.EqualValues(t, 1, r.compactions(), "nothing waits to expire")
	r.append(0, batch.None, tableRecord{key: "next", value: "v"})
	r.pass(time.Minute)
	require.Equal(t, map[int64]tableRecord{2: r.ledgers[0].records[2]}, r.read(0))
}

// spread writes one key to every partition of a new topic, in each of so many uploads.
func (r *tableRig) spread(topic string, partitions int32, uploads, bytes int) {
	require.NoError(r.t, r.client(r.list[0], func(k *client) error { return k.createTopic(topic, partitions) }))
	b, err := batch.Build(batch.Plain(), batch.Record{Key: []byte("k"), Value: []byte(strings.Repeat("v", bytes))})
	require.NoError(r.t, err)
	req := produceRequest(topic, 0, "")
	req.Topics[0].Partitions = nil
	for p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: p, Records: b})
	}
	for range uploads {
		r.retry(0, "produce", func(k *client) error {
			resp, err := k.do(req)
			if err != nil {
				return err
			}
			return answered(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		})
		r.pass(time.Second)
	}
}

// A GET takes 17 ms on average. One for each partition and object would take 10 s in the first case.
func TestCompactionReadsObjectsTogether(t *testing.T) {
	unmerged := broker.Merge{Interval: time.Hour}
	for name, c := range map[string]struct {
		partitions     int32
		uploads, bytes int
		merge          broker.Merge
		gets           uint64
		takes          time.Duration
	}{
		"small partitions":      {23, 25, 100, unmerged, 55, 400 * time.Millisecond},
		"one partition":         {1, 100, 100, unmerged, 205, 600 * time.Millisecond},
		"under manifests":       {23, 25, 100, broker.Merge{FanIn: 3, SmallRunBytes: 1}, 55, 500 * time.Millisecond},
		"more than fits":        {100, 25, 1000, unmerged, 200, time.Second},
		"a large partition too": {2, 30, 50_000, unmerged, 160, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTableRig(t, 1, 1, false, c.merge)
			r.list[0].cfg.Memory = 64 << 20
			r.kill(r.list[0])
			r.revive()
			r.spread("wide", c.partitions, c.uploads, c.bytes)
			r.pass(10 * time.Second)
			r.kill(r.list[0])
			r.revive()
			r.pass(2 * time.Second)
			gets := func() uint64 { return r.list[0].node.Broker().Engine().Stats().Gets }
			before := gets()
			r.configureTopic("wide", "cleanup.policy", "compact", "max.compaction.lag.ms", "1")
			began := r.w.Now()
			for limit := began.Add(time.Minute); r.compactions() < int64(c.partitions); r.pass(10 * time.Millisecond) {
				require.Less(t, r.w.Now(), limit)
				if gets() == before { // the next check has not come yet
					began = r.w.Now()
				}
			}
			t.Logf("%d GETs in %v", gets()-before, r.w.Now().Sub(began))
			require.LessOrEqual(t, gets()-before, c.gets)
			require.LessOrEqual(t, r.w.Now().Sub(began), c.takes)
			require.Zero(t, r.list[0].node.Broker().Engine().Stats().BlockCachePinnedBytes)
			r.requireConsistent()
		})
	}
}
