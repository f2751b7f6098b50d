package topicconfig

// MoveStatus is the state of a MoveTask, as SQS spells it.
type MoveStatus string

// A task begins as MoveRunning, and ends in one of the last three.
const (
	MoveRunning    MoveStatus = "RUNNING"
	MoveCancelling MoveStatus = "CANCELLING"
	MoveCancelled  MoveStatus = "CANCELLED"
	MoveCompleted  MoveStatus = "COMPLETED"
	MoveFailed     MoveStatus = "FAILED"
)

// MoveTask is a redrive that a queue's leader performs for a user. It is stored from feature level 7.
type MoveTask struct {
	ID      string  `json:"id"`
	To      string  `json:"to,omitempty"`   // empty for the source of each message
	Rate    int     `json:"rate,omitempty"` // messages a second; 0 is no limit
	Grantor Grantor `json:"grantor"`
	Started int64   `json:"started"`
	End     int64   `json:"end,omitempty"`   // the messages below this offset move
	Total   int64   `json:"total,omitempty"` // how many those were at the start

	Status  MoveStatus `json:"status"`
	Moved   int64      `json:"moved,omitempty"`
	Failure string     `json:"failure,omitempty"`
	Missing bool       `json:"missing,omitempty"` // the failure is that a destination does not exist
}

// ActiveMove returns the task that has not ended, or nil. q may be nil.
func (q *Queue) ActiveMove() *MoveTask {
	if q == nil || len(q.Moves) == 0 || q.Moves[0].Status != MoveRunning && q.Moves[0].Status != MoveCancelling {
		return nil
	}
	return &q.Moves[0]
}
