package broker_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

// storeLatency is that of each request to the store of these rigs, and so the least that a durable write takes.
const storeLatency = 30 * time.Millisecond

// putInterval gives a busy WAL the ten PUTs a second of a server's defaults.
const putInterval = 100 * time.Millisecond

// slowStore has half of storeLatency before a request takes effect, and half after.
var slowStore = sim.StoreProfile{Latency: sim.Latency{Min: storeLatency / 2, Max: storeLatency / 2}}

func everyListener() broker.Listeners {
	at := func(port string) []broker.Listener { return []broker.Listener{{Listen: ":" + port}} }
	return broker.Listeners{
		MQTT: at(mqttPort), AMQP: at(amqpPort), SQS: at(sqsPort), RocketMQ: at(rocketPort), Remoting: at(remotingPort),
		HTTP: nethttp.Framing{}, GRPC: simgrpc.Transport{},
	}
}

// objectWALCluster has brokers on the object WAL, with the request and client memory of --memory 256MiB.
func objectWALCluster(t *testing.T, brokers int) *queues {
	r := newCluster(t, 0)
	for range brokers {
		m := r.add()
		m.shape = func(h host.Host, c *broker.Config, _ objectstore.Store) objectstore.Store {
			slabs, err := wal.NewSlabPool(h, 16, 4<<20)
			if err != nil {
				r.w.Fail(err)
			}
			c.Listeners = everyListener()
			c.ObjectWAL = true
			c.WALLinger = putInterval
			c.Slabs = slabs
			c.WALCapacity = 1 << 30
			c.Stream.UploadBytes = 16 << 20
			c.RequestMemory = 32 << 20
			c.ClientMemory.Bytes = 32 << 20
			return r.w.StoreWith(h, slowStore)
		}
		r.begin(m)
		r.serves(m)
	}
	return queuesOn(r)
}

// objectWALWorld is a standalone server on the object WAL, with --memory 256MiB.
type objectWALWorld struct {
	*world
	heldFrom uint64 // the first object of the WAL that the store keeps waiting
}

// holdWrites keeps the WAL's writes waiting for a time.
func (r *objectWALWorld) holdWrites(d time.Duration) {
	r.heldFrom = 0
	r.w.After(host.Time(d), func() { r.heldFrom = math.MaxUint64 })
}

func objectWALServer(t *testing.T) *objectWALWorld {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &objectWALWorld{
		world:    &world{t: t, w: w, m: w.Machine("weir"), clients: w.Machine("clients")},
		heldFrom: math.MaxUint64,
	}
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) })
	r.m.Boot(func(h host.Host, sc *host.Scope) {
		cfg := node.Default(256 << 20)
		cfg.Listen = wireAddr
		cfg.Listeners = everyListener()
		cfg.Store = gated{w.StoreWith(h, slowStore), h, &r.heldFrom}
		cfg.ObjectWAL = true
		cfg.WALLinger = putInterval
		cfg.MetaBytes = 1 << 20
		r.node, r.ended = node.Start(sc, h, cfg)
		if r.ended == nil {
			r.ended = r.node.Failed(sc)
		}
	})
	require.NoError(t, w.Run(func() bool { return r.node != nil || r.ended != nil }))
	require.NoError(t, r.ended)
	return r
}

// onObjectWAL runs a client against a standalone server, and against a broker that does not lead wireTopic. That is a
// Kafka topic with one partition.
func onObjectWAL(t *testing.T, script func(*wire)) {
	t.Run("standalone", func(t *testing.T) {
		objectWALServer(t).do(func(c *wire) {
			c.topic(wireTopic, 1)
			script(c)
		})
	})
	t.Run("forwarded", func(t *testing.T) {
		q := objectWALCluster(t, 2)
		q.do(q.via, func(c *wire) { c.topic(wireTopic, 1) })
		q.do(q.other(q.owner()), script)
	})
}

// timed returns the virtual time that a function takes.
func (c *wire) timed(do func()) time.Duration {
	began := c.h.Now()
	do()
	return c.h.Now().Sub(began)
}

// expectRate requires that a function, which handles so many messages, reaches a rate in virtual time.
func (c *wire) expectRate(perSecond float64, messages int, do func()) {
	c.t.Helper()
	rate := float64(messages) / c.timed(do).Seconds()
	c.t.Logf("%.0f messages a second", rate)
	c.expect(rate >= perSecond, "%.0f messages a second are at least %.0f", rate, perSecond)
}

// expectNoWrite requires that a function is too quick to have waited for the store.
func (c *wire) expectNoWrite(what string, do func()) {
	c.t.Helper()
	took := c.timed(do)
	c.expect(took < storeLatency/2, "%s waits for no write; it took %v", what, took)
}

// inParallel runs so many copies of a function, and waits for them.
func (c *wire) inParallel(n int, do func(i int)) {
	var done host.Semaphore
	done.Init(c.h, 0)
	for i := range n {
		c.h.Go(c.sc, "test", func(*host.Scope) {
			do(i)
			done.Release(1)
		})
	}
	c.must(done.Acquire(c.sc, int64(n)))
}
