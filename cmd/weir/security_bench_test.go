package main

import (
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/host/oshost"
	"github.com/weirmq/weir/internal/tlsnet"
	"github.com/weirmq/weir/internal/tlsnet/tlstest"
	"github.com/weirmq/weir/node"
)

// BenchmarkKafkaTLS produces and consumes 1 MiB of 1 KiB records per iteration. The CPU time includes the client's.
func BenchmarkKafkaTLS(b *testing.B) {
	files := tlstest.NewCA(b, "ca").Issue("broker")
	credentials, err := tlsnet.Load(files, nil)
	require.NoError(b, err)
	b.Run("plaintext", func(b *testing.B) { streamRecords(b, kgo.SeedBrokers(startBenchNode(b))) })
	b.Run("tls", func(b *testing.B) {
		addr := startBenchNode(b, "--tls-cert", files.Cert, "--tls-key", files.Key)
		streamRecords(b, kgo.SeedBrokers(addr), kgo.DialTLSConfig(credentials.ClientConfig()))
	})
}

func startBenchNode(b *testing.B, args ...string) string {
	var c serverConfig
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	c.flags(f)
	require.NoError(b, f.Parse(append(args, "--listen", "127.0.0.1:0", "--memory", "1GiB", "--data", b.TempDir())))
	require.NoError(b, c.load(f))
	cfg, err := c.node()
	require.NoError(b, err)
	h, err := oshost.New(oshost.Config{Data: c.Data, Log: slog.DiscardHandler})
	require.NoError(b, err)
	b.Cleanup(func() { h.Close(nil) })
	require.NoError(b, c.listeners.apply(h, &c, &cfg))
	n, err := node.Start(h.Root(), h, cfg)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, n.Stop(h.Root())) })
	return n.Advertised()
}

func streamRecords(b *testing.B, opts ...kgo.Opt) {
	const size, perIteration = 1 << 10, 1 << 10
	client, err := kgo.NewClient(append(opts, kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"),
		kgo.ConsumeTopics("t"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(50*time.Millisecond))...)
	require.NoError(b, err)
	defer client.Close()
	value := make([]byte, size)
	stream := func(records int) {
		go func() {
			for range records {
				client.Produce(b.Context(), &kgo.Record{Value: value}, nil)
			}
		}()
		for left := records; left > 0; {
			fetches := client.PollFetches(b.Context())
			require.NoError(b, fetches.Err())
			left -= fetches.NumRecords()
		}
	}
	cpuTime := func() time.Duration {
		var usage syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	stream(perIteration)
	b.SetBytes(size * perIteration)
	before := cpuTime()
	b.ResetTimer()
	stream(b.N * perIteration)
	b.StopTimer()
	b.ReportMetric(float64((cpuTime()-before).Microseconds())/float64(b.N), "cpu-µs/MiB")
}
