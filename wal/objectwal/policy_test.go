package objectwal_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

const (
	ms     = time.Millisecond
	linger = 100 * ms
)

var (
	adaptive    = objectwal.Config{Linger: linger, Commit: wal.CommitPolicy{Adaptive: true}}
	fixedLinger = objectwal.Config{Linger: linger}
	immediate   = objectwal.Config{Linger: objectwal.NoLinger}
)

// distantStore takes a time for each request and keeps nothing.
type distantStore struct {
	objectstore.Store
	h               host.Host
	latency, jitter time.Duration
	rng             *rand.Rand

	puts, putting, mostPutting, deletes int
}

func (s *distantStore) wait(sc *host.Scope) error {
	return s.h.Sleep(sc, s.latency+time.Duration(s.rng.Int64N(int64(s.jitter)+1)))
}

func (s *distantStore) PutIfAbsent(sc *host.Scope, _ string, _ objectstore.Body) error {
	s.puts++
	s.putting++
	s.mostPutting = max(s.mostPutting, s.putting)
	defer func() { s.putting-- }()
	return s.wait(sc)
}

func (s *distantStore) GetRange(sc *host.Scope, _ string, _ int64, _ []byte) error {
	if err := s.wait(sc); err != nil {
		return err
	}
	return objectstore.ErrNotFound
}

func (s *distantStore) Delete(sc *host.Scope, _ string) error {
	s.deletes++
	return s.wait(sc)
}

// trial is a log on a distantStore, with what its producers saw.
type trial struct {
	h     host.Host
	sc    *host.Scope
	log   *objectwal.Log
	store *distantStore
	size  int // of a record
	took  []time.Duration
	stats wal.Stats // at the end
}

// timedDraft reports its latency to the trial.
type timedDraft struct {
	trial *trial
	sent  host.Time
	done  host.Future[struct{}]
}

func (d *timedDraft) Size() int { return d.trial.size }

func (d *timedDraft) Place([]byte, wal.Extent) (wal.Entry, error) {
	return wal.Entry{Stream: 1, Epoch: 1, Kind: wal.KindData, Count: 1}, nil
}

func (d *timedDraft) Durable(err error) {
	d.trial.took = append(d.trial.took, d.trial.h.Now().Sub(d.sent))
	d.done.Complete(struct{}{}, err)
}

// load is the work of a trial's producers. It returns when their records are acknowledged.
type load func(*trial) error

// send appends one record after each gap, and waits for the last acknowledgement.
func (r *trial) send(gaps ...time.Duration) error {
	var d *timedDraft
	for _, gap := range gaps {
		if err := r.h.Sleep(r.sc, gap); err != nil {
			return err
		}
		d = &timedDraft{trial: r, sent: r.h.Now()}
		d.done.Init(r.h)
		if err := r.log.Append(r.sc, 0, d); err != nil {
			return err
		}
	}
	_, err := d.done.Wait(r.sc, 0)
	return err
}

// openLoop repeats a pattern of gaps, whatever is acknowledged.
func openLoop(times int, gaps ...time.Duration) load {
	return func(r *trial) error { return r.send(slices.Repeat(gaps, times)...) }
}

// closedLoop is openLoop, but waits for the acknowledgements before each repetition.
func closedLoop(times int, gaps ...time.Duration) load {
	return func(r *trial) (err error) {
		for i := 0; i < times && err == nil; i++ {
			err = r.send(gaps...)
		}
		return err
	}
}

func poisson(records int, meanGap time.Duration) load {
	rng, gaps := rand.New(rand.NewPCG(1, 2)), make([]time.Duration, records)
	for i := range gaps {
		gaps[i] = time.Duration(rng.ExpFloat64() * float64(meanGap))
	}
	return openLoop(1, gaps...)
}

// runTrial runs a load of 100-byte records on 64 KiB slabs, where 16 KiB fill an object.
func runTrial(t *testing.T, cfg objectwal.Config, latency, jitter time.Duration, work load) *trial {
	t.Helper()
	w := sim.New(sim.Config{Seed: 1, Limit: host.Time(24 * time.Hour)})
	r := &trial{size: 100}
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) (err error) {
		r.h, r.sc = h, sc
		r.store = &distantStore{Store: w.Store(h), h: h, latency: latency, jitter: jitter, rng: rand.New(rand.NewPCG(3, 4))}
		cfg.Store, cfg.Bytes, cfg.Parallel = r.store, 16<<10, 32
		cfg.Objects = cmp.Or(cfg.Objects, 1<<20)
		cfg.Slabs, err = wal.NewSlabPool(h, 16, 64<<10)
		if err == nil {
			r.log, err = objectwal.Create(nil, h, cfg, wal.Identity{WAL: testID})
		}
		if err == nil {
			err = work(r)
			r.stats = r.log.Stats()
		}
		return err
	}))
	require.NoError(t, w.Close())
	return r
}

func (r *trial) percentile(p int) time.Duration {
	return slices.Sorted(slices.Values(r.took))[(len(r.took)-1)*p/100]
}

