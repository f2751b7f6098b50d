//go:build integration

package jepsen

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

// BenchmarkBulkTopics has three nodes create 3,000 topics in one request, and delete them in another. It reports
// seconds of wall time, and of CPU time of the three processes. It needs Linux.
//
//	go test -tags integration ./jepsen -run '^$' -bench BulkTopics -benchtime 3x
func BenchmarkBulkTopics(b *testing.B) {
	cluster, err := localcluster.New(localcluster.Spec{Binary: program, Dir: b.TempDir(), Controllers: nodes,
		Brokers: nodes}, func(string, ...any) {})
	require.NoError(b, err)
	defer cluster.Down()
	require.NoError(b, cluster.StartAll(b.Context()))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Bootstrap()...))
	require.NoError(b, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(60_000)
	names := make([]string, 3000)
	for i := range names {
		names[i] = fmt.Sprint("bulk-", i)
	}
	steps := []struct {
		name      string
		do        func()
		wall, cpu time.Duration
	}{
		{name: "create", do: func() {
			created, err := admin.CreateTopics(b.Context(), 1, -1, nil, names...)
			require.NoError(b, err)
			require.NoError(b, created.Error())
		}},
		{name: "delete", do: func() {
			deleted, err := admin.DeleteTopics(b.Context(), names...)
			require.NoError(b, err)
			require.NoError(b, deleted.Error())
		}},
	}
	for b.Loop() {
		for i := range steps {
			began, used := time.Now(), cpuTime(b, cluster)
			steps[i].do()
			steps[i].wall += time.Since(began)
			steps[i].cpu += cpuTime(b, cluster) - used
		}
	}
	b.ReportMetric(0, "ns/op")
	for _, step := range steps {
		b.ReportMetric(step.wall.Seconds()/float64(b.N), step.name+"-s/op")
		b.ReportMetric(step.cpu.Seconds()/float64(b.N), step.name+"-cpu-s/op")
	}
}
