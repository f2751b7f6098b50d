package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// Half of the seeds add transactional clients, unless the seed corrupts the only copy of data. They use two topics of
// their own, one of them compacted. In clusters, these partitions and both kinds of coordinator are also moved.
//
//   - A transactor writes to several partitions, with AddPartitionsToTxn or transaction version 2. It commits, aborts,
//     restarts mid-transaction, stalls past the timeout, goes on as a zombie, or abandons its transactional id. Some
//     requests arrive again, or for the first time, after their transaction has ended. It also tries to read its own
//     writes.
//   - A transformer does the same, but also consumes from its group's stable offset and commits the new one with
//     TxnOffsetCommit.
//   - A committed-reader fetches and lists offsets at read_committed, and reads the transformers' offsets. With the
//     setting "trims" it also deletes records, even of open transactions.
//
// The checkers report these violations:
//
//   - NotAtomic: Part of a transaction is visible, and another record or its offset is not. This includes commits with
//     an unknown outcome.
//   - Lost, NotASlice: A committed record is missing from the final log, or a fetch skipped it. Compaction may remove
//     it only for a later committed record with its key.
//   - aborted-read: A consumer saw a record or offset of a transaction that had not committed.
//   - precommitted-read, G1c: A transaction read its own write, or transactions read from each other in a cycle.
//   - ZombieCommit, Reprocessed: A fenced producer committed, or input was not consumed exactly once.
//   - UnstableRead, MarkRegressed: The last stable offset passed an open transaction, or went back.
//   - online:ProducerEpoch: A coordinator lost a producer epoch that it had granted.
//   - online:Answer: A new batch was stored after its producer had got a later epoch. Or a fetch had an empty control
//     batch or an empty batch before its end, or did not list an aborted transaction that the consumer had seen at
//     those offsets.
//   - Hanging: The last stable offset did not reach the high watermark after the faults, with no producer left to end a
//     transaction.
//
// After the faults, every transactional id must commit again, just before the final kill.
//
// Clients without transaction version 2 get a new epoch after a request with no response, because that protocol cannot
// keep a delayed request out of the next transaction.

// The topics of the transactional workload.
const (
	PaymentsTopic = "payments"
	BalancesTopic = "balances" // compacted

	txnTopicPartitions = 2
)

// txnPartitions are the partitions that the Partition of a transactional operation or batch indexes.
var txnPartitions = []check.Partition{
	{Topic: PaymentsTopic}, {Topic: PaymentsTopic, Index: 1}, {Topic: BalancesTopic}, {Topic: BalancesTopic, Index: 1},
}

// TxnEnding is what a producer does after the writes of a transaction.
type TxnEnding string

// The endings. They are stored in plans.
const (
	EndCommit   TxnEnding = "commit"
	EndAbort    TxnEnding = "abort"
	EndCrash    TxnEnding = "crash"    // the producer restarts without ending the transaction
	EndStall    TxnEnding = "stall"    // it waits past the timeout, then writes and commits
	EndZombie   TxnEnding = "zombie"   // a new instance starts, then the old one writes and commits
	EndWithhold TxnEnding = "withhold" // it aborts, and one more batch arrives after the abort
)

var txnEndings = []TxnEnding{EndCommit, EndAbort, EndCrash, EndStall, EndZombie, EndWithhold}

// DrawTransactions adds transactional producers and read_committed consumers to half of the runs, and reports whether
// it did. Runs that corrupt the only copy of data get none.
func (s *Settings) DrawTransactions(rng *rand.Rand) bool {
	if rng.IntN(2) == 0 || s.corruptsOnlyCopy() {
		return false
	}
	first := len(s.Clients)
	add := func(role Role, firstID int32, n int, think time.Duration) {
		for i := range int32(n) {
			c := Client{ID: firstID + i, Role: role, Machine: coreClients, Think: think, Records: 3,
				Bytes: pick(rng, 10, 500), Wait: 300 * time.Millisecond, Hasty: rng.IntN(2), Rewinds: 6}
			if role != RoleCommittedReader {
				c.TxnV2, c.TxnTimeout = rng.IntN(2) == 0, pick(rng, time.Second, 2*time.Second, 8*time.Second)
			}
			s.Clients = append(s.Clients, c)
		}
	}
	transactors := 2 + rng.IntN(2)
	if s.Core { // in a storm, most of them wait for a broker that is down
		transactors = 5
	}
	add(RoleTransactor, 41, transactors, 400*time.Millisecond)
	add(RoleTransformer, 46, 1+rng.IntN(2), 500*time.Millisecond)
	add(RoleCommittedReader, 51, 2, 120*time.Millisecond)
	s.Clients[len(s.Clients)-1].Trims = rng.IntN(3) == 0
	if rng.IntN(2) == 0 {
		contend(s.Clients[first : len(s.Clients)-1])
	}
	return true
}

