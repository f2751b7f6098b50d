package recording

import (
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/check"
)

// Seed is the recording of a run with the simulator's own clients, whose records can be recognized in raw bytes.
type Seed struct {
	Cluster
	IsReplay bool // the run was that of a plan

	Writes  []Write
	Deletes []Delete
	Acks    []Ack
	Faults  []Fault
	Notes   []Note
	Replies map[Request]Reply
	// Places has the offsets that acknowledgements and audits have shown.
	Places map[Place]check.Value
}

// Write is a synced write or a PUT that has records.
type Write struct {
	At     time.Duration
	Node   string // "" if that is not known
	Key    string // of the object; "" for a file
	IsWAL  bool
	Values []check.Value
}

// Delete is the deletion of an object.
type Delete struct {
	At  time.Duration
	Key string
}

// Ack is the acknowledgement of a batch, in any protocol.
type Ack struct {
	At     time.Duration
	Node   string // "" if the protocol's client does not tell
	Place         // of its first record; the offset is negative if the protocol tells none
	Values []check.Value
}

// Place is an offset of a partition.
type Place struct {
	Partition check.Partition
	Offset    int64
}

// Fault is a fault that was carried out. One that a client carries out has no target.
type Fault struct {
	At   time.Duration
	Step fault.Step
	Node string // whose task met it, if any
	// Until is when it was healed, if it had not ended by itself before. It is 0 if nothing has healed it.
	Until time.Duration
}

// Note is something that a client did outside the history's operations.
type Note struct {
	At           time.Duration
	Source, Text string
	Records      []string
	IsInvolved   bool // the failure's message names one of its records, sessions or keys
}

// Request identifies an operation of the history.
type Request struct {
	Client    int32
	Call      int64
	Partition check.Partition
}

// RequestOf returns the key of an operation in Seed.Replies.
func RequestOf(op *check.Op) Request { return Request{op.Client, op.Call, op.Partition} }

// Reply is how an operation ended: when its client had the response or gave up, and which node it had asked last.
type Reply struct {
	At   time.Duration
	Node string
}
