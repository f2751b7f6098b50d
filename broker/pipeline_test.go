package broker_test

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// stallingStore delays every conditional PUT, and so every WAL object, until a time.
type stallingStore struct {
	objectstore.Store
	h     host.Host
	until host.Time
}

func (s *stallingStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if wait := s.until.Sub(s.h.Now()); wait > 0 {
		if err := s.h.Sleep(sc, wait); err != nil {
			return err
		}
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// bucketWorld is a scale model of a server with 256 MiB and the object WAL, on a store whose calls take about 30 ms.
type bucketWorld struct {
	*world
	store *stallingStore
}

func newBucketWorld(t *testing.T, memory int64) bucketWorld {
	each := sim.Latency{Min: 12 * time.Millisecond, Max: 18 * time.Millisecond} // there and back
	w := sim.New(sim.Config{Seed: 1, Store: sim.StoreConfig{Latency: each}})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := bucketWorld{&world{t: t, w: w, m: w.Machine("weir"), clients: w.Machine("clients")}, &stallingStore{}}
	r.bootWith(func(h host.Host) node.Config {
		r.store.Store, r.store.h = w.Store(h), h
		cfg := node.Default(memory)
		cfg.Listen, cfg.Store = wireAddr, r.store
		cfg.ObjectWAL, cfg.ScaleMemory = true, true
		cfg.WALLinger = 100 * time.Millisecond // a budget of ten PUTs a second, as on a server
		cfg.SlabBytes, cfg.MetaBytes = int(memory/16), 4<<20
		return cfg
	})
	return r
}

func (r bucketWorld) stallStore(d time.Duration) { r.store.until = r.store.h.Now().Add(d) }

func (r bucketWorld) appendedBatches() int64 { return r.node.Broker().Counters().ProduceBatch.Load() }

// sendMany sends a request so many times from a task of its own. The future completes when all are written.
func (c *wire) sendMany(req kmsg.Request, times int) *host.Future[struct{}] {
	c.Connect()
	frame := frameOf(req)
	written := &host.Future[struct{}]{}
	written.Init(c.Host)
	c.Host.Go(c.Scope, "sendMany", func(*host.Scope) {
		const perWrite = 100
		chunk := slices.Repeat(frame, perWrite)
		var err error
		for left := times; left > 0 && err == nil; left -= perWrite {
			_, err = c.Conn.Write(chunk[:min(left, perWrite)*len(frame)])
		}
		written.Complete(struct{}{}, err)
	})
	return written
}

// receiveOneOf reads the next response to the request of sendMany.
func (c *wire) receiveOneOf(req kmsg.Request) kmsg.Response {
	c.AwaitResponse(req, 7) // as in frameOf
	resp, err := c.Receive()
	c.Must(err)
	return resp
}

// librdkafka sends one request for each partition whenever linger.ms has passed, and allows a million in flight.
func TestOneRequestForEachPartitionIsAcknowledgedWithinThreeWrites(t *testing.T) {
	const partitions, linger = 64, 5 * time.Millisecond
	rounds := testtier.Pick(100, 1000)
	r := newBucketWorld(t, 256<<20)
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, partitions)
		c.AppendValues("opens the topic")
		value := string(make([]byte, 100))
		req := produceOf(batchOf(batch.Plain(), value, value, value, value)) // 51,200 records a second
		var round []byte
		for p := range int32(partitions) {
			req.Topics[0].Partitions[0].Partition = p
			round = append(round, frameOf(req)...)
		}
		began := c.Host.Now()
		dueAt := func(i int) host.Time { return began.Add(time.Duration(i) * linger) }
		c.Host.Go(c.Scope, "produce", func(sc *host.Scope) {
			for i := range rounds {
				c.Must(c.Host.Sleep(sc, max(0, dueAt(i).Sub(c.Host.Now()))))
				_, err := c.Conn.Write(round)
				c.Must(err)
			}
		})
		var slowest time.Duration
		for i := range rounds * partitions {
			got := c.receiveOneOf(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			c.Expect(got.ErrorCode == 0 && int(got.Partition) == i%partitions, "response %d is in order: %+v", i, got)
			slowest = max(slowest, c.Host.Now().Sub(dueAt(i/partitions)))
		}
		assert.Less(t, slowest, 300*time.Millisecond)
	})
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // the first has only moved the pools' contents aside
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestADeepPipelineStaysWithinItsRequestMemory(t *testing.T) {
	const memory, requestMemory, requests = 32 << 20, 4 << 20, 6000
	for name, acks := range map[string]int16{"acks=all": -1, "acks=0": 0} {
		t.Run(name, func(t *testing.T) {
			r := newBucketWorld(t, memory)
			r.do(func(c *wire) {
				c.CreateTopic(wireTopic, 1)
				c.AppendValues("first")
				req := produceOf(batchOf(batch.Plain(), "v"))
				req.Acks = acks
				r.stallStore(3 * time.Second)
				before := liveHeap()
				greedy := c.another()
				written := greedy.sendMany(req, requests)
				c.Must(c.Host.Sleep(c.Scope, time.Second))
				assert.Greater(t, r.appendedBatches(), int64(1500), "no count limits the connection")
				assert.Less(t, r.appendedBatches(), int64(requests), "memory does")
				assert.Less(t, liveHeap()-before, int64(requestMemory))

				for range 10 { // each further one finds less, and none finds the last eighth
					more := c.another()
					defer more.Close()
					more.sendMany(req, requests/10)
					c.Must(c.Host.Sleep(c.Scope, 20*time.Millisecond))
				}
				asked := c.Host.Now()
				assert.NotEmpty(t, listedAddresses(c))
				assert.Less(t, c.Host.Now().Sub(asked), 10*time.Millisecond, "a neighbour does not wait for the store")

				for i := 0; acks != 0 && i < requests; i++ {
					got := greedy.receiveOneOf(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
					c.Expect(got.ErrorCode == 0, "request %d succeeds: %+v", i, got)
				}
				_, err := written.Wait(c.Scope, 0)
				c.Must(err)
				greedy.Close()
				c.Must(c.Host.Sleep(c.Scope, 5*time.Second))
				assert.EqualValues(t, 1+2*requests, c.Fetch(fetchOf(0)).HighWatermark, "a clean close loses nothing")
			})
		})
	}
}

func TestPipelinedOffsetCommitsShareWritesAndKeepTheirOrder(t *testing.T) {
	const commits = 500
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		id := c.CreateTopic(wireTopic, 1)
		c.coordinated(4, "g")
		began := c.Host.Now()
		for offset := range int64(commits) {
			c.Send(commitOf(8, "g", "", -1, offset+1, ""))
		}
		for range commits {
			resp, err := c.Receive()
			c.Must(err)
			assert.Zero(t, resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		}
		assert.Less(t, c.Host.Now().Sub(began), 400*time.Millisecond)
		offset, _, _ := c.offsetOf(7, "g", id)
		assert.EqualValues(t, commits, offset)
	})
}

func TestPipelinedRequestsJoinTheirTransactionInOneWrite(t *testing.T) {
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, 4)
		s := newTxnSession("payments")
		s.find(c)
		s.start(c)
		writes := r.node.Broker().Log().Stats().Frames
		sent := []struct{ partition, sequence int32 }{{0, 0}, {1, 0}, {0, 1}, {2, 0}, {3, 0}}
		for _, b := range sent {
			o := batch.Options{ProducerID: s.id, ProducerEpoch: s.epoch, BaseSequence: b.sequence, Transactional: true}
			req := produceOf(batchOf(o, "v"))
			req.Version, req.TransactionID = 12, &s.name
			req.Topics[0].Partitions[0].Partition = b.partition
			c.Send(req)
		}
		c.Send(produceOf(batchOf(batch.Plain(), "behind them")))
		for _, offset := range []int64{0, 0, 1, 0, 0, 2} {
			resp, err := c.Receive()
			c.Must(err)
			got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			c.Expect(got.ErrorCode == 0 && got.BaseOffset == offset, "the batch is at offset %d: %+v", offset, got)
		}
		assert.LessOrEqual(t, r.node.Broker().Log().Stats().Frames-writes, uint64(3))
		assert.Zero(t, s.end(c, 5, true))
	})
}
