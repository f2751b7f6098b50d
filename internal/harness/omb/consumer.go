package omb

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// subscription is a consumer group on one topic.
type subscription struct {
	recorder *recorder
	next     []int64 // the next offset of each partition, guarded by the recorder's mutex
	probes   *atomic.Int64
	paused   *atomic.Bool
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
				s.recorder.failed(fmt.Errorf("commit offsets: %w", err))
			}
		}
	})
	for {
		fetches := client.PollFetches(ctx)
		for s.paused.Load() && ctx.Err() == nil {
			time.Sleep(tick)
		}
		if ctx.Err() != nil || fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { s.recorder.failed(fmt.Errorf("fetch: %w", err)) })
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) > 0 && int(p.Partition) < len(s.next) {
				s.probes.Add(s.recorder.consumed(p.Records, &s.next[p.Partition]))
			}
		})
		select {
		case polled <- struct{}{}:
		default:
		}
	}
}
