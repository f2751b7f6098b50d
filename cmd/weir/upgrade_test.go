//go:build integration

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/harness/launch"
)

func runIn(t *testing.T, dir string, args ...string) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%v: %s", args, out)
}

// source extracts the released commit from the repository's history.
func (r release) source(t *testing.T) string {
	dir := t.TempDir()
	runIn(t, "../..", "git", "archive", "-o", filepath.Join(dir, "source.tar"), r.commit)
	runIn(t, dir, "tar", "xf", "source.tar")
	return dir
}

// buildCurrent builds this checkout. It takes -trimpath from GOFLAGS, so that it shares the tests' build cache.
func buildCurrent(t *testing.T) string {
	binary := filepath.Join(t.TempDir(), "binary")
	require.NoError(t, launch.Build(".", ".", binary, "-buildvcs=false"))
	return binary
}

func goBuild(t *testing.T, dir, pkg string) string {
	binary := filepath.Join(t.TempDir(), "binary")
	require.NoError(t, launch.Build(dir, pkg, binary, "-trimpath", "-buildvcs=false"))
	return binary
}

// deployment is a standalone server or a cluster of real processes whose binary can be replaced.
type deployment struct {
	*localcluster.Cluster
	t    *testing.T
	dir  string
	down func()
}

func deploy(t *testing.T, binary string, nodes int, settings map[string]string) *deployment {
	d := &deployment{t: t, dir: t.TempDir()}
	d.install(binary)
	settings["wal-size"], settings["metadata-size"] = fmt.Sprint(fixtureRingBytes), fmt.Sprint(fixtureRingBytes)
	zones := 0
	if settings["zone-routing"] != "" {
		zones = nodes
	}
	var err error
	d.Cluster, err = localcluster.New(localcluster.Spec{
		Binary: filepath.Join(d.dir, "weir"), Dir: d.dir, Controllers: nodes, Brokers: nodes, Set: settings, NoGossip: true,
		Zones: zones,
	}, t.Logf)
	require.NoError(t, err)
	d.down = sync.OnceFunc(func() { d.Down() })
	t.Cleanup(d.cleanup)
	if n := d.Nodes()[0]; nodes == 1 {
		config := fmt.Sprintf("listen: %s\nhttp: %s\ndata: %s\nobjstore-config: %s\nmemory: 256MiB\n",
			n.Kafka, n.HTTP, n.Data, writeStoreConfig(t, d.dir))
		for name, value := range settings {
			config += name + ": " + value + "\n"
		}
		require.NoError(t, os.WriteFile(n.Config, []byte(config), 0o644))
	}
	require.NoError(t, d.StartAll(t.Context()))
	require.Eventually(t, func() bool { return nodes == 1 || d.allVote() }, upgradeTimeout, 100*time.Millisecond)
	return d
}

func (d *deployment) allVote() bool {
	view, err := admin.LookAtCluster(cli.AdminTarget{Addr: d.Nodes()[0].Cluster})
	return err == nil && len(view.Nodes) == len(d.Nodes()) &&
		!slices.ContainsFunc(view.Nodes, func(n admin.NodeView) bool { return n.Raft == "" || n.Raft == "learner" })
}

func (d *deployment) cleanup() {
	for _, id := range d.Running() {
		assert.NoError(d.t, d.Kill(id))
	}
	d.down()
	for _, n := range d.Nodes() {
		if log, err := os.ReadFile(n.Log); err == nil && d.t.Failed() {
			d.t.Logf("node %d:\n%s", n.ID, log[max(0, len(log)-4000):])
		}
	}
}

// install selects the binary for the next starts.
func (d *deployment) install(binary string) {
	link := filepath.Join(d.dir, "weir")
	require.NoError(d.t, os.RemoveAll(link))
	require.NoError(d.t, os.Symlink(binary, link))
}

// restart stops a node gracefully, if it runs, and starts it on binary.
func (d *deployment) restart(id int, binary string, args ...string) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), localcluster.StopMax+localcluster.ReadyMax)
	defer cancel()
	if slices.Contains(d.Running(), id) {
		require.NoError(d.t, d.Stop(ctx, id))
	}
	d.install(binary)
	require.NoError(d.t, d.SetArgs(id, args))
	return d.Start(ctx, id)
}

