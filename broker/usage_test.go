package broker_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestUsageIsSplitAtTheHourAndShownByOneBroker(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 2, "shop", "unused")
	var january time.Duration
	r.Do(r.Via, func(c *testrig.Client) {
		k := testrig.PayingClient(c, "shop", &usage.Counts{})
		january = c.Host.Wall().Truncate(time.Hour).Add(time.Hour).Sub(c.Host.Wall())
		c.Must(c.Host.Sleep(c.Scope, january+7*time.Second))
		testrig.Ask[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 9})
		k.Idle(11 * time.Second)
	})
	hours := r.Billed("shop", 1)
	require.Len(t, hours, 2)
	require.InDelta(t, january.Milliseconds(), hours[0].ConnectionMs, 50)
	require.InDelta(t, 7000, hours[1].ConnectionMs, 50)

	var shown []console.Tenant
	for _, m := range r.Nodes {
		require.NoError(t, r.World.Do(m.Machine, func(h host.Host, sc *host.Scope) error {
			assert.Empty(t, m.Broker.ConsoleReport().Tenants, "nothing is read until somebody asks")
			err := h.Sleep(sc, time.Second)
			shown = append(shown, m.Broker.ConsoleReport().Tenants...)
			return err
		}))
	}
	require.Len(t, shown, 2)
	require.Equal(t, [2]int64{1, 0}, [2]int64{shown[0].Requests, shown[1].Requests})
}

// The connection stays open through several collections, and the broker's wall clock is set forward meanwhile.
func TestALongConnectionIsChargedOnceAndByTheMonotonicClock(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 1, "shop")
	r.Pass(time.Minute) // so that everything falls into one hour
	var used usage.Counts
	r.Do(r.Via, func(c *testrig.Client) {
		k := testrig.PayingClient(c, "shop", &used)
		for i := range 4 {
			testrig.Ask[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 9})
			r.Via.Machine.SetWall(time.Duration(i) * time.Second)
			c.Must(c.Host.Sleep(c.Scope, 15*time.Second))
		}
		k.Close()
	})
	used.ConnectionMs = 60_000
	r.Pass(2 * time.Minute)
	r.RequireTraffic("shop", used)
}

func TestAnIdleTenantPaysForStorageOnly(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 2, "shop")
	r.Pass(3 * time.Minute)
	require.Empty(t, r.UsageLog(), "a tenant that stores nothing")

	stored := "ns.shop." + wireTopic
	r.Do(r.Via, func(c *testrig.Client) { c.CreateTopic(stored, 1) })
	r.Pass(time.Second)
	b := batchOf(batch.Plain(), strings.Repeat("x", 10_000))
	r.Do(r.Broker(r.Partition(stored, 0).Owner), func(c *testrig.Client) {
		req := produceOf(b)
		req.Topics[0].Topic = stored
		assert.Zero(t, c.Produce(req).ErrorCode)
	})
	r.Pass(2 * time.Minute)
	before, writes := r.Billed("shop", 0)[0], len(r.UsageLog())
	r.Pass(5 * time.Minute)
	after := r.Billed("shop", 0)[0]
	require.Equal(t, usage.Counts{StoredByteSeconds: after.StoredByteSeconds}, after)
	require.InEpsilon(t, 300*len(b), after.StoredByteSeconds-before.StoredByteSeconds, 0.001)
	require.Len(t, r.UsageLog(), writes+5)

	r.Do(r.Via, func(c *testrig.Client) { c.ChangeTenant("shop", tenant.Purge) })
	r.Pass(3 * time.Minute)
	require.Equal(t, after, r.Billed("shop", 0)[0], "a deleted tenant")
}

