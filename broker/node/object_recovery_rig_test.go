package node_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// slowBucket is a world whose store responds after 30 ms, and sends 100 MB/s for each request.
func slowBucket() sim.Config {
	latency := sim.Latency{Min: 15 * time.Millisecond, Max: 15 * time.Millisecond}
	return sim.Config{Seed: 1, Store: sim.StoreConfig{Latency: latency, PartSize: 1 << 30}}
}

// bucketUse counts the requests of all nodes that share it, and can refuse their uploads.
type bucketUse struct {
	refuseUploads bool

	gets, walGets int
	walBytes      int64 // read
}

func (u *bucketUse) reset() { *u = bucketUse{} }

// countedStore reports to a bucketUse.
type countedStore struct {
	objectstore.Store
	use *bucketUse
}

func (s countedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	s.use.gets++
	if strings.HasPrefix(key, "wal/") {
		s.use.walGets++
		s.use.walBytes += int64(len(dst))
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func (s countedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if s.use.refuseUploads && !strings.HasPrefix(key, "wal/") && !strings.HasPrefix(key, "clusters/") {
		return errors.New("slow down")
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// asServer gives a node the sizes and timers of weir server with an object WAL.
func asServer(c *node.Config, memory int64) {
	c.ObjectWAL = true
	c.Memory = memory
	c.SlabBytes = 16 << 20
	c.UploadAge = 10 * time.Second
	c.UploadBytes = 64 << 20
	c.ObjectBytes = 256 << 20
	c.MetaBytes = 16 << 20
	c.Collect = broker.Collect{Every: 10 * time.Second, Grace: time.Minute, Sweep: time.Hour, First: time.Hour}
}

// objectWALServer starts a standalone server with testTopic on the slow bucket.
func objectWALServer(t *testing.T, memory int64, partitions int32) (*rig, *bucketUse) {
	r, use := newRig(t, slowBucket()), &bucketUse{}
	r.wrap = func(_ host.Host, s objectstore.Store) objectstore.Store { return countedStore{s, use} }
	r.change = func(c *node.Config) { asServer(c, memory) }
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, partitions) })
	return r, use
}

// backlog is a load of requests that are sent one after another. Each has one record for every partition.
type backlog struct {
	requests   int
	partitions []int32
	valueBytes int
}

func firstPartitions(n int32) (list []int32) {
	for p := range n {
		list = append(list, p)
	}
	return list
}

func (b backlog) bytes() int64 { return int64(b.requests * len(b.partitions) * b.valueBytes) }

func (b backlog) value(partition int32, offset int) string {
	name := fmt.Sprintf("%d@%d.", partition, offset)
	return strings.Repeat(name, b.valueBytes/len(name)+1)[:b.valueBytes]
}

func (b backlog) produce(c *client) error {
	for offset := range b.requests {
		req := produceRequest(testTopic, 0, "replaced")
		req.Topics[0].Partitions = nil
		for _, p := range b.partitions {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, producePartition(p, b.value(p, offset)))
		}
		resp, err := c.do(req)
		if err != nil {
			return err
		}
		for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
			err = cmp.Or(err, answered(p.ErrorCode))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// verify reads a partition and compares it with what was produced.
func (b backlog) verify(c *client, partition int32) error {
	for offset := 0; offset < b.requests; {
		values, _, err := c.fetch(partition, int64(offset))
		if err != nil {
			return err
		}
		for _, value := range values {
			if value != b.value(partition, offset) {
				return fmt.Errorf("partition %d has another value at offset %d", partition, offset)
			}
			offset++
		}
	}
	return nil
}

// timeUntil runs the world until done, and returns the simulated time that took.
func timeUntil(t *testing.T, w *sim.World, done func() bool) time.Duration {
	t.Helper()
	began := w.Now()
	require.NoError(t, w.Run(func() bool { return done() || w.Now().Sub(began) > time.Minute }))
	require.True(t, done())
	return w.Now().Sub(began)
}

// awaitUploads waits until a node has nothing pending, and returns how long that took.
func awaitUploads(c *client, n *node.Node) (time.Duration, error) {
	began := c.h.Now()
	for n.Broker().Engine().Stats().PendingBytes > 0 {
		if err := c.h.Sleep(c.sc, 10*time.Millisecond); err != nil {
			return 0, err
		}
	}
	return c.h.Now().Sub(began), nil
}
