package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/wal"
)

func serverCommand(version string, clouds Clouds) *cobra.Command {
	c := serverConfig{clouds: clouds, tracing: tracingSettings{version: version}}
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a node: broker and controller in one process",
		Long: `Run a broker and a controller in one process. By default, all data is stored under --data.

Each setting can be a flag, an environment variable (WEIR_UPLOAD_AGE for --upload-age) or a key in the
--config file, in that order of precedence. Sizes take a unit, such as 512MiB.

On Ctrl-C or SIGTERM the node finishes in-flight requests, uploads all records and exits, so the next
start needs no recovery. A second signal stops it immediately without losing acknowledged records.`,
		Example: serverExamples,
		Args:    cli.NoServerArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wantsAllFlags(cmd) {
				return cmd.Help()
			}
			if err := c.load(cmd.Flags()); err != nil {
				return storefile.Redact(err)
			}
			if err := cmp.Or(c.walStore.refuseUnused(&c), c.zonal.refuseUnused(&c), c.refuseAnonymous()); err != nil {
				return err
			}
			return runServer(&c)
		},
	}
	c.flags(cmd.Flags())
	cmd.Flags().Bool(cli.HelpAllFlag, false, "help for server, with every flag")
	cmd.SetUsageFunc(serverUsage)
	cmd.PreRun = func(*cobra.Command, []string) { cli.ReloadOnHangup() }
	return cmd
}

// runServer starts the node, prints the ready line, and waits for a signal or for the node's own end.
func runServer(c *serverConfig) error {
	start := time.Now()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if err := c.elastic.aws.open(context.Background(), c); err != nil {
		return err
	}
	cfg, err := c.node()
	if err != nil {
		return err
	}
	notice, err := watchNotice(c.NoticeFile)
	if err != nil {
		return err
	}
	plan, err := c.readPlan()
	if err != nil {
		return err
	}
	real, err := oshost.New(oshost.Config{
		Data: c.Data, Volumes: c.volumes(), Node: machineName, Log: slog.NewTextHandler(os.Stderr, nil),
	})
	if err != nil {
		return err
	}
	if err := c.refuseNetworkFS(); err != nil {
		return err
	}
	limitMemory(real, c.Memory)
	releaseIdleMemory(real)
	limitControllerGarbage(c)
	if err := c.eachSection(func(s configSection) error { return s.provide(real, c, &cfg) }); err != nil {
		return err
	}
	faults, err := c.underPlan(real, plan, os.Stderr)
	if err != nil {
		return err
	}
	defer tellFaults(faults, os.Stderr)
	var h host.Host = real
	if faults != nil {
		h = faults.Host()
	}
	var current atomic.Pointer[node.Node]
	side, err := startHTTP(c.HTTP, c.security.http, c.prices.table, h.Log(), current.Load)
	if err != nil {
		return err
	}
	defer side.stop()
	if err := c.complete(h, faults, &cfg, signals); err != nil {
		return err
	}
	defer c.tracing.close()

	n, err := startNode(h, cfg, signals)
	if errors.Is(err, wal.ErrNoRoom) {
		return fmt.Errorf("%w (--wal-size is %s, --metadata-size is %s)", err, c.WALSize, c.MetaSize)
	}
	if err != nil {
		return err
	}
	if c.controllerOnly() {
		watchControllerMemory(real, n, c.Memory)
	}
	defer serveRecovery(h, n, c.Data)()
	current.Store(n)
	side.ready.Store(true)
	c.printReady(n, side, start)
	return waitForEnd(real, n, side, signals, c.Drain, &noticed{notice, c.elastic.aws.watchNotice(real), c.NoticeDrain})
}

func (c *serverConfig) printReady(n *node.Node, side *httpSide, start time.Time) {
	printProtocolListeners(n.Broker())
	fmt.Printf("weir ready: kafka %s, http %s, console %s, data %s, cluster %s, node %d, %s%s in %s\n",
		orNone(n.Advertised()), orNone(c.HTTP), orNone(side.console), c.Data, n.ClusterID(), n.ID(), c.clusterLine(),
		n.RecoveredLine(), time.Since(start).Round(time.Millisecond))
}

// clusterLine is what the ready line of a node of a cluster says besides.
func (c *serverConfig) clusterLine() string {
	if c.ClusterListen == "" {
		return ""
	}
	return fmt.Sprintf("cluster-listen %s, roles %s, ", c.ClusterAdvertise, strings.Join(c.Roles, "+"))
}

// complete waits for the object store, unless a signal comes first, and applies the settings that need it.
func (c *serverConfig) complete(
	h host.Host, faults *fault.Injector, cfg *node.Config, signals <-chan os.Signal,
) (err error) {
	c.waits, cfg.Waits = &startup, &startup
	cfg.Store, err = untilSignal(signals, func() (objectstore.Store, error) { return c.openStoreUnder(h, faults) })
	if err != nil {
		return err
	}
	if err := c.checkVolatile(h.Log()); err != nil {
		return err
	}
	cfg.MarkerInterval = c.markerInterval
	_, err = untilSignal(signals, func() (struct{}, error) { return struct{}{}, c.walStore.open(h, c, faults, cfg) })
	if err != nil {
		return err
	}
	_, err = untilSignal(signals, func() (struct{}, error) { return struct{}{}, c.zonal.open(h, c, faults, cfg) })
	if err != nil {
		return err
	}
	cfg.FencingFault = c.fencingFault
	cfg.LaterFencingFault = c.laterFencingFault
	cfg.DataStoreCannotFence = c.unsafeDataStore
	cfg.RefuseStoredUsers = !c.asksForLogin() && !c.allowsAnonymous(portKafka)
	err = c.eachSection(func(s configSection) error { return s.apply(h, c, cfg) })
	cfg.DrainDelay = c.drainDelay.orDefault(&cfg.Listeners) // now that the listeners are known
	return err
}

