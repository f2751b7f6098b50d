package devrun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/harness/launch"
)

// Config describes a run.
type Config struct {
	// Spec has the nodes and their settings. If its Dir is empty, the run uses a temporary one.
	Spec localcluster.Spec
	// The command runs once for each seed from FirstSeed to LastSeed, each time on a new cluster, until it fails.
	FirstSeed, LastSeed uint64
	Kinds               appfault.Kind
	LongestOutage       time.Duration
	Command             []string
	Repeat              func(seed uint64) []string // returns the command line that has the same faults
	Report              io.Writer                  // gets the timeline
}

// The statuses for failures that are not the command's, as env and timeout have them.
const (
	statusNoCluster = 125
	statusNoCommand = 127
	statusOfSignals = 128 // plus the signal's number
)

// Run returns the status with which this process is to exit. An error that comes with the status 0 is one of cfg.
func Run(ctx context.Context, cfg Config) (status int, _ error) {
	if cfg.LongestOutage <= 0 {
		return 0, fmt.Errorf("--longest-outage %v: must be positive", cfg.LongestOutage)
	}
	if _, err := exec.LookPath(cfg.Command[0]); err != nil {
		return statusNoCommand, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, cli.StopSignals()...)
	defer signal.Stop(signals)
	cli.DiscardSignal(syscall.SIGPIPE) // the nodes must be removed even if nothing reads the output

	if entries, _ := os.ReadDir(cfg.Spec.Dir); len(entries) > 0 {
		return statusNoCluster, fmt.Errorf("--dir %s is not empty; each run needs a new cluster, so name a new directory",
			cfg.Spec.Dir)
	}
	for seed := cfg.FirstSeed; ; seed++ {
		// CI may kill a job that hangs, and the seed must be in its log by then.
		cfg.report("Starting a cluster for seed %d.\n", seed)
		end, err := runSeed(ctx, cfg, seed, signals)
		switch {
		case err != nil || end.status != 0 || cfg.FirstSeed == cfg.LastSeed:
			return end.status, err
		case seed == cfg.LastSeed:
			cfg.report("\nThe command has passed the seeds %d to %d.\n", cfg.FirstSeed, seed)
			return 0, nil
		case end.signal != 0: // the command has ended well, but the other seeds have not passed
			return statusOfSignals + int(end.signal), fmt.Errorf("interrupted after seed %d", seed)
		}
		cfg.report("\n")
	}
}

// report ignores errors, because the command's status must come back even if nothing reads the report.
func (cfg Config) report(format string, args ...any) { _, _ = fmt.Fprintf(cfg.Report, format, args...) }

var noCluster = ending{status: statusNoCluster}

func runSeed(ctx context.Context, cfg Config, seed uint64, signals <-chan os.Signal) (ending, error) {
	if cfg.Spec.Dir != "" && cfg.FirstSeed != cfg.LastSeed {
		cfg.Spec.Dir = filepath.Join(cfg.Spec.Dir, fmt.Sprint("seed-", seed))
	}
	removeDirectory, err := prepareDirectory(&cfg.Spec)
	if err != nil {
		return noCluster, err
	}
	defer removeDirectory()
	events := newTimeline()
	cluster, err := newCluster(cfg.Spec, events)
	if err != nil {
		return noCluster, err
	}
	defer kill(cluster)
	starting, stopWatching := signal.NotifyContext(ctx, cli.StopSignals()...)
	err = cluster.StartAll(starting)
	stopWatching()
	select {
	case sig := <-signals:
		interrupted := ending{status: statusOfSignals + int(sig.(syscall.Signal))}
		return interrupted, errors.New("interrupted before the command has started")
	default:
	}
	if err != nil {
		return noCluster, fmt.Errorf("the cluster has not started, and its logs stay only with --dir: %w", err)
	}
	return runCommandOn(cluster, cfg, seed, events, signals)
}

func prepareDirectory(spec *localcluster.Spec) (remove func(), err error) {
	if spec.Dir != "" {
		return func() {}, nil
	}
	spec.Dir, err = os.MkdirTemp("", "weir-dev-run-")
	return func() { _ = os.RemoveAll(spec.Dir) }, err // the system clears what stays
}

