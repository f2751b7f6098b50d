package omb

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// subscription is a consumer group on one topic.
type subscription struct {
	recorder *loadgen.Recorder
	probes   *atomic.Int64 // that consumers have received from the setup, which sends one to each partition

	mu   sync.Mutex
	next []int64 // the next offset of each partition
}

// consume polls as one member until ctx ends. Without autoCommit it commits in the background after each poll, as
// OMB's driver does.
func (s *subscription) consume(ctx context.Context, client *kgo.Client, autoCommit bool) {
	var committer sync.WaitGroup
	polled := make(chan struct{}, 1)
	defer committer.Wait()
	defer close(polled)
	committer.Go(func() {
		for range polled {
			if autoCommit {
				continue
			}
			if err := client.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil {
				s.recorder.Failed(fmt.Errorf("commit offsets: %w", err))
			}
		}
	})
	for {
		fetches := client.PollFetches(ctx)
		s.recorder.AwaitResume(ctx)
		if ctx.Err() != nil || fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { s.recorder.Failed(fmt.Errorf("fetch: %w", err)) })
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 && int(p.Partition) < len(s.next) {
				s.received(p.Partition, p.Records)
			}
		})
		select {
		case polled <- struct{}{}:
		default:
		}
	}
}

// received reports the records of a partition. It skips those that a rebalance has repeated.
func (s *subscription) received(partition int32, records []*kgo.Record) {
	times := make([]time.Duration, 0, len(records))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if r.Offset < s.next[partition] {
			continue
		}
		s.next[partition] = r.Offset + 1
		if scheduled, ok := scheduledTime(r); ok {
			times = append(times, scheduled)
		} else {
			s.probes.Add(1)
		}
	}
	s.recorder.Received(times...)
}
