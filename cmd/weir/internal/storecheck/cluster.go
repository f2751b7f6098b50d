package storecheck

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/host"
)

// The nodes of the local cluster.
const (
	controller   = 1
	killedBroker = 2
	frozenBroker = 3
	steadyBroker = 4
)

const (
	// loadTime is how long the load runs before each fault, and after the last. It includes an upload.
	loadTime  = 3 * time.Second
	uploadAge = 2 * time.Second
	// recoveryTimeout is many times the lease, after which a failover begins.
	recoveryTimeout = 45 * time.Second

	failoverRemedy = "Use another store, and send this report to weir's maintainers, because the fault may be weir's."
)

// runCluster kills one broker and freezes another under load, and verifies every record.
func (c *checker) runCluster(sc *host.Scope) bool {
	cluster, err := c.newCluster()
	if err != nil {
		c.report.add(finding{
			grade: undecided, subject: "Failover", text: "The check cannot set up a local cluster.", cause: err,
			remedy: "Set TMPDIR to a writable directory with 1 GiB of free space, and allow listeners on 127.0.0.1.",
		})
		return false
	}
	summary, err := c.exercise(sc, cluster)
	c.noteMetrics(cluster)
	// A broker that finds a loss takes the partition offline, so the load itself sees only a timeout. But so it does if
	// a broker runs out of memory or a recovery is slow, which says nothing about the store.
	lostRecords := err != nil && !isInterrupted(sc) && c.hasRecordedLoss(cluster)
	stopCluster(cluster)
	switch {
	case errors.Is(err, errWrongRecords):
		c.report.add(finding{grade: failed, subject: "Failover", cause: err, remedy: failoverRemedy})
		return false
	case lostRecords:
		return c.fail(sc, finding{
			grade: failed, subject: "Failover", text: "The cluster has found that acknowledged records are lost.",
			cause: errors.Join(err, lastComplaints(cluster)), remedy: failoverRemedy,
		})
	case err != nil:
		return c.fail(sc, finding{
			grade: undecided, subject: "Failover", cause: errors.Join(err, lastComplaints(cluster)),
			remedy: "Correct what the nodes report. Otherwise run the check again on an idle machine near the store, with " +
				"1 GiB of free memory.",
		})
	}
	c.report.pass("Failover", "%s", summary)
	return true
}

func (c *checker) newCluster() (*localcluster.Cluster, error) {
	file, err := c.file.Below(clusterPart)
	if err != nil {
		return nil, err
	}
	if c.localDir, err = os.MkdirTemp("", "weir-check-"); err != nil {
		return nil, err
	}
	spec := localcluster.Spec{
		Binary: c.binary, Dir: c.localDir, Controllers: 1, Brokers: 3, Separate: true, NoGossip: true, EndsWithOwner: true,
		Set: map[string]string{"wal": c.walKind(), "upload-age": uploadAge.String(), "wal-size": "64MiB"},
	}
	if file.S3.IsDirectoryBucket() && !c.cannotFence { // it can hold only the WAL, so the data store is a local directory
		walFile := filepath.Join(c.localDir, "wal-store.yaml")
		if err := os.WriteFile(walFile, file.YAML(), 0o600); err != nil {
			return nil, err
		}
		spec.Set["wal-objstore-config"] = walFile
	} else {
		spec.StoreConfig = func(string) string { return string(file.YAML()) }
	}
	return localcluster.New(spec, func(string, ...any) {})
}

func (c *checker) walKind() string {
	if c.cannotFence {
		return "volume"
	}
	return "object"
}

// exercise returns a summary for the report.
func (c *checker) exercise(ctx context.Context, cluster *localcluster.Cluster) (string, error) {
	if err := cluster.StartAll(ctx); err != nil {
		return "", err
	}
	load, err := startLoad(ctx, cluster.Bootstrap())
	if err != nil {
		return "", err
	}
	defer load.close()
	if err := load.runFor(ctx, loadTime); err != nil {
		return "", fmt.Errorf("before the first fault: %w", err)
	}

	c.noteMetrics(cluster)
	afterKill, err := failOver(ctx, load, killedBroker, cluster.Kill)
	if err == nil {
		err = load.runFor(ctx, loadTime)
	}
	if err != nil {
		return "", fmt.Errorf("after a broker was killed: %w", err)
	}
	afterFreeze, err := failOver(ctx, load, frozenBroker, cluster.Pause)
	if err == nil {
		// The broker wakes with requests in its sockets, which only the fence keeps it from acknowledging.
		err = errors.Join(cluster.Resume(frozenBroker), load.runFor(ctx, loadTime))
	}
	if err != nil {
		return "", fmt.Errorf("after a broker was frozen: %w", err)
	}
	records, err := load.verify(ctx)
	return fmt.Sprintf("All %d records were read back once and in order, with --wal %s.\n"+
		"The partitions of a killed broker moved in %.1f s, and those of a frozen one in %.1f s.",
		records, c.walKind(), afterKill.Seconds(), afterFreeze.Seconds()), err
}

// failOver applies a fault to a broker, and returns the time until other brokers lead its partitions.
func failOver(ctx context.Context, load *load, broker int, fault func(int) error) (time.Duration, error) {
	leaders, err := load.leaders(ctx)
	if err != nil {
		return 0, err
	}
	if !slices.Contains(leaders, broker) {
		return 0, fmt.Errorf("broker %d leads no partition, so its loss would test nothing", broker)
	}
	start := time.Now()
	if err := fault(broker); err != nil {
		return 0, err
	}
	err = await(ctx, "its partitions have no new leader", func(ctx context.Context) bool {
		leaders, err := load.leaders(ctx)
		return err == nil && !slices.Contains(leaders, broker) && !slices.Contains(leaders, noLeader)
	})
	return time.Since(start), err
}

// await polls until done returns true. problem describes the state in which it gives up.
func await(ctx context.Context, problem string, done func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	for !done(ctx) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s after %v", problem, recoveryTimeout)
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}

// noteMetrics reads those of the running nodes. If one does not respond, the price lacks its latest requests.
func (c *checker) noteMetrics(cluster *localcluster.Cluster) {
	for _, node := range cluster.Status() {
		if node.Phase != localcluster.Ready {
			continue
		}
		if values, err := scrape(c.root, node.HTTP); err == nil {
			c.nodeMetrics[node.ID] = values
		}
	}
}

// stopCluster kills the nodes, because a drain would only write more objects.
func stopCluster(cluster *localcluster.Cluster) {
	for _, id := range cluster.Running() {
		_ = cluster.Kill(id) // it may have ended meanwhile
	}
	cluster.Down()
}

// lastComplaints returns each node's last warning or error, because the logs are about to be removed.
func lastComplaints(cluster *localcluster.Cluster) error {
	var complaints []error
	for _, node := range cluster.Nodes() {
		log, _ := os.ReadFile(node.Log) // a node that was never started has none
		for _, line := range slices.Backward(strings.Split(string(log), "\n")) {
			if strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
				complaints = append(complaints, fmt.Errorf("node %d: %s", node.ID, line))
				break
			}
		}
	}
	return errors.Join(complaints...)
}
