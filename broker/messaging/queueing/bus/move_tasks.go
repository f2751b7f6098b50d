package bus

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/leader"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// MoveTask is a redrive that runs in the background.
type MoveTask = leader.MoveTask

// The constants of package queueing for a MoveTask.
const (
	MoveTasksKept = leader.MoveTasksKept
	MoveRunning   = leader.MoveRunning
)

// StartMove returns the id of a new task. Each of its steps is a Redrive with the client's permissions and quotas.
func (d DeadLetters) StartMove(sc *host.Scope, queue, to string, rate int) (string, error) {
	c := Client(d)
	queue = c.stored(queue)
	if err := c.begin(sc, "StartMoveTask", acl.Read, queuedef.Resource(queue)); err != nil {
		return "", err
	}
	task := MoveTask{To: c.stored(to), Rate: rate, Grantor: c.grantor()}
	task.Grantor.StoredUser = c.client != nil && c.client.HasStoredUser()
	id, err := c.service.MoveTasks.Start(sc, queue, task, redriveGuard{c})
	c.logChange("StartMoveTask", queue, fmt.Sprintf("task %s to %s", id, cmp.Or(task.To, toSources)), err)
	return id, c.hide(err)
}

// CancelMove stops a task, and returns about how many messages it has moved. It needs Read.
func (d DeadLetters) CancelMove(sc *host.Scope, queue, id string) (int64, error) {
	c := Client(d)
	queue = c.stored(queue)
	if err := c.begin(sc, "CancelMoveTask", acl.Read, queuedef.Resource(queue)); err != nil {
		return 0, err
	}
	moved, err := c.service.MoveTasks.Cancel(sc, queue, id)
	c.logChange("CancelMoveTask", queue, "task "+id, err)
	return moved, c.hide(err)
}

// Moves returns the tasks of a queue, the latest first. It needs Describe.
func (d DeadLetters) Moves(sc *host.Scope, queue string) ([]MoveTask, error) {
	c := Client(d)
	queue = c.stored(queue)
	if err := c.begin(sc, "ListMoveTasks", acl.Describe, queuedef.Resource(queue)); err != nil {
		return nil, err
	}
	tasks, err := c.service.MoveTasks.List(sc, queue)
	for i := range tasks {
		tasks[i].To = c.visible(tasks[i].To)
	}
	return tasks, c.hide(err)
}

// RedriveAs returns queueing.Deps.RedriveAs.
func RedriveAs(control *access.Control) queueing.RedriveFunc {
	return func(sc *host.Scope, s *queueing.Service, by queuedef.Grantor, want Redrive) (Redriven, error) {
		id := access.Identity{Principal: by.Principal, Host: by.Host, Namespace: tenant.Namespace(by.Namespace)}
		client := control.Absent(id, by.StoredUser)
		if err := client.CheckStanding(); err != nil {
			return Redriven{}, replica.Explain(ErrInvalid, err.Error())
		}
		done, err := DeadLetters(New(s).For(client)).step(sc, want)
		if errors.Is(err, ErrDenied) {
			err = replica.Explain(ErrInvalid, err.Error())
		}
		return done, err
	}
}
