package omb

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/weirtest"
)

// startCluster returns a broker with a topic that is not the benchmark's, and checks at the end that only it is left.
func startCluster(t *testing.T, name string) Cluster {
	const bystander = "weir-bench-earlier-0"
	c := weirtest.Start(t)
	c.CreateTopic(bystander, 1)
	driver, err := ParseDriver([]byte(sampleDriver))
	require.NoError(t, err)
	cluster := Cluster{Name: name, Driver: driver, Connect: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...)}}
	t.Cleanup(func() {
		client, err := kgo.NewClient(cluster.Connect...)
		require.NoError(t, err)
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(context.Background())
		require.NoError(t, err)
		require.Equal(t, []string{bystander}, topics.Names())
	})
	return cluster
}

// shortPlan sends 1,000 records per second.
func shortPlan(t *testing.T, duration time.Duration, subscriptions int) Plan {
	w := mustWorkload(t, sampleWorkload)
	w.Warmup, w.Duration, w.Subscriptions = 0, duration, subscriptions
	return Plan{Workload: w, Payloads: generatePayloads(1, w.MessageSize, 1)}
}

func TestEverySubscriptionReceivesEveryScheduledRecord(t *testing.T) {
	t.Parallel()
	plan := shortPlan(t, 200*time.Millisecond, 2)
	plan.Workload.Warmup, plan.Workload.Consumers, plan.Workload.Keys = 100*time.Millisecond, 2, KeyRoundRobin
	res, err := Run(t.Context(), plan, startCluster(t, "a"))
	require.NoError(t, err)
	require.Zero(t, res.Errors+res.Unsent+res.Unconsumed, res.FirstError)
	require.EqualValues(t, 200, res.Acknowledged)
	require.EqualValues(t, 200, res.Publish.Count)
	require.EqualValues(t, 400, res.EndToEnd.Count)
}

func TestConsumersPauseUntilTheBacklogIsBuilt(t *testing.T) {
	t.Parallel()
	plan := shortPlan(t, 20*time.Millisecond, 1)
	plan.Workload.BacklogBytes = 300 * 100
	res, err := Run(t.Context(), plan, startCluster(t, "a"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, res.MaxBacklog, int64(300))
	require.Equal(t, res.Acknowledged, res.EndToEnd.Count)
}

// stallingConn withholds the server's responses while the gate is locked.
type stallingConn struct {
	net.Conn
	gate *sync.RWMutex
}

func (c stallingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.RLock()
	defer c.gate.RUnlock()
	return n, err
}

func withGate(c Cluster) (Cluster, *sync.RWMutex) {
	gate := &sync.RWMutex{}
	c.Connect = append(c.Connect, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return stallingConn{conn, gate}, err
	}))
	return c, gate
}

// The server stalls for the first second, and all 200 records are due in its first fifth. With ten in flight per
// producer, only 40 are sent during the stall, so a median from the actual send time would not show it.
// The bounds are lower bounds, which a slow machine cannot break.
func TestAStalledServerDelaysEveryRecordThatWasDue(t *testing.T) {
	t.Parallel()
	cluster, gate := withGate(startCluster(t, "a"))
	plan := shortPlan(t, 200*time.Millisecond, 1)
	plan.InFlight = 10
	plan.OnLoad = func() func() {
		gate.Lock()
		return func() {}
	}
	resume := sync.OnceFunc(gate.Unlock)
	plan.Progress = func(loadgen.Sample) { resume() }
	res, err := Run(t.Context(), plan, cluster)
	require.NoError(t, err)
	require.EqualValues(t, 200, res.Acknowledged)
	require.GreaterOrEqual(t, res.Publish.Curve[0].Millis, 799.0, "the fastest record")
	require.GreaterOrEqual(t, res.Publish.P50, 890.0)
	require.GreaterOrEqual(t, res.EndToEnd.P50, 890.0)
	require.Zero(t, res.PublishRate, "nothing was acknowledged within the run")
}

func TestRecordsThatAreNeverSentCount(t *testing.T) {
	t.Parallel()
	cluster, gate := withGate(startCluster(t, "a"))
	plan := shortPlan(t, 200*time.Millisecond, 0)
	plan.InFlight, plan.Drain = 10, 100*time.Millisecond
	plan.OnLoad = func() func() {
		gate.Lock()
		return gate.Unlock
	}
	report, err := Compare(t.Context(), plan, []Cluster{cluster}, 1, func(int, Cluster) {})
	require.NoError(t, err)
	got := report.Clusters[0].Median
	require.EqualValues(t, 200, got.Errors+got.Unsent)
	require.EqualValues(t, 200, got.Publish.Count)
	require.GreaterOrEqual(t, got.Publish.P50, 190.0)
	require.Contains(t, strings.Join(report.Failures(), "\n"), "the rate was not sustained")
}

func TestAnInterruptedRunReportsAndDeletesItsTopics(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	plan := shortPlan(t, time.Hour, 1)
	plan.Progress = func(loadgen.Sample) { interrupt() }
	report, err := Compare(ctx, plan, []Cluster{startCluster(t, "a")}, 3, func(int, Cluster) {})
	require.EqualError(t, err, "a, round 1: interrupted")
	require.True(t, report.Clusters[0].Rounds[0].Interrupted)
	require.Empty(t, report.Failures())
}

func TestARefusedTopicSettingIsNamed(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, "a")
	cluster.Driver.topicConfig["retention.ms"] = new("soon")
	_, err := Run(t.Context(), shortPlan(t, time.Hour, 0), cluster)
	require.ErrorContains(t, err, "retention.ms")
	require.NotContains(t, err.Error(), "by hand")
}

func TestCompareAlternatesAndKeepsNamesAsText(t *testing.T) {
	t.Parallel()
	const hostile = `<img src=x onerror="alert(1)">`
	plan := shortPlan(t, 50*time.Millisecond, 0)
	plan.Workload.Name = "</title>" + hostile
	var order []string
	report, err := Compare(t.Context(), plan, []Cluster{startCluster(t, "a"), startCluster(t, hostile)}, 2,
		func(_ int, c Cluster) { order = append(order, c.Name) })
	require.NoError(t, err)
	require.Equal(t, []string{"a", hostile, hostile, "a"}, order)
	var page strings.Builder
	require.NoError(t, report.WriteHTML(&page))
	require.Contains(t, page.String(), "&lt;img src=x")
	require.NotRegexp(t, `<img|<script|NaN|Inf|ZgotmplZ|https?:`, page.String())
	require.Equal(t, 8*2+1, strings.Count(page.String(), "<polyline"))
}
