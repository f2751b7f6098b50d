package health

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/observe/failing"
)

// TaskFailing is the cause of a background task that keeps failing. It is no outage and leaves the node ready: clients
// are served meanwhile, or another cause says why not.
const TaskFailing Cause = "task_failing"

func (r *Report) addFailingTasks(tasks []failing.Task) {
	for _, task := range tasks {
		r.FailingTasks = append(r.FailingTasks, task.Name)
		message := fmt.Sprintf("the background task %s keeps failing, so %s; see the log", task.Name, task.Consequence)
		r.Problems = append(r.Problems, Problem{Cause: TaskFailing, Message: message})
	}
}

// Fails reports whether a background task keeps failing.
func (r Report) Fails(task failing.Task) bool { return slices.Contains(r.FailingTasks, task.Name) }
