package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/cmd/weir/localcluster"
)

func devUpCommand(dir *string) *cobra.Command {
	var spec localcluster.Spec
	var settings []string
	var wal string
	var detach, routing bool
	var size server.ScaleRange
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run a local cluster until Ctrl-C",
		Long: `Start the nodes, print their addresses once they are ready, and run until Ctrl-C or "weir dev down".
Data is stored in --dir and persists across restarts. Unexpected node exits are reported.

Nodes 1 to --controllers are controllers and nodes 1 to --brokers are brokers. With --separate, each
node has a single role.

With --scale MIN..MAX, the autoscaler runs between MIN and MAX broker processes as the load requires, and
replaces those that exit. There are no other brokers unless --brokers is given. Clients connect to
--base-port as usual. To scale within seconds under a small load, the nodes run with capacity=1MiB,
load-interval=1s, scale-lead=5s and scale-cooldown=15s; --set overrides these. Without --brokers,
--mqtt-listen and the like are load balancers on loopback, which send each connection to the next broker.

With --zones, the nodes take the racks a, b, c and so on in turn. --zone-routing also sets
zone-routing-min-rate=0, so that even a small load goes through the object store; --set overrides it.
With --zones and --wal object, the first three zones each get a directory as their zonal store. They are
listed in zonal.yaml in --dir, which you can edit while the cluster runs. --set zonal-stores= omits them.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			spec.Dir, spec.FleetMin, spec.FleetMax = *dir, size.Min, size.Max
			if cmd.Flags().Changed("scale") && !cmd.Flags().Changed("brokers") {
				spec.Brokers = 0
			}
			if err := settle(&spec, settings); err != nil {
				return err
			}
			if err := chooseDevWAL(&spec, wal); err != nil {
				return err
			}
			if routing && spec.Zones < 2 {
				return errors.New("--zone-routing needs several zones; add --zones 3")
			}
			if routing {
				spec.Set["zone-routing"] = "true"
				spec.Set["zone-routing-min-rate"] = cmp.Or(spec.Set["zone-routing-min-rate"], "0")
			}
			for _, protocol := range localcluster.Protocols() {
				if flag := cmd.Flag(localcluster.ListenSetting(protocol)); flag.Changed {
					spec.Set[flag.Name] = flag.Value.String()
				}
			}
			if err := refuseRunningCluster(cmd.Context(), *dir); err != nil {
				return err
			}
			if detach {
				return devDetach(cmd, *dir)
			}
			return devUp(cmd.Context(), cmd.OutOrStdout(), spec)
		},
	}
	f := cmd.Flags()
	devSpecFlags(f, &spec)
	f.StringVar(&wal, "wal", "", "WAL storage of the brokers: volume (the default) or object")
	f.Var(&size, "scale", "let the autoscaler run between MIN and MAX brokers, such as 1..6")
	f.BoolVar(&routing, "zone-routing", false,
		"route Kafka clients through brokers of their own zone; uses 64 ports a broker, from 700 above --base-port")
	f.StringArrayVar(&settings, "set", nil, "name=value setting for all nodes (repeatable)")
	f.BoolVar(&detach, "detach", false, "run in the background until \"weir dev down\"")
	return cmd
}

// refuseRunningCluster keeps two clusters from sharing a directory.
func refuseRunningCluster(ctx context.Context, dir string) error {
	if upIn(ctx, dir) {
		return fmt.Errorf("a cluster is already running in %s; see `weir dev status --dir %s`", dir, dir)
	}
	if state, err := localcluster.ReadState(dir); err == nil && len(localcluster.Leftovers(state)) > 0 {
		return fmt.Errorf("nodes of an earlier cluster are still running in %s; stop them with `weir dev down --dir %s`",
			dir, dir)
	}
	return nil
}

func devSpecFlags(f *pflag.FlagSet, spec *localcluster.Spec) {
	f.IntVar(&spec.Controllers, "controllers", 3, "number of controllers: 1, 3 or 5")
	f.IntVar(&spec.Brokers, "brokers", 3, "number of brokers")
	f.IntVar(&spec.Zones, "zones", 0, "number of availability zones to spread the nodes over")
	f.BoolVar(&spec.Separate, "separate", false, "run controllers and brokers on separate nodes")
	f.IntVar(&spec.BasePort, "base-port", 9092, "Kafka port of node 1; uses up to 600 ports above it (0: any free ports)")
	f.BoolVar(&spec.ClientProxies, "client-proxies", false,
		`proxy each Kafka listener so that "cut" can block "clients"`)
	f.BoolVar(&spec.NoGossip, "no-gossip", false, "disable gossip, which is optional")
	for _, protocol := range localcluster.Protocols() {
		f.String(localcluster.ListenSetting(protocol), "",
			"serve "+protocol+" clients on this host:port of the first broker, and the following ports of the others")
	}
}

// settle completes a spec from what flags cannot say directly.
func settle(spec *localcluster.Spec, settings []string) error {
	var err error
	if spec.Binary, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the weir executable: %w", err)
	}
	spec.Set = map[string]string{}
	for i, s := range settings {
		name, value, ok := strings.Cut(s, "=")
		if !ok {
			return fmt.Errorf("--set number %d: expected name=value", i+1) // the text may hold a secret
		}
		spec.Set[name] = value
	}
	return nil
}

// devUp starts the cluster, and owns it until a signal or an order ends it.
func devUp(ctx context.Context, out io.Writer, spec localcluster.Spec) error {
	var mu sync.Mutex
	say := func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(out, format+"\n", args...)
	}
	c, err := localcluster.New(spec, say)
	if err != nil {
		return err
	}
	control, err := localcluster.Serve(c, spec.Dir)
	if err != nil {
		c.Down()
		return err
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, cli.StopSignals()...) // a terminal that closes does not signal the nodes
	cli.DiscardSignal(syscall.SIGPIPE)           // the nodes must be stopped even if nothing reads the output
	defer signal.Stop(signals)
	begin := time.Now()
	say("starting %d nodes in %s", len(c.Nodes()), spec.Dir)
	up, cancel := context.WithCancel(ctx)
	started := make(chan error, 1)
	go func() { started <- c.StartAll(up) }()
	ended := false
	select {
	case err = <-started:
	case <-signals:
		ended = true
	case <-control.Ordered():
		ended = true
	}
	cancel()
	if err == nil && !ended {
		say("the cluster is up after %s\n", time.Since(begin).Round(time.Millisecond))
		err = errors.Join(devTable(out, c.Status()), devNext(out, spec, c))
		// --detach copies this output as soon as the cluster is ready, and would otherwise miss the end of it.
		control.Ready()
		select {
		case <-signals:
		case <-control.Ordered():
		case <-ctx.Done():
		}
	}
	say("stopping; press Ctrl-C again to kill the nodes")
	go func() {
		for again := range signals {
			if again == syscall.SIGHUP { // a terminal that closes may say so twice
				continue
			}
			for _, id := range c.Running() {
				_ = c.Kill(id) // it may have ended meanwhile
			}
		}
	}()
	nodes := c.Down()
	say("")
	return errors.Join(err, devTable(out, nodes), control.Close())
}

const devScaleHint = `
Try, from another terminal:
  weir topic create orders -p 24 --broker %[1]s
  while sleep 0.1; do seq -f %%01000.0f 300; done | weir produce orders --broker %[1]s
That sends about 3 MB/s until Ctrl-C. Brokers start under the load and drain after it:
  weir dev%[2]s status        then: kill, notice or stop a broker, and see it replaced
  weir cluster explain --cluster %[4]s
Ctrl-C, or weir dev%[2]s down, shuts down all nodes. Logs are in %[3]s.
`

const devZonesHint = `
A Kafka client names its zone with zone=a in its client id. To try it, add --zone a to weir produce, and
--zone b to weir consume. The console shows the traffic between zones.
`

// devNext says what to try.
func devNext(out io.Writer, spec localcluster.Spec, c *localcluster.Cluster) error {
	dir := ""
	if spec.Dir != "weir-dev" {
		dir = " --dir " + spec.Dir
	}
	scheme := "http"
	if spec.Set["http-tls-cert"] != "" {
		scheme = "https"
	}
	if _, err := fmt.Fprintf(out, "\nConsole: %s://%s/\n", scheme, c.Nodes()[0].HTTP); err != nil {
		return err
	}
	if spec.Zones > 1 {
		if _, err := io.WriteString(out, devZonesHint); err != nil {
			return err
		}
	}
	if spec.ZonalStores {
		if _, err := fmt.Fprintf(out, devZonalHint, filepath.Join(spec.Dir, localcluster.ZonalFile)); err != nil {
			return err
		}
	}
	broker := c.Bootstrap()[0]
	if spec.FleetMax > 0 {
		_, err := fmt.Fprintf(out, devScaleHint, broker, dir, filepath.Join(spec.Dir, "*.log"), c.Nodes()[0].Cluster)
		return err
	}
	_, err := fmt.Fprintf(out, `
Try, from another terminal:
  weir topic create orders -p 6 --broker %[1]s
  seq 1000 | weir produce orders --broker %[1]s
  weir topic describe orders --broker %[1]s
  weir topic move orders 0 2 --broker %[1]s
  weir cluster status --cluster %[4]s
  weir dev%[2]s kill 2        then: status, start 2, pause 3, resume 3, cut 1 2, heal, stop 2, notice 2
Ctrl-C, or weir dev%[2]s down, shuts down all nodes. Logs are in %[3]s.
A node that was paused or cut off for longer than its lease is fenced, and rejoins by itself.
`, broker, dir, filepath.Join(spec.Dir, "node-*.log"), c.Nodes()[0].Cluster)
	return err
}

// devDetach runs this command once more without --detach, and waits until that one's cluster is ready.
func devDetach(cmd *cobra.Command, dir string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the weir executable: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	file := filepath.Join(dir, "dev.log")
	log, err := os.Create(file)
	if err != nil {
		return err
	}
	defer log.Close()
	var args []string
	for _, a := range os.Args[1:] {
		if a != "--detach" && !strings.HasPrefix(a, "--detach=") {
			args = append(args, a)
		}
	}
	child := exec.Command(self, args...)
	child.Stdout, child.Stderr = log, log
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(); err != nil {
		return fmt.Errorf("start in the background: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	ctx, cancel := cli.Interrupted(cmd)
	defer cancel()
	for {
		select {
		case err := <-ended:
			said, _ := os.ReadFile(file) // the error below is the news
			return fmt.Errorf("the cluster did not start (%v); output:\n%s", err, said)
		case <-ctx.Done():
			return fmt.Errorf("not ready yet; process %s is still running, see %s", strconv.Itoa(child.Process.Pid), file)
		case <-time.After(50 * time.Millisecond):
		}
		if r, err := localcluster.Ask(ctx, dir); err == nil && r.Ready {
			said, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(said)
			return err
		}
	}
}
