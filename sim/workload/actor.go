package workload

import (
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

const (
	topicName = "orders"
	groupName = "billing"
)

// actor is one client of a run: its connection, what it knows, and what it has done. It decides nothing: its
// operations are in the plan.
type actor struct {
	c       *Crowd
	id      int32
	role    Role
	far     bool // it may be in trouble for ever
	h       host.Host
	wire    wireClient
	ops     []*Op  // of the plan, in order
	doing   *Op    // the one under way
	seq     uint32 // of its values
	reached int    // of ops: those that it has begun, or waited for

	batches []sending     // of the last produce
	builder batch.Builder // its buffers are used again, and so are the next three
	records []batch.Record
	values  []byte
	built   []byte    // the batches of the operation under way
	open    *check.Op // a commit under way

	committing *spec.Commit // the latest commit, if its offset is judged

	coordinated bool // the offsets topic is there
	member      membership
	synced      membership    // the last one that had an assignment …
	former      membership    // … and the one before
	session     map[int32]int // of its reading, by partition
	topicID     [16]byte      // of the admin's topic before the last
	buried      bool          // its deletion was answered
	currentID   [16]byte      // of the admin's topic as it is now; zero = not known
	byID        bool          // it names topics by their ids
	skipsSync   bool          // see Client.SkipsSync
	timeless    bool          // it tells no largest timestamp
	filled      []check.Value // acknowledged in the admin's topic as it is now
	deleted     map[check.Value]bool
	lingers     bool // a commit in the admin's topic was not answered

	producerID int64 // -1: none yet, or not idempotent
	epoch      int16
	atLoss     producerEpoch   // its id and epoch when the operator accepted a loss
	sequence   map[int32]int64 // next sequence by partition, as if it did not wrap; absent: nothing was acknowledged
	first      int64           // sequence of each partition
	both       bool            // some of its fetches ask for the admin's topic as well
	positions  map[int32]int64 // next offset to fetch by partition

	deletionLags bool // an earlier deletion of the admin's topic may remove records that are acknowledged now

	txn     *transactor // created by its first transaction
	openTxn int64       // check.CommittedRead.Txn of its reads
	aborts  []seenAbort
}

// loop does the client's operations, each at its time or as soon as the one before is over.
func (a *actor) loop(sc *host.Scope) {
	for _, op := range a.ops {
		a.reached++
		if wait := a.c.began + op.At - a.c.w.Now(); wait > 0 && a.h.Sleep(sc, wait.Sub(0)) != nil {
			break
		}
		if a.c.over || sc.Err() != nil {
			break
		}
		if a.c.missedItsStorm(op) {
			continue
		}
		a.doing = op
		a.enterCalm(sc)
		a.do(sc, op)
		a.doing = nil
		a.c.ops++
		if pause := a.astrayPause(); pause > 0 && a.h.Sleep(sc, pause) != nil {
			break
		}
	}
	a.readOn(sc)
	produceOn(sc, a)
	a.wire.drop()
	if a.far {
		a.c.away--
	} else {
		a.c.running--
	}
}

// readOn has a reader repeat its operations until somebody has read a record. One that catches up after an outage can
// use them all up before the first record is written, and the run would prove nothing of reads. Short plans owe no
// such proof.
func (a *actor) readOn(sc *host.Scope) {
	if a.role != RoleReader || len(a.ops) == 0 || a.c.plan.isShort() {
		return
	}
	for i := 0; !a.c.read && !a.c.damaged && !a.c.over && a.h.Sleep(sc, 100*time.Millisecond) == nil; i++ {
		a.do(sc, a.ops[i%len(a.ops)])
	}
}

func (a *actor) do(sc *host.Scope, op *Op) {
	a.wire.timeout, a.wire.slow = op.Patience, op.Slow
	a.built = a.built[:0]
	a.raceStalledTrim(sc)
	switch op.Kind {
	case OpProduce:
		a.produce(sc, op)
	case OpFetch:
		a.fetch(sc, op)
	case OpListEnd:
		a.listEnd(sc, op)
	case OpCommit:
		a.commit(sc, op)
	case OpFetchCommitted:
		a.fetchCommitted(sc, op)
	case OpJoin, OpHeartbeat, OpLeave, OpMemberCommit:
		a.team(sc, op)
	case OpDeleteRecords:
		a.deleteRecords(sc, op)
	case OpSetRetention:
		_ = a.setRetention(sc, op.RetentionMs, op.RetentionBytes) // the oracle allows for an unknown outcome
	case OpTransact:
		if a.createTxnTopics(sc) {
			a.transactor().transact(sc, op)
		}
	case OpReadCommitted, OpListStable:
		a.readCommitted(sc, op)
	case OpTrimPayments:
		a.trimPayments(sc, op)
	case OpInitAgain:
		a.initAgain(sc)
	case OpEpochBump:
		if a.producerID < 0 || a.seq%2 == 0 || !a.raiseEpoch() {
			a.initProducer(sc, a.producerID >= 0)
		}
	case OpCreateTopic, OpFillTopic, OpDeleteTopic, OpDescribeTopic, OpOldTopic, OpReadTopic, OpGrowTopic:
		a.admin(sc, op)
	default:
		a.doFeature(sc, op)
	}
}

func (a *actor) team(sc *host.Scope, op *Op) {
	switch op.Kind {
	case OpJoin:
		a.join(sc)
	case OpHeartbeat:
		a.heartbeat(sc)
	case OpLeave:
		a.leave(sc)
	case OpMemberCommit:
		a.memberCommit(sc, op)
	}
}

// now is the time that all clients of a history share.
func (a *actor) now() int64 { return int64(a.c.w.Now()) }

func (a *actor) begin(kind check.Kind, partition int32) check.Op {
	return check.Op{Kind: kind, Client: a.id, Call: a.now(),
		Partition: check.Partition{Topic: topicName, Index: partition}}
}

// record ends an operation and keeps it.
func (a *actor) record(op check.Op, outcome check.Outcome) {
	if a.c.sealed {
		return
	}
	op.Outcome, op.Return = outcome, a.now()
	if outcome == check.Unknown {
		op.Return = check.NoReturn
	}
	if op.Kind == check.Produce && outcome == check.OK {
		a.c.produced++
	}
	a.c.read = a.c.read || len(op.Records) > 0
	a.c.trims.recorded(&op)
	a.c.recorder.ended(&op, a.wire.line)
	a.c.history.Ops = append(a.c.history.Ops, op)
	a.c.stateJudge.recorded(&op, a.committing)
}

// Error codes that a run meets.
const (
	codeOutOfRange        = 1
	codeCorrupt           = 2
	codeUnknownTopic      = 3
	codeLeaderNotAvail    = 5
	codeNotLeader         = 6
	codeTimedOut          = 7
	codeNoCoordinator     = 15
	codeNotCoordinator    = 16
	codeIllegalGeneration = 22
	codeUnknownMember     = 25
	codeRebalancing       = 27
	codeTopicExists       = 36
	codeInvalidPartitions = 37
	codeOutOfOrder        = 45
	codeStorage           = 56
	codeFencedEpoch       = 74
	codeUnknownLeader     = 75
	codeMemberIDRequired  = 79
	codeUnknownTopicID    = 100
)
