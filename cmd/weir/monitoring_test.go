package main

import (
	"encoding/json"
	"fmt"
	"io"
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
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/node"
)

const alertsFile = "../../deploy/monitoring/alerts.yaml"

// monitoringQuery is a PromQL expression, and the templates that name labels of its result.
type monitoringQuery struct{ name, expr, templates string }

func dashboardQueries(t *testing.T) (list []monitoringQuery) {
	data, err := os.ReadFile("../../deploy/monitoring/dashboard.json")
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	require.NoError(t, json.Unmarshal(data, &dashboard))
	variables := strings.NewReplacer("$job", "weir", "$__rate_interval", "1m")
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			list = append(list, monitoringQuery{p.Title, variables.Replace(target.Expr), target.LegendFormat})
		}
	}
	require.NotEmpty(t, list)
	return list
}

func alertQueries(t *testing.T) (list []monitoringQuery) {
	data, err := os.ReadFile(alertsFile)
	require.NoError(t, err)
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct{ Summary, Runbook string }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(data, &file))
	for _, rule := range file.Groups[0].Rules {
		require.NotEmpty(t, rule.Annotations.Runbook, rule.Alert)
		list = append(list, monitoringQuery{rule.Alert, rule.Expr, rule.Annotations.Summary})
	}
	require.NotEmpty(t, list)
	return list
}

func httpText(t require.TestingT, url string) (status int, body string) {
	response, err := http.Get(url)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(data)
}

// makeMonitoredTraffic produces 10 records to orders, reads them, commits offset 4 for group, and causes an error.
func makeMonitoredTraffic(t *testing.T, group string, seeds ...string) {
	c := newEventsClient(t, seeds, kgo.ConsumeTopics("orders"))
	admin := kadm.NewClient(c.Client)
	_, err := admin.CreateTopic(c.ctx, 3, -1, nil, "orders")
	require.NoError(t, err)
	_, err = admin.CreateTopic(c.ctx, 3, -1, nil, "orders")
	require.Error(t, err)
	for range 10 {
		require.NoError(t, c.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
	}
	require.NoError(t, c.PollFetches(c.ctx).Err())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 4, -1)
	require.NoError(t, admin.CommitAllOffsets(c.ctx, group, offsets))
}

func submatches(pattern, text string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	return list
}

// requireExported checks the metrics, labels and label values of a query against the text of a scrape.
func requireExported(t *testing.T, q monitoringQuery, scrape string) {
	labels := []string{"job", "instance"} // added by Prometheus
	for _, selector := range submatches(`(weir_\w+(\{[^}]*\})?)`, q.expr) {
		name, _, _ := strings.Cut(selector, "{")
		series := strings.Join(submatches(`(?m)^(`+name+`[{ ].*)`, scrape), "\n")
		require.NotEmpty(t, series, "%s uses %s", q.name, name)
		labels = append(labels, submatches(`(\w+)="`, series)...)
		for _, m := range regexp.MustCompile(`(\w+)=~?"([^"]*)"`).FindAllStringSubmatch(selector, -1) {
			for value := range strings.SplitSeq(m[2], "|") {
				if m[1] != "job" && value != errorLabel(56) { // a healthy node returns no storage error
					require.Contains(t, series, fmt.Sprintf("%s=%q", m[1], value), q.name)
				}
			}
		}
	}
	used := slices.Concat(submatches(`(\w+)=~?"`, q.expr), submatches(`\{\{ ?(?:\$labels\.)?(\w+)`, q.templates))
	for _, list := range submatches(`by \(([^)]*)\)`, q.expr) {
		used = append(used, strings.Split(list, ", ")...)
	}
	require.Subset(t, labels, used, q.name)
}

