package spec

import (
	"fmt"
	"math"
	"sort"
)

// Time is an instant on one clock that all clients share. An event precedes another only if its Time is lower.
type Time = int64

// Always precedes every event, and Never follows every event.
const (
	Always Time = math.MinInt64
	Never  Time = math.MaxInt64
)

// None stands for an offset that an answer does not have.
const None = -1

// Promise names what a Violation breaks. docs/guarantees.md states each in words.
type Promise string

// The promises.
const (
	AckedDurable   Promise = "AckedDurable"   // a record stays at the offset at which a client was shown it
	DefiniteError  Promise = "DefiniteError"  // a refused record is never in the log
	WholeBatch     Promise = "WholeBatch"     // a batch is in the log in one piece, or not at all
	StoredOnce     Promise = "StoredOnce"     // a record has no more copies than its producer may have caused
	NothingMadeUp  Promise = "NothingMadeUp"  // every record in a partition was sent to it
	ReadPrefix     Promise = "ReadPrefix"     // a fetch skips and repeats nothing
	StaysDeleted   Promise = "StaysDeleted"   // a deleted record does not return
	AckOrder       Promise = "AckOrder"       // a record goes above every offset that was shown before it was sent
	MarksInOrder   Promise = "MarksInOrder"   // an answer's marks fit each other and its records
	FreshMarks     Promise = "FreshMarks"     // no mark is lower than one that was shown before the request
	FreshOffset    Promise = "FreshOffset"    // a committed offset is the latest commit
	Isolation      Promise = "Isolation"      // nothing of a transaction is visible or stable before its commit
	Atomicity      Promise = "Atomicity"      // if any part of a transaction has committed, all have
	ZombiesFenced  Promise = "ZombiesFenced"  // a producer that was replaced commits nothing
	FreshEpoch     Promise = "FreshEpoch"     // a coordinator knows every producer epoch that was granted
	FreshMetadata  Promise = "FreshMetadata"  // a linearizable read of the metadata is not stale
	DeletedByOrder Promise = "DeletedByOrder" // only a client's request or a retention limit removes records
)

// Witness is the caller's name for an earlier answer, so that a Violation can point to it.
type Witness int

// Violation is an answer that breaks a promise.
type Violation struct {
	Promise Promise
	Text    string

	Record  Record  // the record that it concerns, if any
	Missing Span    // the offsets that a stale answer lacks
	Witness Witness // of an answer that is stale or out of order: the earlier one that it contradicts
}

func (v *Violation) Error() string { return string(v.Promise) + ": " + v.Text }

func violation(p Promise, format string, args ...any) *Violation {
	return &Violation{Promise: p, Text: fmt.Sprintf(format, args...)}
}

// told is a number that a client has learned.
type told struct {
	at     Time
	number int64
	by     Witness
}

// frontier is the history of the highest number that any client has learned. Both its times and its numbers ascend.
type frontier []told

// raise must be called in the order of time.
func (f *frontier) raise(t told) {
	if n := len(*f); t.number > None && (n == 0 || t.number > (*f)[n-1].number) {
		*f = append(*f, t)
	}
}

// before returns the highest number that was learned before a time. It is None if there is none.
func (f frontier) before(t Time) told {
	n := sort.Search(len(f), func(i int) bool { return f[i].at >= t })
	if n == 0 {
		return told{at: Always, number: None}
	}
	return f[n-1]
}
