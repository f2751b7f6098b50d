package wal_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/wal"
)

// timedRecord reports how long after its append it became durable.
type timedRecord struct {
	*record
	durable func()
}

func (r timedRecord) Durable(err error) {
	if err == nil {
		r.durable()
	}
}

func drawPolicy(t *rapid.T) wal.CommitPolicy {
	policy := wal.CommitPolicy{Rate: rapid.SampledFrom([]int{0, wal.MinCommitRate, 300, 5000}).Draw(t, "rate")}
	policy.Delay = rapid.SampledFrom([]time.Duration{0, 0, policySync / 2, 7 * policySync}).Draw(t, "delay")
	if policy.Delay == 0 {
		policy.Adaptive = rapid.Bool().Draw(t, "adaptive")
	} else {
		policy.Bytes = rapid.SampledFrom([]int{0, 500, 4000}).Draw(t, "bytes")
	}
	return policy
}

// A lost wake-up leaves an entry waiting for the next append, or for ever.
func TestNoEntryWaitsLongerThanItsPolicyAllows(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		policy := drawPolicy(rt)
		gaps := rapid.SliceOfN(rapid.SampledFrom([]time.Duration{
			0, policySync / 10, policySync / 2, policySync, 3 * policySync, 150 * policySync,
		}), 1, 30).Draw(rt, "gaps")
		size := rapid.IntRange(1, 1500).Draw(rt, "size")

		var waits []time.Duration
		withPolicy(t, policy, func(l *policyLog) (err error) {
			for _, gap := range gaps {
				appended := l.h.Now()
				r := timedRecord{newRecord(l.h, 1, 0, payload(0, size)), func() {
					waits = append(waits, l.h.Now().Sub(appended))
				}}
				err = errors.Join(err, l.Append(l.sc, 0, r), l.h.Sleep(l.sc, gap))
			}
			return errors.Join(err, l.h.Sleep(l.sc, time.Second))
		})

		delay := policy.Delay
		if policy.Rate > 0 {
			delay = max(delay, time.Second/time.Duration(policy.Rate))
		}
		require.Len(rt, waits, len(gaps))
		for _, wait := range waits {
			// The commit in flight, a full frame, a superblock and the entry's own commit take one sync each.
			require.LessOrEqual(rt, wait, delay+4*policySync, "%s", policy)
		}
	})
}
