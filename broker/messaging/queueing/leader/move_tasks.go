package leader

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

const (
	// MoveTasksKept is how many tasks a queue remembers.
	MoveTasksKept = 10
	// MoveRunning is the status of a task that can be canceled.
	MoveRunning = topicconfig.MoveRunning

	// moveReportEvery spaces the metadata writes that only report progress.
	moveReportEvery = 5 * time.Second
	// moveStepsAtOnce bounds the batches that a broker's tasks have in memory.
	moveStepsAtOnce = 4
)

// MoveTask is stored with the settings of its queue.
type MoveTask = topicconfig.MoveTask

// MoveTasks runs redrives in the background, as SQS's message move tasks do. Front ends call Start, List and Cancel on
// any broker, which only use the queue's settings. Maintenance then resumes the task at the queue's leader, at most
// once for each partition. The queue's delivery state is the task's progress, so the next leader continues it after a
// failover. It is safe for concurrent use.
type MoveTasks struct {
	cluster *cluster.Client
	leader  *Leader
	steps   host.Semaphore

	mu      host.Mutex // guards running
	running map[*replica.Partition]bool
}

func (m *MoveTasks) init(l *Leader) {
	m.leader = l
	m.cluster = l.cluster
	m.running = map[*replica.Partition]bool{}
	m.steps.Init(m.cluster.Host, moveStepsAtOnce)
	m.mu.Init(m.cluster.Host)
}

// Start stores a new task for the queue name, and returns the task's id. The caller sets the task's To, Rate and
// Grantor.
func (m *MoveTasks) Start(sc *host.Scope, name string, task MoveTask, guard RedriveGuard) (string, error) {
	if err := m.cluster.CatchUp(sc); err != nil {
		return "", err
	}
	r := &redrive{cluster: m.cluster, leader: m.leader, want: Redrive{Queue: name, To: task.To}, guard: guard}
	if err := r.begin(sc); err != nil {
		return "", err
	}
	if err := m.checkQueues(r.from, m.cluster.Topics.Live(queuedef.TopicName(task.To))); err != nil {
		return "", err
	}
	stats, err := m.leader.queues.Stats(sc, queuedef.Queue{Name: name, ID: r.from.ID})
	if err != nil {
		return "", err
	}
	id := m.cluster.Member.NewID()
	task.ID = fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
	task.Status = MoveRunning
	task.Started = m.cluster.Wall()
	task.End = r.done.Ends[0]
	task.Total = stats.Visible + stats.InFlight + stats.Delayed
	return task.ID, m.cluster.Rewrite(sc, r.from, func(q *topicconfig.Queue) error {
		switch {
		case len(q.Moves) > 0 && q.Moves[0].ID == task.ID: // an earlier attempt has stored it
		case q.ActiveMove() != nil:
			return queuedef.Invalid("the queue %.260q already has a running move task; wait for it, or cancel it", name)
		default:
			q.Moves = append([]MoveTask{task}, q.Moves[:min(len(q.Moves), MoveTasksKept-1)]...)
		}
		return nil
	})
}

// checkQueues returns why a task cannot move messages between two queues. to is nil if each message returns to its
// source.
func (m *MoveTasks) checkQueues(from, to *replica.Topic) error {
	feeds := func(t *replica.Topic) bool {
		return !t.Deleting && queuedef.TopicName(queuedef.DeclaredOf(t).DeadLetter) == from.Name
	}
	switch {
	case !slices.ContainsFunc(m.cluster.Topics.All(), feeds):
		return queuedef.Invalid("%s is not the dead-letter queue of any queue; use weir queue redrive", from.Name)
	case len(from.Partitions) > 1:
		return queuedef.Invalid("%s has several partitions; use weir queue redrive", from.Name)
	case to != nil && queuedef.DeclaredOf(to).FIFO != queuedef.DeclaredOf(from).FIFO:
		return queuedef.Invalid("the source and the destination must both be FIFO, or neither")
	}
	return nil
}

// current returns a queue's topic with every change that was confirmed before.
func (m *MoveTasks) current(sc *host.Scope, name string) (*replica.Topic, error) {
	if err := m.cluster.CatchUp(sc); err != nil {
		return nil, err
	}
	return m.cluster.Find(sc, name)
}

// List returns the tasks of a queue, the latest first.
func (m *MoveTasks) List(sc *host.Scope, name string) ([]MoveTask, error) {
	t, err := m.current(sc, name)
	if err != nil {
		return nil, err
	}
	return slices.Clone(queuedef.DeclaredOf(t).Moves), nil
}

// Cancel has a task stop after its current step, and returns how many messages it has reported as moved.
func (m *MoveTasks) Cancel(sc *host.Scope, name, id string) (moved int64, _ error) {
	t, err := m.current(sc, name)
	if err != nil {
		return 0, err
	}
	err = m.update(sc, t, id, func(task *MoveTask) {
		task.Status = topicconfig.MoveCancelling
		moved = task.Moved
	})
	return moved, err
}

