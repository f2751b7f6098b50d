//go:build integration

package jepsen

import (
	"context"
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

const (
	scalePartitions = 12
	scaleWait       = 3 * time.Minute // for each event
	scaleRecordSize = 1 << 10
)

// rampProducer sends numbered records at a rate that the test changes. Record n goes to partition n % scalePartitions.
type rampProducer struct {
	perSecond atomic.Int64
	sent      int64 // readable once run has returned
}

// run produces until stop is closed. It fails the test if the client reports any record as failed.
func (p *rampProducer) run(t *testing.T, client *kgo.Client, stop <-chan struct{}) {
	const ticksPerSecond = 20
	ticker := time.NewTicker(time.Second / ticksPerSecond)
	defer ticker.Stop()
	var failed atomic.Bool
	for {
		select {
		case <-stop:
			return
		case <-ticker.C:
		}
		for range p.perSecond.Load() / ticksPerSecond {
			record := &kgo.Record{Partition: int32(p.sent % scalePartitions), Value: make([]byte, scaleRecordSize)}
			binary.BigEndian.PutUint64(record.Value, uint64(p.sent))
			p.sent++
			client.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
				if err != nil && t.Context().Err() == nil && !failed.Swap(true) {
					t.Errorf("the producer reported an error: %v", err)
				}
			})
		}
	}
}

// TestScale runs `weir dev up --scale` under a load that rises and falls. Brokers start, are lost, and drain, while the
// producer sees no error and every record is stored once and in order.
func TestScale(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cluster")
	weir(t, "dev", "--dir", dir, "up", "--detach", "--base-port", "0", "--scale", "1..4",
		"--set", "capacity=1MiB", "--set", "scale-cooldown=5s", "--set", "lease="+lease.String())
	t.Cleanup(func() {
		_ = exec.Command(program, "dev", "--dir", dir, "down").Run()
		log, _ := os.ReadFile(filepath.Join(dir, "dev.log"))
		t.Logf("weir dev up:\n%s", log)
	})
	report, err := localcluster.Ask(t.Context(), dir)
	require.NoError(t, err)
	client, err := kgo.NewClient(kgo.SeedBrokers(report.Bootstrap...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), scalePartitions, -1, nil, topic)
	require.NoError(t, err)
	awaitFleet(t, dir, client, 1, 1)

	producer, stop, stopped := &rampProducer{}, make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		producer.run(t, client, stop)
	}()
	func() {
		defer func() { close(stop); <-stopped }()
		producer.perSecond.Store(2000) // uploading 2 MiB/s needs three brokers
		lost := awaitFleet(t, dir, client, 3, 4)[0]
		weir(t, "dev", "--dir", dir, "kill", strconv.Itoa(lost.ID))
		awaitFleet(t, dir, client, 3, 4)
		producer.perSecond.Store(20)
		awaitFleet(t, dir, client, 1, 1)
	}()
	ctx, cancel := context.WithTimeout(t.Context(), scaleWait)
	defer cancel()
	require.NoError(t, client.Flush(ctx))
	requireAllRecords(ctx, t, report.Bootstrap, producer.sent)

	weir(t, "dev", "--dir", dir, "down")
	left, err := filepath.Glob(filepath.Join(dir, "fleet-????????"))
	require.NoError(t, err)
	require.Empty(t, left, "data directories of instances")
}

// awaitFleet waits until the fleet has between least and most brokers, and at least least of them lead partitions. It
// returns those.
func awaitFleet(t *testing.T, dir string, client *kgo.Client, least, most int) (leaders []localcluster.Status) {
	t.Helper()
	began := time.Now()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		report, err := localcluster.Ask(t.Context(), dir)
		require.NoError(c, err)
		meta, err := kadm.NewClient(client).Metadata(t.Context(), topic)
		require.NoError(c, err)
		leads, size := map[int]bool{}, 0
		for _, p := range meta.Topics[topic].Partitions {
			require.NoError(c, p.Err)
			leads[int(p.Leader)] = true
		}
		leaders = nil
		for _, node := range report.Nodes {
			if node.Instance != "" {
				size++
			}
			if leads[node.ID] && node.Phase == localcluster.Ready {
				leaders = append(leaders, node)
			}
		}
		require.LessOrEqual(c, size, most, "instances")
		require.GreaterOrEqual(c, len(leaders), least, "brokers that lead partitions")
	}, scaleWait, 200*time.Millisecond)
	t.Logf("%d brokers lead partitions after %s", len(leaders), time.Since(began).Round(time.Second))
	return leaders
}

// requireAllRecords reads the topic with a new client and checks that it holds exactly what a rampProducer sent.
func requireAllRecords(ctx context.Context, t *testing.T, bootstrap []string, sent int64) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumeTopics(topic))
	require.NoError(t, err)
	defer client.Close()
	for read := int64(0); read < sent; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "after %d of %d records", read, sent)
		fetches.EachRecord(func(r *kgo.Record) {
			require.EqualValues(t, r.Offset*scalePartitions+int64(r.Partition), binary.BigEndian.Uint64(r.Value))
			read++
		})
	}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	stored := int64(0)
	ends.Each(func(end kadm.ListedOffset) { stored += end.Offset })
	require.Equal(t, sent, stored)
	t.Logf("read back %d records", sent)
}
