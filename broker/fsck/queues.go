package fsck

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// checkQueues decodes the JSON of queues and subscriptions (docs/internals/format/queues.md).
func checkQueues(c *checker) {
	report := func(where string, err error) {
		if err != nil {
			c.find(Finding{Kind: State, Where: where, What: "is malformed: " + err.Error(), Do: doBug})
		}
	}
	for _, t := range c.state.Topics() {
		for _, setting := range t.Configs {
			if setting.Key == "queue.settings" {
				report("queue "+t.Name, checkMoveTasks(setting.Value))
			}
		}
	}
	const kind = metadatapb.EntityKind_ENTITY_KIND_BINDING
	for _, name := range c.state.Entities().Names(kind) {
		for _, setting := range c.state.Entities().Get(kind, name) {
			if setting.Key == "subscription" {
				report(fmt.Sprintf("subscription entity %.100q", name), checkSubscription(name, setting.Value))
			}
		}
	}
}

// checkMoveTasks checks the message move tasks in a queue's settings, which list the latest task first. It does not
// compare a task's end offset with the log, which a restore may have shortened.
func checkMoveTasks(settings string) error {
	var queue struct {
		Moves []struct {
			ID, Status              string
			Rate, End, Total, Moved uint64
		}
	}
	if err := json.Unmarshal([]byte(settings), &queue); err != nil {
		return err
	}
	for i, task := range queue.Moves {
		switch {
		case task.ID == "":
			return errors.New("a move task has no id")
		case slices.Contains([]string{"COMPLETED", "CANCELLED", "FAILED"}, task.Status):
		case task.Status != "RUNNING" && task.Status != "CANCELLING":
			return fmt.Errorf("move task %.40q has the unknown status %.40q", task.ID, task.Status)
		case i > 0:
			return fmt.Errorf("move task %.40q has not ended, and is not the latest", task.ID)
		}
	}
	return nil
}

func checkSubscription(entity, value string) error {
	var s struct {
		Name, Queue string
		ID          []byte
	}
	if err := json.Unmarshal([]byte(value), &s); err != nil {
		return err
	}
	// The entity is a binding. Its name ends with the destination "-", empty arguments, and the subscription's name.
	if !strings.HasSuffix(entity, " -  "+s.Name) || s.Queue == "" || len(s.ID) != 16 {
		return errors.New("it lacks its name, its queue or that queue's id")
	}
	return nil
}