func (d *deployment) roll(binary string, args ...string) {
	for _, n := range d.Nodes() {
		require.NoError(d.t, d.restart(n.ID, binary, args...))
		time.Sleep(time.Second) // run under load in this mix of versions
	}
}

func (d *deployment) client(opts ...kgo.Opt) eventsClient {
	return newEventsClient(d.t, d.Bootstrap(), opts...)
}

// requireOutput repeats a cluster subcommand until its output or error contains want.
func (d *deployment) requireOutput(subcommand, want string) {
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		out, err := runWeir("cluster", subcommand, "--cluster", d.Nodes()[0].Cluster)
		assert.Contains(t, fmt.Sprint(out, err), want)
	}, 30*time.Second, 200*time.Millisecond)
}

func (c eventsClient) createTopic(name string, partitions int32) {
	_, err := kadm.NewClient(c.Client).CreateTopic(c.ctx, partitions, -1, nil, name)
	require.NoError(c.t, err)
}

func (c eventsClient) commit(group string, offset int64) {
	var offsets kadm.Offsets
	for p := range int32(fixturePartitions) {
		offsets.AddOffset(fixtureTopic, p, offset, -1)
	}
	require.NoError(c.t, kadm.NewClient(c.Client).CommitAllOffsets(c.ctx, group, offsets))
}

// load produces until the returned function is called, which checks that every record was stored once.
func (c eventsClient) load() (finish func()) {
	c.createTopic(fixtureTopic, fixturePartitions)
	require.NoError(c.t, c.produce(0, 1))
	running, stop := context.WithCancel(c.ctx)
	var wg sync.WaitGroup
	var err error
	var stall time.Duration
	end := int64(1)
	wg.Go(func() {
		for ; err == nil && running.Err() == nil; end += 10 {
			began := time.Now()
			err = c.produce(end, end+10)
			stall = max(stall, time.Since(began))
		}
	})
	return func() {
		stop()
		wg.Wait()
		require.NoError(c.t, err)
		c.requireRecords(end)
		c.t.Logf("%d records, longest produce %v", end*fixturePartitions, stall)
	}
}

// These tests run the binaries of three releases. The fixtures have the data of all.

func TestUpgradeFromTheLastRelease(t *testing.T) {
	current := buildCurrent(t)
	released := goBuild(t, releases[len(releases)-1].source(t), "./cmd/weir")
	for _, wal := range []string{walOnVolume, walOfObjects} {
		settings := map[string]string{"wal": wal, "upload-age": "200ms"}
		t.Run("cluster-"+wal, func(t *testing.T) { rollBackAndForth(deploy(t, released, 3, settings), released, current) })
		t.Run("standalone-"+wal, func(t *testing.T) { rollBackAndForth(deploy(t, released, 1, settings), released, current) })
	}
}

func rollBackAndForth(d *deployment, released, current string) {
	c := d.client()
	finish := c.load()
	if len(d.Nodes()) == 1 { // it would raise its level by itself
		d.roll(current, "--max-feature-level", fmt.Sprint(releases[len(releases)-1].level))
	} else {
		d.roll(current)
	}
	c.commit("group", 1)
	require.NoError(d.t, d.Kill(1))
	d.roll(released)
	c.requireCommitted("group", 1)
	d.roll(current)
	if len(d.Nodes()) > 1 {
		d.requireOutput("upgrade", fmt.Sprintf("to %d", metadata.LevelNewest))
	}
	finish()
	c.requireCommitted("group", 1)
	d.down()
	requireCleanFsck(d.t, d.dir, len(d.Nodes()))
}

// An operator who has not read the manual begins to roll a cluster of level 8.
func TestANodeThatIsRolledIntoAnOldClusterWaitsAndCanGoBack(t *testing.T) {
	current := buildCurrent(t)
	released := goBuild(t, release{commit: "77278726"}.source(t), "./cmd/weir")
	d := deploy(t, released, 3, map[string]string{"wal": walOfObjects})
	finish := d.client().load()
	require.NoError(t, d.Stop(t.Context(), 3))
	d.install(current)
	require.NoError(t, d.Launch(3))
	d.requireOutput("status", "weir cluster upgrade")
	d.requireOutput("upgrade", "supports only level 8")
	require.NoError(t, d.Kill(3))
	require.NoError(t, d.restart(3, released))
	finish()
}

