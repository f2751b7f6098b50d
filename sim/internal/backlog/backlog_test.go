package backlog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

const limit = 60

// await observes once per unit of time until the wait is over.
func await(t *testing.T, items func(w *Watch, now int) []string) (overdue []string, ended int) {
	w := New(0, limit)
	for at := 1; at <= 2*limit; at++ {
		if overdue, done := w.Observe(host.Time(at), items(w, at)); done {
			return overdue, at
		}
	}
	require.Fail(t, "the wait lasts longer than twice the limit")
	return nil, 0
}

func TestEachOrphanHasItsOwnAge(t *testing.T) {
	for name, c := range map[string]struct {
		churn    bool // there is always an orphan, and each lasts for 10
		from, to int  // when the object "x" is an orphan
		overdue  []string
		ended    int
	}{
		"no garbage":                    {ended: 1},
		"collected":                     {from: 1, to: 60, ended: 61},
		"leaked":                        {from: 1, to: 999, overdue: []string{"x"}, ended: 61},
		"endless churn":                 {churn: true, ended: 70},
		"leaked beside churn":           {churn: true, from: 1, to: 999, overdue: []string{"x"}, ended: 61},
		"leaked late beside churn":      {churn: true, from: 60, to: 999, overdue: []string{"x"}, ended: 120},
		"collected late beside churn":   {churn: true, from: 50, to: 100, ended: 101},
		"collected slowly beside churn": {churn: true, from: 20, to: 80, overdue: []string{"x"}, ended: 80},
	} {
		overdue, ended := await(t, func(_ *Watch, now int) (keys []string) {
			if c.churn {
				keys = append(keys, fmt.Sprint("usage-", now/10))
			}
			if c.from <= now && now <= c.to {
				keys = append(keys, "x")
			}
			return keys
		})
		require.Equal(t, c.overdue, overdue, name)
		require.Equal(t, c.ended, ended, name)
	}
}

func TestPendingUploadsAgeFromTheirOldestRecord(t *testing.T) {
	for name, c := range map[string]struct {
		trim  func(now int) int // the WAL ends at 1000 + 10 × now
		stuck bool
	}{
		"always a little behind": {func(now int) int { return 950 + 10*now }, false},
		"stuck":                  {func(int) int { return 500 }, true},
		"creeping":               {func(now int) int { return 500 + now }, true},
		"stuck later":            {func(now int) int { return 950 + 10*min(now, 30) }, true},
	} {
		overdue, _ := await(t, func(w *Watch, now int) []string {
			stats := stream.Stats{PendingBytes: 1, Trim: wal.Position(c.trim(now))}
			return w.PendingUpload("n1", stats, wal.Position(1000+10*now))
		})
		require.Equal(t, c.stuck, len(overdue) > 0, name)
	}
	require.Empty(t, New(0, limit).PendingUpload("n1", stream.Stats{}, 1000))
}
