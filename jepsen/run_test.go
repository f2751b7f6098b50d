//go:build integration

package jepsen

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/sim/check"
)

var (
	length = flag.Duration("time", 30*time.Second, "how long faults go on")
	every  = flag.Duration("every", 15*time.Second, "from the beginning of one fault to that of the next")
	seed   = flag.Uint64("seed", 0, "which faults, in which order, on which nodes; 0 = drawn")
	only   = flag.String("only", "", "faults to draw from, by name, with commas; \"\" = all")
	lease  = flag.Duration("lease", 3*time.Second, "session lease of brokers")
	gossip = flag.String("gossip", "", `"on" or "off"; "" = on in TestCluster, off in every other test`)
	out    = flag.String("out", "", "folder for the history, jepsen.json and jepsen.html; \"\" = ../bin/jepsen")

	release  = flag.String("release", "5d9a9307", "commit that TestCluster upgrades from; \"\" = no upgrade")
	evidence = flag.String("evidence", "", "folder for jepsen.json once more, for weir sim report; \"\" = none")
)

const (
	topic   = "jepsen"
	nodes   = 3
	saidMax = 500              // bytes of one failure's text
	restMax = 60 * time.Second // after the last fault, until everything is answered; and again until it is read
)

// program is the server under test: the one that WEIR_BIN names, or built once.
var program string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("..", &program, m.Run)) }

// run is one run: a cluster, its clients, and what went wrong besides the history.
type run struct {
	t       *testing.T
	ctx     context.Context
	clients context.Context // of the workers
	over    context.CancelFunc
	made    []*kgo.Client
	rec     *recorder
	cluster *localcluster.Cluster
	store   *localcluster.Gateway
	front   *localcluster.Front // of the store; nodes know no other way to it
	workers sync.WaitGroup
	random  *rand.Rand // the nemesis' alone
	seed    uint64

	partitions int32
	dir        string
	topics     map[string]int32 // partition counts
	features   []feature
	lost       []int // nodes that are gone for good, which rest does not start

	produceRate, readRate, pollRate, slowRate *pace

	mu       sync.Mutex
	failures []string

	clockError atomic.Int64 // nanoseconds by which clock faults may have moved a node's wall clock so far
}

func (r *run) failf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := fmt.Sprintf(format, args...)
	if len(text) > saidMax {
		text = text[:saidMax] + "…"
	}
	r.t.Log("FAILURE: " + text)
	r.failures = append(r.failures, text)
}

// newClient is a franz-go client of the whole cluster.
func (r *run) newClient(opts ...kgo.Opt) *kgo.Client {
	r.t.Helper()
	c, err := kgo.NewClient(r.clientOptions(opts...)...)
	require.NoError(r.t, err)
	r.made = append(r.made, c)
	return c
}

// clientOptions returns the options of every client, followed by opts.
func (r *run) clientOptions(opts ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(r.cluster.Bootstrap()...), kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.MetadataMaxAge(5 * time.Second), kgo.ConnIdleTimeout(time.Minute), kgo.DialTimeout(3 * time.Second),
		kgo.RequestTimeoutOverhead(5 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}, opts...)
}

// newRun starts the store and the cluster, and makes the topic. set are settings of the nodes; shape changes what else
// the cluster is.
func newRun(t *testing.T, partitions int32, set map[string]string, shape ...func(*localcluster.Spec)) *run {
	t.Helper()
	r := &run{t: t, partitions: partitions, rec: newRecorder(), dir: t.TempDir()}
	r.ctx = context.Background()
	r.clients, r.over = context.WithCancel(r.ctx)
	t.Cleanup(r.leaveAll)
	r.seed = *seed
	if r.seed == 0 {
		r.seed = rand.Uint64N(1_000_000) + 1
	}
	r.random = rand.New(rand.NewPCG(r.seed, r.seed))
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	r.store = &localcluster.Gateway{Addr: addr, Dir: filepath.Join(r.dir, "s3")}
	r.front, err = localcluster.NewFront(r.store.Addr)
	require.NoError(t, err)
	t.Cleanup(r.front.Close)
	spec := localcluster.Spec{Binary: program, Dir: filepath.Join(r.dir, "cluster"), Controllers: 3, Brokers: nodes,
		ClientProxies: true, StoreConfig: r.store.Config, StoreAddr: r.front.Addr(), Set: set, NoGossip: *gossip != "on"}
	for _, change := range shape {
		change(&spec)
	}
	start, done := context.WithTimeout(r.ctx, 60*time.Second)
	defer done()
	if spec.StoreConfig != nil {
		require.NoError(t, r.store.Start(start))
		t.Cleanup(r.store.Stop)
	}
	r.cluster, err = localcluster.New(spec, t.Logf)
	require.NoError(t, err)
	t.Cleanup(r.end)
	if err = r.cluster.StartAll(start); err != nil && strings.Contains(err.Error(), "fenced") {
		for id := 1; id <= len(r.cluster.Nodes()); id++ {
			require.NoError(t, r.ready(start, id))
		}
	} else {
		require.NoError(t, err)
	}
	adm := kadm.NewClient(r.newClient())
	resp, err := adm.CreateTopic(start, partitions, -1, nil, topic)
	require.NoError(t, err)
	require.NoError(t, resp.Err)
	r.topics = map[string]int32{topic: partitions}
	return r
}

