//go:build integration

package crashtest

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const floodRecord = 32 << 10

// flood produces mib MiB to a topic as fast as the server accepts them, or until ctx ends.
func flood(ctx context.Context, client *kgo.Client, topic string, mib int) error {
	value, first := make([]byte, floodRecord), kgo.AbortingFirstErrPromise(client)
	for n := mib << 20 / floodRecord; n > 0 && ctx.Err() == nil; n-- {
		client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, first.Promise())
	}
	return first.Err()
}

func floodClient(t *testing.T, s *server) *kgo.Client {
	return newClient(t, s, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(32<<20),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

// peakResidentMiB is the highest RSS that the process has had.
func (s *server) peakResidentMiB() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.PID()))
	require.NoError(s.t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	require.NoError(s.t, err)
	return kib >> 10
}

// TestRSSStaysWithinMemory runs four producers and two catch-up consumers on a server that has just recovered.
func TestRSSStaysWithinMemory(t *testing.T) {
	for _, tc := range []struct {
		wal string
		mib int
	}{{"volume", 256}, {"object", 256}, {"volume", 1024}} {
		t.Run(fmt.Sprint(tc.wal, tc.mib), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			s := newServer(t, "--memory", fmt.Sprint(tc.mib, "MiB"), "--wal", tc.wal)
			s.start()
			createTopic(t, s, "events", 128)
			require.NoError(t, flood(ctx, floodClient(t, s), "events", 512))
			require.Less(t, s.peakResidentMiB(), tc.mib)
			s.kill()
			s.start()
			var clients sync.WaitGroup
			for range 4 {
				client := floodClient(t, s)
				clients.Go(func() { assert.NoError(t, flood(ctx, client, "events", 256)) })
			}
			for range 2 {
				client := newClient(t, s, kgo.ConsumeTopics("events"))
				clients.Go(func() {
					for left := 1536 << 20 / floodRecord; left > 0 && !t.Failed(); {
						fetches := client.PollFetches(ctx)
						assert.NoError(t, fetches.Err())
						left -= fetches.NumRecords()
					}
				})
			}
			clients.Wait()
			t.Logf("peak RSS %d MiB", s.peakResidentMiB())
			require.Less(t, s.peakResidentMiB(), tc.mib)
		})
	}
}
