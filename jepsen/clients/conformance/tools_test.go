//go:build integration && kafka

package conformance

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

// toolClasses has the class of each kafka-NAME script, below org.apache.kafka.tools.
var toolClasses = map[string]string{
	"topics": "TopicCommand", "configs": "ConfigCommand", "consumer-groups": "consumer.group.ConsumerGroupCommand",
	"reassign-partitions": "reassign.ReassignPartitionsCommand", "log-dirs": "LogDirsCommand",
	"delete-records": "DeleteRecordsCommand", "features": "FeatureCommand", "cluster": "ClusterTool",
	"metadata-quorum": "MetadataQuorumCommand", "get-offsets": "GetOffsetShell",
	"leader-election": "LeaderElectionCommand", "broker-api-versions": "BrokerApiVersionsCommand",
	"transactions": "TransactionsCommand", "share-groups": "consumer.group.ShareGroupCommand", "groups": "GroupsCommand",
	"console-share-consumer": "consumer.ConsoleShareConsumer", "console-consumer": "consumer.ConsoleConsumer",
	"streams-groups": "streams.StreamsGroupCommand",
}

// tools runs Kafka's tools against one weir server, through testdata/Tools.java.
type tools struct {
	t       *testing.T
	in      io.Writer
	out     *bufio.Reader
	process *launch.Process
	addr    string
}

func startTools(t *testing.T) tools {
	cmd := java(t, "testdata/Tools.java")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	process, err := launch.Start(cmd)
	check(t, err)
	t.Cleanup(process.Kill)
	return tools{in: in, out: bufio.NewReader(out), process: process}
}

// run runs a command such as "topics --list". An argument that starts with { is passed as a file with that content.
func (k tools) run(command string) (status int, output string) {
	k.t.Helper()
	words := strings.Fields(command)
	for i, word := range words {
		if word[0] == '{' {
			words[i] = filepath.Join(k.t.TempDir(), "input.json")
			check(k.t, os.WriteFile(words[i], []byte(word), 0o600))
		}
	}
	args := append([]string{"--bootstrap-server", k.addr}, words[1:]...)
	if words[0] == "cluster" { // its subcommand comes first
		args = append(args[2:], args[:2]...)
	}
	defer time.AfterFunc(timeout, k.process.Kill).Stop()
	_, err := fmt.Fprintf(k.in, "%s\t%s\n", toolClasses[words[0]], strings.Join(args, "\t"))
	check(k.t, err)
	line, err := k.out.ReadString('\n')
	check(k.t, err)
	code, encoded, _ := strings.Cut(line, " ")
	_, err = fmt.Sscan(code, &status)
	check(k.t, err)
	printed, err := base64.StdEncoding.DecodeString(encoded)
	check(k.t, err)
	return status, strings.Join(strings.Fields(string(printed)), " ")
}

// succeeds requires exit status 0, no exception, and output that matches pattern once its white space is collapsed.
func (k tools) succeeds(command, pattern string) {
	k.t.Helper()
	status, output := k.run(command)
	if status != 0 || strings.Contains(output, "Exception") || !regexp.MustCompile(pattern).MatchString(output) {
		k.t.Errorf("kafka-%s: status %d, want 0 and %q:\n%.1500s", command, status, pattern, output)
	}
}

func (k tools) fails(command, pattern string) {
	k.t.Helper()
	if status, output := k.run(command); status == 0 || !regexp.MustCompile(pattern).MatchString(output) {
		k.t.Errorf("kafka-%s: status %d, want a failure with %q:\n%.1500s", command, status, pattern, output)
	}
}

// eventually repeats a command until its output matches pattern.
func (k tools) eventually(command, pattern string) {
	k.t.Helper()
	var output string
	if err := k.process.Await(k.t.Context(), timeout, func() bool {
		_, output = k.run(command)
		return regexp.MustCompile(pattern).MatchString(output)
	}); err != nil {
		k.t.Fatalf("kafka-%s: %v, want %q:\n%.1500s", command, err, pattern, output)
	}
}

