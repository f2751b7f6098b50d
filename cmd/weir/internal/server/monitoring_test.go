package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// requireExported checks the metrics, labels and label values of a query against the text of a scrape.
func requireExported(t *testing.T, q clitest.MonitoringQuery, scrape string) {
	labels := []string{"job", "instance"} // added by Prometheus
	for _, selector := range clitest.Submatches(`(weir_\w+(\{[^}]*\})?)`, q.Expr) {
		name, _, _ := strings.Cut(selector, "{")
		series := strings.Join(clitest.Submatches(`(?m)^(`+name+`[{ ].*)`, scrape), "\n")
		require.NotEmpty(t, series, "%s uses %s", q.Name, name)
		labels = append(labels, clitest.Submatches(`(\w+)="`, series)...)
		for _, m := range regexp.MustCompile(`(\w+)=~?"([^"]*)"`).FindAllStringSubmatch(selector, -1) {
			for value := range strings.SplitSeq(m[2], "|") {
				if m[1] != "job" && value != errorLabel(56) { // a healthy node returns no storage error
					require.Contains(t, series, fmt.Sprintf("%s=%q", m[1], value), q.Name)
				}
			}
		}
	}
	used := slices.Concat(clitest.Submatches(`(\w+)=~?"`, q.Expr),
		clitest.Submatches(`\{\{ ?(?:\$labels\.)?(\w+)`, q.Templates))
	for _, list := range clitest.Submatches(`by \(([^)]*)\)`, q.Expr) {
		used = append(used, strings.Split(list, ", ")...)
	}
	require.Subset(t, labels, used, q.Name)
}

func TestDashboardAlertsAndManualMatchTheExportedMetrics(t *testing.T) {
	n, addr := startMeteredNode(t, func(c *node.Config) { c.Listeners.MQTT = []broker.Listener{{Listen: "127.0.0.1:0"}} })
	clitest.MakeMonitoredTraffic(t, "a\"b\n\xff", n.Advertised())
	var scrape string
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		_, scrape = clitest.HTTPText(t, "http://"+addr+"/metrics")
		require.Regexp(t, `weir_group_lag\{group="a\\"b\\n\x{FFFD}#\w+",topic="orders",type="classic"\} 6\n`, scrape)
		require.Contains(t, scrape, "\nweir_stored_bytes ")
	}, time.Minute, 20*time.Millisecond)
	require.Contains(t, scrape, `weir_cost_per_hour{currency="USD",item="instances"} 0.126`)
	require.Contains(t, scrape, "\nweir_offline_partitions 0\n")
	require.Contains(t, scrape, "\ngo_goroutines ")
	require.Contains(t, scrape, "\nprocess_cpu_seconds_total ")
	require.Contains(t, scrape, "\nweir_controller_has_leader 1\n")

	// Only a node with an autoscaler exports this one.
	require.Contains(t, metricFleetFailing.desc.String(), `"weir_fleet_provider_failing"`)
	for _, q := range slices.Concat(clitest.DashboardQueries(t, "../../../.."), clitest.AlertQueries(t, "../../../..")) {
		requireExported(t, q, scrape+"weir_fleet_provider_failing 0\n")
	}
	manual, err := os.ReadFile("../../../../docs/reference/metrics.md")
	require.NoError(t, err)
	for _, name := range clitest.Submatches(`# TYPE (weir_\w+)`, scrape) {
		assert.True(t, strings.Contains(string(manual), "`"+name+"`"), "docs/reference/metrics.md lacks %s", name)
	}
}

func TestProbesOfAStartingAndARunningNode(t *testing.T) {
	running, _ := startMeteredNode(t, func(*node.Config) {})
	for _, c := range []struct {
		node       *node.Node
		path, body string
		status     int
	}{
		{nil, "/readyz", "^not ready\nstarting: .*\n$", 503},
		{nil, "/livez", "^live\n$", 200},
		{running, "/readyz", "^ready\n$", 200},
		{running, "/readyz?strict", "^ready\n$", 200},
		{running, "/readyz?voter", "^ready\n$", 200},
		{running, "/livez", "^live\n$", 200},
	} {
		mux, response := http.NewServeMux(), httptest.NewRecorder()
		addHealthRoutes(mux, func() bool { return c.node != nil }, func() *node.Node { return c.node })
		mux.ServeHTTP(response, httptest.NewRequest(http.MethodGet, c.path, nil))
		require.Equal(t, c.status, response.Code, c.path)
		require.Regexp(t, c.body, response.Body.String())
	}
}

func TestLagSeriesAreBoundedAndKeepTheTotal(t *testing.T) {
	lags, total := []broker.GroupLag{{Group: "unknown", Partitions: 2, Unknown: 2}}, 0.0
	for i := range 3 * lagPairsMax {
		lags = append(lags, broker.GroupLag{Group: fmt.Sprint(i), Lag: int64(i), Partitions: 1})
		total += float64(i)
	}
	collect := func(lags []broker.GroupLag) (byGroup map[string]float64, sum float64) {
		byGroup = map[string]float64{}
		emitLags(lags, func(m metric, value float64, labels ...string) {
			if m == metricLag {
				byGroup[labels[0]], sum = value, sum+value
			}
		})
		return byGroup, sum
	}
	byGroup, sum := collect(lags)
	require.Len(t, byGroup, lagPairsMax+1)
	require.Contains(t, byGroup, fmt.Sprint(3*lagPairsMax-1))
	require.Equal(t, total, sum)
	byGroup, _ = collect(lags[:3])
	require.Equal(t, map[string]float64{"0": 0, "1": 1}, byGroup)
}

func TestGroupLabelsAreShortValidAndDistinct(t *testing.T) {
	long := strings.Repeat("é", 16000)
	seen := map[string]bool{}
	for _, id := range []string{"", "g", "\xff", "\xfe", groupLabel("\xff"), long, long + "x", groupLabel(long)} {
		label := groupLabel(id)
		require.True(t, utf8.ValidString(label) && len(label) < 300 && !seen[label], "%q", label)
		seen[label] = true
	}
}

func TestMetricsOfAnOpenTransactionAndAConsumerProtocolGroup(t *testing.T) {
	n, addr := startMeteredNode(t, func(*node.Config) {})
	clitest.MakeMonitoredTraffic(t, "billing", n.Advertised())
	await := func(pattern string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, scrape := clitest.HTTPText(t, "http://"+addr+"/metrics")
			require.Len(t, clitest.Submatches("(?m)^("+pattern+")$", scrape), 1, pattern)
		}, time.Minute, 20*time.Millisecond)
	}
	consumer := clitest.NewClient(t, []string{n.Advertised()}, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("next"),
		kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	require.NoError(t, consumer.CommitRecords(t.Context(), consumer.PollRecords(t.Context(), 1).Records()...))
	await(`weir_group_lag\{group="next",topic="orders",type="consumer"\} 9`)

	producer := clitest.NewClient(t, []string{n.Advertised()}, kgo.TransactionalID("payments"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	await(`weir_transactions_open 1`)
	await(`weir_transaction_oldest_age_seconds [\d.]*[1-9][\d.]*`)
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	await(`weir_transactions_open 0`)
	await(`weir_transaction_oldest_age_seconds 0`)
}