// startup is what the process's node waits for. HTTP reports it from before the node exists.
var startup health.Waits

// startNode starts the node, unless a signal comes first.
func startNode(h host.Host, cfg node.Config, signals <-chan os.Signal) (*node.Node, error) {
	cfg.Processors = runtime.GOMAXPROCS(0)
	cfg.CPUTime = oshost.CPUTime
	cfg.OpenFiles = oshost.OpenFilesMax()
	return untilSignal(signals, func() (*node.Node, error) {
		return cli.OnHost(h, func(sc *host.Scope) (*node.Node, error) { return node.Start(sc, h, cfg) })
	})
}

// untilSignal runs a step of the start and abandons it at a signal: it may wait for the store or the quorum for ever.
func untilSignal[T any](signals <-chan os.Signal, step func() (T, error)) (T, error) {
	var v T
	done := make(chan error, 1)
	go func() {
		var err error
		v, err = step()
		done <- err
	}()
	select {
	case err := <-done:
		return v, err
	case sig := <-signals:
		var none T
		return none, fmt.Errorf("stopped by %s before the node was ready; no data was lost", sig)
	}
}

// refuseNetworkFS refuses data on a network file system: the WAL's fence word is coherent within one kernel
// only, and a lock there proves nothing (PROTOCOL rules 6, 8).
func (c *serverConfig) refuseNetworkFS() error {
	if err := refuseNetworkFS("data", c.Data); err != nil || c.ClusterListen == "" || c.VolumesExec != "" {
		return err // a program's directories are looked at when it names them
	}
	return refuseNetworkFS("volumes", c.volumes())
}

func refuseNetworkFS(flag, data string) error {
	dir, err := filepath.Abs(data)
	for ; err == nil; dir = filepath.Dir(dir) {
		if _, e := os.Stat(dir); e == nil || dir == filepath.Dir(dir) {
			break // the nearest directory that exists: the rest is made there
		}
	}
	if err != nil {
		return fmt.Errorf("find %s: %w", data, err)
	}
	name, network, err := oshost.NetworkFS(dir)
	if err != nil {
		return fmt.Errorf("inspect the file system of %s: %w", data, err)
	}
	if network {
		return fmt.Errorf("--%s %s is on a network file system (%s), where file locks are unreliable; use a local disk",
			flag, data, name)
	}
	return nil
}

func orNone(s string) string {
	if s == "" {
		return "off"
	}
	return s
}

// waitForEnd returns when the node has drained after a signal, or ended by itself.
func waitForEnd(
	h *oshost.Host, n *node.Node, side *httpSide, signals <-chan os.Signal, drain time.Duration, notice *noticed,
) error {
	failed := make(chan error, 1)
	h.Go(nil, "server.failed", func(sc *host.Scope) { failed <- n.Failed(sc) })
	stop, announced := n.Stop, false
	select {
	case err := <-failed:
		if errors.Is(err, node.ErrRetired) {
			return fmt.Errorf("the node stopped: %w; restart it to rejoin the cluster", err)
		}
		return fmt.Errorf("the node stopped: %w", err)
	case sig := <-signals:
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Info("draining", "signal", sig.String())
	case <-notice.seen:
		drain = notice.drain
		stop, announced = func(sc *host.Scope) error { return n.Leave(sc, drain) }, true
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Info("draining", "reason", "termination notice received")
	case got := <-notice.aws:
		drain = notice.drainBefore(got.Deadline, time.Now())
		stop, announced = func(sc *host.Scope) error { return n.Leave(sc, drain) }, true
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Info("draining", "reason", got.Reason,
			"within", drain.Round(time.Second))
	}
	side.ready.Store(false)
	stopped := make(chan error, 1)
	h.Go(nil, "server.stop", func(sc *host.Scope) { stopped <- stop(sc) })
	if err := awaitStop(h.Log(), stopped, signals, announced, drain+stopOverrun); err != nil {
		return err
	}
	h.Close(nil)
	h.AwaitClosedConnections()
	return nil
}

// stopOverrun is how long a stop may take beyond its drain time. Its waits for the store and the controllers add up to
// less, but a disk call has no deadline.
const stopOverrun = 2 * time.Minute

// awaitStop returns the result of a stop, unless a further signal or the limit comes first.
func awaitStop(
	log *slog.Logger, stopped <-chan error, signals <-chan os.Signal, announced bool, limit time.Duration,
) error {
	overdue := time.After(limit)
	for {
		select {
		case err := <-stopped:
			return err
		case <-overdue:
			return fmt.Errorf("the node did not stop within %s; check its disks. The next start recovers from the WAL",
				limit)
		case sig := <-signals:
			if !announced || sig != syscall.SIGTERM {
				return errors.New("stopped by a second signal; the next start recovers from the WAL")
			}
			announced = false // the shutdown that the notice announced must not cut the drain short
			log.Info("already draining; another signal stops the node immediately", "signal", sig.String())
		}
	}
}
