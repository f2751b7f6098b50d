package backlog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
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

func TestPendingUploadsMustMakeProgress(t *testing.T) {
	for name, c := range map[string]struct {
		inWAL func(now, offset int) bool // of the 1000 + 10 × now offsets that were written
		stuck bool
	}{
		"all uploaded":           {func(int, int) bool { return false }, false},
		"always a little behind": {func(now, offset int) bool { return offset >= 950+10*now }, false},
		"a slow backlog":         {func(now, offset int) bool { return offset >= now }, false},
		"stuck":                  {func(_, offset int) bool { return offset >= 500 }, true},
		"stuck later":            {func(now, offset int) bool { return offset >= 950+10*min(now, 30) }, true},
		"one stuck beside churn": {func(now, offset int) bool { return offset == 7 || offset >= 950+10*now }, true},
	} {
		overdue, _ := await(t, func(w *Watch, now int) []string {
			pending, _ := w.Stored(func(o fsck.Options) *fsck.Report {
				for offset := range 1000 + 10*now {
					if c.inWAL(now, offset) {
						o.Batch(fsck.Batch{Topic: "orders", Base: int64(offset)})
					}
				}
				return &fsck.Report{}
			})
			return pending
		})
		require.Equal(t, c.stuck, len(overdue) > 0, name)
	}
}