// protocols are those besides Kafka's.
var protocols = []struct {
	name string
	// isProxied is false for RocketMQ, whose clients would learn the addresses behind a proxy.
	isProxied bool
	// signsRequests says that a login needs an access key, and not a password.
	signsRequests bool
}{
	{"AMQP", true, false}, {"MQTT", true, false}, {"SQS", true, true}, {"MNS", true, true},
	{"RocketMQ", false, true}, {"Remoting", false, true},
}

func newCluster(spec localcluster.Spec, events *timeline) (*localcluster.Cluster, error) {
	spec.Set = maps.Clone(spec.Set) // the next seed begins with the same settings
	spec.ClientProxies = true
	spec.EndsWithOwner = true
	// A broker would refuse to start with a listener on which nobody can log in.
	lacksKeys := spec.Set["sasl-mechanisms"] != "" && spec.Set["access-key-file"] == ""
	for _, protocol := range protocols {
		setting := localcluster.ListenSetting(protocol.name)
		if _, isSet := spec.Set[setting]; !isSet && (!lacksKeys || !protocol.signsRequests) {
			spec.Set[setting] = "127.0.0.1:0"
		}
	}
	return localcluster.New(spec, func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); strings.Contains(text, "unexpectedly") {
			events.note(text)
		}
	})
}

// kill ends the nodes without a drain, because nobody needs their data.
func kill(cluster *localcluster.Cluster) {
	for _, id := range cluster.Running() {
		_ = cluster.Kill(id) // it may have ended meanwhile
	}
	cluster.Down()
}

func runCommandOn(cluster *localcluster.Cluster, cfg Config, seed uint64, events *timeline, signals <-chan os.Signal,
) (ending, error) {
	environment, err := openAddresses(cluster)
	if err != nil {
		return noCluster, err
	}
	faults, err := newInjector(cfg, seed, cluster, events)
	if err != nil {
		return noCluster, err
	}
	defer faults.close()
	page := recordForPage(faults)
	controlURL, closeControl, err := serveControl(faults)
	if err != nil {
		return noCluster, err
	}
	defer closeControl()

	events.begin()
	control := "WEIRTEST_CONTROL=" + controlURL
	end, err := runCommand(cfg.Command, append(environment, control), control, signals)
	if err != nil {
		return ending{status: statusNoCommand}, err
	}
	faults.close()
	events.note(fmt.Sprintf("the command has exited with status %d", end.status))
	cfg.report("%s\nThis command repeats the seed's faults, but not their timing:\n    %s\n",
		events.describe(seed, faults.requestCounts()), shellLine(cfg.Repeat(seed)))
	if end.status != 0 && end.signal == 0 {
		cfg.report("%s\n", page.write(cfg, seed, end.status))
	}
	return end, nil
}

// openAddresses opens the proxies of the protocols besides Kafka's, and returns the variables with all addresses.
func openAddresses(cluster *localcluster.Cluster) ([]string, error) {
	kafka := strings.Join(cluster.Bootstrap(), ",")
	environment := []string{"KAFKA_BOOTSTRAP_SERVERS=" + kafka, "WEIR_BROKER=" + kafka}
	for _, protocol := range protocols {
		var addrs []string
		for _, node := range cluster.Nodes() {
			addr := node.Addr(protocol.name)
			if addr == "" {
				continue
			}
			var err error
			if protocol.isProxied {
				addr, err = openProxy(cluster, addr, node.ID)
			}
			if err != nil {
				return nil, err
			}
			addrs = append(addrs, addr)
		}
		environment = append(environment, "WEIRTEST_"+strings.ToUpper(protocol.name)+"="+strings.Join(addrs, ","))
		if protocol.name == "SQS" && len(addrs) > 0 {
			environment = append(environment, "AWS_ENDPOINT_URL_SQS=http://"+addrs[0])
		}
	}
	return environment, nil
}

func openProxy(cluster *localcluster.Cluster, to string, node int) (string, error) {
	addr, err := launch.FreeAddr()
	if err != nil {
		return "", err
	}
	return addr, cluster.Net.Proxy(addr, to, clientLink(node))
}

func clientLink(node int) localcluster.Link {
	return localcluster.Link{From: localcluster.Clients, To: localcluster.NodeEnd(node)}
}
