package workload

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

// balanceKeys is the number of keys in a partition of the compacted topic.
const balanceKeys = 11

// transactor runs the transactions of one transactional id, one at a time.
type transactor struct {
	*actor
	client  *Client
	name    string // the transactional id
	current producerSession
	retries int
	retired int            // how many ids it has left
	delayed []kmsg.Request // of an earlier producer epoch; they arrive during the next transaction
	// withheld is a produce that is first sent after its transaction. It is among the delayed requests, and a
	// successor of its producer has got a new epoch.
	withheld kmsg.Request
}

// producerSession is one instance of a producer, from one InitProducerId to the next.
type producerSession struct {
	id        int64 // -1: none
	epoch     int16
	sequences map[check.Partition]int32
	// usable is false if the next transaction needs a new epoch. Before transaction version 2, nothing else keeps a
	// request that is still in flight out of that transaction.
	usable bool
}

var noSession = producerSession{id: -1, epoch: -1}

// transaction is an open transaction.
type transaction struct {
	*transactor
	session  *producerSession
	index    int // in the history
	enrolled []check.Partition
	sent     []kmsg.Request
	failed   bool // a request has, so the coordinator may know no transaction to abort
}

func (a *actor) transactor() *transactor {
	if a.txn == nil {
		a.txn = newTransactor(a, a.c.settings.client(a.id))
	}
	return a.txn
}

func newTransactor(a *actor, c *Client) *transactor {
	return &transactor{actor: a, client: c, name: fmt.Sprint("txn-", c.ID), current: noSession}
}

// initSession gets a new producer epoch. A session that has an id presents it, as in KIP-360.
func (t *transactor) initSession(sc *host.Scope, s *producerSession) bool {
	earlier := t.c.epochs[t.name]
	x := t.call(sc, &kmsg.InitProducerIDRequest{
		Version: 3 + int16(t.client.ID%3), TransactionalID: new(t.name), ProducerID: s.id, ProducerEpoch: s.epoch,
		TransactionTimeoutMillis: int32(t.client.TxnTimeout.Milliseconds()),
	}, t.retries)
	if slices.Contains(fatalCodes, x.code) && s.id >= 0 {
		*s = noSession
		return t.initSession(sc, s)
	}
	if !t.succeeded(x, fatalCodes...) {
		return false
	}
	r := x.resp.(*kmsg.InitProducerIDResponse)
	*s = t.granted(earlier, producerEpoch{r.ProducerID, r.ProducerEpoch})
	return true
}

// granted checks an epoch against the latest one from before the request, and returns its session.
func (t *transactor) granted(earlier *producerEpoch, p producerEpoch) producerSession {
	if t.c.epochs[t.name] == nil && t.c.producerIDs[p.id] {
		t.c.fail(oracleAnswer, "producer id %d was given out twice, the second time to %s", p.id, t.name)
	}
	t.c.producerIDs[p.id] = true
	if err := t.c.epochs.add(t.name, earlier, p); err != nil {
		t.c.Fail(oracleEpoch, "%w", err)
	}
	t.c.stateJudge.granted(t.name, p.epoch)
	return producerSession{p.id, p.epoch, map[check.Partition]int32{}, true}
}

// transact runs one transaction and reports whether its commit was acknowledged.
func (t *transactor) transact(sc *host.Scope, op *Op) bool {
	t.retries = op.Retries
	if op.Retire && t.client.Role == RoleTransactor {
		defer t.retire()
	}
	if !t.current.usable && !t.initSession(sc, &t.current) {
		return false
	}
	h := t.c.history.Transactions
	x := &transaction{transactor: t, session: &t.current, index: len(h.Txns)}
	h.Txns = append(h.Txns, check.Txn{ID: t.name, ProducerID: t.current.id, ProducerEpoch: t.current.epoch, Client: t.id})
	t.openTxn = int64(x.index + 1)
	defer func() { t.openTxn = 0 }()
	var input *check.TxnInput
	if t.client.Role == RoleTransformer {
		input = t.consume(sc)
		x.record().Input = input
	}

	ok := x.writeAll(sc, op.Batches)
	ok = ok && (input == nil || !x.mayMeetItsAbort() && x.sendOffset(sc, input))
	if ok && input != nil {
		x.holdForBackup(sc)
	}
	if ok && x.index%3 == 0 {
		x.readOwnWrite(sc)
	}
	if ok && input != nil && x.index%3 == 1 && !x.mayMeetItsAbort() {
		x.sendOffsetAsStranger(sc, input)
	}
	t.deliverDelayed(sc)
	if ok && t.h.Sleep(sc, op.Pause.Sub(0)) == nil {
		x.finish(sc, op)
	} else {
		x.end(sc, false)
	}
	if (op.Late || op.Ending == EndWithhold) && !t.c.isCalm() {
		_ = t.h.Sleep(sc, op.Pause.Sub(0)/4) // before or after the markers
		x.deliverLate(sc, op.Late)
	}
	return x.record().Commit == check.OK
}

