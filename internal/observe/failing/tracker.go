package failing

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// threshold is how long a task must fail without a success. It outlasts an election and a failover.
	threshold = 30 * time.Second
	// patience is how long the tracker waits for the next report, beyond two periods. Work can end without a success, as
	// when its partition moves away, and must not be reported for ever.
	patience = 2 * time.Minute
	// alarmTime is for how long a task counts as failing after an alarm. It outlasts the delay of an alert.
	alarmTime = time.Hour
	// logEvery spaces the log lines of one task, whatever its number of subjects.
	logEvery = 5 * time.Minute
	// subjectsMax bounds the memory of a task that fails for every partition. Any one subject suffices to report it.
	subjectsMax = 64
)

// Tracker holds the current failures of one host's background tasks.
//
// Any task may report to it, under any lock: it calls nothing but the clock while it holds its own. A task counts as
// failing while one of its subjects has only failed for the threshold, and is still being retried.
type Tracker struct {
	now func() host.Time

	mu    host.Mutex
	tasks map[string]*taskState // by name; only those that have ever failed
}

type taskState struct {
	streaks  []streak
	loggedAt host.Time // when the log last said that the task keeps failing; 0 once it has said that it works
}

// streak is the consecutive failures of a task with one subject.
type streak struct {
	subject              string
	first, last, expires host.Time
}

// NewTracker returns a tracker that reads the time from now.
func NewTracker(now func() host.Time) *Tracker {
	return &Tracker{now: now, tasks: map[string]*taskState{}}
}

// Carrier is a slog.Handler that has a Tracker.
type Carrier interface{ FailingTasks() *Tracker }

// Of returns the tracker of a host's logger, or nil for any other logger.
func Of(log *slog.Logger) *Tracker {
	if carrier, ok := log.Handler().(Carrier); ok {
		return carrier.FailingTasks()
	}
	return nil
}

// Failing returns the tasks that keep failing, in the order of Tasks. A nil tracker has none.
func (t *Tracker) Failing() (tasks []Task) {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, task := range Tasks {
		if state := t.tasks[task.Name]; state != nil && state.failing(t.now()) {
			tasks = append(tasks, task)
		}
	}
	return tasks
}

func (t *Tracker) report(log *slog.Logger, task Task, err error) {
	switch {
	case errors.Is(err, host.ErrCancelled), errors.Is(err, host.ErrKilled):
		// An attempt that was interrupted proves nothing.
	case err == nil:
		if t.succeed(task) {
			log.Info("a background task is no longer failing", "name", task.Name)
		}
	default:
		if lasted, logDue := t.fail(task); logDue {
			log.Error("a background task keeps failing", "name", task.Name, "subject", task.subject,
				"for", lasted.Round(time.Second), "consequence", task.Consequence, "error", err)
		}
	}
}

// alarm gives a task a streak that has reached the threshold already.
func (t *Tracker) alarm(task Task) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	lasting := streak{first: now.Add(-threshold), last: now, expires: now.Add(alarmTime)}
	t.tasks[task.Name] = &taskState{streaks: []streak{lasting}}
}

// succeed ends a streak, and reports whether that ends a failure which the log has announced.
func (t *Tracker) succeed(task Task) (recovered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.tasks[task.Name]
	if state == nil {
		return false
	}
	state.streaks = slices.DeleteFunc(state.streaks, func(s streak) bool { return s.subject == task.subject })
	if state.loggedAt == 0 || state.failing(t.now()) {
		return false
	}
	state.loggedAt = 0
	return true
}

// fail begins or extends a streak.
func (t *Tracker) fail(task Task) (lasted time.Duration, logDue bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.tasks[task.Name]
	if state == nil {
		state = &taskState{}
		t.tasks[task.Name] = state
	}
	now := t.now()
	state.streaks = slices.DeleteFunc(state.streaks, func(s streak) bool { return now >= s.expires })
	i := slices.IndexFunc(state.streaks, func(s streak) bool { return s.subject == task.subject })
	if i < 0 {
		if len(state.streaks) == subjectsMax {
			return 0, false
		}
		i = len(state.streaks)
		state.streaks = append(state.streaks, streak{subject: task.subject, first: now})
	}
	s := &state.streaks[i]
	s.last = now
	s.expires = now.Add(2*task.period + patience)
	lasted = now.Sub(s.first)
	if lasted < threshold || state.loggedAt != 0 && now.Sub(state.loggedAt) < logEvery {
		return lasted, false
	}
	state.loggedAt = now
	return lasted, true
}

func (state *taskState) failing(now host.Time) bool {
	return slices.ContainsFunc(state.streaks, func(s streak) bool {
		return s.last.Sub(s.first) >= threshold && now < s.expires
	})
}
