//go:build integration && kafka

package conformance

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirmq/weir/internal/harness/launch"
)

// tenantPassword is that of the operator and of each tenant's user, who has the tenant's name.
const tenantPassword = "test-password"

var tenantNames = []string{"team-a", "team-b"}

// clusterAPIs are refused to tenants, or else are a part of their login.
var clusterAPIs = []kmsg.Key{
	kmsg.ListConfigResources, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
	kmsg.DescribeLogDirs, kmsg.AlterReplicaLogDirs, kmsg.DescribeQuorum, kmsg.UpdateFeatures, kmsg.UnregisterBroker,
	kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController, kmsg.WriteTxnMarkers,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
	kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeACLs, kmsg.CreateACLs,
	kmsg.DeleteACLs, kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
}

// ofTenants has what differs for a tenant, as docs/operate/tenants.md lists it.
var ofTenants = []difference{
	{"Cluster administration", []string{
		`^\w+Configs .* .Resources\[(BROKER|BROKER_LOGGER|CLIENT_METRICS|UNKNOWN) \w*\].ErrorCode: kafka \d+, weir 31$`,
		`^DescribeConfigs .*\(after defaults: .* .Resources\[TOPIC [^]]*\].Configs\[max.message.bytes\]`,
		`^(DescribeCluster|Metadata) .*\) .(Cluster)?AuthorizedOperations: kafka \d+, weir 0$`,
		`^FindCoordinator .*\(unknown type\) .*ErrorCode: kafka 42, weir 31$`,
	}},
	{"Internal topics", []string{
		`^Metadata .* .Topics\[__\w+\]: kafka present, weir absent$`,
		`^(DescribeConfigs|Produce) .*__consumer_offsets\].*ErrorCode: kafka \d+, weir 3$`,
		`^CreateTopics .* .Topics\[__cluster_metadata\].ErrorCode: kafka 42, weir (0|36)$`,
		`^StreamsGroupHeartbeat .*\(internal source\) .ErrorCode: kafka 130, weir 42$`, // as for any changed topology
	}},
	{"Empty IDs", []string{
		`\((empty group|empty key|unnamed group)\) .*ErrorCode: kafka \d+, weir 30$`,
		`^\w+GroupDescribe .* .Groups\[\].ErrorCode: kafka 24, weir 30$`,
		`empty transactional id\) .*ErrorCode: kafka 42, weir 53$`,
		`^DescribeTransactions .* .TransactionStates\[ -?\d+\].ErrorCode: kafka 42, weir 53$`,
	}},
}

// startWithTenants starts a server with two tenants.
func startWithTenants(t *testing.T) (*launch.Server, string) {
	password := tempFile(t, tenantPassword)
	s, addr := startWeir(t, "--sasl-mechanisms", "PLAIN", "--acls", "--acl-super-users", "User:admin",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", password)
	weir := func(args ...string) error {
		cmd := exec.Command(weirBinary, append(args,
			"-b", addr, "--user", "admin", "--password-file", password, "--sasl-mechanism", "PLAIN")...)
		cmd.Stdin = strings.NewReader(tenantPassword)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("weir %v: %w: %s", args, err, out)
		}
		return nil
	}
	check(t, s.Await(t.Context(), timeout, func() bool { return weir("tenant", "list") == nil }))
	for _, name := range tenantNames {
		check(t, weir("tenant", "create", name))
		check(t, weir("tenant", "add-user", name, name))
		check(t, weir("user", "set", name))
	}
	return s, addr
}

// logIn authenticates a new connection.
func (b *broker) logIn() error {
	if _, err := b.roundTrip(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}); err != nil {
		return err
	}
	_, err := b.roundTrip(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + b.user + "\x00" + tenantPassword)})
	return err
}

// TestDifferentialAsTenant requires a tenant to get Kafka's responses, although its neighbour has just sent the same
// request with the same names.
func TestDifferentialAsTenant(t *testing.T) {
	weirServer, weirAddr := startWithTenants(t)
	kafkaServer, kafkaAddr, logDir := startKafka(t, smallJVM)
	p := &pair{
		kafka: connect(t, kafkaServer, kafkaAddr, logDir), kafkaProcess: kafkaServer.Process, matched: map[string]bool{},
		weir: connectAs(t, weirServer, weirAddr, "/weir", tenantNames[0]), expected: ofTenants,
	}
	p.weir.neighbour = connectAs(t, weirServer, weirAddr, "/weir", tenantNames[1])
	addPartitions := p.weir.versions[kmsg.AddPartitionsToTxn.Int16()]
	addPartitions.MaxVersion = 3 // later versions are for brokers
	p.weir.versions[addPartitions.ApiKey] = addPartitions
	if p.runScenarios(t, clusterAPIs) {
		reportUnmatched(t, ofTenants, p.matched)
	}
}

// TestStreamsAsTenant runs one application in each group protocol, with the same id and topics, in two tenants.
func TestStreamsAsTenant(t *testing.T) {
	_, addr := startWithTenants(t)
	clients := make([]*kgo.Client, len(tenantNames))
	for i, name := range tenantNames {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("counts"),
			kgo.SASL(plain.Auth{User: name, Pass: tenantPassword}.AsMechanism()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		check(t, err)
		t.Cleanup(client.Close)
		clients[i] = client
		createTopic(t, client, "text", 2, nil)
		createTopic(t, client, "counts", 2, nil)
		line := &kgo.Record{Topic: "text", Value: []byte("the " + name + " the end")}
		check(t, client.ProduceSync(t.Context(), line).FirstErr())
		app, protocol := &launch.Server{}, []string{"classic", "streams"}[i]
		check(t, app.Launch(
			jvm(t, smallJVM, "kafka", "warn", "testdata/WordCount.java", addr, t.TempDir(), protocol, name, tenantPassword)))
		stopWithTest(t, app)
	}
	for i, name := range tenantNames {
		ctx, cancel := context.WithTimeout(t.Context(), 3*timeout)
		want, updates := []string{"end=1", name + "=1", "the=1", "the=2"}, map[string]bool{}
		for len(updates) < len(want) {
			fetches := clients[i].PollFetches(ctx)
			check(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { updates[string(r.Key)+"="+string(r.Value)] = true })
		}
		cancel()
		if got := slices.Sorted(maps.Keys(updates)); !slices.Equal(got, want) {
			t.Errorf("%s counted %v, want %v", name, got, want)
		}
	}
}