func TestKafkaTools(t *testing.T) {
	k := startTools(t)
	t.Run("standalone", func(t *testing.T) {
		server, addr := startWeir(t)
		k.t, k.addr = t, addr
		everyTool(k, connect(t, server, addr, "/weir"))
		k.succeeds("metadata-quorum describe --status", `LeaderId: 1 .* MaxFollowerLag: 0 .*CurrentVoters: \[\{"id": 1`)
	})
	t.Run("cluster", func(t *testing.T) {
		servers, addr := startCluster(t)
		k.t, k.addr = t, addr
		first := connect(t, servers[0], addr, "/weir")
		k.eventually("cluster list-endpoints", `( \d 127.0.0.1 .*unfenced.*){3}`)
		k.eventually("metadata-quorum describe --status", `CurrentVoters: \[(\{"id": \d, "endpoints": \["CONTROLLER:.*){3}`)
		everyTool(k, first)
		reassignmentTools(k)
		servers[2].Kill()
		k.eventually("cluster list-endpoints --include-fenced-brokers", ` 3 127.0.0.1 \d+ (\S+ )?fenced`)
		k.succeeds("metadata-quorum describe --replication", ` 3 \S+ -1 .*Follower`)
		k.eventually("cluster unregister --id 3", "Broker 3 is no longer registered")
	})
}

// startCluster starts three nodes that are both brokers and controllers, and returns the Kafka address of node 1.
func startCluster(t *testing.T) (servers []*launch.Server, addr string) {
	store, volumes := filepath.Join(t.TempDir(), "store.yaml"), t.TempDir()
	check(t, os.WriteFile(store, fmt.Appendf(nil, "type: FILESYSTEM\nconfig:\n  directory: %s\n", t.TempDir()), 0o600))
	peers := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	for i, peer := range peers {
		server, kafka := startWeir(t, "--node-id", fmt.Sprint(i+1), "--cluster-listen", peer, "--gossip-listen", "",
			"--join", strings.Join(peers, ","), "--volumes", volumes, "--objstore-config", store,
			fmt.Sprint("--form=", i == 0))
		if servers = append(servers, server); i == 0 {
			addr = kafka
		}
	}
	return servers, addr
}

