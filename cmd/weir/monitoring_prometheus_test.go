//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// prometheusServer is the base URL of a Prometheus process.
type prometheusServer string

// startPrometheus scrapes targets every second. It loads the shipped rules without their waiting periods.
func startPrometheus(t *testing.T, targets []string) prometheusServer {
	binary, err := exec.LookPath("prometheus")
	if err != nil {
		binary = "../../bin/prometheus"
	}
	rules, err := os.ReadFile(filepath.Join("../..", clitest.AlertsFile))
	require.NoError(t, err)
	dir := t.TempDir()
	rules = regexp.MustCompile(`for: \d+m\n`).ReplaceAll(rules, []byte("for: 0s\n"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "alerts.yaml"), rules, 0o644))
	config := fmt.Appendf(nil, `global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yaml]
scrape_configs: [{job_name: weir, static_configs: [{targets: ["%s"]}]}]
`, strings.Join(targets, `", "`))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yaml"), config, 0o644))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, free.Close())
	cmd := exec.CommandContext(t.Context(), binary, "--config.file", filepath.Join(dir, "prometheus.yaml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", free.Addr().String(), "--log.level=warn")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start(), "put prometheus on PATH, or run make bin/prometheus")
	t.Cleanup(func() { _ = cmd.Wait() }) // killed with the test's context
	return prometheusServer("http://" + free.Addr().String())
}

type promSeries struct{ Metric map[string]string }

func (p prometheusServer) query(t require.TestingT, expr string) []promSeries {
	status, body := clitest.HTTPText(t, string(p)+"/api/v1/query?query="+url.QueryEscape(expr))
	require.Equal(t, 200, status, "%s: %s", expr, body)
	var response struct{ Data struct{ Result []promSeries } }
	require.NoError(t, json.Unmarshal([]byte(body), &response))
	return response.Data.Result
}

// awaitAlerts waits until exactly these alerts fire. They must be sorted.
func (p prometheusServer) awaitAlerts(t *testing.T, want ...string) {
	t.Helper()
	eventually(t, func(t *assert.CollectT) {
		var firing []string
		for _, s := range p.query(t, `count by (alertname) (ALERTS{alertstate="firing"})`) {
			firing = append(firing, s.Metric["alertname"])
		}
		slices.Sort(firing)
		require.Equal(t, want, firing)
	})
}

func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, 2*time.Minute, 500*time.Millisecond)
}

func (d *deployment) awaitProbe(id int, path string, status int, body string) {
	d.t.Helper()
	eventually(d.t, func(t *assert.CollectT) {
		got, text := clitest.HTTPText(t, "http://"+d.Nodes()[id-1].HTTP+path)
		require.Equal(t, status, got, text)
		require.Contains(t, text, body)
	})
}

// awaitStatus waits until cluster status fails with an outage of that cause, or succeeds if cause is empty.
func (d *deployment) awaitStatus(cause string) {
	d.t.Helper()
	eventually(d.t, func(t *assert.CollectT) {
		out, err := runWeir("cluster", "status", "--cluster", d.Nodes()[0].Cluster)
		if cause == "" {
			require.NoError(t, err, out)
		} else {
			require.ErrorContains(t, err, cause, out)
			d.t.Log(out)
		}
	})
}

func TestPrometheusEvaluatesTheDashboardAndAlerts(t *testing.T) {
	d := deploy(t, buildCurrent(t), 3, map[string]string{"upload-age": "1s"})
	var targets []string
	for _, n := range d.Nodes() {
		targets = append(targets, n.HTTP)
	}
	prom := startPrometheus(t, targets)
	clitest.MakeMonitoredTraffic(t, "billing", d.Bootstrap()...)
	eventually(t, func(t *assert.CollectT) {
		require.Len(t, prom.query(t, "weir_ready == 1"), 3)
		require.Len(t, prom.query(t, `weir_group_lag{group="billing",topic="orders"} == 6`), 1)
		for _, q := range clitest.DashboardQueries(d.t, "../..") {
			require.NotEmpty(t, prom.query(t, q.Expr), "%s: %s", q.Name, q.Expr)
		}
	})
	for _, q := range clitest.AlertQueries(t, "../..") {
		require.Empty(t, prom.query(t, q.Expr), "%s fires in a healthy cluster", q.Name)
	}
	prom.awaitAlerts(t)
	d.awaitStatus("")

	require.NoError(t, d.Kill(2))
	require.NoError(t, d.Kill(3))
	d.awaitProbe(1, "/readyz", 503, "no_lease")
	d.awaitProbe(1, "/readyz", 503, "no_quorum")
	d.awaitProbe(1, "/livez", 200, "live")
	d.awaitStatus("no_quorum")
	prom.awaitAlerts(t, "WeirBrokerWithoutLease", "WeirControllerMissing", "WeirNoControllerLeader", "WeirNodeDown",
		"WeirNodeNotReady")

	require.NoError(t, d.Launch(2))
	require.NoError(t, d.Launch(3))
	for id := 1; id <= 3; id++ {
		d.awaitProbe(id, "/readyz?strict", 200, "ready")
	}
	d.awaitStatus("")
	prom.awaitAlerts(t)
}

func TestAStoreOutageRaisesAnAlertAndLeavesTheNodeReady(t *testing.T) {
	binary := buildCurrent(t)
	d := deploy(t, binary, 1, map[string]string{"upload-age": "1s"})
	plan := filepath.Join(t.TempDir(), "plan")
	require.NoError(t, os.WriteFile(plan, []byte("5s store O7.outage for=10m\n"), 0o644))
	require.NoError(t, d.restart(1, binary, "--allow-faults", "--fault-plan", plan))
	prom := startPrometheus(t, []string{d.Nodes()[0].HTTP})
	clitest.MakeMonitoredTraffic(t, "billing", d.Bootstrap()...)
	c := d.client()
	eventually(t, func(t *assert.CollectT) {
		require.NoError(t, c.ProduceSync(c.ctx, &kgo.Record{Topic: "orders"}).FirstErr())
		status, body := clitest.HTTPText(t, "http://"+d.Nodes()[0].HTTP+"/readyz")
		require.Equal(t, 200, status)
		require.Contains(t, body, "store_unreachable")
	})
	d.awaitProbe(1, "/readyz?strict", 503, "store_unreachable")
	d.awaitProbe(1, "/livez", 200, "live")
	eventually(t, func(t *assert.CollectT) {
		require.Len(t, prom.query(t, `ALERTS{alertname="WeirStoreUnavailable",alertstate="firing"}`), 1)
	})
}