func TestStorageIsChargedAcrossMoves(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 3, "shop")
	stored := "ns.shop." + wireTopic
	r.Do(r.Via, func(c *testrig.Client) { c.CreateTopic(stored, 1) })
	r.Pass(time.Second)
	b := batchOf(batch.Plain(), strings.Repeat("x", 10_000))
	r.Do(r.Broker(r.Partition(stored, 0).Owner), func(c *testrig.Client) {
		req := produceOf(b)
		req.Topics[0].Topic = stored
		assert.Zero(t, c.Produce(req).ErrorCode)
	})
	passMinute := func() { // to just after its charge is stored
		r.Pass(r.World.Wall().Truncate(time.Minute).Add(time.Minute + 15*time.Second).Sub(r.World.Wall()))
	}
	seconds := func() (n int) {
		for _, used := range r.Billed("shop", 0) {
			n += int(used.StoredByteSeconds) / len(b)
		}
		return n
	}
	passMinute()
	passMinute()
	before := seconds()
	require.GreaterOrEqual(t, before, 59, "the first whole minute")
	for range 3 {
		recorder := r.Partition(usage.Topic, 0)
		to := r.Broker(recorder.Owner%3 + 1)
		moved := r.Propose(to, &metadatapb.BeginMove{Stream: recorder.Stream, LeaderEpoch: recorder.LeaderEpoch, To: &to.ID})
		require.Zero(t, moved.GetRefusal())
		passMinute()
		after := seconds()
		require.InDelta(t, 40, after-before, 1, "from the new leader's first sample to the end of the minute")
		before = after
	}
}

func TestNothingIsMeteredWithoutTenants(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 1)
	r.Do(r.Via, func(c *testrig.Client) {
		c.CreateKey("alice")
		testrig.PayingClient(c, "alice", &usage.Counts{}).Idle(2 * time.Minute)
	})
	r.State(func(s *metadata.State) { require.Empty(t, s.Topics()) })
}

func TestBrokersThatStopTogetherKeepTheirUsage(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 2, "shop")
	r.Pass(time.Minute)
	var used usage.Counts
	for _, m := range r.Nodes {
		r.Do(m, func(c *testrig.Client) { testrig.PayingClient(c, "shop", &used).Close() })
	}
	leader := r.Partition(usage.Topic, usage.HourOf(r.World.Wall()).Partition()).Owner
	stopping := len(r.Nodes)
	for _, m := range r.Nodes {
		m.Machine.Host().Go(nil, "stop", func(sc *host.Scope) {
			h := m.Machine.Host()
			assert.NoError(t, m.Broker.Drain(sc, h.Now().Add(time.Minute)))
			if m.ID != leader {
				assert.NoError(t, h.Sleep(sc, time.Second))
			}
			assert.NoError(t, m.Broker.Stop(sc))
			assert.NoError(t, m.Broker.Deregister(sc, h.Now().Add(time.Minute)))
			stopping--
		})
	}
	r.Until(time.Minute, "the brokers stop", func() bool { return stopping == 0 })
	for _, m := range r.Nodes {
		r.Kill(m)
		r.Start(m)
		r.AwaitServing(m)
	}
	h := r.Control.Host()
	h.Go(nil, "drive", func(sc *host.Scope) {
		_ = drive.Run(sc, h, testrig.Unmeasured{Controller: r.Controller}, drive.Config{})
	}) // until the world ends
	r.Until(time.Minute, "all partitions have a leader", func() (led bool) {
		r.State(func(s *metadata.State) { led = len(s.Unowned()) == 0 })
		return led
	})
	r.Pass(time.Second)
	r.RequireTraffic("shop", used)
}

func TestOnlyBrokersWriteUsageAndOnlyOperatorsReadIt(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 1, "shop")
	r.Do(r.Via, func(c *testrig.Client) {
		c.CreateKey("alice")
		c.Allow("alice all topic *", "shop all topic *")
		testrig.PayingClient(c, "shop", &usage.Counts{}).Idle(11 * time.Second)
		read, write := fetchOf(0), produceOf(batchOf(batch.Plain(), "x"))
		read.Topics[0].Topic, write.Topics[0].Topic = usage.Topic, usage.Topic
		assert.Zero(t, c.Fetch(read).ErrorCode)
		assert.NotZero(t, c.Produce(write).ErrorCode)
		assert.NotZero(t, c.DeleteRecords(usage.Topic, -1)[0])
		for _, user := range []string{"alice", "shop"} {
			assert.NotZero(t, testrig.PayingClient(c, user, &usage.Counts{}).Fetch(read).ErrorCode, user)
		}
	})
}
