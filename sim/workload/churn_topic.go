package workload

import (
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// WorkPartitionsAdded counts the partitions that were added to a topic in use.
const WorkPartitionsAdded = "partitions added"

// grownTopic is a topic that gains partitions during a run.
type grownTopic struct {
	name       string
	id         [16]byte
	partitions int32 // acknowledged
	asked      int32 // the highest count requested; it is repeated until it is acknowledged
	requests   int   // for that count
}

// grow asks for more partitions, and reports whether the topic has them.
func (t *grownTopic) grow(a *actor, sc *host.Scope, more int32) bool {
	if t.asked <= t.partitions {
		t.asked, t.requests = t.partitions+more, 0
	}
	t.requests++
	op := a.begin(check.CreatePartitions, 0)
	op.Topic, op.Partitions = t.name, t.asked
	code, err := a.grow(sc, t.name, op.Partitions)
	switch {
	case err != nil || code != 0 && code != codeInvalidPartitions:
		t.record(a, op, check.Unknown)
		return false
	case code == 0:
		t.record(a, op, check.OK)
	case op.Partitions == t.asked && t.requests == 1:
		a.c.fail(oracleAnswer, "topic %s has %d partitions, and refused to grow to %d", t.name, t.partitions, t.asked)
	}
	a.c.exercised.Add(WorkPartitionsAdded, int(max(0, op.Partitions-t.partitions)))
	t.partitions = max(t.partitions, op.Partitions)
	return true
}

// record keeps the operations on Topic, whose partition count is checked as a register.
func (t *grownTopic) record(a *actor, op check.Op, outcome check.Outcome) {
	if t.name == topicName {
		a.record(op, outcome)
	}
}

// finish repeats a request with an unknown outcome, and reports whether the partition count is final.
func (t *grownTopic) finish(a *actor, sc *host.Scope) bool {
	return t.asked <= t.partitions || t.grow(a, sc, 0)
}
