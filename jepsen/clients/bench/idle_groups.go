package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/jepsen/clients/internal/testcluster"
)

const (
	idleGroupCount = 25
	idleTopic      = "quiet"
	// commitInterval is that of a Java consumer, which commits also when its offsets have not changed.
	commitInterval = 5 * time.Second
	// firstUploadTime lets the cluster upload the groups' first commits, which is no part of being idle.
	firstUploadTime = 15 * time.Second
)

// idleGroups prices all requests of a cluster whose only load is groups that commit the same offset again and again.
// It measures for four windows, because one PUT more in a short time would change the month's price by dollars.
func (t *targetsTable) idleGroups(ctx context.Context, _ string) (outcome, error) {
	store := mems3.Start(t.store)
	defer store.Close()
	cluster, err := t.newCluster(t.binary(), "object", store)
	if err != nil {
		return "", err
	}
	defer testcluster.Kill(cluster)
	if err := cluster.StartAll(ctx); err != nil {
		return "", err
	}
	var requests mems3.Counts
	plan := loadgen.Plan{
		Rate: loadgen.FixedRate(idleGroupCount / int(commitInterval.Seconds())), Payloads: [][]byte{nil},
		Warmup: firstUploadTime, Duration: 4 * t.window, Drain: t.drain,
		OnWindow: func() func() {
			before := store.Counts()
			return func() { requests = store.Counts().Since(before) }
		},
	}
	res, err := loadgen.Run(ctx, plan, committingGroups(cluster.Bootstrap()[0]))
	usd := requests.USDPerMonth(plan.Duration)
	text := fmt.Sprintf("%s USD a month: %d PUTs, %d LISTs and %d GETs for %d commits", loadgen.Number(usd),
		requests.Of(mems3.Put).Requests, requests.Of(mems3.List).Requests,
		requests.Of(mems3.Get).Requests+requests.Of(mems3.Head).Requests, res.Acknowledged)
	if left := res.Unsent + res.Unacknowledged; left > 0 {
		text += fmt.Sprintf("; %d more commits did not complete", left)
	}
	return outcome(text), errors.Join(err, res.Err())
}

// newCluster plans three nodes, which are both controllers and brokers.
func (b *bench) newCluster(binary, wal string, store *mems3.Store) (*localcluster.Cluster, error) {
	dir, err := os.MkdirTemp(b.dir, "cluster-")
	if err != nil {
		return nil, err
	}
	flags := strings.Fields(b.serverFlags)
	return localcluster.New(localcluster.Spec{
		Binary: binary, Dir: dir, Controllers: 3, Brokers: 3, StoreAddr: store.Addr(), StoreConfig: mems3.Config,
		Set: map[string]string{"wal": wal, "memory": "1GiB"}, Args: map[int][]string{1: flags, 2: flags, 3: flags},
	}, func(string, ...any) {})
}

// committingGroups returns a driver whose producers are the only members of their groups. Each message is a commit.
func committingGroups(addr string) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (members []loadgen.Producer, _ error) {
		if err := createTopic(c.Context, addr, idleTopic, 1); err != nil {
			return nil, err
		}
		assigned := make(chan struct{}, idleGroupCount)
		for i := range idleGroupCount {
			client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.WithContext(c.Context),
				kgo.ConsumerGroup(fmt.Sprint("idle-", i)), kgo.ConsumeTopics(idleTopic), kgo.DisableAutoCommit(),
				kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
					select {
					case assigned <- struct{}{}:
					default: // a later rebalance
					}
				}))
			if err != nil {
				return nil, err
			}
			c.Defer(client.Close)
			members = append(members, c.Blocking(1, func(loadgen.Message) error { return commitZero(c.Context, client) }))
		}
		return members, c.Await(c.Context, "the groups to form", func() bool { return len(assigned) == idleGroupCount })
	})
}

func commitZero(ctx context.Context, member *kgo.Client) (failure error) {
	offsets := map[string]map[int32]kgo.EpochOffset{idleTopic: {0: {Epoch: -1}}}
	member.CommitOffsetsSync(ctx, offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
			if failure = err; err != nil {
				return
			}
			for _, topic := range resp.Topics {
				for _, partition := range topic.Partitions {
					failure = errors.Join(failure, kerr.ErrorForCode(partition.ErrorCode))
				}
			}
		})
	return failure
}
