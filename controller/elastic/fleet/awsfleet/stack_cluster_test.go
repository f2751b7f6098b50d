//go:build integration

package awsfleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/internal/zone"
)

const stackPartitions = 12

// resolve is the VPC's DNS.
func resolve(host string) (netip.Addr, error) {
	name := strings.TrimSuffix(strings.TrimPrefix(host, "ip-"), ".ec2.internal")
	return netip.ParseAddr(strings.ReplaceAll(name, "-", "."))
}

// admits reports whether the nodes' security group lets an address in at a port.
func (s *stack) admits(from netip.Addr, port int) bool {
	type rule struct {
		CidrIP           netip.Prefix
		FromPort, ToPort int `json:",string"`
	}
	rules := properties[struct{ SecurityGroupIngress []rule }](s.template, "NodeSecurityGroup").SecurityGroupIngress
	return slices.ContainsFunc(rules, func(r rule) bool {
		return r.CidrIP.Contains(from) && r.FromPort <= port && port <= r.ToPort
	})
}

// client is an application in a subnet of the stack, with the credentials that weir init wrote. It does not name its
// zone, and verifies each broker's certificate.
func (s *stack) client(subnet string, bootstrap *machine) *kgo.Client {
	from := netip.MustParseAddr(s.addressIn(subnet, 200))
	roots := x509.NewCertPool()
	require.True(s.t, roots.AppendCertsFromPEM([]byte(s.read(s.dir, "weir-cluster/client/ca.crt"))))
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		ip, err := resolve(host)
		if err != nil || !ip.IsLoopback() {
			return nil, fmt.Errorf("%s is outside the VPC", host)
		}
		to := netip.MustParseAddrPort(net.JoinHostPort(ip.String(), port))
		assert.True(s.t, s.admits(from, int(to.Port())-portShift), "the security group blocks %s", addr)
		dialer := tls.Dialer{
			NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}},
			Config:    &tls.Config{RootCAs: roots, ServerName: host},
		}
		return dialer.DialContext(ctx, network, to.String())
	}
	password := strings.TrimSpace(s.read(s.dir, "weir-cluster/client/admin.password"))
	client, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprint(bootstrap.ip, ":", 9092+portShift)), kgo.Dialer(dial),
		kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(250*time.Millisecond))
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// fill creates a topic and writes its number to each partition.
func (s *stack) fill(client *kgo.Client, topic string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), processTimeout)
	defer cancel()
	_, err := kadm.NewClient(client).CreateTopic(ctx, stackPartitions, 1, nil, topic)
	require.NoError(s.t, err)
	var records []*kgo.Record
	for p := range int32(stackPartitions) {
		records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: fmt.Append(nil, topic, p)})
	}
	require.NoError(s.t, client.ProduceSync(ctx, records...).FirstErr())
}