// retire leaves the transactional id for good.
func (t *transactor) retire() {
	t.retired++
	t.name = fmt.Sprint("txn-", t.client.ID, "-", t.retired)
	t.current = noSession
}

func (x *transaction) record() *check.Txn { return &x.c.history.Transactions.Txns[x.index] }

func (x *transaction) finish(sc *host.Scope, op *Op) {
	last := op.Batches[len(op.Batches)-1]
	switch op.Ending {
	case EndCommit, EndAbort:
		x.end(sc, op.Ending == EndCommit)
	case EndCrash:
		x.current = noSession
	case EndWithhold:
		withheld := x.buildProduce(last)
		x.end(sc, false)
		x.sent = append(x.sent, withheld)
		x.session.usable = x.session.usable && x.client.TxnV2
		successor := noSession
		if !x.session.usable && x.index%2 == 0 && x.initSession(sc, &successor) {
			x.withheld = withheld
		}
	case EndStall:
		_ = x.h.Sleep(sc, min(x.client.TxnTimeout, 2*time.Second)+4*op.Pause.Sub(0)) // the next request notices a stop
		x.end(sc, op.Late || x.write(sc, last))
	case EndZombie:
		zombie := x.current
		x.session, x.current = &zombie, noSession
		fenced := x.initSession(sc, &x.current)
		x.record().Fenced = fenced
		x.end(sc, op.Late || x.write(sc, last))
	}
}

// deliverLate sends the last request of a finished transaction, or all of them, as a slow network would. They arrive
// during the next transaction if its epoch will differ.
func (x *transaction) deliverLate(sc *host.Scope, all bool) {
	late := x.sent
	if !all {
		late = late[max(0, len(late)-1):]
	}
	if newEpoch := x.client.TxnV2 || !x.session.usable; newEpoch && x.index%2 == 0 {
		x.delayed = late
	} else if inFlight := x.deliver(sc, late); inFlight && !x.client.TxnV2 {
		x.current.usable = false
	}
}

// deliverDelayed sends the requests of the previous transaction. A coordinator grants a new epoch only once that has
// ended on every partition, so a batch that is stored now would open a transaction that no producer can end.
func (t *transactor) deliverDelayed(sc *host.Scope) {
	if t.c.isCalm() { // a late request may meet the marker of its transaction, and is then rightly refused
		t.delayed = nil
	}
	for _, req := range t.delayed {
		if result := t.call(sc, req, 0); req == t.withheld && result.code == 0 {
			t.c.fail(oracleAnswer, "a new batch of %s was stored, although a later producer epoch had been granted", t.name)
		}
	}
	t.delayed = nil
}

// deliver sends requests whose responses nobody waits for any more.
func (t *transactor) deliver(sc *host.Scope, requests []kmsg.Request) (inFlight bool) {
	for _, req := range requests {
		inFlight = t.call(sc, req, 0).inFlight || inFlight
	}
	return inFlight
}

// request sends a request of the transaction.
func (x *transaction) request(sc *host.Scope, req kmsg.Request) (exchange, bool) {
	result := x.call(sc, req, x.retries)
	ok := x.succeeded(result, fatalCodes...)
	x.failed = x.failed || !ok
	if _, isProduce := req.(*kmsg.ProduceRequest); ok && !isProduce { // confirmWrite judges a write, once it is noted
		x.c.stateJudge.judge()
	}
	if !x.client.TxnV2 && (!ok || result.inFlight) {
		x.session.usable = false
	}
	return result, ok
}

// version picks a request version for the client's transaction version.
func (x *transaction) version(v1, v2 int16) int16 {
	if x.client.TxnV2 {
		return v2
	}
	return v1 - int16(x.client.ID%2)
}

