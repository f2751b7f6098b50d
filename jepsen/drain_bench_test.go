//go:build integration

package jepsen

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/localcluster"
)

// BenchmarkDrain stops one of three brokers that share a topic of 10,000 partitions, each with a record. It measures
// from SIGTERM until the process has exited and the other two serve every partition, in seconds of wall time and of CPU
// time of the three processes. It needs Linux.
//
//	go test -tags integration ./jepsen -run '^$' -bench Drain -benchtime 3x
func BenchmarkDrain(b *testing.B) {
	var wall, cpu time.Duration
	for b.Loop() {
		w, c := measureDrain(b, 10_000)
		wall, cpu = wall+w, cpu+c
	}
	b.ReportMetric(0, "ns/op") // it would include the setup
	b.ReportMetric(wall.Seconds()/float64(b.N), "s/drain")
	b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/drain")
}

func measureDrain(b *testing.B, partitions int32) (wall, cpu time.Duration) {
	const leaver = 3
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
	defer cancel()
	cluster, err := localcluster.New(localcluster.Spec{Binary: program, Dir: b.TempDir(), Controllers: 3, Brokers: 3,
		Set: map[string]string{"balance": "false", "drain": "10m", "lease": lease.String()}}, func(string, ...any) {})
	require.NoError(b, err)
	defer func() {
		for _, id := range cluster.Running() {
			require.NoError(b, cluster.Kill(id))
		}
		cluster.Down()
	}()
	require.NoError(b, cluster.StartAll(ctx))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap()[0]), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	require.NoError(b, err)
	defer client.Close()
	adm := kadm.NewClient(client)
	_, err = adm.CreateTopic(ctx, partitions, -1, nil, topic)
	require.NoError(b, err)
	records := make([]*kgo.Record, partitions)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(i), Value: make([]byte, 1024)}
	}
	require.NoError(b, client.ProduceSync(ctx, records...).FirstErr())
	meta, err := adm.Metadata(ctx, topic)
	require.NoError(b, err)
	led := 0
	for _, p := range meta.Topics[topic].Partitions {
		if p.Leader == leaver {
			led++
		}
	}
	require.InDelta(b, partitions/3, led, 5)

	began, used := time.Now(), cpuTime(b, cluster)
	require.NoError(b, cluster.Stop(ctx, leaver))
	require.Contains(b, cluster.Status()[leaver-1].How, "exit status 0")
	ends, err := adm.ListEndOffsets(ctx, topic)
	for (err != nil || ends.Error() != nil) && ctx.Err() == nil {
		ends, err = adm.ListEndOffsets(ctx, topic)
	}
	wall, cpu = time.Since(began), cpuTime(b, cluster)-used
	require.NoError(b, err)
	require.Len(b, ends[topic], int(partitions))
	ends.Each(func(o kadm.ListedOffset) { require.EqualValues(b, 1, o.Offset, "partition %d", o.Partition) })
	return wall, cpu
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
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", node.PID))
		require.NoError(b, err)
		_, afterName, _ := strings.Cut(string(stat), ") ")
		for _, field := range strings.Fields(afterName)[11:13] { // utime and stime, in hundredths of a second
			ticks, err := strconv.Atoi(field)
			require.NoError(b, err)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}
