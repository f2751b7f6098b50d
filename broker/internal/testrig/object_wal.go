package testrig

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// StoreLatency is that of each request to the store of these rigs, and so the least that a durable write takes.
const StoreLatency = 30 * time.Millisecond

// PutInterval gives a busy WAL the ten PUTs a second of a server's defaults.
const PutInterval = 100 * time.Millisecond

// slowStore has half of StoreLatency before a request takes effect, and half after.
var slowStore = sim.StoreProfile{Latency: sim.Latency{Min: StoreLatency / 2, Max: StoreLatency / 2}}

func everyListener() broker.Listeners {
	at := func(port string) []broker.Listener { return []broker.Listener{{Listen: ":" + port}} }
	return broker.Listeners{
		MQTT: at(MQTTPort), AMQP: at(AMQPPort), SQS: at(SQSPort), RocketMQ: at(GRPCPort), Remoting: at(RemotingPort),
		AMQPManagement: at(ManagementPort), HTTP: nethttp.Framing{}, GRPC: simgrpc.Transport{},
	}
}

// NewObjectWALCluster has brokers on the object WAL, with the request and client memory of --memory 256MiB.
func NewObjectWALCluster(t *testing.T, brokers int) *QueueCluster {
	r := NewCluster(t, 0)
	for range brokers {
		m := r.Add()
		m.Configure = func(h host.Host, c *broker.Config, _ objectstore.Store) objectstore.Store {
			slabs, err := wal.NewSlabPool(h, 16, 4<<20)
			if err != nil {
				r.World.Fail(err)
			}
			c.Listeners = everyListener()
			c.ObjectWAL = true
			c.WALLinger = PutInterval
			c.Slabs = slabs
			c.WALCapacity = 1 << 30
			c.Stream.UploadBytes = 16 << 20
			c.RequestMemory = 32 << 20
			c.ClientMemory.Bytes = 32 << 20
			return r.World.StoreWith(h, slowStore)
		}
		r.Start(m)
		r.AwaitServing(m)
	}
	return QueuesOn(r)
}

// ObjectWALServer is a standalone server on the object WAL, with --memory 256MiB.
type ObjectWALServer struct {
	*Server
	heldFrom uint64 // the first object of the WAL that the store keeps waiting
}

// HoldWrites keeps the WAL's writes waiting for a time.
func (r *ObjectWALServer) HoldWrites(d time.Duration) {
	r.heldFrom = 0
	r.world.After(host.Time(d), func() { r.heldFrom = math.MaxUint64 })
}

func NewObjectWALServer(t *testing.T) *ObjectWALServer {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	r := &ObjectWALServer{
		Server:   &Server{t: t, world: w, machine: w.Machine("weir"), clients: w.Machine("clients")},
		heldFrom: math.MaxUint64,
	}
	r.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) })
	r.start(func(h host.Host) node.Config {
		cfg := node.Default(256 << 20)
		cfg.Listen = serverAddr
		cfg.Listeners = everyListener()
		cfg.Store = gatedStore{w.StoreWith(h, slowStore), h, &r.heldFrom}
		cfg.ObjectWAL = true
		cfg.WALLinger = PutInterval
		cfg.MetaBytes = 1 << 20
		return cfg
	})
	return r
}

// OnObjectWAL runs a client against a standalone server, and against a broker that does not lead Topic. That is a
// Kafka topic with one partition.
func OnObjectWAL(t *testing.T, script func(*Client)) {
	t.Run("standalone", func(t *testing.T) {
		NewObjectWALServer(t).Do(func(c *Client) {
			c.CreateTopic(Topic, 1)
			script(c)
		})
	})
	t.Run("forwarded", func(t *testing.T) {
		q := NewObjectWALCluster(t, 2)
		q.Do(q.Via, func(c *Client) { c.CreateTopic(Topic, 1) })
		q.Do(q.Other(q.Owner()), script)
	})
}

// ExpectNoWrite requires that a function is too quick to have waited for the store.
func (c *Client) ExpectNoWrite(what string, do func()) {
	c.T.Helper()
	took := c.Timed(do)
	c.Expect(took < StoreLatency/2, "%s waits for no write; it took %v", what, took)
}

// gatedStore is a store that holds up the puts of a WAL of objects from one sequence on.
type gatedStore struct {
	objectstore.Store
	h    host.Host
	from *uint64
}

func (g gatedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	for {
		if _, sequence, ours := objectwal.ParseKey(key); !ours || sequence < *g.from {
			return g.Store.PutIfAbsent(sc, key, body)
		}
		if err := g.h.Sleep(sc, time.Millisecond); err != nil {
			return err
		}
	}
}

// heldBackKnownAfter is long enough for a whole period of a connection's tracker, and for a sample of the budget.
const heldBackKnownAfter = 11 * time.Second

// HeldBack lists the connections that the broker reports as held back.
func (c *Client) HeldBack() (rows []manage.Connection) {
	request := &kmsg.DescribeClusterRequest{}
	request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.ListConnections, HeldBack: true}).Encode())
	Ask[*kmsg.DescribeClusterResponse](c, request).UnknownTags.Each(func(_ uint32, body []byte) {
		page, err := manage.DecodeResponse[manage.Page[manage.Connection]](body)
		c.Must(err)
		rows = page.Rows
	})
	return rows
}

// RepeatUntilHeldBackIsKnown repeats a client's step until the broker has a verdict on it.
func (c *Client) RepeatUntilHeldBackIsKnown(step func()) {
	for began := c.Host.Now(); c.Host.Now().Sub(began) < heldBackKnownAfter; {
		step()
	}
}