// everyTool runs the commands that behave alike standalone and in a cluster. first is the broker with id 1.
func everyTool(k tools, first *broker) {
	k.succeeds("topics --create --topic orders --replica-assignment 1,1 --config retention.ms=-1", "Created topic orders")
	k.succeeds("topics --alter --topic orders --partitions 3 --replica-assignment 1,1,1", "")
	k.eventually("topics --describe --topic orders", `PartitionCount: 3 .*retention.ms=-1.*Partition: 2 Leader: 1`)
	k.succeeds("topics --list", `\borders\b`)
	k.succeeds("topics --describe --under-replicated-partitions", `^$`)
	k.succeeds("topics --create --topic a.b", "Created topic")
	k.fails("topics --create --topic a_b --if-not-exists", "collides with topic a.b")
	k.succeeds("topics --delete --topic a.b", "")
	k.succeeds("leader-election --election-type preferred --topic orders --partition 0", "Valid replica already elected")

	k.succeeds("configs --alter --topic orders --add-config max.message.bytes=5000", "Completed")
	k.succeeds("configs --describe --entity-type topics", "max.message.bytes=5000")
	k.succeeds("configs --describe --broker 1 --all", "num.partitions=1")
	k.succeeds("configs --describe --entity-type brokers", "Dynamic configs for broker 1 are:")
	k.succeeds("configs --describe --broker-defaults", "are:$")
	k.succeeds("configs --describe --broker-logger 1", "are:$")
	k.succeeds("configs --describe --entity-type groups", "")
	k.succeeds("configs --describe --entity-type client-metrics", "^$")
	k.fails("configs --alter --broker 1 --add-config log.retention.ms=5", "--entity-default")
	k.succeeds("configs --alter --broker-defaults --add-config transaction.max.timeout.ms=3600000", "Completed")
	k.succeeds("configs --describe --broker-defaults", "DYNAMIC_DEFAULT_BROKER_CONFIG:transaction.max.timeout.ms=3600000")
	k.succeeds("configs --alter --broker-defaults --delete-config transaction.max.timeout.ms", "Completed")
	k.succeeds("configs --describe --entity-type users", "^$")

	records := newBatch(1000, "a", "b", "c").encode()
	req := produce("orders", 0, records)
	req.Version = 9
	first.ask(k.t, req, 0)
	k.succeeds("get-offsets --topic orders", "orders:0:3 orders:1:0")
	k.succeeds("log-dirs --describe --topic-list orders", fmt.Sprintf(`"partition":"orders-0","size":%d,`, len(records)))
	k.succeeds(`delete-records --offset-json-file {"partitions":[{"topic":"orders","partition":0,"offset":1}]}`,
		"orders-0 low_watermark: 1")

	k.succeeds("consumer-groups --reset-offsets --group g --topic orders --to-earliest --execute", "g orders 0 1")
	k.succeeds("consumer-groups --describe --group g", "g orders 0 1 3 2")
	k.succeeds("consumer-groups --describe --group g --state", "Empty 0")
	k.succeeds("consumer-groups --list --state --type", "g Classic Empty")
	k.succeeds("consumer-groups --delete --group g", "successful")

	const plan = `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1],"log_dirs":["/weir"]}]}`
	k.succeeds(`reassign-partitions --generate --broker-list 1 --topics-to-move-json-file {"topics":[{"topic":"orders"}]}`,
		`Proposed partition reassignment configuration .*"replicas":\[1\]`)
	k.succeeds("reassign-partitions --execute --reassignment-json-file "+plan, "Successfully started")
	k.succeeds("reassign-partitions --verify --reassignment-json-file "+plan, "orders-0 is completed.*Clearing")
	k.succeeds("reassign-partitions --list", "No partition reassignments found")

	k.succeeds("features describe", `Feature: weir.version SupportedMinVersion: 9 .* FinalizedVersionLevel: 10`)
	k.fails("features downgrade --feature weir.version=2", "the supported levels are 9 to")
	k.fails("features upgrade --metadata 4.4", "weir does not have this feature")
	k.succeeds("cluster cluster-id", "Cluster ID: "+first.names[clusterAlias])
	k.succeeds("cluster list-endpoints", `1 127.0.0.1 \d+ .*unfenced`)
	k.fails("cluster unregister --id 1", "broker 1 is live")
	k.fails("cluster unregister --id 7", "(?i)not (registered|found)")
	k.succeeds("metadata-quorum describe --replication", " 0 .*Leader")
	k.fails("metadata-quorum remove-controller --controller-id 1 --controller-directory-id AAAAAAAAAAAAAAAAAAAAAg",
		"weir cluster remove")
	k.succeeds("broker-api-versions", `DescribeLogDirs\(35\): 1 to 5`)
	monitoringTools(k)
	transactionTools(k)
	shareTools(k)
}

// monitoringTools checks the health of a replicated topic, and reads its group from __consumer_offsets.
func monitoringTools(k tools) {
	k.succeeds("topics --create --topic safe --replication-factor 3 --config min.insync.replicas=2", "Created topic")
	k.eventually("topics --describe --topic safe", `ReplicationFactor: 3 .*Replicas: \d,\d,\d Isr: \d,\d,\d`)
	for _, check := range []string{"under-min-isr", "at-min-isr", "under-replicated", "unavailable"} {
		k.succeeds("topics --describe --topic safe --"+check+"-partitions", `^$`)
	}
	member := newClient(k.t, k.addr, kgo.ConsumerGroup("watched"), kgo.ConsumeTopics("safe"), kgo.ClientID("member"))
	check(k.t, member.ProduceSync(k.t.Context(), &kgo.Record{Topic: "safe"}).FirstErr())
	check(k.t, member.CommitRecords(k.t.Context(), member.PollFetches(k.t.Context()).Records()...))
	member.Close()
	k.succeeds("consumer-groups --delete --group watched", "successful")
	for formatter, pattern := range map[string]string{
		"Offsets": `"group":"watched","topic":"safe","partition":0\}\},"value":\{"version":3,"data":\{"offset":1,` +
			`.*"group":"watched","topic":"safe","partition":0\}\},"value":null`,
		"GroupMetadata": `"group":"watched"\}\},"value":\{"version":3,"data":\{"protocolType":"consumer".*` +
			`"clientId":"member".*"group":"watched"\}\},"value":null`,
	} { // the tool ends with a TimeoutException, and its own group must not keep the topic busy
		k.eventually("console-consumer --topic __consumer_offsets --from-beginning --timeout-ms 5000 "+
			"--command-property enable.auto.commit=false "+
			"--formatter org.apache.kafka.tools.consumer."+formatter+"MessageFormatter", pattern)
	}
}

