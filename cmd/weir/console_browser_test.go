//go:build integration

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"html"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/harness/launch"
)

var screenshotDir = flag.String("screenshots", "", "directory for screenshots of the console's views")

// requireView waits until a view of the console shows all of want, and checks that no name has become markup.
func requireView(t *testing.T, browser *launch.Chromium, addr, view, name string, want []string) {
	require.NoError(t, browser.Navigate("about:blank")) // so that nothing of the previous view is left
	require.NoError(t, browser.Navigate("http://"+addr+"/#/"+view))
	var dom string
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		value, err := browser.Evaluate("document.documentElement.outerHTML")
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(value, &dom))
		for _, text := range want {
			require.Contains(t, html.UnescapeString(dom), text)
		}
	}, time.Minute, 200*time.Millisecond, name)
	require.NotContains(t, dom, "<img src=x")
	require.NotContains(t, dom, "<title>owned")
	if *screenshotDir != "" {
		require.NoError(t, browser.Screenshot(filepath.Join(*screenshotDir, name+".png")))
	}
}

// joinGroups starts one member of each type of group. They finish no record.
func joinGroups(t *testing.T, seeds []string) {
	for _, opts := range [][]kgo.Opt{
		{kgo.ConsumerGroup(clitest.HostileName), kgo.DisableAutoCommit()},
		{kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer()},
		{kgo.ShareGroup("workers")},
	} {
		client, err := kgo.NewClient(append(opts,
			kgo.SeedBrokers(seeds...), kgo.ConsumeTopics("orders"), kgo.ClientID("client "+clitest.HostileName),
			kgo.WithContext(t.Context()))...)
		require.NoError(t, err)
		t.Cleanup(client.Close)
	}
}

// unbalance puts a topic's partitions on one broker, so that the balancer moves some.
func unbalance(t *testing.T, d *deployment) {
	d.client().createTopic("spread", 8)
	for p := range 8 {
		_, err := runWeir("topic", "move", "spread", fmt.Sprint(p), "2", "-b", d.Bootstrap()[0])
		require.NoError(t, err)
	}
	_, err := runWeir("cluster", "unpin", "spread", "--cluster", d.Nodes()[0].Cluster)
	require.NoError(t, err)
}

func TestConsoleInChromium(t *testing.T) {
	d := &deployment{t: t, dir: t.TempDir()}
	var err error
	d.Cluster, err = localcluster.New(localcluster.Spec{
		Binary: buildCurrent(t), Dir: d.dir, Controllers: 1, Brokers: 2, Separate: true, NoGossip: true,
		Set: map[string]string{"wal-size": "64MiB", "metadata-size": "64MiB", "load-interval": "1s"},
	}, t.Logf)
	require.NoError(t, err)
	d.down = sync.OnceFunc(func() { d.Down() })
	t.Cleanup(d.cleanup)
	require.NoError(t, d.StartAll(t.Context()))
	controller, broker, other := d.Nodes()[0], d.Nodes()[1], d.Nodes()[2]
	client := d.client()
	client.createTopic("orders", 1)
	for range 50 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 8, -1)
	require.NoError(t, kadm.NewClient(client.Client).CommitAllOffsets(t.Context(), clitest.HostileName, offsets))
	joinGroups(t, d.Bootstrap())
	unbalance(t, d)
	for _, n := range d.Nodes() {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			var groups []string
			for _, g := range clitest.GetConsole[console.Page[console.GroupRow]](t, n.HTTP, "groups?members=1&sort=type").Rows {
				groups = append(groups, g.Type)
			}
			require.Equal(t, []string{"classic", "consumer", "share"}, groups)
			require.Equal(t, 1, clitest.GetConsole[console.Page[console.GroupRow]](t, n.HTTP, "groups?lag=42").Total)
			require.NotZero(t, clitest.GetConsole[console.Page[console.Move]](t, n.HTTP, "moves?q=partition+count").Total)
			require.NotNil(t, clitest.GetConsole[console.Summary](t, n.HTTP, "summary").Cost)
		}, time.Minute, 500*time.Millisecond)
	}

	browser, err := launch.StartChromium(t.TempDir())
	require.NoError(t, err)
	defer browser.Close()
	for i, page := range []struct {
		name, view string
		want       []string
	}{
		{"overview", "", []string{
			">2 of 2<", "controller (leader)", `<path class="series0" d="M`, "Estimated cost", "not a bill", "Prices: ",
		}},
		{"topics", "topics?topics.q=ORD", []string{"<bdi>orders<", "Topics <small>1<"}},
		{"groups", "groups", []string{clitest.HostileName, "<bdi>workers<", ">42<"}},
		{"group", "group?name=" + url.QueryEscape(clitest.HostileName),
			[]string{"<bdi>client " + clitest.HostileName, ">42<"}},
		{"members", "group?name=billing", []string{"<bdi>orders: 0<"}},
		{"records", "records?name=orders&from=48", []string{"oldest first <small>2<", ">null<"}},
		{"moves", "moves", []string{"<bdi>partition count: ", "Balancer: "}},
		{"cost", "cost", []string{
			"on-demand instances", "USD per month", "<bdi>orders<", "not a bill", "MSK, estimated",
			"At equal durability, Kafka costs",
		}},
	} {
		requireView(t, browser, d.Nodes()[i%3].HTTP, page.view, page.name, page.want)
	}

	require.NoError(t, d.Kill(controller.ID))
	require.NoError(t, d.Pause(other.ID))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.Equal(t, 2, clitest.GetConsole[console.Page[console.Node]](t, broker.HTTP, "nodes?state=unreachable").Total)
	}, time.Minute, 500*time.Millisecond)
	requireView(t, browser, broker.HTTP, "topic?name=orders", "outage",
		[]string{">Outage<", "No controller leader responds", "Partitions <small>1<"})
}

// BenchmarkConsoleLoad measures the requests for the largest table, with an expired cache, from a cluster with
// 10,000 open partitions.
func BenchmarkConsoleLoad(b *testing.B) {
	dir := b.TempDir()
	binary := filepath.Join(dir, "weir")
	require.NoError(b, launch.Build(".", ".", binary, "-buildvcs=false"))
	cluster, err := localcluster.New(localcluster.Spec{
		Binary: binary, Dir: dir, Controllers: 1, Brokers: 2, Separate: true, NoGossip: true,
		Set: map[string]string{"wal-size": "64MiB", "metadata-size": "64MiB", "memory": "1GiB"},
	}, func(string, ...any) {})
	require.NoError(b, err)
	defer cluster.Down()
	require.NoError(b, cluster.StartAll(b.Context()))
	addr := cluster.Nodes()[1].HTTP
	for i := range 10 {
		_, err := runWeir("topic", "create", fmt.Sprint("t", i), "-p", "1000", "-b", cluster.Bootstrap()[0])
		require.NoError(b, err)
	}
	require.EventuallyWithT(b, func(t *assert.CollectT) {
		online := clitest.GetConsole[console.Page[console.Partition]](t, addr, "partitions?state=online")
		require.Equal(t, 10_000, online.Total)
	}, 2*time.Minute, time.Second)
	var took []time.Duration
	for b.Loop() {
		b.StopTimer()
		time.Sleep(server.ConsoleAgeMax) // so that the first request waits for a new sample
		b.StartTimer()
		start := time.Now()
		clitest.GetConsole[console.Summary](b, addr, "summary")
		clitest.GetConsole[console.Page[console.Partition]](b, addr, "partitions?sort=-end")
		took = append(took, time.Since(start))
	}
	b.ReportMetric(float64(slices.Max(took).Milliseconds()), "worst-ms")
}