func (x *transaction) write(sc *host.Scope, b Batch) bool {
	p := txnPartitions[b.Partition]
	if !x.client.TxnV2 && !slices.Contains(x.enrolled, p) {
		if _, ok := x.request(sc, &kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: x.name, ProducerID: x.session.id, ProducerEpoch: x.session.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Index}}},
		}); !ok {
			return false
		}
		x.enrolled = append(x.enrolled, p)
	}
	req := x.buildProduce(b)
	x.sent = append(x.sent, req)
	return x.confirmWrite(sc, req, len(x.record().Writes)-1)
}

// writeAll stops at the first failure. In every other transaction of version 2 it pipelines the requests, so that their
// enrollments overlap. It then repeats them one by one, as a client does that has lost the responses.
func (x *transaction) writeAll(sc *host.Scope, batches []Batch) bool {
	// A pipeline goes to one broker, which rightly refuses the batches of other leaders. A calm period allows no refusal.
	if !x.client.TxnV2 || x.index%2 == 0 || len(batches) < 2 || len(batches) > inFlightMax || x.c.isCalm() {
		return !slices.ContainsFunc(batches, func(b Batch) bool { return !x.write(sc, b) })
	}
	var requests []*kmsg.ProduceRequest
	for _, b := range batches {
		req := x.buildProduce(b)
		requests = append(requests, req)
		x.sent = append(x.sent, req)
	}
	x.pipeline(sc, requests)
	for i, req := range requests {
		if !x.confirmWrite(sc, req, i) {
			return false
		}
	}
	return true
}

// pipeline sends all requests before it reads a response. After an error the connection is closed.
func (x *transaction) pipeline(sc *host.Scope, requests []*kmsg.ProduceRequest) {
	for _, req := range requests {
		if x.wire.send(sc, req) != nil {
			return
		}
	}
	for _, req := range requests {
		if _, err := x.wire.receive(sc, req); err != nil {
			return
		}
	}
}

// confirmWrite sends the request of one of the transaction's writes, and records its offset.
func (x *transaction) confirmWrite(sc *host.Scope, req *kmsg.ProduceRequest, write int) bool {
	result, ok := x.request(sc, req)
	if ok {
		w := &x.record().Writes[write]
		w.Return = x.now()
		w.Offset = result.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
		x.c.answerer = x.wire.line.broker()
		x.c.acked(&check.Op{Partition: w.Partition, Offset: w.Offset, Values: w.Values})
		x.c.stateJudge.tell(w.Partition, spec.EndAt(w.Offset+int64(len(w.Values))))
		x.c.stateJudge.judge()
	}
	return ok
}

// readOwnWrite fetches from the transaction's first record, which must not be delivered yet.
func (x *transaction) readOwnWrite(sc *host.Scope) {
	w := x.record().Writes[0]
	x.fetchCommittedRecords(sc, w.Partition, w.Offset, 1<<10, 0)
}

// buildProduce adds a write to the history and returns its request.
func (x *transaction) buildProduce(b Batch) *kmsg.ProduceRequest {
	w := check.TxnWrite{Partition: txnPartitions[b.Partition], Offset: -1, Call: x.now()}
	var records []batch.Record
	for _, pad := range b.Records {
		x.seq++
		value := check.ValueOf(x.id, x.seq)
		r := batch.Record{Value: appendToken(nil, value, pad), Timestamp: x.h.Wall().UnixMilli()}
		if w.Topic == BalancesTopic {
			r.Key = strconv.AppendUint(nil, uint64(tokenHash(value)%balanceKeys), 10)
			w.Keys = append(w.Keys, string(r.Key))
		}
		records, w.Values = append(records, r), append(w.Values, value)
	}
	x.record().Writes = append(x.record().Writes, w)
	data, err := batch.Build(batch.Options{Transactional: true, ProducerID: x.session.id, ProducerEpoch: x.session.epoch,
		BaseSequence: x.session.sequences[w.Partition]}, records...)
	if err != nil {
		x.c.w.Fail(fmt.Errorf("build a batch: %w", err))
	}
	x.session.sequences[w.Partition] += int32(len(records))
	return &kmsg.ProduceRequest{
		Version: x.version(11, 12), TransactionID: new(x.name), Acks: -1, TimeoutMillis: 2000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: w.Topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: w.Index, Records: data}}}},
	}
}

