//go:build integration

package jepsen

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/sim/check"
)

// featurePartitions gives every node one partition of each feature's topic.
const featurePartitions = nodes

// feature is a workload with its own topics and its own checker.
type feature interface {
	// readBack finishes the workload after its workers have ended, and adds its history to h.
	readBack(ctx context.Context, h *check.History) error
}

// startFeatures starts the workers of every feature. They end when stop is closed.
func (r *run) startFeatures(stop <-chan struct{}) {
	r.features = []feature{r.startTransactions(stop), r.startKeyed(stop), r.startShares(stop)}
}

// featurePace is slower in runs of more than five minutes. Feature histories are saved as single lines of limited size,
// and their checkers take quadratic time.
func featurePace(perSecond int) *pace {
	p := newPace(perSecond)
	p.gap = time.Duration(float64(p.gap) * max(1, length.Minutes()/5))
	return p
}

// retry repeats try until it succeeds. Once ctx has ended, it returns the last two errors, since the last one is
// usually that of ctx.
func retry(ctx context.Context, try func() error) error {
	var previous error
	for {
		err := try()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(previous, err)
		}
		previous = err
		time.Sleep(100 * time.Millisecond)
	}
}

func (r *run) createTopic(name string, configs map[string]*string) {
	ctx, cancel := context.WithTimeout(r.ctx, startMax)
	defer cancel()
	admin := kadm.NewClient(r.newClient())
	require.NoError(r.t, retry(ctx, func() error {
		_, err := admin.CreateTopic(ctx, featurePartitions, -1, configs, name)
		if errors.Is(err, kerr.TopicAlreadyExists) { // an earlier attempt created it
			return nil
		}
		return err
	}))
	r.topics[name] = featurePartitions
}

func (r *run) newProducer() *kgo.Client {
	return r.newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
}

// produceOne returns the offset of a record, or -1 if the run ended first. The client retries without limit.
func (r *run) produceOne(client *kgo.Client, record *kgo.Record) int64 {
	err := client.ProduceSync(r.clients, record).FirstErr()
	if err == nil {
		return record.Offset
	}
	if r.clients.Err() == nil {
		r.failf("produce to %s/%d: %v", record.Topic, record.Partition, err)
	}
	return -1
}

func (r *run) newCommittedFetcher(name string) *fetcher {
	f := r.newFetcher()
	f.topic, f.readCommitted = name, true
	return f
}

// fetchRetained fetches at an offset that the log has reached. No topic of a feature is ever trimmed.
func (r *run) fetchRetained(ctx context.Context, f *fetcher, p int32, from int64) (*fetched, error) {
	got, err := f.fetch(ctx, p, from)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		r.failf("fetch from %s/%d at offset %d: %v", f.topic, p, from, err)
	}
	return got, err
}

// follow calls read with each partition in turn and the offset that it last returned for it, until stop is closed. One
// read in rewindEvery starts at offset 0 again.
func (r *run) follow(stop <-chan struct{}, rate *pace, rewindEvery int, read func(p int32, from int64) (next int64)) {
	r.workers.Go(func() {
		var next [featurePartitions]int64
		for p := int32(0); rate.wait(stop); p = (p + 1) % featurePartitions {
			if rand.IntN(rewindEvery) == 0 {
				next[p] = 0
			}
			next[p] = read(p, next[p])
		}
	})
}

// requireWork fails the run if a feature did no work that Verdict.Counts has no count for.
func (r *run) requireWork(h *check.History, v *check.Verdict) {
	for _, name := range []string{check.WorkCompacted, check.WorkTombstonesExpired, check.WorkShareFinished,
		check.WorkShareRedeliveries, check.WorkShareOffsets, check.WorkTxnReads} {
		if v.Work[name] == 0 {
			r.failf("the history has no %s", name)
		}
	}
	if !slices.ContainsFunc(h.Transactions.Txns, func(t check.Txn) bool { return t.Fenced }) {
		r.failf("no transactional producer was fenced")
	}
	if !slices.ContainsFunc(h.Transactions.Offsets, func(o check.OffsetRead) bool { return o.Offset > 0 }) {
		r.failf("no transaction committed a consumer offset")
	}
}

// requireCanaries fails the run unless each feature's history can be falsified, and every falsification is rejected. It
// returns the names of the rejected ones.
func (r *run) requireCanaries(h *check.History) (rejected []string) {
	for _, part := range []struct {
		name    string
		history check.History
	}{
		{"transactions", check.History{Transactions: h.Transactions}},
		{"compaction", check.History{Features: check.Features{Keyed: h.Features.Keyed}}},
		{"share groups", check.History{Features: check.Features{Shares: h.Features.Shares}}},
	} {
		var saved bytes.Buffer
		require.NoError(r.t, check.Encode(&saved, &part.history))
		applied := false
		for _, f := range check.Falsifications() {
			falsified, err := check.Decode(bytes.NewReader(saved.Bytes()))
			require.NoError(r.t, err)
			if !f.Apply(falsified) {
				continue
			}
			applied = true
			if (check.Sick{Kind: f.Finds}).Found(check.Judge(falsified, check.Counts{})) {
				rejected = append(rejected, f.Name)
			} else {
				r.failf("the checkers did not report %s for the canary %q", f.Finds, f.Name)
			}
		}
		if !applied {
			r.failf("no canary applies to the history of %s", part.name)
		}
	}
	return rejected
}
