//go:build integration

package jepsen

import (
	"context"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/harness/launch"
)

// The benchmarks run three nodes that share a topic of 10,000 partitions, each with one record. They report seconds of
// wall time, and of CPU time of the three processes. They need Linux.
//
//	go test -tags integration ./jepsen -run '^$' -bench 'Drain|Fill' -benchtime 3x

const (
	widePartitions = 10_000
	wideNode       = 3 // the one that leaves
)

// BenchmarkDrain measures from a broker's SIGTERM until it has exited and the other two serve every partition.
func BenchmarkDrain(b *testing.B) {
	benchmarkWide(b, false, func(w *wideCluster) func() {
		require.InDelta(b, widePartitions/nodes, w.leads(wideNode), 5)
		return w.stop
	})
}

// BenchmarkFill measures from the start of a drained broker until the balancer has given it 95% of its share.
func BenchmarkFill(b *testing.B) {
	benchmarkWide(b, true, func(w *wideCluster) func() {
		w.stop()
		return func() {
			require.NoError(b, w.Start(w.ctx, wideNode))
			for w.leads(wideNode) < widePartitions/nodes*95/100 {
				time.Sleep(250 * time.Millisecond)
			}
		}
	})
}

// benchmarkWide measures the step that prepare returns, and a read of all end offsets, on a new cluster each time.
func benchmarkWide(b *testing.B, balance bool, prepare func(*wideCluster) (step func())) {
	var wall, cpu time.Duration
	for b.Loop() {
		withWideCluster(b, balance, func(w *wideCluster) {
			step := prepare(w)
			began, used := time.Now(), cpuTime(b, w.Cluster)
			step()
			w.requireRecords()
			wall, cpu = wall+time.Since(began), cpu+cpuTime(b, w.Cluster)-used
		})
	}
	b.ReportMetric(0, "ns/op") // it would include the setup
	b.ReportMetric(wall.Seconds()/float64(b.N), "s/op")
	b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/op")
}

type wideCluster struct {
	*localcluster.Cluster
	b     *testing.B
	ctx   context.Context
	admin *kadm.Client
}

func withWideCluster(b *testing.B, balance bool, use func(*wideCluster)) {
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
	defer cancel()
	set := map[string]string{"balance": strconv.FormatBool(balance), "drain": "10m", "lease": lease.String()}
	cluster, err := localcluster.New(localcluster.Spec{Binary: program, Dir: b.TempDir(), Controllers: nodes,
		Brokers: nodes, Set: set}, func(string, ...any) {})
	require.NoError(b, err)
	defer func() {
		for _, id := range cluster.Running() {
			_ = cluster.Kill(id) // faster than a drain; it may have exited
		}
		cluster.Down()
	}()
	require.NoError(b, cluster.StartAll(ctx))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap()[0]), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	require.NoError(b, err)
	defer client.Close()
	w := &wideCluster{cluster, b, ctx, kadm.NewClient(client)}
	_, err = w.admin.CreateTopic(ctx, widePartitions, -1, nil, topic)
	require.NoError(b, err)
	records := make([]*kgo.Record, widePartitions)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(i), Value: make([]byte, 1024)}
	}
	require.NoError(b, client.ProduceSync(ctx, records...).FirstErr())
	use(w)
}

func (w *wideCluster) stop() {
	require.NoError(w.b, w.Stop(w.ctx, wideNode))
	require.Contains(w.b, w.Status()[wideNode-1].How, "exit status 0")
}

// leads returns how many partitions a broker leads.
func (w *wideCluster) leads(id int32) (n int) {
	meta, err := w.admin.Metadata(w.ctx, topic)
	require.NoError(w.b, err)
	for _, p := range meta.Topics[topic].Partitions {
		if p.Leader == id {
			n++
		}
	}
	return n
}

// requireRecords waits until every partition is served, and checks that each has its record.
func (w *wideCluster) requireRecords() {
	ends, err := w.admin.ListEndOffsets(w.ctx, topic)
	for (err != nil || ends.Error() != nil) && w.ctx.Err() == nil {
		ends, err = w.admin.ListEndOffsets(w.ctx, topic)
	}
	require.NoError(w.b, err)
	require.Len(w.b, ends[topic], widePartitions)
	ends.Each(func(o kadm.ListedOffset) { require.EqualValues(w.b, 1, o.Offset, "partition %d", o.Partition) })
}

// cpuTime returns the CPU time of the cluster's running processes and of all child processes that have exited.
func cpuTime(b *testing.B, cluster *localcluster.Cluster) time.Duration {
	var exited syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &exited))
	total := time.Duration(exited.Utime.Nano() + exited.Stime.Nano())
	for _, node := range cluster.Status() {
		if node.PID == 0 {
			continue
		}
		used, err := launch.CPUTimeOf(node.PID)
		require.NoError(b, err)
		total += used
	}
	return total
}