// contend makes clients meet in one partition, so that a marker queues behind another producer's write while a
// consumer waits at the last stable offset.
func contend(clients []Client) {
	for i := range clients {
		clients[i].Contends, clients[i].Think = true, clients[i].Think/4
	}
}

func (d *drawer) transact() Op {
	op := Op{Kind: OpTransact, Patience: d.patience(), Pause: d.pause(), Retries: pick(d.rng, 1, retriesMax, retriesMax),
		Late: d.oneIn(4), Ending: pick(d.rng, EndCommit, EndCommit, EndAbort)}
	if d.oneIn(4) {
		op.Ending = pick(d.rng, txnEndings...)
		op.Retire = op.Ending == EndWithhold || d.oneIn(4)
	}
	for range 1 + d.rng.IntN(4) {
		op.Batches = append(op.Batches, d.batch(d.rng.Int32N(int32(len(txnPartitions)))))
	}
	if d.c.Contends {
		op.Batches[len(op.Batches)-1].Partition = 0
	}
	if d.isInStorm() {
		// A patient producer spends a whole storm on one transaction. This one gives up and takes a new id, which may
		// have a coordinator that is up.
		op.Patience = host.Time(50*time.Millisecond) + d.upTo(250*time.Millisecond)
		op.Retries = pick(d.rng, 0, 1, 3)
		op.Retire = op.Retire || d.oneIn(3)
	}
	return op
}

// isInStorm reports whether the operation that is being drawn falls between the calm periods of a run that has some.
func (d *drawer) isInStorm() bool { return len(d.s.Calms) > 0 && d.s.StormLeft(d.at.Sub(0)) > 0 }

// nextAfter draws when the operation after one at some time begins. Transactions crowd into the storms. In a calm
// period they are sparse enough that one which fails to wake a consumer is not covered up by the next.
func (d *drawer) nextAfter(at host.Time) host.Time {
	const stormThink, calmSlowdown = 150 * time.Millisecond, 12
	if len(d.s.Calms) == 0 || d.c.Role != RoleTransactor && d.c.Role != RoleTransformer {
		return at + 1 + d.upTo(2*d.c.Think)
	}
	if calm, isCalm := d.s.calmAt(at.Sub(0)); isCalm {
		return min(at+1+d.upTo(2*calmSlowdown*d.c.Think), host.Time(calm.End()))
	}
	return at + 1 + d.upTo(2*min(d.c.Think, stormThink))
}

// missedItsStorm reports whether an operation is a transaction that was meant for a storm which has ended. Its producer
// skips it, because catching up would only repeat what works.
func (c *Crowd) missedItsStorm(op *Op) bool {
	left := c.settings.StormLeft(op.At.Sub(0))
	return op.Kind == OpTransact && len(c.settings.Calms) > 0 && left > 0 && c.w.Now() >= c.began.Add(op.At.Sub(0)+left)
}

func (d *drawer) readCommitted() Op {
	if d.c.Trims && d.oneIn(20) {
		return Op{Kind: OpTrimPayments, Partition: d.rng.Int32N(txnTopicPartitions), Patience: requestTimeout,
			Keep: d.rng.Int64N(20)}
	}
	op := d.read()
	op.Partition, op.Slow = d.rng.Int32N(int32(len(txnPartitions))), 0
	if d.c.Contends {
		op.Partition, op.Rewind = 0, false
	}
	if op.Kind == OpListEnd {
		op.Kind = OpListStable
	} else {
		op.Kind = OpReadCommitted
	}
	return op
}

func (o *Op) validateTxn(s *Settings) error {
	if !slices.Contains([]OpKind{OpTransact, OpReadCommitted, OpListStable, OpTrimPayments}, o.Kind) {
		return nil
	}
	outside := func(p int32) bool { return p < 0 || int(p) >= len(txnPartitions) }
	switch {
	case outside(o.Partition) || slices.ContainsFunc(o.Batches, func(b Batch) bool { return outside(b.Partition) }):
		return fmt.Errorf("partitions must be from 0 to %d", len(txnPartitions)-1)
	case o.Kind == OpTrimPayments && (o.Partition >= txnTopicPartitions || o.Keep < 0):
		return fmt.Errorf("expected a partition below %d and keep of at least 0", txnTopicPartitions)
	case o.Kind != OpTransact:
		return nil
	case len(o.Batches) == 0 || !slices.Contains(txnEndings, o.Ending):
		return fmt.Errorf("expected a batch and one of the endings %v", txnEndings)
	case s.client(o.Client).TxnTimeout < time.Millisecond:
		return errors.New("its client needs a txn_timeout_ns of at least 1 ms")
	}
	return nil
}

func (s *Settings) client(id int32) *Client {
	return &s.Clients[slices.IndexFunc(s.Clients, func(c Client) bool { return c.ID == id })]
}
