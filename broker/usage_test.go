package broker_test

import (
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/internal/observe/console"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/internal/usage"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const (
	payingKafkaPort = "9095"
	payingMQTTPort  = "1885"
)

// metered is a cluster whose tenants each have a user of the same name.
type metered struct {
	*queues
	keys map[string]accessKey
}

// newMetered starts half a minute before the first hour of February.
func newMetered(t *testing.T, brokers int, tenants ...string) *metered {
	w := sim.New(sim.Config{Seed: 1, Epoch: time.Date(2026, 1, 31, 23, 59, 30, 0, time.UTC)})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	c := &cluster{t: t, w: w, control: w.Machine("c0"), clients: w.Machine("clients")}
	c.clients.Boot(func(h host.Host, sc *host.Scope) { _ = h.Sleep(sc, 24*time.Hour) }) // until the world ends
	c.bootControl()
	for range brokers {
		m := c.add()
		m.shape = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			on := func(name, port string) []broker.Listener {
				login := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
				return []broker.Listener{{Name: name, Listen: fmt.Sprintf("b%d:%s", m.id, port), Security: login}}
			}
			cfg.Authorization = enforcing
			cfg.Listeners = broker.Listeners{
				More: on("PAYING", payingKafkaPort), MNS: on("MNS", signedPort), MQTT: on("MQTT", payingMQTTPort),
				AMQP: on("AMQP", amqpPort),
				HTTP: nethttp.Framing{}, SASL: broker.SASL{AccessKeyRoot: strings.Repeat("k", 32)},
			}
			return s
		}
		c.begin(m)
		c.serves(m)
	}
	r := &metered{queuesOn(c), map[string]accessKey{}}
	r.do(r.via, func(c *wire) {
		for _, name := range tenants {
			r.keys[name], _ = c.createKey(name)
			c.changePayer(name, tenant.Create, setting(tenant.UserKeyPrefix+name, string(tenant.FullAccess)))
		}
	})
	r.pass(time.Second)
	return r
}

func (c *wire) changePayer(name string, action tenant.Action, changes ...configChange) {
	req := alterOf(append(changes, setting(tenant.ActionKey, string(action)))...)
	req.Resources[0].ResourceType, req.Resources[0].ResourceName = tenant.ResourceType, name
	assert.Zero(c.t, c.altered(req).ErrorCode)
}

// countedConn counts as a client would.
type countedConn struct {
	host.Conn
	used *usage.Counts
}

func (c countedConn) Write(p []byte) (int, error) {
	c.used.Requests++
	c.used.BytesIn += uint64(len(p))
	return c.Conn.Write(p)
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.used.BytesOut += uint64(n)
	return n, err
}

// counted returns a connection to another port, on which each write is a request.
func (c *wire) counted(port string, used *usage.Counts) *wire {
	k := c.web(port).wire
	k.conn = countedConn{k.conn, used}
	return k
}

func (c *wire) paying(user string, used *usage.Counts) *wire {
	k := c.counted(payingKafkaPort, used)
	assert.Zero(c.t, k.logIn("PLAIN", saslPlain(2, user, "pw")).ErrorCode)
	return k
}

// usageLog returns the records of the usage topic.
func (r *metered) usageLog() (log []usage.Record) {
	r.t.Helper()
	for p := range int32(usage.Partitions) {
		r.do(r.broker(r.partition(usage.Topic, p).Owner), func(c *wire) {
			req := fetchOf(0)
			req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition = usage.Topic, p
			for more := true; more; {
				got := c.fetched(req)
				c.expect(got.ErrorCode == 0, "fetch: error code %d", got.ErrorCode)
				next := &req.Topics[0].Partitions[0].FetchOffset
				for rest := got.RecordBatches; len(rest) > 0; {
					b, err := batch.Parse(rest)
					c.must(err)
					d := batch.NewDecoder(0)
					c.must(d.OpenCompacted(b))
					for record := (batch.Record{}); d.Next(&record); {
						log = append(log, usage.Record{Key: record.Key, Value: record.Value})
					}
					rest, *next = rest[b.Size():], b.NextOffset()
				}
				more = *next < got.HighWatermark
			}
		})
	}
	return log
}

// billed returns a tenant's usage in one entry, or in one for each hour.
func (r *metered) billed(name string, step usage.Hour) (list []usage.Counts) {
	r.t.Helper()
	tally := usage.NewTally(0, math.MaxInt32, step)
	for _, record := range r.usageLog() {
		require.NoError(r.t, tally.Add(record))
	}
	rows, err := tally.Rows()
	require.NoError(r.t, err)
	for _, row := range rows {
		if row.Tenant == name {
			list = append(list, row.Counts)
		}
	}
	return list
}