// ready waits until a node that was launched is ready. One that misses its lease while it starts, on a machine that is
// too busy for it, is started again, as whoever supervises it would.
func (r *run) ready(ctx context.Context, id int) error {
	err := r.cluster.AwaitReady(ctx, id)
	for err != nil && ctx.Err() == nil && strings.Contains(err.Error(), "fenced") {
		r.t.Logf("node %d was fenced before it was ready", id)
		err = r.cluster.Start(ctx, id)
	}
	return err
}

// onFiles gives a cluster a folder as its object store, where the store is not what a test is about.
func onFiles(s *localcluster.Spec) { s.StoreConfig = nil }

// end stops the cluster, and shows what its nodes said if something went wrong.
func (r *run) end() {
	for _, s := range r.cluster.Down() {
		r.t.Logf("node %d %s: %s", s.ID, s.Phase, s.How)
		if raw, err := os.ReadFile(s.Log); err == nil && r.t.Failed() {
			lines := strings.SplitAfter(string(raw), "\n")
			r.t.Logf("node %d said:\n%s", s.ID, strings.Join(lines[max(0, len(lines)-30):], ""))
		}
	}
}

// work starts every worker. They end when stop is closed.
func (r *run) work(stop <-chan struct{}) {
	r.produceRate, r.readRate = newPace(800), newPace(400)
	r.pollRate, r.slowRate = newPace(30), newPace(30) // each of these is an operation on several partitions
	for range 4 {
		r.producer(stop)
	}
	for first := range int32(4) {
		r.reader(stop, []int32{first, first + 4})
	}
	r.lister(stop)
	r.consumer(stop)
	for range 3 {
		r.member(stop)
	}
	for i := range 2 {
		r.committer(stop, fmt.Sprintf("numbers-%d", i))
	}
	r.librdkafka(stop)
}

// rest heals everything, stops the workers, and waits until what they have under way is answered.
func (r *run) rest(stop chan struct{}) {
	r.cluster.Net.Heal()
	ctx, cancel := context.WithTimeout(r.ctx, restMax)
	defer cancel()
	for _, s := range r.cluster.Status() {
		if s.Phase == localcluster.Paused {
			r.try("resume", r.cluster.Resume(s.ID))
		}
		if s.Phase == localcluster.Ended && !slices.Contains(r.lost, s.ID) {
			r.try("start", r.cluster.Start(ctx, s.ID))
		}
	}
	select { // some records more, with nothing in their way
	case <-time.After(3 * time.Second):
	case <-ctx.Done():
	}
	close(stop)
	all := make(chan struct{})
	go func() {
		r.workers.Wait()
		close(all)
	}()
	select {
	case <-all:
	case <-ctx.Done():
		r.failf("%s after the last fault, clients wait for answers: %s", restMax, r.rec.waiting())
	}
	r.leaveAll()
	r.workers.Wait()
}

// leaveAll ends every client: nobody waits for an answer any more.
func (r *run) leaveAll() {
	r.over()
	for _, c := range r.made {
		c.Close()
	}
	r.made = nil
}

// try notes an action of the test's own that failed.
func (r *run) try(what string, err error) {
	if err != nil {
		r.failf("%s: %v", what, err)
	}
}

// history reads everything back and returns what happened; whole tells whether all of it could be read.
func (r *run) history() (h *check.History, whole bool) {
	h, whole = &check.History{Ops: r.rec.take()}, true
	ctx, cancel := context.WithTimeout(r.ctx, restMax)
	defer cancel()
	f := r.newFetcher()
	for p := range r.partitions {
		log, err := r.final(ctx, f, p)
		if err != nil {
			whole = false
			r.failf("%v", err)
		}
		h.Logs = append(h.Logs, log)
	}
	for _, feature := range r.features {
		if err := feature.readBack(ctx, h); err != nil {
			whole = false
			r.failf("%v", err)
		}
	}
	return h, whole
}

// TestCluster is the run that make jepsen does.
func TestCluster(t *testing.T) {
	set := map[string]string{"lease": lease.String(), "upload-age": "1s", "wal-size": fmt.Sprint(ringMiB, "MiB")}
	first := firstBinary(t)
	r := newRun(t, 8, set, func(s *localcluster.Spec) {
		s.Binary = first
		s.NoGossip = *gossip == "off"
		smallDisk(t, filepath.Join(s.Dir, "volumes"))
	})
	stop := make(chan struct{})
	r.work(stop)
	n := r.newNemesis()
	t.Logf("faults of seed %d", r.seed)
	steps := upgradeSteps()
	if r.featureLevel() < metadata.LevelTransactions {
		n.rage(*length/2, *every, steps)
		steps = nil
	}
	r.startFeatures(stop)
	n.rage(*length, *every, steps)
	r.rest(stop)
	r.judge(n)
}
