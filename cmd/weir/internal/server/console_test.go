package server

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func recordConsole(mux *http.ServeMux, method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, httptest.NewRequest(method, path, nil))
	return w
}

func TestConsoleRoutes(t *testing.T) {
	var samples atomic.Int32
	cache := newConsoleCache(costfile.USDPrices(), func() *console.Sample {
		samples.Add(1)
		return &console.Sample{Standalone: true}
	})
	cache.ttl = time.Hour
	mux := http.NewServeMux()
	serveConsole(mux, cache)
	var tabs sync.WaitGroup
	for path, want := range map[string]int{
		"/": 200, "/console/app.js": 200, "/console/api/summary": 200, "/console/api/partitions?sort=-in&page=9": 200,
		"/console/api/topics?size=201": 400, "/console/api/groups?sort=nothing": 400, "/console/api/moves?page=0": 400,
		"/nothing": 404, "/console/": 404, "/console/api/nothing": 404, "/index.html": 404,
	} {
		tabs.Go(func() {
			w := recordConsole(mux, "GET", path)
			if assert.Equal(t, want, w.Code, path) && want != 404 {
				assert.Equal(t, consolePolicy, w.Header().Get("Content-Security-Policy"), path)
			}
		})
	}
	tabs.Wait()
	require.EqualValues(t, 1, samples.Load())
	require.Equal(t, 405, recordConsole(mux, "POST", "/console/api/topics").Code)
}

func TestConsoleSaysThatTheNodeIsStarting(t *testing.T) {
	mux := http.NewServeMux()
	addConsole(mux, costfile.USDPrices(), func() *node.Node { return nil })
	require.Equal(t, 200, recordConsole(mux, "GET", "/").Code)
	w := recordConsole(mux, "GET", "/console/api/summary")
	require.Equal(t, 503, w.Code)
	require.Contains(t, w.Body.String(), "the node is starting")
}

func TestConsoleScriptsNeverParseMarkup(t *testing.T) {
	files, err := fs.Glob(console.Assets, "assets/*.js")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, name := range files {
		script, err := fs.ReadFile(console.Assets, name)
		require.NoError(t, err)
		require.NotRegexp(t, `HTML|document\.write|eval\(|DOMParser`, string(script), name)
	}
}

func TestConsoleOfAStandaloneServer(t *testing.T) {
	n, addr := startMeteredNode(t, func(*node.Config) {})
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Advertised()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 2, -1, map[string]*string{"retention.ms": kadm.StringPtr("600000")}, "orders")
	require.NoError(t, err)
	for range 10 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 1, 3, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), clitest.HostileName, offsets))

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		summary := clitest.GetConsole[console.Summary](t, addr, "summary")
		require.Empty(t, summary.Problems)
		require.Equal(t, n.ClusterID(), summary.Cluster)
		require.Equal(t, 1, summary.Totals.LiveBrokers)
	}, time.Minute, 100*time.Millisecond)
	groups := clitest.GetConsole[console.Page[console.GroupRow]](t, addr,
		"groups?group="+url.QueryEscape(clitest.HostileName))
	require.Len(t, groups.Rows, 1)
	require.EqualValues(t, 7, *groups.Rows[0].Lag)
	partitions := clitest.GetConsole[console.Page[console.Partition]](t, addr, "partitions?topic=orders&sort=-end")
	require.Equal(t, "2: partition 1 online, ends at 10", fmt.Sprintf("%d: partition %d %s, ends at %d",
		partitions.Total, partitions.Rows[0].Partition, partitions.Rows[0].State, *partitions.Rows[0].End))
	require.Equal(t, []console.Config{{Topic: "orders", Key: "retention.ms", Value: "600000"}},
		clitest.GetConsole[console.Page[console.Config]](t, addr, "configs?topic=orders").Rows)
}
