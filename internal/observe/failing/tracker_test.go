package failing

import (
	"errors"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

var errDenied = errors.New("access denied")

// rig is a log handler with a tracker and a manual clock.
type rig struct {
	slog.Handler
	tracker *Tracker
	now     host.Time
	lines   strings.Builder
}

func newRig() *rig {
	r := &rig{now: 1}
	r.Handler = slog.NewTextHandler(&r.lines, nil)
	r.tracker = NewTracker(func() host.Time { return r.now })
	return r
}

func (r *rig) FailingTasks() *Tracker { return r.tracker }

func (r *rig) report(second int, task Task, err error) {
	r.now = host.Time(1).Add(time.Duration(second) * time.Second)
	task.Report(slog.New(r), err)
}

func TestOnlyLastingFailuresAreReported(t *testing.T) {
	type attempts []struct {
		second int
		task   Task
		err    error
	}
	hourly := Merge.Every(time.Hour)
	for name, c := range map[string]struct {
		attempts attempts
		failing  bool
	}{
		"one failure":       {attempts{{0, Merge, errDenied}, {60, Scrub, nil}}, false},
		"brief":             {attempts{{0, Merge, errDenied}, {29, Merge, errDenied}}, false},
		"lasting":           {attempts{{0, Merge, errDenied}, {30, Merge, errDenied}}, true},
		"timeouts":          {attempts{{0, Merge, host.ErrTimeout}, {30, Merge, host.ErrTimeout}}, true},
		"cancelled":         {attempts{{0, Merge, errDenied}, {30, Merge, host.ErrCancelled}}, false},
		"a success between": {attempts{{0, Merge, errDenied}, {1, Merge, nil}, {30, Merge, errDenied}}, false},
		"recovered":         {attempts{{0, Merge, errDenied}, {30, Merge, errDenied}, {31, Merge, nil}}, false},
		"another subject":   {attempts{{0, Merge, errDenied}, {30, Merge, errDenied}, {31, Merge.For("b"), nil}}, true},
		"no longer tried":   {attempts{{0, Merge, errDenied}, {30, Merge, errDenied}, {150, Scrub, nil}}, false},
		"unrelated":         {attempts{{0, Merge, errDenied}, {3600, Merge, errDenied}}, false},
		"rarely tried":      {attempts{{0, hourly, errDenied}, {3600, hourly, errDenied}, {7100, Scrub, nil}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig()
			for _, a := range c.attempts {
				r.report(a.second, a.task, a.err)
			}
			if c.failing {
				require.Equal(t, []Task{Merge}, r.tracker.Failing())
			} else {
				require.Empty(t, r.tracker.Failing())
			}
		})
	}
}

func TestAnAlarmShowsAtOnceAndForAnHour(t *testing.T) {
	r := newRig()
	StoreConfirmation.Alarm(slog.New(r), errDenied)
	require.Contains(t, r.lines.String(), "access denied")
	r.report(3599, Scrub, nil)
	require.Equal(t, []Task{StoreConfirmation}, r.tracker.Failing())
	r.report(3600, Scrub, nil)
	require.Empty(t, r.tracker.Failing())
}

func TestManySubjectsTakeLittleMemoryAndFewLines(t *testing.T) {
	r := newRig()
	round := func(second int, err error) {
		for partition := range 1000 {
			r.report(second, Compaction.For(strconv.Itoa(partition)), err)
		}
	}
	for second := 0; second < 600; second += 30 {
		round(second, errDenied)
	}
	require.Len(t, r.tracker.tasks[Compaction.Name].streaks, subjectsMax)
	round(600, nil)
	require.Equal(t, 2, strings.Count(r.lines.String(), "access denied"))
	require.Equal(t, 1, strings.Count(r.lines.String(), "no longer failing"))
}

func TestEveryTaskIsListedAndDocumented(t *testing.T) {
	source, err := os.ReadFile("task.go")
	require.NoError(t, err)
	require.Len(t, Tasks, strings.Count(string(source), "= define("))
	manual, err := os.ReadFile("../../../docs/reference/health.md")
	require.NoError(t, err)
	for _, task := range Tasks {
		require.Contains(t, string(manual), "| `"+task.Name+"` |")
	}
}
