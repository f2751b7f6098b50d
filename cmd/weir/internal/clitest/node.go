package clitest

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host/oshost"
)

const (
	// RingBytes is the smallest size of a WAL and of a metadata log that weir server accepts.
	RingBytes = 64 << 20
	// memoryBytes is the smallest --memory.
	memoryBytes = 256 << 20
)

// FreeAddr returns a loopback address that refuses connections until the test listens on it.
func FreeAddr(t *testing.T) string {
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	return addr
}

// Host returns a real host that logs to the test, and closes with it.
func Host(t *testing.T, data, volumes string) *oshost.Host {
	h, err := oshost.New(oshost.Config{Data: data, Volumes: volumes, Log: slog.NewTextHandler(t.Output(), nil)})
	require.NoError(t, err)
	t.Cleanup(func() {
		h.Close(nil)
		h.Wait()
	})
	return h
}

// StartNode runs a small node in this process until the test ends. change adjusts its configuration first.
func StartNode(t *testing.T, change func(*node.Config)) *node.Node {
	dir := t.TempDir()
	h := Host(t, dir, filepath.Join(dir, "volumes"))
	cfg := node.Default(memoryBytes)
	cfg.Listen, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", RingBytes, RingBytes
	change(&cfg)
	n, err := node.Start(h.Root(), h, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Leave(h.Root(), time.Millisecond)) })
	return n
}

// NewClient returns a Kafka client that retries quickly, and produces to the partition that each record names.
func NewClient(t *testing.T, seeds []string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond), kgo.RequestRetries(1000),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}