func TestEachPolicyHasItsLatencyAndPUTs(t *testing.T) {
	by := func(p wal.CommitPolicy) objectwal.Config { return objectwal.Config{Linger: linger, Commit: p} }
	shortLinger, limited := adaptive, adaptive
	shortLinger.Linger, limited.Linger, limited.Commit.Rate = 10*ms, 10*ms, 20
	lone, sparse, steady := closedLoop(100, 0), openLoop(100, time.Second), openLoop(1000, ms)
	for _, c := range []struct {
		name  string
		cfg   objectwal.Config
		work  load
		worst time.Duration
		puts  int
	}{
		{"fixed linger, one in flight", fixedLinger, lone, 130 * ms, 100},
		{"adaptive, one in flight", adaptive, lone, 100 * ms, 100},
		{"adaptive with a short linger, one in flight", shortLinger, lone, 30 * ms, 100},
		{"adaptive with a rate, one in flight", limited, lone, 50 * ms, 100},
		{"adaptive, sparse", adaptive, sparse, 30 * ms, 100},
		{"adaptive, steady", adaptive, steady, 130 * ms, 11},
		{"immediate, one in flight", immediate, lone, 30 * ms, 100},
		{"immediate, steady", immediate, steady, 44 * ms, 267},
		{"delay, sparse", by(wal.CommitPolicy{Delay: 20 * ms}), sparse, 50 * ms, 100},
		{"delay, steady", by(wal.CommitPolicy{Delay: 20 * ms}), steady, 50 * ms, 49},
		{"size, steady", by(wal.CommitPolicy{Delay: 50 * ms, Bytes: 1000}), steady, 39 * ms, 100},
		{"rate, sparse", by(wal.CommitPolicy{Rate: 20}), sparse, 30 * ms, 100},
		{"rate, steady", by(wal.CommitPolicy{Rate: 20}), steady, 80 * ms, 21},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := runTrial(t, c.cfg, 30*ms, 0, c.work)
			require.InDelta(t, c.worst, r.percentile(100), float64(ms))
			require.InDelta(t, c.puts, r.store.puts, 1)
		})
	}
}

func TestOnlyThePolicysWaitCountsAsADelay(t *testing.T) {
	require.Zero(t, runTrial(t, immediate, 30*ms, 0, openLoop(100, ms)).stats.Delayed)
	stats := runTrial(t, adaptive, 30*ms, 0, closedLoop(11, 0)).stats
	require.Equal(t, uint64(10), stats.Delayed)
	require.InDelta(t, 10*70*ms, stats.DelayTime, float64(ms))
	require.Equal(t, stats.DelayTime, stats.BudgetWait)
}

func TestFullObjectsArePipelinedWithinTheSlabs(t *testing.T) {
	for _, cfg := range []objectwal.Config{adaptive, immediate, {Commit: wal.CommitPolicy{Rate: 10}}} {
		// Three of the smaller records fit in a slab. Each of the larger ones takes one of the 16 slabs.
		for size, want := range map[int]int{19 << 10: 32, 40 << 10: 16} {
			var took time.Duration
			r := runTrial(t, cfg, 150*ms, 0, func(r *trial) error {
				r.size = size
				began := r.h.Now()
				err := openLoop(10*want, 0)(r)
				took = r.h.Now().Sub(began)
				return err
			})
			require.Equal(t, want, r.store.mostPutting, "%s, %d bytes", cfg.Commit, size)
			require.InDelta(t, 10*150*ms, took, float64(ms), "%s, %d bytes", cfg.Commit, size)
		}
	}
}

func TestEntriesFillAnObjectByTheirFullSize(t *testing.T) {
	cfg := objectwal.Config{Linger: time.Hour, FullSize: func([]byte) int64 { return 4 << 10 }}
	r := runTrial(t, cfg, 30*ms, 0, openLoop(100, 10*ms))
	require.EqualValues(t, 25, r.stats.Frames, "four entries count for 16 KiB")
}

func TestSmallObjectsTakeAtMostEightPUTs(t *testing.T) {
	r := runTrial(t, immediate, 10*ms, 100*ms, openLoop(1000, ms))
	require.Equal(t, 8, r.store.mostPutting)
}

func TestAFenceCheckTakesOneRoundTrip(t *testing.T) {
	runTrial(t, immediate, 30*ms, 0, func(r *trial) error {
		r.size = 19 << 10
		for range 20 {
			d := &timedDraft{trial: r}
			d.done.Init(r.h)
			require.NoError(t, r.log.Append(r.sc, 0, d))
		}
		require.NoError(t, r.h.Sleep(r.sc, ms))
		require.Equal(t, 20, r.store.putting)
		began := r.h.Now()
		require.NoError(t, r.log.CheckFence(r.sc))
		require.InDelta(t, 30*ms, r.h.Now().Sub(began), float64(ms))
		return nil
	})
}

func TestDeletesKeepUpWithImmediateCommits(t *testing.T) {
	r := runTrial(t, immediate, 30*ms, 0, func(r *trial) error {
		if err := openLoop(1000, ms)(r); err != nil {
			return err
		}
		r.log.Trim(r.log.Durable())
		r.log.Carried(r.log.Durable())
		return r.h.Sleep(r.sc, time.Second)
	})
	require.Equal(t, r.store.puts, r.store.deletes)
}