// update changes a task that has not ended.
func (m *MoveTasks) update(sc *host.Scope, t *replica.Topic, id string, change func(*MoveTask)) error {
	return m.cluster.Rewrite(sc, t, func(q *topicconfig.Queue) error {
		task := q.ActiveMove()
		if task == nil || task.ID != id {
			return queuedef.NotFound("running move task", id)
		}
		change(task)
		return nil
	})
}

// resume runs a task of a partition that this broker leads, unless one is running.
func (m *MoveTasks) resume(p *replica.Partition, task MoveTask) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running[p] {
		return
	}
	m.running[p] = true
	m.cluster.Go("broker.queue.movetask", func(sc *host.Scope) {
		m.run(sc, p, &task)
		m.mu.Lock()
		delete(m.running, p)
		m.mu.Unlock()
		p.VisitQueueBy(m.cluster.Wall() + promptVisitMs) // the next task may have been stored meanwhile
	})
}

// run performs the steps of a task until the stored task has ended, or the partition is closed. task is this leader's
// copy. It runs ahead of the one in the metadata, which run updates every moveReportEvery and at the end.
func (m *MoveTasks) run(sc *host.Scope, p *replica.Partition, task *MoveTask) {
	task.Status = MoveRunning // even if it is being canceled: the loop finds that in the stored task
	reportAt := m.cluster.Now()
	for pause := time.Duration(0); m.cluster.Host.Sleep(sc, pause) == nil && !m.cluster.Supervisor.Draining(); {
		t := m.cluster.Topics.ByID(p.TopicID())
		if t == nil || t.Deleting || !p.IsOpen() {
			return
		}
		stored := queuedef.DeclaredOf(t).ActiveMove()
		pause = time.Second
		switch {
		case stored == nil || stored.ID != task.ID:
			return
		case task.Status != MoveRunning: // it has ended, but that is not stored yet
		case stored.Status == topicconfig.MoveCancelling:
			task.Status = topicconfig.MoveCancelled
		case m.step(sc, t, p, task) && task.Rate == 0:
			pause = 0
		}
		if task.Status == MoveRunning && (task.Moved <= stored.Moved || m.cluster.Now() < reportAt) {
			continue
		}
		reportAt = m.cluster.Now().Add(moveReportEvery)
		_ = m.update(sc, t, task.ID, func(stored *MoveTask) { // after a failure, a later turn reports
			stored.Moved = max(stored.Moved, task.Moved)
			if task.Status != MoveRunning {
				stored.Status = task.Status
				stored.Failure = task.Failure
				stored.Missing = task.Missing
			}
		})
	}
}

// step moves up to task.Rate messages, notes the outcome in task, and reports whether more are visible.
func (m *MoveTasks) step(sc *host.Scope, t *replica.Topic, p *replica.Partition, task *MoveTask) (more bool) {
	if m.steps.Acquire(sc, 1) != nil {
		return false
	}
	want := Redrive{
		Queue: cmp.Or(queuedef.DeclaredOf(t).Name, t.Name), ID: t.ID, To: task.To, Max: task.Rate, Ends: []int64{task.End},
	}
	done, err := m.leader.redriveAs(sc, task.Grantor, want)
	m.steps.Release(1)
	task.Moved += int64(done.Moved)
	switch failure := cmp.Or(err, done.Refusal); {
	// An error other than these two may be temporary, so the task goes on.
	case err != nil && !errors.Is(err, queuedef.ErrNotFound) && !errors.Is(err, queuedef.ErrInvalid):
	case err == nil && (done.Ends != nil || task.Rate > 0 && done.Moved == task.Rate):
		return true
	case err == nil && m.isFinishedBelow(sc, p, task.End):
		task.Status = topicconfig.MoveCompleted
	case failure != nil:
		task.Status = topicconfig.MoveFailed
		task.Failure = fmt.Sprintf("%.300s", failure)
		task.Missing = errors.Is(failure, queuedef.ErrNotFound)
	}
	return false
}

// isFinishedBelow reports whether every message below an offset is finished. A leased message is not, so a task does
// not complete while the messages that a failed leader was moving are still hidden.
func (m *MoveTasks) isFinishedBelow(sc *host.Scope, p *replica.Partition, offset int64) bool {
	floor, end, err := p.Bounds()
	if err == nil && floor < end {
		err = m.leader.partitionQueue(p, "", true).modify(sc,
			func(d *queue.Dispatcher, _ int64) { floor = max(floor, d.Floor()) })
	}
	return err == nil && floor >= min(offset, end) // a restored log may be shorter
}
