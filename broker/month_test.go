//go:build month

package broker_test

import (
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

var monthScale = flag.Float64("month.scale", 0.03, "run TestAMonthOfShortLivedClients for this part of a month")

const (
	monthMemory            = 512 << 20
	monthPartitions        = 20
	monthProducersPerGroup = 10
	monthRecordBytes       = 1 << 10
)

// monthDays returns a number of days at the scale of the run.
func monthDays(n float64) time.Duration {
	return time.Duration(n * *monthScale * float64(24*time.Hour))
}

func bootForAMonth(t *testing.T) *world {
	w := sim.New(sim.Config{Seed: 1, Limit: host.Time(monthDays(60))})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &world{t: t, w: w, m: w.Machine("weir"), clients: w.Machine("clients")}
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, monthDays(60)) })
	r.bootWith(func(h host.Host) node.Config {
		cfg := node.Default(monthMemory)
		cfg.Listen, cfg.Store = wireAddr, w.Store(h)
		cfg.WALCapacity, cfg.MetaBytes = 64<<20, 16<<20 // the simulator keeps its disks in the heap
		cfg.SettingValues = map[clustersettings.ID]int64{
			clustersettings.ProducerIDExpiration: monthDays(1).Milliseconds(),
			clustersettings.OffsetRetention:      monthDays(7).Milliseconds(),
			clustersettings.Retention:            monthDays(1).Milliseconds(),
		}
		return cfg
	})
	return r
}

// produceAndLeave is a producer that writes one record over a connection of its own.
func (c *wire) produceAndLeave(partition int32) {
	id := ask[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 2}).ProducerID
	b, err := batch.Build(batch.Options{ProducerID: id},
		batch.Record{Value: make([]byte, monthRecordBytes), Timestamp: c.Host.Wall().UnixMilli()})
	c.Must(err)
	req := produceOf(b)
	req.Topics[0].Partitions[0].Partition = partition
	got := c.Produce(req)
	c.Expect(got.ErrorCode == 0, "the batch is appended: %+v", got)
}

// commitAndLeave is a group that commits one offset.
func (c *wire) commitAndLeave(group string) {
	ask[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group})
	c.untilAccepted(func() int16 {
		return ask[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
			Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: wireTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
			}},
		}).Topics[0].Partitions[0].ErrorCode
	})
}

// TestAMonthOfShortLivedClients is a benchmark in virtual time; see docs/evidence/benchmarking.md.
func TestAMonthOfShortLivedClients(t *testing.T) {
	r, producers := bootForAMonth(t), int(1e6**monthScale)
	counters := r.node.Broker().Counters()
	var peakState int64
	var peakHeap uint64
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, monthPartitions)
		for i := range producers {
			c.produceAndLeave(int32(i % monthPartitions))
			if i%monthProducersPerGroup == 0 {
				c.commitAndLeave(fmt.Sprint("group-", i))
			}
			c.Idle(monthDays(30) / time.Duration(producers))
			peakState = max(peakState, counters.ProducerStateBytes.Load())
			if i%(1+producers/30) == 0 {
				var m runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&m)
				peakHeap = max(peakHeap, m.HeapAlloc)
			}
		}
	})
	engine, all := r.node.Broker().Engine().Stats(), r.w.StoreCounts().BytesPut
	ratio := func(bytes uint64) float64 { return float64(bytes) / float64(engine.AppendBytes) }
	t.Logf("%d producers, %d expired; peak producer state %d KiB; peak heap, with the simulated disks and store, %d MiB",
		producers, counters.ProducersExpired.Load(), peakState>>10, peakHeap>>20)
	t.Logf("written %d KiB; uploads %.2f times that, merging %.2f, all PUTs %.2f", engine.AppendBytes>>10,
		ratio(engine.PutBytes), ratio(uint64(counters.Merge.WrittenBytes.Load())), ratio(all))
	require.Less(t, peakHeap, uint64(monthMemory))
	require.LessOrEqual(t, ratio(engine.PutBytes), 2.0)
	require.LessOrEqual(t, ratio(uint64(counters.Merge.WrittenBytes.Load())), 2.5, "two tiers join the small runs")
}