// transactionTools inspects an open transaction and terminates it.
func transactionTools(k tools) {
	k.succeeds("topics --create --topic payments", "Created topic")
	producer := newClient(k.t, k.addr, kgo.TransactionalID("payer"), kgo.TransactionTimeout(10*time.Minute))
	check(k.t, producer.BeginTransaction())
	check(k.t, producer.ProduceSync(k.t.Context(), &kgo.Record{Topic: "payments"}).FirstErr())
	k.succeeds("transactions list", `payer \d \d+ Ongoing`)
	k.succeeds("transactions describe --transactional-id payer", `payer \d+ 0 Ongoing 600000 \d+ \d+ payments-0`)
	k.succeeds("transactions describe-producers --topic payments --partition 0", `Offset \d+ 0 -1 0 \d+ 0$`)
	k.succeeds("transactions find-hanging --topic payments --max-transaction-timeout 0", `Duration\(min\)$`)
	k.succeeds("transactions forceTerminateTransaction --transactionalId payer", "")
	k.eventually("transactions describe-producers --topic payments --partition 0", `None$`)
	if err := producer.EndTransaction(k.t.Context(), kgo.TryCommit); err == nil {
		k.t.Error("a terminated transaction was committed")
	}
}

// shareTools reads the two records that remain in orders with a Java KafkaShareConsumer, and administers its group.
func shareTools(k tools) {
	k.succeeds("configs --alter --group workers --add-config share.auto.offset.reset=earliest", "Completed")
	k.succeeds("configs --describe --entity-type groups", "workers .*share.auto.offset.reset=earliest")
	const consume = "console-share-consumer --group workers --topic orders --timeout-ms 40000 --max-messages "
	k.succeeds(consume+"2", `^b c Processed a total of 2`)
	k.succeeds("groups --list", "workers Share share")
	k.succeeds("share-groups --list --state", "workers Empty")
	k.eventually("share-groups --describe --group workers", `workers orders 0 3 0`)
	k.succeeds("share-groups --reset-offsets --group workers --topic orders --to-earliest --execute", "workers orders 0 1")
	k.succeeds("share-groups --describe --group workers", `workers orders 0 1 2`)
	k.succeeds(consume+"2", `^b c Processed a total of 2`)
	k.succeeds("share-groups --delete-offsets --group workers --topic orders", "orders Successful")
	k.succeeds("share-groups --delete --group workers", "successful")
	k.succeeds("share-groups --list", "^$")
}

// reassignmentTools places and moves partitions among brokers 1 to 3.
func reassignmentTools(k tools) {
	k.succeeds("topics --create --topic placed --replica-assignment 3:1,2:3", "Created topic placed")
	k.eventually("topics --describe --topic placed", "Partition: 0 Leader: 3 .* Partition: 1 Leader: 2")
	const plan = `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[2],"log_dirs":["/weir"]},` +
		`{"topic":"orders","partition":1,"replicas":[3,1]}]}`
	k.succeeds("reassign-partitions --execute --reassignment-json-file "+plan, "Successfully started")
	k.eventually("reassign-partitions --verify --reassignment-json-file "+plan,
		"orders-0 is completed.*orders-1 is completed.*orders-0-2 completed successfully")
	k.eventually("log-dirs --describe --broker-list 2 --topic-list orders", `"partition":"orders-0","size":[1-9]`)
	k.succeeds("get-offsets --topic orders", "orders:0:3")
}
