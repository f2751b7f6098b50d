//go:build unix

package node_test

import (
	"bytes"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/node"
)

const benchRecordBytes = 1 << 10

// BenchmarkTLS compares the throughput of a plaintext and a TLS listener. An operation is one uncompressed record.
// Client and broker share the process, so TLS pays for both encryption and decryption.
func BenchmarkTLS(b *testing.B) {
	for _, protocol := range []string{"PLAINTEXT", "SSL"} {
		b.Run("produce/"+protocol, func(b *testing.B) {
			s := startSecuredNode(b, node.Default(1<<30))
			cl := s.bulkProducer(protocol)
			measureTransfer(b, func() { produceRecords(b, cl) })
		})
		b.Run("consume/"+protocol, func(b *testing.B) {
			s := startSecuredNode(b, node.Default(1<<30))
			produceRecords(b, s.bulkProducer("PLAINTEXT"))
			cl := s.client(protocol, nil, kgo.ConsumeTopics("bench"))
			measureTransfer(b, func() {
				for read := 0; read < b.N; {
					fetches := cl.PollFetches(b.Context())
					require.NoError(b, fetches.Err())
					read += fetches.NumRecords()
				}
			})
		})
	}
}

func (s *securedNode) bulkProducer(protocol string) *kgo.Client {
	cl := s.client(protocol, nil, kgo.DefaultProduceTopic("bench"), kgo.ProducerLinger(5*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(s.t, cl.ProduceSync(s.t.Context(), kgo.StringRecord("creates the topic")).FirstErr())
	return cl
}

func produceRecords(b *testing.B, cl *kgo.Client) {
	value := bytes.Repeat([]byte{'x'}, benchRecordBytes)
	check := func(_ *kgo.Record, err error) {
		if err != nil {
			assert.NoError(b, err)
		}
	}
	for range b.N {
		cl.Produce(b.Context(), kgo.SliceRecord(value), check)
	}
	require.NoError(b, cl.Flush(b.Context()))
}

// measureTransfer also reports the CPU time of the process, which depends less on the machine's other load.
func measureTransfer(b *testing.B, transfer func()) {
	cpu := func() int64 {
		var usage syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return usage.Utime.Nano() + usage.Stime.Nano()
	}
	b.SetBytes(benchRecordBytes)
	before := cpu()
	b.ResetTimer()
	transfer()
	b.StopTimer()
	b.ReportMetric(float64(cpu()-before)/float64(b.N), "cpu-ns/op")
}