// requireTraffic compares exactly, except for the latency at both ends of connections.
func (r *metered) requireTraffic(name string, want usage.Counts) {
	r.t.Helper()
	got := r.billed(name, 0)
	require.Len(r.t, got, 1, name)
	require.InDelta(r.t, want.ConnectionMs, got[0].ConnectionMs, 200, name)
	got[0].ConnectionMs, got[0].StoredByteSeconds = want.ConnectionMs, 0
	require.Equal(r.t, want, got[0], name)
}

func TestEachProtocolIsMeteredAsItsClientCounts(t *testing.T) {
	r := newMetered(t, 2, "kafka", "mqtt", "mns")
	var kafka, mqtt, mns usage.Counts
	for i, m := range r.members { // one of them forwards
		r.do(m, func(c *wire) {
			k := c.paying("kafka", &kafka)
			k.topic(fmt.Sprint("t", i), 1)
			ask[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 9})
			k.fetched(fetchOf(0)) // it fails
			c.must(c.h.Sleep(c.sc, 15*time.Second))
			k.close()
			kafka.ConnectionMs += 15_000

			k = c.counted(payingMQTTPort, &mqtt)
			for _, x := range []struct {
				packet   string
				response int
			}{
				{"\x10\x17\x00\x04MQTT\x04\xc2\x00\x00\x00\x01c\x00\x04mqtt\x00\x02pw", 4},
				{"\x32\x0a\x00\x01t\x00\x01hello", 4}, {"\xc0\x00", 2},
			} {
				_, err := k.conn.Write([]byte(x.packet))
				c.must(err)
				_, err = io.ReadFull(k.conn, make([]byte, x.response))
				c.must(err)
			}
			k.idle(time.Second)

			w := c.web(signedPort)
			for _, line := range []string{"PUT /queues/q", "GET /queues", "GET /queues/q/messages?waitseconds=3"} {
				_, body, _ := strings.Cut(w.signed(r.keys["mns"], line), " ")
				mns.Requests++
				mns.BytesOut += uint64(len(body))
			}
			mns.ConnectionMs += 3000
			assert.Contains(t, w.signed(accessKey{r.keys["mns"].id, "wrong"}, "GET /queues"), "403")
			w.idle(time.Second)

			k = c.counted(payingKafkaPort, &usage.Counts{})
			assert.NotZero(t, k.logIn("PLAIN", saslPlain(2, "kafka", "wrong")).ErrorCode)
			k.close()
		})
	}
	r.do(r.via, func(c *wire) { c.changePayer("kafka", tenant.Purge) })
	r.pass(11 * time.Second)
	r.requireTraffic("kafka", kafka)
	r.requireTraffic("mqtt", mqtt)
	r.pass(time.Minute) // its last request was an empty long poll
	r.requireTraffic("mns", mns)
}

func TestUsageIsSplitAtTheHourAndShownByOneBroker(t *testing.T) {
	r := newMetered(t, 2, "shop", "unused")
	var january time.Duration
	r.do(r.via, func(c *wire) {
		k := c.paying("shop", &usage.Counts{})
		january = c.h.Wall().Truncate(time.Hour).Add(time.Hour).Sub(c.h.Wall())
		c.must(c.h.Sleep(c.sc, january+7*time.Second))
		ask[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 9})
		k.idle(11 * time.Second)
	})
	hours := r.billed("shop", 1)
	require.Len(t, hours, 2)
	require.InDelta(t, january.Milliseconds(), hours[0].ConnectionMs, 50)
	require.InDelta(t, 7000, hours[1].ConnectionMs, 50)

	var shown []console.Tenant
	for _, m := range r.members {
		require.NoError(t, r.w.Do(m.m, func(h host.Host, sc *host.Scope) error {
			assert.Empty(t, m.b.ConsoleReport().Tenants, "nothing is read until somebody asks")
			err := h.Sleep(sc, time.Second)
			shown = append(shown, m.b.ConsoleReport().Tenants...)
			return err
		}))
	}
	require.Len(t, shown, 2)
	require.Equal(t, [2]int64{1, 0}, [2]int64{shown[0].Requests, shown[1].Requests})
}

func TestAnIdleTenantPaysForStorageOnly(t *testing.T) {
	r := newMetered(t, 2, "shop")
	r.pass(3 * time.Minute)
	require.Empty(t, r.usageLog(), "a tenant that stores nothing")

	stored := "ns.shop." + wireTopic
	r.do(r.via, func(c *wire) { c.topic(stored, 1) })
	r.pass(time.Second)
	b := batchOf(batch.Plain(), strings.Repeat("x", 10_000))
	r.do(r.broker(r.partition(stored, 0).Owner), func(c *wire) {
		req := produceOf(b)
		req.Topics[0].Topic = stored
		assert.Zero(t, c.produced(req).ErrorCode)
	})
	r.pass(2 * time.Minute)
	before, writes := r.billed("shop", 0)[0], len(r.usageLog())
	r.pass(5 * time.Minute)
	after := r.billed("shop", 0)[0]
	require.Equal(t, usage.Counts{StoredByteSeconds: after.StoredByteSeconds}, after)
	require.InEpsilon(t, 300*len(b), after.StoredByteSeconds-before.StoredByteSeconds, 0.001)
	require.Len(t, r.usageLog(), writes+5)

	r.do(r.via, func(c *wire) { c.changePayer("shop", tenant.Purge) })
	r.pass(3 * time.Minute)
	require.Equal(t, after, r.billed("shop", 0)[0], "a deleted tenant")
}

