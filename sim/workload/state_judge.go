package workload

import (
	"iter"
	"slices"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/peek"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

const (
	oracleState = "online:State"
	// observerID is the client of the ends that the stateJudge adds to the history.
	observerID = 99
	// judgedProducers bounds the work of each acknowledgement, because producers retire their ids.
	judgedProducers = 8

	// WorkStateAnswers counts the answers that brokers would have given, and that were judged.
	WorkStateAnswers = "answers of brokers judged at acknowledgements"
)

var judgedGroups = []string{groupName, memberGroup}

// stateJudge holds every broker to the specification at each acknowledgement. Clients ask few brokers, at few moments,
// so most stale states would otherwise pass unseen. It looks at the state of a broker that would answer from it, which
// changes nothing in a run. Any other broker is asked if its state is stale; see askIfStale.
type stateJudge struct {
	c       *Crowd
	brokers iter.Seq[RunningBroker]

	partitions []*toldPartition
	offsets    []*toldOffset
	producers  []*toldProducer // the latest judgedProducers transactional ids
	askedAt    map[question]host.Time
	// withdrawn are the stale answers since a fault destroyed the only copy of something. Only the end of the run shows
	// whether what they lack is damaged.
	withdrawn []staleAnswer
}

type toldPartition struct {
	check.Partition
	told     spec.Partition
	toldAt   host.Time
	recorded int64 // the latest end that was added to the history
}

type toldOffset struct {
	check.GroupPartition
	told spec.Offset
}

type toldProducer struct {
	id   string
	told spec.Producer
}

// RunningBroker is the broker of a node that is up.
type RunningBroker struct {
	*broker.Broker
	Machine string
	// Confirms says that it would confirm its ownership now (rule 28), and so answer from the state that it has.
	Confirms bool
}

type staleAnswer struct {
	check.Partition
	missing spec.Span
	err     error
}

// JudgeState has the state of a cluster's brokers judged.
func JudgeState(c *Crowd, brokers iter.Seq[RunningBroker]) { c.stateJudge.brokers = brokers }

func (j *stateJudge) partition(p check.Partition) *toldPartition {
	i := slices.IndexFunc(j.partitions, func(t *toldPartition) bool { return t.Partition == p })
	if i < 0 {
		i = len(j.partitions)
		j.partitions = append(j.partitions, &toldPartition{Partition: p})
	}
	return j.partitions[i]
}

// offset returns nil unless all commits of the group's offset pass through sent.
func (j *stateJudge) offset(op *check.Op) *spec.Offset {
	if op.Topic != topicName || !slices.Contains(judgedGroups, op.Group) {
		return nil
	}
	key := check.GroupPartition{Group: op.Group, Partition: op.Partition}
	i := slices.IndexFunc(j.offsets, func(t *toldOffset) bool { return t.GroupPartition == key })
	if i < 0 {
		i = len(j.offsets)
		j.offsets = append(j.offsets, &toldOffset{GroupPartition: key})
	}
	return &j.offsets[i].told
}

// tell notes what a client has learned about a partition that is never deleted.
func (j *stateJudge) tell(p check.Partition, marks spec.Marks) {
	t := j.partition(p)
	t.toldAt = j.c.w.Now()
	t.told.Tell(int64(t.toldAt), marks, 0)
}

// granted notes that a producer has received an epoch.
func (j *stateJudge) granted(id string, epoch int16) {
	i := slices.IndexFunc(j.producers, func(t *toldProducer) bool { return t.id == id })
	if i < 0 {
		j.producers = append(j.producers[max(0, len(j.producers)-judgedProducers+1):], &toldProducer{id: id})
		i = len(j.producers) - 1
	}
	j.producers[i].told.Grant(int64(j.c.w.Now()), epoch)
	j.judge()
}

// sent notes a request to commit an offset. It returns nil for an offset that is not judged.
func (j *stateJudge) sent(op *check.Op) *spec.Commit {
	if o := j.offset(op); o != nil {
		return o.Send(int64(j.c.w.Now()), op.Offset)
	}
	return nil
}

// recorded takes an operation that enters the history. commit is what sent has returned for it.
func (j *stateJudge) recorded(op *check.Op, commit *spec.Commit) {
	switch {
	case op.Kind == check.Commit && commit != nil && op.Outcome == check.Failed:
		commit.Refuse()
	case op.Outcome != check.OK || op.Topic != topicName:
	case op.Kind == check.Commit && commit != nil:
		j.offset(op).Acknowledge(commit, op.Return, 0)
		j.judge()
	case op.Kind == check.Produce:
		j.tell(op.Partition, spec.EndAt(op.Offset+int64(len(op.Values))))
		j.judge()
	case op.Kind == check.DeleteRecords:
		j.tell(op.Partition, spec.Marks{Start: op.Offset, Stable: spec.None, End: spec.None})
		j.judge()
	case op.Kind == check.ListEnd:
		j.tell(op.Partition, spec.EndAt(op.Offset))
	case op.Kind == check.Fetch:
		j.tell(op.Partition, spec.Marks{Start: op.LogStart, Stable: op.LastStable, End: op.HighWatermark})
	}
}

// judge asks every broker about everything that clients have learned of.
func (j *stateJudge) judge() {
	if j.brokers == nil || j.c.sealed {
		return
	}
	for b := range j.brokers {
		if b.Confirms {
			j.judgeState(b)
		} else {
			j.askIfStale(b)
		}
	}
}

func (j *stateJudge) judgeState(b RunningBroker) {
	for _, t := range j.partitions {
		answers := b.PeekPartition(t.Topic, t.Index)
		j.judgeMarks(b.Machine, "a Fetch", t, answers.Fetch)
		j.judgeMarks(b.Machine, "a ListOffsets", t, answers.ListOffsets)
		j.addToHistory(t, answers.ListOffsets.HighWatermark)
	}
	for _, group := range judgedGroups {
		offsetOf := b.PeekOffsets(group, topicName)
		for _, t := range j.offsets {
			if offsetOf != nil && t.Group == group {
				j.judgeOffset(b.Machine, t, offsetOf(t.Index))
			}
		}
	}
	for _, t := range j.producers {
		if epoch, answers := b.PeekProducerEpoch(t.id); answers {
			j.judgeEpoch(b.Machine, t, epoch)
		}
	}
}

// afterAllAnswers is the time of a request that follows every answer so far, including those of this instant.
func (j *stateJudge) afterAllAnswers() spec.Time { return int64(j.c.w.Now()) + 1 }

func marksOf(shown peek.Marks) spec.Marks {
	return spec.Marks{Start: shown.LogStart, Stable: shown.LastStable, End: shown.HighWatermark}
}

func (j *stateJudge) judgeMarks(machine, request string, t *toldPartition, shown peek.Marks) {
	if shown == peek.Refused {
		return
	}
	j.c.exercised.Add(WorkStateAnswers, 1)
	marks := marksOf(shown)
	v := marks.Ordered(spec.None, false)
	if v == nil {
		v = t.told.Fresh(j.afterAllAnswers(), marks)
	}
	if v == nil {
		return
	}
	err := blame(oracleState, "%s would answer %s of %s wrongly: %w", machine, request, t.Partition, v)
	if j.c.damaged && v.Promise == spec.FreshMarks {
		j.withdrawn = append(j.withdrawn, staleAnswer{t.Partition, v.Missing, err})
		return
	}
	j.c.w.Fail(err)
}

func (j *stateJudge) judgeOffset(machine string, t *toldOffset, offset int64) {
	j.c.exercised.Add(WorkStateAnswers, 1)
	if v := t.told.Read(j.afterAllAnswers(), j.afterAllAnswers(), offset); v != nil {
		j.c.fail(oracleState, "%s would answer an OffsetFetch of group %s for %s wrongly: %w", machine, t.Group,
			t.Partition, v)
	}
}

func (j *stateJudge) judgeEpoch(machine string, t *toldProducer, epoch int16) {
	j.c.exercised.Add(WorkStateAnswers, 1)
	if v := t.told.Current(j.afterAllAnswers(), epoch); v != nil {
		j.c.fail(oracleState, "%s would describe transactional id %s wrongly: %w", machine, t.id, v)
	}
}

// addToHistory gives Porcupine each new end of a partition as a read that must be fresh. It waits for a later instant
// than the latest answer's, because operations of one instant count as concurrent.
func (j *stateJudge) addToHistory(t *toldPartition, end int64) {
	now := j.c.w.Now()
	if t.Topic != topicName || end <= t.recorded || now == t.toldAt {
		return
	}
	t.recorded = end
	j.c.history.Ops = append(j.c.history.Ops, check.Op{
		Kind: check.ListEnd, Outcome: check.OK, Client: observerID, Call: int64(now), Return: int64(now),
		Partition: t.Partition, Offset: end,
	})
}

// unexcused returns the first stale answer that lacks more than the offsets which the final logs report as damaged.
func (j *stateJudge) unexcused(logs []check.Log) error {
	for _, stale := range j.withdrawn {
		var damaged spec.Spans
		for i := range logs {
			for _, s := range logs[i].Offline {
				if logs[i].Partition == stale.Partition {
					damaged = append(damaged, spec.Span(s))
				}
			}
		}
		if !damaged.Contain(stale.missing) {
			return stale.err
		}
	}
	return nil
}