func TestUpgradeFromTheFirstRelease(t *testing.T) {
	current := buildCurrent(t)
	released := goBuild(t, releases[0].source(t), "./cmd/weir")
	// That release wrote no marker, so nothing in this cluster's store shows that it is the right one.
	t.Run("never-uploaded", func(t *testing.T) {
		d := deploy(t, released, 3, map[string]string{"wal": walOnVolume, "upload-age": "1h"})
		c := d.client()
		c.createTopic(fixtureTopic, fixturePartitions)
		require.NoError(t, c.produce(0, 10))
		d.crashAndUpgrade(current)
		c.requireRecords(10)
	})
	t.Run("full-metadata", func(t *testing.T) { // later levels merge objects, so uploads do not fill their metadata
		recoverFull(deploy(t, released, 3, map[string]string{"upload-age": "10ms", "memory": "1GiB"}), current)
	})
}

// crashAndUpgrade kills all nodes of a cluster of the first release, starts them on binary, and raises the level.
func (d *deployment) crashAndUpgrade(binary string) {
	for _, n := range d.Nodes() {
		require.NoError(d.t, d.Kill(n.ID))
	}
	d.install(binary)
	for _, n := range d.Nodes() {
		require.NoError(d.t, d.Launch(n.ID))
	}
	d.requireOutput("status", "weir cluster upgrade")
	d.requireOutput("upgrade", fmt.Sprintf("raised the feature level from 2 to %d", metadata.LevelNewest))
}

// recoverFull fills the metadata and then the WALs of a released cluster, and upgrades it.
func recoverFull(d *deployment, current string) {
	const partitions, large = 1000, 24 << 10
	c := d.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.createTopic(fixtureTopic, fixturePartitions)
	c.createTopic("wide", partitions)
	require.NoError(d.t, c.produce(0, 10))
	round := func(size int) error {
		records := make([]*kgo.Record, partitions)
		for p := range records {
			records[p] = &kgo.Record{Topic: "wide", Partition: int32(p), Value: make([]byte, size)}
		}
		return c.ProduceSync(c.ctx, records...).FirstErr()
	}
	acked, rounds := make(chan error, 1), int64(0)
	for size, blocked := 1, false; !blocked; rounds++ {
		go func(size int) { acked <- round(size) }(size)
		patience := upgradeTimeout
		if size > 1 {
			patience = 8 * time.Second
		}
		select {
		case err := <-acked:
			require.NoError(d.t, err)
		case <-time.After(patience):
			blocked = true
		}
		view, err := admin.LookAtCluster(cli.AdminTarget{Addr: d.Nodes()[0].Cluster})
		if err == nil && view.Metadata >= view.MetadataMax*7/8 {
			size = large
		}
	}
	d.t.Logf("full after %d rounds", rounds)
	d.crashAndUpgrade(current)
	require.NoError(d.t, <-acked)
	for range 3*fixtureRingBytes/(partitions*large) + 1 { // more than the WALs hold, so uploads must have resumed
		require.NoError(d.t, round(large))
		rounds++
	}
	require.NoError(d.t, c.produce(10, 20))
	c.requireRecords(20)
	ends, err := kadm.NewClient(c.Client).ListEndOffsets(c.ctx, "wide")
	require.NoError(d.t, err)
	for p := range int32(partitions) {
		require.Equal(d.t, rounds, ends["wide"][p].Offset, "partition %d", p)
	}
	require.Eventually(d.t, func() bool {
		view, err := admin.LookAtCluster(cli.AdminTarget{Addr: d.Nodes()[0].Cluster})
		if err == nil {
			d.t.Logf("%d bytes of metadata, room for %d", view.Metadata, view.MetadataMax)
		}
		return err == nil && view.Metadata < view.MetadataMax/2
	}, time.Minute, time.Second)
}