// requireFilled reads what fill has written.
func (s *stack) requireFilled(client *kgo.Client, topics ...string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), processTimeout)
	defer cancel()
	defer client.Close()
	var want, got []string
	for _, topic := range topics {
		for p := range stackPartitions {
			want = append(want, fmt.Sprint(topic, p))
		}
	}
	client.AddConsumeTopics(topics...)
	for len(got) < len(want) {
		fetches := client.PollFetches(ctx)
		require.NoError(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	require.ElementsMatch(s.t, want, got)
}

// awaitRoutes waits until the client sees that many brokers, each at one of the hosts.
func (s *stack) awaitRoutes(client *kgo.Client, brokers int, hosts ...string) {
	s.eventually(func(t *assert.CollectT) {
		all, err := kadm.NewClient(client).ListBrokers(s.t.Context())
		require.NoError(t, err)
		all = slices.DeleteFunc(all, func(b kadm.BrokerDetail) bool { return b.NodeID >= zone.FallbackIDBase })
		require.Len(t, all, brokers)
		for _, b := range all {
			require.Contains(t, hosts, b.Host)
		}
	})
}

// awaitOutput repeats an operator's command until its output has that many matches.
func (s *stack) awaitOutput(command, pattern string, count int) {
	s.t.Helper()
	s.eventually(func(t *assert.CollectT) {
		out, _ := s.operate(command) // it fails during an election
		require.Len(t, regexp.MustCompile(pattern).FindAllString(out, -1), count, out)
	})
}

func (s *stack) awaitVoters() {
	s.t.Helper()
	s.awaitOutput("weir cluster status", `controller\+broker.* (leader|voter)[ \d]+live`, 3)
}

// The test follows docs/operate/aws.md, with the commands that the template prints and that its instances run.
func TestTemplateRunsTheRecommendedCluster(t *testing.T) {
	s := newStack(t)
	nodes := []*machine{s.node("Node1"), s.node("Node2"), s.node("Node3")}
	subnet := s.lookup("Subnet2")

	t.Log("a node's service fails until its files are uploaded, and then the three form a cluster")
	require.Error(t, nodes[0].command().Run())
	s.initialize()
	s.upload()
	s.run(nodes...)
	s.awaitVoters()

	t.Log("a client reaches all brokers through the one in its zone, and a small load needs no others")
	client := s.client(subnet, nodes[0])
	s.awaitRoutes(client, 3, nodes[1].ip)
	s.fill(client, "early")
	client.Close()
	s.awaitOutput("weir cluster explain", `zone \S+: 0 serving, 0 wanted`, 3)

	t.Log("after a rolling restart with a higher minimum, the autoscaler launches a spot broker")
	for i, n := range nodes {
		file := fmt.Sprintf("weir-cluster/node-%d/weir.yaml", i+1)
		s.write(file, strings.Replace(s.read(s.dir, file), "scale: 0..", "scale: 1..", 1))
		s.upload()
		require.NoError(t, n.Stop(processTimeout))
		s.run(n)
		s.awaitVoters()
	}
	s.awaitOutput("weir cluster explain", `zone \S+: 0 serving, 1 wanted`, 1)
	s.eventually(func(t *assert.CollectT) { require.NotEmpty(t, s.launched(t)) })
	for id, group := range s.launched(t) {
		require.True(t, group.spot())
		s.serveAndInterrupt(s.spotBroker(id, group), group.VPCZoneIdentifier[0], nodes)
		break
	}

	t.Log("a new instance with an empty disk replaces the node that formed the cluster")
	nodes[0].Kill()
	s.awaitOutput("weir cluster status", `(?m)^1 .* fenced`, 1)
	s.run(s.node("Node1"))
	s.awaitOutput("weir cluster status", `replaced_controller`, 1)
	s.mustOperate("weir cluster remove 1")
	s.awaitVoters()
	s.requireFilled(s.client(subnet, nodes[1]), "early", "peak")
}

// The test follows the steps for a restore in docs/operate/aws.md. The second stack has new secrets and empty disks.
func TestTemplateRestoresFromAnExistingBucket(t *testing.T) {
	s := newStack(t)
	nodes := []*machine{s.node("Node1"), s.node("Node2"), s.node("Node3")}
	s.initialize()
	s.upload()
	s.run(nodes...)
	s.awaitVoters()
	client := s.client(s.lookup("Subnet2"), nodes[0])
	s.fill(client, "old")
	client.Close()
	for _, n := range nodes {
		require.NoError(t, n.Signal(syscall.SIGTERM))
	}
	for _, n := range nodes {
		n.Wait()
	}

	s.values["ExistingBucket"] = s.lookup("DataBucket")
	require.NoError(t, os.RemoveAll(filepath.Join(s.dir, "weir-cluster")))
	nodes = []*machine{s.node("Node1"), s.node("Node2"), s.node("Node3")}
	s.initialize()
	s.upload()
	for _, n := range nodes[1:] { // their services keep running
		s.start(&n.Server, n.command())
	}
	restore := nodes[0].command()
	restore.Args = append(restore.Args, "restore", "--confirm-stopped")
	out, err := restore.CombinedOutput()
	require.NoError(t, err, "%s", out)
	s.run(nodes[0])
	s.awaitVoters()
	s.requireFilled(s.client(s.lookup("Subnet2"), nodes[1]), "old")
}

// serveAndInterrupt writes to a spot broker under its DNS name, and then takes its instance away.
func (s *stack) serveAndInterrupt(spot *machine, subnet string, nodes []*machine) {
	s.run(spot)
	name := "ip-" + strings.ReplaceAll(spot.ip, ".", "-") + ".ec2.internal"
	neighbour := nodes[slices.IndexFunc(nodes, func(n *machine) bool { return n.zone == spot.zone })]
	client := s.client(subnet, neighbour)
	defer client.Close()
	s.awaitRoutes(client, 4, neighbour.ip, name)
	s.fill(client, "peak")
	topics, err := kadm.NewClient(client).ListTopics(s.t.Context(), "peak")
	require.NoError(s.t, err)
	leads := func(p kadm.PartitionDetail) bool { return int(p.Leader) > len(nodes) }
	require.True(s.t, slices.ContainsFunc(topics["peak"].Partitions.Sorted(), leads), "the spot broker has no partition")

	spot.metadata.update(func() {
		deadline := time.Now().Add(2 * time.Minute).UTC().Format(time.RFC3339)
		spot.metadata.items["spot/instance-action"] = `{"action": "terminate", "time": "` + deadline + `"}`
	})
	s.eventually(func(t *assert.CollectT) { require.False(t, spot.Running()) })
	require.True(s.t, spot.Wait().Success())
}
