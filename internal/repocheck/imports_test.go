package repocheck

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

const (
	franzGo = "github.com/twmb/franz-go"
	testRig = "broker/internal/testrig"
)

// prohibitions are the imports that would compile, and yet break a property of the design. They do not apply to test
// files. TestOnlyTheDefaultBuildLinksCloudSDKs has the rule for the cloud SDKs.
var prohibitions = []prohibition{
	{
		from: isSeeded,
		// The exceptions parse settings before a run, or record a run without influencing it.
		to: except(isExempt, "internal/config/yamlfile", "broker/cost/costfile", "sim/timeline/recording"),
		why: "an exempt package may use the real clock, network or goroutines, so a seed would not replay; " +
			"pass it in through an interface",
	},
	{
		// Only the server command links the trace exporter, so no seed runs it.
		from: except(isSeeded, "internal/observe/tracing/otlp"),
		to: except(isLibrary,
			franzGo+"/pkg/kerr", franzGo+"/pkg/kmsg", "github.com/anishathalye/porcupine", "github.com/google/btree",
			"github.com/klauspost/compress/...", "github.com/pierrec/lz4/v4", "github.com/xdg-go/scram",
			"go.etcd.io/raft/v3/...", "google.golang.org/protobuf/..."),
		why: "the bans cannot see into a library; list it here only if no goroutine, clock or I/O of its own " +
			"can change a seed's run",
	},
	upward("internal", "objectstore", "wal", "controller", "broker", "fault", "sim", "jepsen", "weirtest", "cmd"),
	upward("objectstore", "wal", "controller", "broker", "sim", "cmd"),
	upward("wal", "controller", "broker", "sim", "cmd"),
	upward("controller", "broker", "sim", "cmd"),
	upward("broker", "sim", "cmd"),
	upward("sim", "cmd"),
	{
		from: except(anyPackage, "broker", "broker/internal/manager", "broker/messaging/...", testRig),
		// The simulator's clients and the commands speak these protocols too.
		to: except(packages("broker/messaging/..."), "broker/messaging/amqpwire", "broker/messaging/rocketmqpb"),
		why: "the log and the Kafka server must not depend on the other protocols; " +
			"only broker and manager import messaging",
	},
	{
		// The second line of exceptions is Kafka clients.
		from: except(packages("broker/..."), "broker/internal/kafka", "broker/internal/groupcoord/offsetlog", testRig,
			"broker/importwire", "broker/kafkaops", "broker/console/records", "broker/console/userapi"),
		to:  packages(franzGo + "/..."),
		why: "every protocol shares the broker's other parts, so Kafka's wire types stay in the Kafka server",
	},
	{
		from:       packages("wal/...", "objectstore/..."),
		to:         packages(franzGo + "/..."),
		transitive: true,
		why:        "the storage engine does not know Kafka; ask through stream.Catalog",
	},
	{
		from: except(packages("broker/..."), "broker/node", testRig),
		to: packages("controller", "controller/drive", "controller/lease", "controller/remote",
			"go.etcd.io/raft/v3/..."),
		transitive: true,
		why:        "a broker may run without a controller in its process; only broker/node joins the two",
	},
	{
		from: packages("broker/node"),
		to:   packages("broker/internal/..."),
		why:  "a node assembles a broker from the outside; export what it needs from package broker",
	},
	{
		from:       packages("controller/..."),
		to:         packages("wal/stream/..."),
		transitive: true,
		why:        "a controller may run without a broker in its process, and decides from the metadata alone",
	},
	{
		from: packages("controller/metadata/...", "broker/internal/groupcoord/group", "broker/partition",
			"broker/internal/delivery/queue", "broker/internal/txncoord/txn"),
		to:         packages("controller/gossip/...", "objectstore/...", "internal/rpc/...", "wal/..."),
		transitive: true,
		why:        "a state machine does no I/O, so that replaying its log gives the same state; let its caller do it",
	},
	{
		from: packages("broker/fsck/..."),
		to: except(packages("broker/...", "controller/...", "internal/fieldcodec", "objectstore/...", "wal/..."),
			"broker/fsck/...", "controller/metadata/..."),
		transitive: true,
		why: "with a writer's decoder, fsck would share that writer's bugs; " +
			"decode as docs/internals/format describes",
	},
	{
		from: packages("sim/check/...", "sim/spec", "sim/messaging/model", "sim/messaging/msgcheck"),
		to:   except(isOurs, "sim/check/...", "sim/spec", "sim/messaging/msgcheck"),
		why:  "a checker or a model that shares code with the server would share its bugs",
	},
	{
		from: packages("internal/harness/launch", "internal/bench/loadgen"),
		to:   isOurs,
		why:  "the launcher and the load generator must not change with the server that they measure",
	},
	{
		from: packages("sim/workload"),
		to:   packages("sim/messaging/..."),
		why:  "a reader of the log skips that folder; add what the other protocols need to workload.Messaging",
	},
	{
		from:       packages("fault", "sim"),
		to:         packages("broker/...", "controller/...", "internal/rpc/...", "wal/..."),
		transitive: true,
		why:        "every package's tests use the simulated machine, so it must not know what runs on it",
	},
	{
		from:       packages("broker/node"),
		to:         packages("fault/...", "internal/harness/...", "internal/bench/..."),
		transitive: true,
		why:        "the simulator must test the code that runs in production, so a node knows only host",
	},
	{
		from:       packages("cmd/weir", "weirtest"),
		to:         packages("github.com/stretchr/testify/...", "pgregory.net/rapid/..."),
		transitive: true,
		why:        "users would compile weir's test libraries; import this helper only from test files",
	},
	{
		from:       packages("weirtest/..."),
		to:         except(packages(franzGo+"/..."), franzGo+"/pkg/kerr", franzGo+"/pkg/kmsg"),
		transitive: true,
		why:        "weirtest must compile with a user's old franz-go, so it uses only wire types and error codes",
	},
}

