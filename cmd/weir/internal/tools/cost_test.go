package tools

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/rpc"
)

const referenceWorkloadFile = "../../../../broker/cost/costfile/reference.yaml"

func runCostJSON[T meterReport | estimateReport](t *testing.T, args ...string) (report T) {
	t.Helper()
	out, err := runWeir(append(append([]string{"cost"}, args...), "--json")...)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	return report
}

func TestCostEstimateMatchesItsDocumentation(t *testing.T) {
	out, err := runWeir("cost", "estimate", referenceWorkloadFile)
	require.NoError(t, err)
	doc, err := os.ReadFile("../../../../docs/operate/cost.md")
	require.NoError(t, err)
	bill, _, _ := strings.Cut(out, "\nAssumptions")
	require.Contains(t, string(doc), bill)
}

func TestCostEstimateUsesThePricesAndFlags(t *testing.T) {
	table, err := runWeir("cost", "prices", "cny")
	require.NoError(t, err)
	table = strings.NewReplacer("CNY", "USD", "cross-zone-per-gib: 0.134", "cross-zone-per-gib: 0.03").Replace(table)
	path := filepath.Join(t.TempDir(), "prices.yaml")
	require.NoError(t, os.WriteFile(path, []byte(table), 0o600))

	r := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile, "--prices", path, "--zones", "3",
		"--retention", "2d", "--spot=false", "--kafka-controllers", "0")
	const dayGiB = 16242.1875
	require.Equal(t, "USD", r.Currency)
	require.Equal(t, []cost.Method{cost.FinalBytes, cost.Integral}, []cost.Method{r.Method, r.OtherMethod.Method})
	require.InDeltaSlice(t, []float64{2 * 93.715, 0, dayGiB * 0.04, dayGiB * 0.1, 45 * 24 * 0.88313},
		[]float64{r.Weir.Storage, r.Weir.Spot, r.Weir.CrossZone, r.Kafka.CrossZone, r.Kafka.OnDemand}, 0.001)
}

func TestCostEstimateShowsSmallControllersInEitherCurrency(t *testing.T) {
	r := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile, "--prices", "usd")
	small := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile, "--prices=USD", "--controller-capacity=0")
	require.Equal(t, "USD", r.Currency)
	require.InDelta(t, 72*0.0104, small.Weir.OnDemand, 1e-9)
	require.Equal(t, small.Baselines, *r.SmallControllers)
	require.Nil(t, small.SmallControllers)
	_, err := runWeir("cost", "prices", "eur")
	require.ErrorContains(t, err, "choose cny or usd")
}

func TestCostEstimateKeepsKafkaOnItsCheapestMachine(t *testing.T) {
	cheapest := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile, "--prices=usd")
	named := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile, "--prices=usd", "--machine=r6i.large")
	require.InDelta(t, 72*0.126, named.Weir.OnDemand, 1e-9)
	require.Less(t, cheapest.Weir.Total, named.Weir.Total)
	require.Equal(t, "c6in.large", named.KafkaMachine)
	require.Equal(t, cheapest.Kafka, named.Kafka)
}

func TestCostEstimateRefusesBadFlags(t *testing.T) {
	for _, flag := range []string{
		"--machine=m6in.huge", "--size=tiny", "--size=",
		"--retention=unlimited", "--retention=4000d", "--controllers=0", "--controller-capacity=60", "--zones=0",
		"--volume-size=20", "--scale-target=NaN", "--scale-lead=-1s", "--scale-cooldown=25h", "--wal=s3",
		"--wal-linger=0s", "--upload-age=0s", "--upload-size=64", "--cold-reads=2", "--kafka-controllers=-1",
		"--kafka-target=80", "--kafka-disk-fill=0", "--kafka-local-retention=0s",
		"--zone-affinity", "--zone-routing", "--zone-routing-interval=50ms", "--zone-routing-min-rate=0",
	} {
		_, err := runWeir("cost", "estimate", referenceWorkloadFile, flag)
		name, _, _ := strings.Cut(flag, "=")
		require.ErrorContains(t, err, name)
	}
}

