//go:build integration && kafka

package zones

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/testcluster"
)

const (
	// patience bounds every wait, far above what a healthy run needs.
	patience   = 2 * time.Minute
	partitions = 6
	// Each node's range for routing lies above localcluster's own ports.
	routingOffset, routingPorts = 800, 20
)

var (
	basePort = flag.Int("base-port", 23000, "first of the cluster's ports; routing needs ranges, so they are fixed")
	zones    = []string{"a", "b", "c"}
	program  string
)

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &program, m.Run)) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually repeats an attempt until it succeeds.
func eventually(t testing.TB, what string, attempt func() error) {
	t.Helper()
	began := time.Now()
	for err := attempt(); err != nil; err = attempt() {
		if time.Since(began) > patience {
			t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(250 * time.Millisecond)
	}
	t.Logf("%s: %.1f s", what, time.Since(began).Seconds())
}

func zoneOf(node int) string { return zones[(node-1)%len(zones)] }

type settings = map[string]string

// routed adds strict zone routing.
func routed(set settings) settings {
	set["zone-routing"], set["zone-routing-min-rate"] = "true", "0"
	return set
}

// cluster has the object WAL, and one controller in each zone.
type cluster struct {
	*localcluster.Cluster
	t testing.TB
}

func startCluster(t testing.TB, brokers int, set settings) *cluster {
	return startSpec(t, clusterSpec(t, brokers, set))
}

func startSpec(t testing.TB, spec localcluster.Spec) *cluster {
	return &cluster{testcluster.Start(t.Context(), t, spec, t.Logf), t}
}

func clusterSpec(t testing.TB, brokers int, set settings) localcluster.Spec {
	spec := localcluster.Spec{
		Binary: program, Dir: t.TempDir(), Controllers: len(zones), Brokers: brokers, BasePort: *basePort,
		// Starting JVMs can starve the nodes for longer than the default lease.
		Set: settings{"wal": "object", "lease": "10s", "balance": "false"}, Args: map[int][]string{},
	}
	maps.Copy(spec.Set, set)
	for id := 1; id <= brokers; id++ {
		spec.Args[id] = []string{"--rack", zoneOf(id)}
		if set["zone-routing"] != "" {
			first := *basePort + routingOffset + (id-1)*routingPorts
			spec.Args[id] = append(spec.Args[id], fmt.Sprintf("--zone-routing-ports=%d-%d", first, first+routingPorts-1))
		}
	}
	return spec
}

func (c *cluster) client(id string, opts ...kgo.Opt) *kgo.Client {
	client, err := newFranz(endpoint{servers: c.Bootstrap(), id: id}, opts...)
	check(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// createTopic returns the zone of each partition, and requires that every zone has some.
func (c *cluster) createTopic(client *kgo.Client, topic string) map[int32]string {
	return c.createTopicOf(client, topic, partitions)
}

func (c *cluster) createTopicOf(client *kgo.Client, topic string, partitions int) map[int32]string {
	admin, placed := kadm.NewClient(client), map[int32]string{}
	_, err := admin.CreateTopic(c.t.Context(), int32(partitions), 1, nil, topic)
	check(c.t, err)
	eventually(c.t, "leaders of "+topic+" in every zone", func() error {
		topics, err := admin.ListTopics(c.t.Context(), topic)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader > 0 {
				placed[p.Partition] = zoneOf(int(p.Leader))
			}
		})
		if len(placed) < partitions || !slices.Equal(zones, slices.Compact(slices.Sorted(maps.Values(placed)))) {
			return fmt.Errorf("they are in %v (error: %v)", placed, err)
		}
		return nil
	})
	return placed
}

// awaitRoutes waits until the client is told ports of its own zone for all brokers.
func (c *cluster) awaitRoutes(client *kgo.Client, zone string) {
	eventually(c.t, "routes from zone "+zone, func() error {
		m, err := kadm.NewClient(client).Metadata(c.t.Context())
		local := 0
		for _, b := range m.Brokers {
			host := int(b.Port) - *basePort
			if host >= routingOffset {
				host = (host - routingOffset) / routingPorts
			}
			if zoneOf(host+1) == zone {
				local++
			}
		}
		if local != len(c.Nodes()) {
			return fmt.Errorf("the brokers are %+v (error: %v)", m.Brokers, err)
		}
		return nil
	})
}

// weir runs a command and returns its standard output.
func (c *cluster) weir(input, args string) string {
	c.t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(c.t.Context(), program, strings.Fields(args)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("weir %s: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

func (c *cluster) get(node int, path string) string {
	c.t.Helper()
	resp, err := http.Get("http://" + c.Nodes()[node-1].HTTP + path)
	check(c.t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	check(c.t, err)
	if resp.StatusCode != http.StatusOK {
		c.t.Fatalf("GET %s: %s: %s", path, resp.Status, body)
	}
	return string(body)
}

// metrics are the series about zones, without the prefix weir_zone_, summed over some nodes.
type metrics map[string]float64

func (c *cluster) scrape(nodes ...int) metrics {
	m := metrics{}
	for _, id := range nodes {
		for line := range strings.Lines(c.get(id, "/metrics")) {
			if rest, found := strings.CutPrefix(line, "weir_zone_"); found {
				fields := strings.Fields(rest)
				value, err := strconv.ParseFloat(fields[1], 64)
				check(c.t, err)
				m[fields[0]] += value
			}
		}
	}
	return m
}

// during returns by how much the cluster's counters rise while work runs.
func (c *cluster) during(work func()) metrics {
	before := c.scrape(c.Running()...)
	work()
	after := c.scrape(c.Running()...)
	for series := range after {
		after[series] -= before[series]
	}
	return after
}

func (m metrics) clients(where string) float64 {
	return m[`client_bytes_total{direction="in",peer_zone="`+where+`"}`] +
		m[`client_bytes_total{direction="out",peer_zone="`+where+`"}`]
}

func (m metrics) nodes(where string) float64 { return m[`node_bytes_total{peer_zone="`+where+`"}`] }

func (m metrics) relayed() float64 { return m[`routing_bytes_total{path="relay"}`] }

// checkLocal takes the bytes that clients produced plus those that they consumed, of which two thirds would cross zones
// by chance. Nodes are allowed more than clients, because heartbeats and Raft weigh much beside so small a load.
func (m metrics) checkLocal(t testing.TB, payload float64) error {
	clients, nodes := m.clients("other")+m.clients("unknown"), m.nodes("other")+m.nodes("unknown")
	summary := fmt.Sprintf("of %.0f bytes, %.2f%% left their zone with clients and %.2f%% between nodes; %.0f%% relayed",
		payload, 100*clients/payload, 100*nodes/payload, 100*m.relayed()/payload)
	t.Log(summary)
	if clients > payload/100 || nodes > payload/25 || m.clients("same") < payload*0.9 {
		return fmt.Errorf("%s: %v", summary, m)
	}
	return nil
}