// upward prohibits the packages in a top-level folder from importing those in the folders above it.
func upward(folder string, above ...string) prohibition {
	return prohibition{
		from: except(packages(folder+"/..."), testRig+"/..."),
		to: func(name string) bool {
			return slices.ContainsFunc(above, func(root string) bool { return within(name, root) })
		},
		why: "imports point one way: from cmd through sim, broker, controller, wal and objectstore to internal",
	}
}

func isSeeded(name string) bool { return !isExempt(name) }

func TestNoImportIsProhibited(t *testing.T) {
	graph := loadImportGraph(t)
	for _, rule := range prohibitions {
		for _, chain := range rule.violations(graph) {
			t.Errorf("%s: %s", chain, rule.why)
		}
	}
}

// A prohibition whose packages have all been renamed would pass without checking anything.
func TestEachProhibitionNamesExistingPackages(t *testing.T) {
	graph := loadImportGraph(t)
	var importers, imported []string
	for name, imports := range graph {
		importers = append(importers, name)
		imported = append(imported, imports...)
	}
	for _, rule := range prohibitions {
		assert.True(t, slices.ContainsFunc(importers, rule.from), "no package is bound by: %s", rule.why)
		assert.True(t, slices.ContainsFunc(imported, rule.to), "no package is prohibited by: %s", rule.why)
	}
}

func TestProhibitionsOnMadeUpGraphs(t *testing.T) {
	cases := []struct {
		chain []string // each package imports the next
		why   string   // a part of the only reason that the first package is given; "" if the chain is allowed
	}{
		{[]string{"internal/rpc", "internal/host/oshost"}, "would not replay"},
		{[]string{"cmd/weir/internal/reference", "internal/host/oshost"}, "would not replay"},
		{[]string{"cmd/weir/internal/server", "internal/host/oshost"}, ""},
		{[]string{"sim/workload", "sim/timeline/recording", "sim/timeline"}, ""},
		{[]string{"broker/node", "example.org/new"}, "cannot see into a library"},
		{[]string{"sim/workload", franzGo + "/pkg/kgo"}, "cannot see into a library"},
		{[]string{"sim/workload", "sim/messaging/queueclient"}, "skips that folder"},
		{[]string{"cmd/weir", "example.org/new"}, ""},
		{[]string{"internal/new", "objectstore"}, "point one way"},
		{[]string{"wal/stream", "controller/metadata"}, "point one way"},
		{[]string{"controller/drive", "broker/peer"}, "point one way"},
		{[]string{testRig, "sim"}, ""},
		{[]string{"wal/stream", "wal", "internal/host"}, ""},
		{[]string{"walrus", "controller/metadata"}, ""},
		{[]string{"broker/internal/kafka", "broker/messaging/queueing"}, "only broker and manager"},
		{[]string{"broker/node", "broker", "broker/messaging"}, ""},
		{[]string{"sim/messaging/amqpconn", "broker/messaging/amqpwire"}, ""},
		{[]string{"broker/internal/replica", franzGo + "/pkg/kmsg"}, "stay in the Kafka server"},
		{[]string{"broker", "broker/internal/kafka", franzGo + "/pkg/kmsg"}, ""},
		{[]string{"wal/objectwal", franzGo + "/pkg/kmsg"}, "storage engine"},
		{[]string{"broker", "controller/new", "controller"}, "without a controller"},
		{[]string{"broker", "controller/api", "internal/rpc"}, ""},
		{[]string{"broker/node", "broker/internal/storage"}, "from the outside"},
		{[]string{"controller/drive", "wal/stream"}, "without a broker"},
		{[]string{"broker/partition", "broker/new", "objectstore"}, "does no I/O"},
		{[]string{"broker/fsck", "wal"}, "writer's decoder"},
		{[]string{"broker/fsck", "controller/metadata"}, ""},
		{[]string{"sim/check", "internal/host"}, "would share its bugs"},
		{[]string{"sim/check", "sim/spec"}, ""},
		{[]string{"internal/bench/loadgen", "internal/host"}, "that they measure"},
		{[]string{"sim", "broker"}, "what runs on it"},
		{[]string{"sim/cluster", "broker/node", "broker"}, ""},
		{[]string{"broker/node", "broker/new", "fault"}, "runs in production"},
		{[]string{"cmd/weir", "cmd/weir/internal/clitest", "github.com/stretchr/testify/require"}, "test libraries"},
		{[]string{"weirtest", "broker/kafkaops", franzGo + "/pkg/kgo"}, "old franz-go"},
	}
	tripped := map[string]bool{}
	for _, c := range cases {
		graph := importGraph{}
		for i, imported := range c.chain[1:] {
			graph[c.chain[i]] = []string{imported}
		}
		var reasons []string
		for _, rule := range prohibitions {
			for _, chain := range rule.violations(graph) {
				assert.Equal(t, importChain(c.chain), chain)
				reasons = append(reasons, rule.why)
				tripped[rule.why] = true
			}
		}
		if c.why == "" {
			assert.Empty(t, reasons, c.chain)
		} else if assert.Len(t, reasons, 1, c.chain) {
			assert.Contains(t, reasons[0], c.why, c.chain)
		}
	}
	for _, rule := range prohibitions {
		assert.True(t, tripped[rule.why], "no case violates: %s", rule.why)
	}
}