func TestDashboardAlertsAndManualMatchTheExportedMetrics(t *testing.T) {
	n, addr := startMeteredNode(t, func(*node.Config) {})
	makeMonitoredTraffic(t, "a\"b\n\xff", n.Advertised())
	var scrape string
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		_, scrape = httpText(t, "http://"+addr+"/metrics")
		require.Regexp(t, `weir_group_lag\{group="a\\"b\\n\x{FFFD}#\w+",topic="orders",type="classic"\} 6\n`, scrape)
		require.Contains(t, scrape, "\nweir_stored_bytes ")
	}, time.Minute, 20*time.Millisecond)
	require.Contains(t, scrape, `weir_cost_per_hour{currency="CNY",item="instances"} 0.88313`)
	require.Contains(t, scrape, "\nweir_offline_partitions 0\n")
	require.Contains(t, scrape, "\ngo_goroutines ")
	require.Contains(t, scrape, "\nprocess_cpu_seconds_total ")
	require.Contains(t, scrape, "\nweir_controller_has_leader 1\n")

	// Only a node with an autoscaler exports this one.
	require.Contains(t, metricFleetFailing.desc.String(), `"weir_fleet_provider_failing"`)
	for _, q := range slices.Concat(dashboardQueries(t), alertQueries(t)) {
		requireExported(t, q, scrape+"weir_fleet_provider_failing 0\n")
	}
	manual, err := os.ReadFile("../../docs/reference/metrics.md")
	require.NoError(t, err)
	for _, name := range submatches(`# TYPE (weir_\w+)`, scrape) {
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

func TestClusterStatusTellsOutagesFromWarnings(t *testing.T) {
	report := func(f health.Facts) nodeReport { return nodeReport{Report: health.Evaluate(f)} }
	live, voter := nodeView{Node: 2, State: "live"}, nodeView{Node: 2, Raft: "voter", Answers: true}
	for _, c := range []struct {
		leader int32
		node   nodeView
		report nodeReport
		want   string
	}{
		{1, live, report(health.Facts{}), "^$"},
		{1, live, nodeReport{}, "^$"}, // an older version
		{-1, voter, report(health.Facts{NoLeader: true}), "^outage: no_quorum: .* 1 of 1 voters.*\n$"},
		{1, voter, report(health.Facts{NoLeader: true, OfflinePartitions: 3}), "^warning: node 2: no_quorum.*\n$"},
		{1, live, report(health.Facts{OfflinePartitions: 3}), "^outage: offline_partitions: 3 .*\n$"},
		{1, live, report(health.Facts{WALFull: true}), "^outage: node 2: wal_full.*\n$"},
		{1, live, nodeReport{err: io.EOF}, "^warning: node 2: unreachable: EOF\n$"},
		{1, nodeView{State: "live", LeaseLeft: new(int64(0))}, nodeReport{}, "^outage: node 0: no_lease.*\n$"},
		{1, nodeView{State: "draining"}, report(health.Facts{Draining: true}), "^warning: node 0: draining.*\n$"},
		{1, nodeView{State: "fenced"}, nodeReport{}, "^warning: node 0: fenced.*\n$"},
	} {
		s := diagnose(&clusterView{Leader: c.leader, Nodes: []nodeView{c.node}}, []nodeReport{c.report})
		require.Regexp(t, c.want, s.problemLines())
		var out strings.Builder
		require.Equal(t, strings.HasPrefix(c.want, "^outage"), s.write(&out, true) != nil, c.want)
		require.Regexp(t, `(?s)^\{\n  "cluster": .*"nodes": .*"outage": .*"problems": \[`, out.String())
	}
}

func TestMetricsOfAnOpenTransactionAndAConsumerProtocolGroup(t *testing.T) {
	n, addr := startMeteredNode(t, func(*node.Config) {})
	makeMonitoredTraffic(t, "billing", n.Advertised())
	await := func(pattern string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, scrape := httpText(t, "http://"+addr+"/metrics")
			require.Len(t, submatches("(?m)^("+pattern+")$", scrape), 1, pattern)
		}, time.Minute, 20*time.Millisecond)
	}
	consumer := newEventsClient(t, []string{n.Advertised()}, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("next"),
		kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	require.NoError(t, consumer.CommitRecords(consumer.ctx, consumer.PollRecords(consumer.ctx, 1).Records()...))
	await(`weir_group_lag\{group="next",topic="orders",type="consumer"\} 9`)

	producer := newEventsClient(t, []string{n.Advertised()}, kgo.TransactionalID("payments"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(producer.ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	await(`weir_transactions_open 1`)
	await(`weir_transaction_oldest_age_seconds [\d.]*[1-9][\d.]*`)
	require.NoError(t, producer.EndTransaction(producer.ctx, kgo.TryCommit))
	await(`weir_transactions_open 0`)
	await(`weir_transaction_oldest_age_seconds 0`)
}