// requireMetersTraffic checks that a source sees what a client produces between two samples.
func requireMetersTraffic(t *testing.T, n *node.Node, httpAddr, clusterAddr string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Advertised()), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(50*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	var meter cost.Meter
	server, cluster := cli.HTTPTarget{Addr: httpAddr}, cli.AdminTarget{Addr: clusterAddr}
	require.NoError(t, withUsageSource(t.Context(), server, cluster, func(s usageSource) error {
		meter.Add(0, s.sample())
		err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 100_000)}).FirstErr()
		s.annotate(&meterReport{}) // brings a replica of the metadata up to date
		meter.Add(time.Second, s.sample())
		return err
	}))
	r := newMeterReport(meter.Result(), costfile.CNYPrices(), cost.DefaultKafka())
	require.Empty(t, r.Missing)
	require.Equal(t, "orders", r.Topics[0].Name)
	require.InEpsilon(t, 100_000*3600, r.Topics[0].InGiB*cost.GiB, 0.01)
}

func TestCostOfAStandaloneServer(t *testing.T) {
	n, addr := startMeteredNode(t, func(*node.Config) {})
	r := runCostJSON[meterReport](t, "--http", addr, "--duration", "100ms")
	require.Equal(t, n.ClusterID(), r.Cluster)
	require.InDeltaSlice(t, []float64{0.126, 6 * 0.0336, 2.0 * clitest.RingBytes / cost.GiB},
		[]float64{r.Weir.OnDemand, r.Kafka.OnDemand, r.Usage.VolumeGiBHours}, 1e-6)
	require.Equal(t, 1, r.Headline.Replicas)
	require.InDelta(t, 0.0336, r.Headline.Kafka.Bill.Total, 1e-6, "one idle server stands for one Kafka broker")
	require.Len(t, r.Topics, 1)
	require.Equal(t, cost.Unallocated, r.Topics[0].Name)
	requireMetersTraffic(t, n, addr, "")
}

func TestCostOfACluster(t *testing.T) {
	clusterAddr, err := launch.FreeAddr()
	require.NoError(t, err)
	n, httpAddr := startMeteredNode(t, func(c *node.Config) {
		c.ClusterListen, c.Form, c.FormWait, c.Spot = clusterAddr, true, time.Millisecond, true
		c.Prices = pricesOn(t, "t4g.small")
	})
	for _, target := range []string{"--cluster=" + clusterAddr, "--http=" + httpAddr} {
		r := runCostJSON[meterReport](t, target, "--duration", "100ms")
		require.Equal(t, n.ClusterID(), r.Cluster)
		require.Empty(t, r.Missing)
		require.InDeltaSlice(t, []float64{0, 0.00672}, []float64{r.Weir.OnDemand, r.Weir.Spot}, 1e-6)
	}
	notWeir := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	defer notWeir.Close()
	requireMetersTraffic(t, n, notWeir.Listener.Addr().String(), clusterAddr)
}

func TestCostOfAControllerOnlyNode(t *testing.T) {
	clusterAddr, err := launch.FreeAddr()
	require.NoError(t, err)
	startMeteredNode(t, func(c *node.Config) {
		c.ClusterListen, c.Form, c.FormWait, c.Roles = clusterAddr, true, time.Millisecond, rpc.RoleController
	})
	r := runCostJSON[meterReport](t, "--cluster", clusterAddr, "--duration", "100ms", "--prices", "cny")
	require.InDeltaSlice(t, []float64{0.11039, 3 * (0.88313 + 0.11039)},
		[]float64{r.Weir.OnDemand, r.Baselines.Tiered.Bill.OnDemand}, 1e-6)
}

func TestCostExplainsAServerThatItCannotMeter(t *testing.T) {
	for want, handler := range map[string]http.Handler{
		"no /usage route; upgrade it": http.NotFoundHandler(),
		"still starting":              server.UsageHandler(func() *node.Node { return nil }),
		"invalid response":            http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
	} {
		server := httptest.NewServer(handler)
		_, err := runWeir("cost", "--http", server.URL)
		server.Close()
		require.ErrorContains(t, err, want)
	}
}

