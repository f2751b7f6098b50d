package node_test

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host/oshost"
)

func TestFranzGoReadsA20MiBRecordOverARestart(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dir, value := t.TempDir(), make([]byte, 20<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it never fails
	cfg := node.Default(256 << 20)
	cfg.Listen, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", 96<<20, 8<<20
	run := func(produce bool) {
		h, err := oshost.New(oshost.Config{Data: dir, Log: slog.DiscardHandler})
		require.NoError(t, err)
		defer func() { h.Close(nil); h.Wait() }()
		n, err := node.Start(h.Root(), h, cfg)
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Stop(h.Root())) }()
		cl, err := kgo.NewClient(kgo.SeedBrokers(n.Advertised()), kgo.ProducerBatchMaxBytes(32<<20),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		require.NoError(t, err)
		defer cl.Close()
		if produce {
			settings := map[string]*string{"max.message.bytes": kadm.StringPtr("33554432")}
			_, err = kadm.NewClient(cl).CreateTopic(ctx, 1, -1, settings, testTopic)
			require.NoError(t, err)
			require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: testTopic, Value: value}).FirstErr())
		}
		cl.AddConsumeTopics(testTopic)
		fetches := cl.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		require.True(t, bytes.Equal(value, fetches.Records()[0].Value))
	}
	run(true)
	run(false)
}
