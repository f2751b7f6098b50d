package tools

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/sizes"
)

var updateCostFigures = flag.Bool("update-cost-figures", false, "rewrite the manual's chart and tables of costs")

const docsDir = "../../../../docs/"

// steadyWorkload writes the file of a load in MB/s.
func steadyWorkload(t *testing.T, megabytes float64, subscriptions int) string {
	path := filepath.Join(t.TempDir(), "steady.yaml")
	text := fmt.Sprintf("topics: 1\npartitionsPerTopic: 384\nmessageSize: 1000\nsubscriptionsPerTopic: %d\n"+
		"producerRate: %.0f\n", subscriptions, megabytes*1000)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func headlineOf(t *testing.T, workload string, flags ...string) cost.Headline {
	return runCostJSON[estimateReport](t, append([]string{"estimate", workload, "--keyed"}, flags...)...).Headline
}

// costPoint is the daily costs of a steady load.
type costPoint struct {
	megabytes  float64
	size       string
	weir, fast float64 // with the size's budget, and with the default one
	kafka, msk float64
}

// costPointAt prices the smallest size that carries a load.
func costPointAt(t *testing.T, megabytes float64) costPoint {
	all := sizes.All()
	size := all[len(all)-1]
	if i := slices.IndexFunc(all, func(s sizes.Size) bool { return s.Load >= megabytes }); i >= 0 {
		size = all[i]
	}
	workload := steadyWorkload(t, megabytes, 1)
	h := headlineOf(t, workload, "--size", size.Name)
	return costPoint{
		megabytes: megabytes, size: size.Name, weir: h.Weir, kafka: h.Kafka.Bill.Total, msk: h.MSK.Bill.Total,
		fast: headlineOf(t, workload, "--size", size.Name, "--wal-budget", "10").Weir,
	}
}

// requireCurrent compares a file of the manual with what change makes of it.
func requireCurrent(t *testing.T, name string, change func(old string) string) {
	old, err := os.ReadFile(docsDir + name)
	require.NoError(t, err)
	want := change(string(old))
	if *updateCostFigures {
		require.NoError(t, os.WriteFile(docsDir+name, []byte(want), 0o600))
		return
	}
	require.Equal(t, want, string(old), "run go test ./cmd/weir/internal/tools -run TestCostFigures -update-cost-figures")
}

func spliceTable(t *testing.T, page, name, table string) string {
	begin := "<!-- begin: " + name + " -->\n\n"
	end := "\n<!-- end: " + name + " -->"
	before, rest, hasBegin := strings.Cut(page, begin)
	_, after, hasEnd := strings.Cut(rest, end)
	require.True(t, hasBegin && hasEnd, "the page lacks the markers of %s", name)
	return before + begin + table + end + after
}

func loadTable(points []costPoint) string {
	table := "| MB/s | Size | weir | weir with a budget of 10 | Kafka | MSK |\n| --- | --- | --- | --- | --- | --- |\n"
	for _, p := range points {
		if slices.Contains([]float64{0.1, 1, 1.5, 7, 25, 200}, p.megabytes) {
			table += fmt.Sprintf("| %g | `%s` | %.1f | %.1f | %.1f | %.1f |\n",
				p.megabytes, p.size, p.weir, p.fast, p.kafka, p.msk)
		}
	}
	return table
}

// conditionsTable changes one condition of the reference day at a time.
func conditionsTable(t *testing.T) string {
	const workloads = "../reference/workloads/"
	changed := func(text, from, to string) string {
		require.Contains(t, text, from)
		path := filepath.Join(t.TempDir(), "changed.yaml")
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(text, from, to, 1)), 0o600))
		return path
	}
	day := workloads + "three-zones.yaml"
	text, err := os.ReadFile(day)
	require.NoError(t, err)
	prices, err := runWeir("cost", "prices", "usd")
	require.NoError(t, err)
	threeReaders := changed(string(text), "subscriptionsPerTopic: 1", "subscriptionsPerTopic: 3")
	fee := func(usd string) string {
		return " --prices " + changed(prices, "cross-zone-per-gib: 0.02", "cross-zone-per-gib: "+usd)
	}
	const routed = "--zones 3 --zone-routing"
	table := "| Case | weir | Kafka | MSK | Kafka ÷ weir | MSK ÷ weir |\n| --- | --- | --- | --- | --- | --- |\n"
	for _, c := range []struct{ name, workload, flags string }{
		{"The reference day", day, routed},
		{"`subscriptionsPerTopic: 3`", threeReaders, routed},
		{"`--retention 7d`", day, routed + " --retention 7d"},
		{"Both", threeReaders, routed + " --retention 7d"},
		{"`cross-zone-per-gib: 0.01`, half of AWS's fee", day, routed + fee("0.01")},
		{"`cross-zone-per-gib: 0`", day, routed + fee("0")},
		{"Without `--zone-routing`", day, "--zones 3"},
		{"Also without `--zones`, in one zone", day, ""},
		{"One zone, and the same bytes at a flat rate: `flat.yaml`", workloads + "flat.yaml", ""},
	} {
		h := headlineOf(t, c.workload, strings.Fields("--prices usd --machine m6in.large --wal object "+c.flags)...)
		table += fmt.Sprintf("| %s | %.0f | %.0f | %.0f | %.1f | %.1f |\n",
			c.name, h.Weir, h.Kafka.Bill.Total, h.MSK.Bill.Total, h.Kafka.Ratio, h.MSK.Ratio)
	}
	return table
}

func TestCostFiguresAreCurrent(t *testing.T) {
	var points []costPoint
	for _, load := range []float64{0.1, 0.2, 0.3, 0.5, 0.7, 1, 1.5, 2, 3, 3.2, 5, 7, 7.1, 10, 15, 25, 25.1, 50, 100, 200} {
		points = append(points, costPointAt(t, load))
	}
	requireCurrent(t, "images/cost.svg", func(string) string { return costChart(points) })
	requireCurrent(t, "evidence/cost-model.md", func(page string) string {
		page = spliceTable(t, page, "cost by load", loadTable(points))
		return spliceTable(t, page, "cost by condition", conditionsTable(t))
	})
}

func TestEachSizeCostsWhatItSays(t *testing.T) {
	for _, size := range sizes.All() {
		r := runCostJSON[estimateReport](t, "estimate", steadyWorkload(t, size.Load, 1), "--keyed", "--size", size.Name)
		require.InDelta(t, size.USDPerDay, r.Headline.Weir, 0.05, size.Name)
		require.Equal(t, size.Autoscaled, r.MaxBrokers > 0, "whether %s needs spot brokers", size.Name)
	}
}

func TestCostSaysWhenKafkaIsCheaper(t *testing.T) {
	workload := steadyWorkload(t, 1, 1)
	for flags, want := range map[string][]string{
		"--prices=usd": {"Kafka is cheaper than weir.", "Kafka has one replica", "The retention is 1d"},
		"--size=large": {"Kafka and MSK are cheaper than weir.", "three replicas in three zones", "Latency is not equal"},
		"--size=small": {" times.\n", "MSK runs on 3 kafka.t3.small"},
	} {
		out, err := runWeir("cost", "estimate", workload, "--keyed", flags)
		require.NoError(t, err)
		for _, text := range want {
			require.Contains(t, out, text)
		}
	}
}
