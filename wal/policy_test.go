package wal_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

const policySync = time.Millisecond

// policyLog is an idle log on a simulated disk whose commits take policySync.
type policyLog struct {
	*wal.Log
	h       host.Host
	sc      *host.Scope
	commits []time.Duration // when each began, from start
	start   host.Time
}

func withPolicy(t *testing.T, policy wal.CommitPolicy, fn func(l *policyLog) error) *policyLog {
	t.Helper()
	l := &policyLog{}
	disk := sim.DiskConfig{Write: sim.Latency{Min: 1, Max: 1}, Sync: sim.Latency{Min: policySync - 1, Max: policySync - 1}}
	newBench(t, sim.Config{Disk: disk}).do(func(h host.Host, sc *host.Scope) (err error) {
		l.Log, _, err = open(h, sc, func(c *wal.Config, _ *wal.Expect) {
			c.Commit = policy
			c.Committed = func(began host.Time, _ int) { l.commits = append(l.commits, began.Sub(l.start)) }
		})
		if err := errors.Join(err, h.Sleep(sc, time.Second)); err != nil {
			return err
		}
		l.h, l.sc, l.start = h, sc, h.Now()
		return fn(l)
	})
	return l
}

// add appends an entry and lets a while pass.
func (l *policyLog) add(size int, then time.Duration) error {
	return errors.Join(l.Append(l.sc, 0, newRecord(l.h, 1, 0, payload(0, size))), l.h.Sleep(l.sc, then))
}

func TestCommitPolicyTiming(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		policy wal.CommitPolicy
		want   []time.Duration // for entries of 1,000 bytes at 0, 3, 6 and 9 ms
	}{
		{wal.CommitPolicy{}, []time.Duration{0, 3 * ms, 6 * ms, 9 * ms}},
		{wal.CommitPolicy{Adaptive: true}, []time.Duration{0, 3 * ms, 6 * ms, 9 * ms}},
		{wal.CommitPolicy{Delay: 4 * ms}, []time.Duration{4 * ms, 10 * ms}},
		{wal.CommitPolicy{Delay: 20 * ms, Bytes: 3000}, []time.Duration{6 * ms, 29 * ms}},
		{wal.CommitPolicy{Rate: 125}, []time.Duration{0, 8 * ms, 16 * ms}},
		{wal.CommitPolicy{Delay: ms, Bytes: 1, Rate: 100}, []time.Duration{0, 10 * ms}},
	} {
		l := withPolicy(t, c.policy, func(l *policyLog) error {
			return errors.Join(l.add(1000, 3*ms), l.add(1000, 3*ms), l.add(1000, 3*ms), l.add(1000, time.Second))
		})
		require.Equal(t, c.want, l.commits, "%s", c.policy)
	}
}

func TestCommitDelayIsNotAHungDiskAndAcknowledgesNothing(t *testing.T) {
	var syncing host.Time
	var durable, acked wal.Position
	var stats wal.Stats
	withPolicy(t, wal.CommitPolicy{Delay: 50 * time.Millisecond}, func(l *policyLog) error {
		err := l.add(100, 49*time.Millisecond)
		syncing, durable = l.SyncBegan(), l.Durable()
		err = errors.Join(err, l.h.Sleep(l.sc, 3*time.Millisecond))
		acked, stats = l.Durable(), l.Stats()
		return err
	})
	require.Zero(t, syncing)
	require.Zero(t, durable)
	require.Positive(t, acked)
	require.EqualValues(t, 1, stats.Delayed)
	require.Equal(t, 50*time.Millisecond, stats.DelayTime)
}

// stateRecord is the entry with which a partition opens.
type stateRecord struct{ *record }

func (r stateRecord) Place(dst []byte, at wal.Extent) (wal.Entry, error) {
	e, err := r.record.Place(dst, at)
	e.Kind, e.Count = wal.KindState, 0
	return e, err
}

func TestCommitDelayIsInterrupted(t *testing.T) {
	slowest := wal.CommitPolicy{Delay: wal.MaxCommitDelay, Rate: wal.MinCommitRate}
	for name, interrupt := range map[string]func(l *policyLog) error{
		"close":      func(l *policyLog) error { return l.Close(l.sc) },
		"full frame": func(l *policyLog) error { return l.add(l.MaxEntry(), 0) },
		"reserved":   func(l *policyLog) error { return l.AppendReserved(l.sc, 0, newRecord(l.h, 1, 1, payload(1, 10))) },
		"state": func(l *policyLog) error {
			return l.Append(l.sc, 0, stateRecord{newRecord(l.h, 2, 0, payload(0, 10))})
		},
	} {
		l := withPolicy(t, slowest, func(l *policyLog) error {
			return errors.Join(l.add(5000, 5*time.Millisecond), interrupt(l), l.h.Sleep(l.sc, time.Second))
		})
		require.Equal(t, 5*time.Millisecond, l.commits[0], name)
	}
}

func TestCommitDelayEndsWhenAnAppendWaitsForSpace(t *testing.T) {
	var appended, durable wal.Position
	withPolicy(t, wal.CommitPolicy{Delay: wal.MaxCommitDelay}, func(l *policyLog) error {
		for {
			err := l.Append(l.sc, l.h.Now().Add(5*policySync), newRecord(l.h, 1, 0, payload(0, 1000)))
			if errors.Is(err, host.ErrTimeout) {
				appended, durable = l.End(), l.Durable()
				return nil
			}
			if err := errors.Join(err, l.h.Sleep(l.sc, policySync/4)); err != nil {
				return err
			}
		}
	})
	require.Greater(t, appended, wal.Position(ringBytes/2))
	require.Equal(t, appended, durable)
}

func TestSuperblocksAreWrittenDuringACommitDelay(t *testing.T) {
	var before, after wal.Stats
	withPolicy(t, wal.CommitPolicy{Delay: wal.MaxCommitDelay}, func(l *policyLog) error {
		err := errors.Join(l.add(100, time.Second), l.add(100, time.Millisecond))
		before = l.Stats()
		l.Trim(l.Durable())
		err = errors.Join(err, l.h.Sleep(l.sc, 2*policySync))
		after = l.Stats()
		return err
	})
	require.Equal(t, before.Frames, after.Frames)
	require.Equal(t, before.Superblocks+1, after.Superblocks)
}

func TestALostFenceEndsACommitDelay(t *testing.T) {
	var fence, outcome error
	var waited time.Duration
	newBench(t, sim.Config{}).do(func(h host.Host, sc *host.Scope) error {
		l, _, err := open(h, sc, func(c *wal.Config, _ *wal.Expect) {
			c.Commit, c.Fence = wal.CommitPolicy{Delay: wal.MaxCommitDelay}, func() error { return fence }
		})
		if err != nil {
			return err
		}
		r := newRecord(h, 1, 0, payload(0, 100))
		err = errors.Join(l.Append(sc, 0, r), h.Sleep(sc, 20*time.Millisecond))
		lost := h.Now()
		fence = errors.New("taken over")
		_ = l.CheckFence() // the draft reports it
		outcome, waited = r.wait(), h.Now().Sub(lost)
		return err
	})
	require.ErrorIs(t, outcome, wal.ErrFenced)
	require.Zero(t, waited)
}

func TestOpenRefusesASizeWithoutATimeBound(t *testing.T) {
	var err error
	newBench(t, sim.Config{}).do(func(h host.Host, sc *host.Scope) error {
		_, _, err = open(h, sc, func(c *wal.Config, _ *wal.Expect) { c.Commit.Bytes = 4096 })
		return nil
	})
	require.ErrorContains(t, err, "commit policy size=4KiB: size needs a time bound")
}