func TestStorageIsChargedAcrossMoves(t *testing.T) {
	r := newMetered(t, 3, "shop")
	stored := "ns.shop." + wireTopic
	r.do(r.via, func(c *wire) { c.topic(stored, 1) })
	r.pass(time.Second)
	b := batchOf(batch.Plain(), strings.Repeat("x", 10_000))
	r.do(r.broker(r.partition(stored, 0).Owner), func(c *wire) {
		req := produceOf(b)
		req.Topics[0].Topic = stored
		assert.Zero(t, c.produced(req).ErrorCode)
	})
	passMinute := func() { // to just after its charge is stored
		r.pass(r.w.Wall().Truncate(time.Minute).Add(time.Minute + 15*time.Second).Sub(r.w.Wall()))
	}
	seconds := func() (n int) {
		for _, used := range r.billed("shop", 0) {
			n += int(used.StoredByteSeconds) / len(b)
		}
		return n
	}
	passMinute()
	passMinute()
	before := seconds()
	require.GreaterOrEqual(t, before, 59, "the first whole minute")
	for range 3 {
		recorder := r.partition(usage.Topic, 0)
		to := r.broker(recorder.Owner%3 + 1)
		moved := r.propose(to, &metadatapb.BeginMove{Stream: recorder.Stream, LeaderEpoch: recorder.LeaderEpoch, To: &to.id})
		require.Zero(t, moved.GetRefusal())
		passMinute()
		after := seconds()
		require.InDelta(t, 40, after-before, 1, "from the new leader's first sample to the end of the minute")
		before = after
	}
}

func TestNothingIsMeteredWithoutTenants(t *testing.T) {
	r := newMetered(t, 1)
	r.do(r.via, func(c *wire) {
		c.createKey("alice")
		c.paying("alice", &usage.Counts{}).idle(2 * time.Minute)
	})
	r.state(func(s *metadata.State) { require.Empty(t, s.Topics()) })
}

func TestBrokersThatStopTogetherKeepTheirUsage(t *testing.T) {
	r := newMetered(t, 2, "shop")
	r.pass(time.Minute)
	var used usage.Counts
	for _, m := range r.members {
		r.do(m, func(c *wire) { c.paying("shop", &used).close() })
	}
	leader := r.partition(usage.Topic, usage.HourOf(r.w.Wall()).Partition()).Owner
	stopping := len(r.members)
	for _, m := range r.members {
		m.m.Host().Go(nil, "stop", func(sc *host.Scope) {
			h := m.m.Host()
			assert.NoError(t, m.b.Drain(sc, h.Now().Add(time.Minute)))
			if m.id != leader {
				assert.NoError(t, h.Sleep(sc, time.Second))
			}
			assert.NoError(t, m.b.Stop(sc))
			assert.NoError(t, m.b.Deregister(sc, h.Now().Add(time.Minute)))
			stopping--
		})
	}
	r.until(time.Minute, "the brokers stop", func() bool { return stopping == 0 })
	for _, m := range r.members {
		r.kill(m)
		r.begin(m)
		r.serves(m)
	}
	h := r.control.Host()
	h.Go(nil, "drive", func(sc *host.Scope) { _ = drive.Run(sc, h, r.up, drive.Config{}) }) // until the world ends
	r.until(time.Minute, "all partitions have a leader", func() (led bool) {
		r.state(func(s *metadata.State) { led = len(s.Unowned()) == 0 })
		return led
	})
	r.pass(time.Second)
	r.requireTraffic("shop", used)
}

func TestOnlyBrokersWriteUsageAndOnlyOperatorsReadIt(t *testing.T) {
	r := newMetered(t, 1, "shop")
	r.do(r.via, func(c *wire) {
		c.createKey("alice")
		c.allow("alice all topic *", "shop all topic *")
		c.paying("shop", &usage.Counts{}).idle(11 * time.Second)
		read, write := fetchOf(0), produceOf(batchOf(batch.Plain(), "x"))
		read.Topics[0].Topic, write.Topics[0].Topic = usage.Topic, usage.Topic
		assert.Zero(t, c.fetched(read).ErrorCode)
		assert.NotZero(t, c.produced(write).ErrorCode)
		assert.NotZero(t, c.deleteTo(usage.Topic, -1)[0])
		for _, user := range []string{"alice", "shop"} {
			assert.NotZero(t, c.paying(user, &usage.Counts{}).fetched(read).ErrorCode, user)
		}
	})
}