// mayMeetItsAbort reports whether the transaction could time out during its next request in a judged period. A group
// coordinator rightly refuses offsets while it writes their transaction's marker, so the client must not send any then.
func (x *transaction) mayMeetItsAbort() bool {
	const requestMax = 500 * time.Millisecond
	age := time.Duration(x.now() - x.record().Writes[0].Call)
	return x.wire.period.lasts() && age+requestMax > x.client.TxnTimeout
}

// sendOffset adds the consumer's offset to the transaction. Its metadata names the transaction for the checker.
func (x *transaction) sendOffset(sc *host.Scope, in *check.TxnInput) bool {
	if !x.client.TxnV2 {
		if _, ok := x.request(sc, &kmsg.AddOffsetsToTxnRequest{
			Version: 3, TransactionalID: x.name, ProducerID: x.session.id, ProducerEpoch: x.session.epoch, Group: in.Group,
		}); !ok {
			return false
		}
	}
	req := x.offsetCommit(in)
	x.sent = append(x.sent, req)
	_, ok := x.request(sc, req)
	return ok
}

// holdForBackup keeps the offsets pending until they may have been uploaded, if a backup is waiting for that.
func (x *transaction) holdForBackup(sc *host.Scope) {
	hold := min(x.client.TxnTimeout/2, 2*time.Second)
	if x.c.takeDueBackup(hold) {
		_ = x.h.Sleep(sc, hold) // the next request notices a stop
	}
}

// sendOffsetAsStranger sends an offset in the name of a member that the group does not have, as a consumer does that
// has missed a rebalance. The checker reports the offset if it ever becomes visible.
func (x *transaction) sendOffsetAsStranger(sc *host.Scope, in *check.TxnInput) {
	req := x.offsetCommit(in)
	req.Generation, req.MemberID = 7, "departed"
	req.Topics[0].Partitions[0].Offset += 1000
	result := x.call(sc, req, 0)
	if x.succeeded(result, append([]int16{codeUnknownMember, codeIllegalGeneration}, fatalCodes...)...) {
		x.c.fail(oracleAnswer, "group %s accepted a transactional offset from a member that it does not have", in.Group)
	}
}

func (x *transaction) offsetCommit(in *check.TxnInput) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version: x.version(4, 5), TransactionalID: x.name, ProducerID: x.session.id, ProducerEpoch: x.session.epoch,
		Group: in.Group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: in.Topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
			{Partition: in.Index, Offset: in.To, LeaderEpoch: -1, Metadata: kmsg.StringPtr(strconv.Itoa(x.index))},
		}}},
	}
}

func (x *transaction) end(sc *host.Scope, commit bool) {
	req := &kmsg.EndTxnRequest{Version: x.version(4, 5), TransactionalID: x.name, ProducerID: x.session.id,
		ProducerEpoch: x.session.epoch, Commit: commit}
	x.sent = append(x.sent, req)
	if commit {
		x.record().Commit, x.record().CommitCall = check.Unknown, x.now()
	}
	earlier := x.c.epochs[x.name]
	result, ok := x.request(sc, req)
	switch {
	case commit && ok:
		x.record().Commit, x.record().CommitReturn = check.OK, x.now()
	case commit && result.attempts == 1 && slices.Contains(fatalCodes, result.code):
		x.record().Commit = check.Failed
	}
	if !ok {
		x.session.usable = false
	} else if x.client.TxnV2 {
		r := result.resp.(*kmsg.EndTxnResponse)
		*x.session = x.granted(earlier, producerEpoch{r.ProducerID, r.ProducerEpoch})
	}
}

// inputOf returns the partition that a transformer consumes. Pairs of transformers share a group.
func inputOf(c *Client) check.GroupPartition {
	return check.GroupPartition{Group: fmt.Sprint("transform-", c.ID/txnTopicPartitions),
		Partition: check.Partition{Topic: PaymentsTopic, Index: int32(uint32(c.ID) % txnTopicPartitions)}}
}

// consume reads on from the group's stable offset. It returns nil if there is nothing new.
func (t *transactor) consume(sc *host.Scope) *check.TxnInput {
	input := inputOf(t.client)
	from, ok := t.fetchTxnOffset(sc, input, true, t.retries)
	if !ok {
		return nil
	}
	from = max(from, 0)
	if read, _, ok := t.fetchCommittedRecords(sc, input.Partition, from, 2<<10, 0); ok && read.To > from {
		return &check.TxnInput{GroupPartition: input, From: from, To: read.To}
	}
	return nil
}