// manyTopics is a source with a silent node and 10,000 topics, of which topic i receives i bytes per sample.
type manyTopics struct{ samples uint64 }

func (*manyTopics) annotate(*meterReport) {}

func (m *manyTopics) sample() cost.Sample {
	s := cost.Sample{Nodes: []cost.NodeSample{{Reading: &cost.Reading{}}, {Node: 7, Problem: "down"}}}
	for i := range uint64(10_000) {
		s.Inventory.Topics = append(s.Inventory.Topics, cost.TopicInventory{Name: fmt.Sprint("t", i), Streams: []uint64{i}})
		r := s.Nodes[0].Reading
		r.Partitions = append(r.Partitions, cost.PartitionReading{Stream: i, In: i * m.samples})
	}
	m.samples++
	return s
}

func TestCostListsTheTopTopicsAndSumsTheRest(t *testing.T) {
	m := measureUsage(t.Context(), &manyTopics{}, time.Millisecond)
	text := newMeterReport(m, costfile.CNYPrices(), cost.DefaultKafka()).text(2)
	require.Regexp(t, `\nt9999 .*\nt9998 .*\n\(9998 more\) +9998 .* 1\.7656\n\(total\) +10000 .* 1\.7663\n`, text)
	require.Contains(t, text, "the bill is incomplete:\n- node 7 gave no reading (down)")
}

func pricesOn(t *testing.T, machine string) *cost.Prices {
	prices, err := costfile.USDPrices().OnNamed(machine)
	require.NoError(t, err)
	return &prices
}

func TestCostTakesTheServersPricesUnlessFlagsReplaceThem(t *testing.T) {
	own := pricesOn(t, "t4g.small")
	own.Currency = "EUR"
	unlisted := own.On(cost.Machine{Name: "ours"})
	for _, c := range []struct {
		file, machine string
		servers       []*cost.Prices
		want, caveat  string
	}{
		{"", "", []*cost.Prices{nil}, "USD r6i.large", "^$"},
		{"", "", []*cost.Prices{nil, own, own}, "EUR t4g.small", "^$"},
		{"", "m6in.large", []*cost.Prices{own}, "EUR m6in.large", "^$"},
		{"usd", "", []*cost.Prices{own}, "USD t4g.small", "^$"},
		{"cny", "", []*cost.Prices{own}, "CNY ", "^$"},
		{"usd", "", []*cost.Prices{&unlisted}, "USD r6i.large", "lacks the servers' machine, ours"},
		{"", "", []*cost.Prices{own, pricesOn(t, "m6in.large")}, "EUR t4g.small", `nodes \[1\] have another`},
	} {
		var sample cost.Sample
		for id, prices := range c.servers {
			sample.Nodes = append(sample.Nodes, cost.NodeSample{Node: int32(id), Reading: &cost.Reading{Prices: prices}})
		}
		table, err := costfile.LoadPrices(c.file)
		require.NoError(t, err)
		flags := meterFlags{pricingFlags: pricingFlags{file: c.file, machine: c.machine}}
		got, caveats, err := flags.choosePrices(table, sample)
		require.NoError(t, err)
		require.Equal(t, c.want, got.Currency+" "+got.Machine)
		require.Regexp(t, c.caveat, strings.Join(caveats, "\n"))
	}
}

func TestCostShowsOnePriceForKafkaUnlessAskedForMore(t *testing.T) {
	r := runCostJSON[estimateReport](t, "estimate", referenceWorkloadFile)
	h := r.Headline
	totals := fmt.Sprintf(`\ntotal +%.3f +%.3f +%.3f\n`, h.Weir, h.Kafka.Bill.Total, h.MSK.Bill.Total)
	for flag, wantsMore := range map[string]bool{"--spot": false, "--baselines": true, "--kafka-controllers=3": true} {
		out, err := runWeir("cost", "estimate", referenceWorkloadFile, flag)
		require.NoError(t, err)
		require.Regexp(t, totals, out)
		require.Equal(t, wantsMore, strings.Contains(out, fmt.Sprintf("%.3f", r.Kafka.Total)), flag)
		require.Equal(t, wantsMore, strings.Contains(out, "published method"), flag)
	}
}
