//go:build integration && kafka

package conformance

import (
	"cmp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The last versions of the protocol in which the client adds partitions and a commit keeps the epoch (KIP-890).
const (
	classicProduce, classicAddPartitions, classicEndTxn, classicOffsetCommit = 11, 3, 4, 4

	maxTransactionMs = 900_000
)

// started stamps transactional records. With an old timestamp, each marker would make Kafka roll a segment.
var started = time.Now().UnixMilli()

// awaitTransactionCoordinators waits until every partition of the transaction log has been loaded.
func awaitTransactionCoordinators(r *run) {
	awaitBoth(r, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x"}},
		func(resp *kmsg.FindCoordinatorResponse) bool { return resp.Coordinators[0].ErrorCode == 0 })
	for id := 'a'; id <= 'z'; id++ {
		awaitBoth(r, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{string(id)}},
			func(resp *kmsg.DescribeTransactionsResponse) bool {
				return resp.TransactionStates[0].ErrorCode == kerr.TransactionalIDNotFound.Code
			})
	}
	awaitBoth(r, kmsg.NewPtrInitProducerIDRequest(), // Kafka fetches its first block of ids on demand
		func(resp *kmsg.InitProducerIDResponse) bool { return resp.ErrorCode == 0 })
}

// producer is a transactional producer on both brokers.
type producer struct {
	r     *run
	name  string
	id    int64 // an alias
	epoch int16
}

func (r *run) producer(name string) producer {
	p := producer{r: r, name: r.prefix + name, id: -1, epoch: -1}
	resp := r.ask("new producer", p.init()).(*kmsg.InitProducerIDResponse)
	p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	return p
}

func (p producer) at(epoch int16) producer {
	p.epoch = epoch
	return p
}

// impostors runs a case for each way in which a request can misidentify p, whose epoch must be above 0.
func (p producer) impostors(ask func(name string, as producer)) {
	ask("older epoch", p.at(p.epoch-1))
	ask("newer epoch", p.at(p.epoch+1))
	ask("other producer id", producer{p.r, p.name, 4999, p.epoch})
	ask("unknown transactional id", producer{p.r, "missing", p.id, p.epoch})
	ask("empty transactional id", producer{p.r, "", p.id, p.epoch})
}

// restarted returns a producer at epoch 1.
func (r *run) restarted(name string) producer {
	r.producer(name)
	return r.producer(name)
}

func (p producer) init() *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		TransactionalID: &p.name, TransactionTimeoutMillis: maxTransactionMs, ProducerID: p.id, ProducerEpoch: p.epoch,
	}
}

func (p producer) add(topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}},
		Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: partitions}},
		}},
	}
}

func (p producer) produce(topic string, partition, sequence int32) *kmsg.ProduceRequest {
	b := newBatch(started, "a")
	b.Attributes = transactionalBit
	req := produce(topic, partition, b.from(p.id, p.epoch, sequence))
	req.TransactionID = &p.name
	return req
}

// write adds partition 0 to the transaction and appends a record, in the classic protocol or in that of KIP-890.
func (p producer) write(classic bool, topic string, sequence int32) {
	if !classic {
		p.r.askAt("write", classicProduce+1, p.produce(topic, 0, sequence))
		return
	}
	p.r.askAt("add", classicAddPartitions, p.add(topic, 0))
	p.r.askAt("write", classicProduce, p.produce(topic, 0, sequence))
}

// end ends the transaction, waits for its markers, and returns the producer for the next one.
func (p producer) end(name string, version int16, commit bool) producer {
	resp := p.r.askAt(name, version, &kmsg.EndTxnRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	}).(*kmsg.EndTxnResponse)
	p.settle()
	if resp.ErrorCode == 0 && version > classicEndTxn {
		p.epoch = resp.ProducerEpoch
	}
	return p
}

func (p producer) describe() *kmsg.DescribeTransactionsRequest {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
}

func (p producer) settle() {
	awaitBoth(p.r, p.describe(), func(resp *kmsg.DescribeTransactionsResponse) bool {
		return !strings.HasPrefix(resp.TransactionStates[0].State, "Prepare")
	})
}

// compareLog compares partition 0 of a topic under both isolation levels.
func compareLog(r *run, name, topic string) {
	for isolation := range int8(2) {
		read, end := fetch(topic, 0, 0), listOffsets(topic, 0, -1)
		read.IsolationLevel, end.IsolationLevel = isolation, isolation
		r.ask(name, read)
		r.ask(name, end)
	}
}

func initTransactionsCases(r *run) {
	t, p := r.topic("t", 1), r.restarted("p")
	for _, ms := range []int32{0, -1, maxTransactionMs + 1} {
		req := p.at(-1).init()
		req.ProducerID, req.TransactionTimeoutMillis = -1, ms
		r.ask("invalid timeout", req)
	}
	if r.version >= 3 {
		r.ask("bump", p.init())
		r.ask("retried bump", p.init())
		r.ask("fenced epoch", p.at(0).init())
		r.ask("newer epoch", p.at(9).init())
		r.ask("other producer id", producer{r, p.name, 4999, 2}.init())
	}
	p = r.producer("open")
	p.write(true, t, 0)
	takeover := producer{r, p.name, -1, -1}.init()
	r.ask("takeover", takeover)
	r.await(func() bool { return r.kafka.ask(r.t, takeover, 0).(*kmsg.InitProducerIDResponse).ErrorCode == 0 })
	r.ask("after the takeover", p.describe())
	compareLog(r, "after the takeover", t)
	p.end("fenced", classicEndTxn, true)
	r.askAt("fenced", classicProduce, p.produce(t, 0, 1))
}

func transactionalProduceCases(r *run) {
	t, p := r.topic("transactional", 2), r.restarted("p")
	p.impostors(func(name string, as producer) { r.ask("transactional: "+name, as.produce(t, 1, 0)) })
	r.ask("transactional: not added", p.produce(t, 1, 0))
	r.askAt("add", classicAddPartitions, p.add(t, 0))
	r.ask("transactional: first sequence is not 0", p.produce(t, 0, 5))
	p = r.producer("q")
	r.askAt("add", classicAddPartitions, p.add(t, 0))
	r.ask("transactional: valid", p.produce(t, 0, 0))
	r.ask("transactional: duplicate", p.produce(t, 0, 0))
	r.ask("transactional: gap", p.produce(t, 0, 5))
	r.ask("plain batch in a transaction", produce(t, 0, newBatch(1000, "a").from(p.id, p.epoch, 1)))
	req := p.produce(t, 0, 1)
	req.TransactionID = nil
	r.ask("transactional: no transactional id", req)
	compareLog(r, "open transaction", t)
}

func addPartitionsCases(r *run) {
	t, p := r.topic("t", 3), r.restarted("p")
	p.impostors(func(name string, as producer) { r.ask(name, as.add(t, 0)) })
	r.ask("unknown partition", p.add(t, 0, 5))
	r.ask("unknown topic", p.add("missing", 0))
	r.ask("nothing was added", p.describe())
	r.ask("valid", p.add(t, 0))
	r.ask("one more", p.add(t, 0, 1))
	if r.version > classicAddPartitions {
		for partition := range int32(2) {
			req := p.add(t, 1+partition)
			req.Transactions[0].VerifyOnly = true
			r.ask("verify", req)
		}
	}
	p.end("commit", classicEndTxn, true)
	compareLog(r, "only a marker", t)
}

func (p producer) addOffsets(group string) *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group}
}

func addOffsetsCases(r *run) {
	p := r.restarted("p")
	p.impostors(func(name string, as producer) { r.ask(name, as.addOffsets("g")) })
	r.ask("valid", p.addOffsets("g"))
	r.ask("again", p.addOffsets("g"))
	p.end("commit", classicEndTxn, true)
}

func endTxnCases(r *run) {
	t, p, classic := r.topic("t", 1), r.restarted("p"), r.version <= classicEndTxn
	p.end("commit without a transaction", r.version, true)
	p = p.end("abort without a transaction", r.version, false)
	p.write(classic, t, 0)
	p.impostors(func(name string, as producer) { as.end(name, r.version, true) })
	compareLog(r, "open", t)
	next := p.end("commit", r.version, true)
	p.end("retried commit", r.version, true)
	p.end("abort after the commit", r.version, false)
	r.askAt("late write", classicProduce, p.produce(t, 0, 1))
	compareLog(r, "committed", t)

	p = next
	p.write(classic, t, map[bool]int32{true: 1}[classic]) // a new epoch starts at sequence 0
	p.end("abort", r.version, false)
	p.end("retried abort", r.version, false)
	p.end("commit after the abort", r.version, true)
	compareLog(r, "aborted", t)
	r.ask("aborted", p.describe())
}

func (p producer) commitOffset(group, topic string, partition int32, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, TopicID: topicID(topic),
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, Metadata: new("m")}},
		}},
	}
}

func txnOffsetCommitCases(r *run) {
	t, p := r.topic("t", 2), r.restarted("p")
	g, member := stableGroup(r, "g")
	compare := func(name string) {
		for _, stable := range []bool{false, true} {
			req := fetchOffsets(g, t, 0, 1)
			req.RequireStable = stable
			r.ask(name, req)
		}
	}
	endVersion := int16(classicEndTxn)
	if r.version > classicOffsetCommit {
		endVersion++
	}
	r.ask("group not added", p.commitOffset(g, t, 0, 4))
	for offset, commit := range []bool{true, false} {
		r.ask("add", p.addOffsets(g))
		r.ask("valid", p.commitOffset(g, t, 0, int64(offset)))
		compare("pending")
		p = p.end("end", endVersion, commit)
		compare("ended")
	}
	r.ask("add", p.addOffsets(g))
	p.impostors(func(name string, as producer) { r.ask(name, as.commitOffset(g, t, 1, 7)) })
	r.ask("unknown partition", p.commitOffset(g, t, 5, 7))
	r.ask("unknown topic", p.commitOffset(g, "missing", 0, 7))
	as := func(name, member string, generation int32) {
		req := p.commitOffset(g, t, 1, 8)
		req.MemberID, req.Generation = member, generation
		r.ask(name, req)
	}
	as("wrong generation", member, 7)
	as("unknown member", unknownMember, 1)
	as("member", member, 1)
	p.end("commit", endVersion, true)
	compare("committed by a member")
}

func writeMarkersCases(r *run) {
	t, p := r.topic("t", 1), r.restarted("p")
	p.write(true, t, 0)
	abort := func(name string, as producer, topic string, partition int32) {
		r.ask(name, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: as.id, ProducerEpoch: as.epoch,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}},
		}}})
	}
	abort("older epoch", p.at(0), t, 0)
	abort("unknown partition", p, t, 5)
	abort("unknown topic", p, "missing", 0)
	abort("valid", p, t, 0)
	compareLog(r, "aborted", t)
}

func describeProducersCases(r *run) {
	t, p := r.topic("t", 2), r.producer("p")
	describe := func(name, topic string) {
		r.ask(name, &kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0, 1, 5}}},
		})
	}
	r.ask("setup", produce(t, 0, newBatch(started, "a", "b").from(5000, 3, 0)))
	p.write(true, t, 0)
	describe("open", t)
	p = p.end("commit", classicEndTxn, true)
	describe("committed", t)
	p.write(false, t, 1)
	p.end("abort", classicEndTxn+1, false)
	describe("new epoch", t)
	describe("unknown topic", "missing")
	describe("invalid topic", "a b")
}

func describeTransactionsCases(r *run) {
	t, p := r.topic("t", 1), r.producer("p")
	r.ask("empty", p.describe())
	p.write(true, t, 0)
	r.ask("ongoing", p.describe())
	p.end("commit", classicEndTxn, true)
	r.ask("committed", p.describe())
	r.ask("unknown", &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"missing", ""}})
}

func listTransactionsCases(r *run) {
	r.producer("idle")
	r.producer("busy").write(true, r.topic("t", 1), 0)
	list := func(name string, req kmsg.ListTransactionsRequest) {
		req.DurationFilterMillis = cmp.Or(req.DurationFilterMillis, -1)
		r.ask(name, &req)
	}
	list("all", kmsg.ListTransactionsRequest{})
	for _, states := range [][]string{{"Ongoing"}, {"Empty", "missing"}, {"missing"}} {
		list("by state", kmsg.ListTransactionsRequest{StateFilters: states})
	}
	list("unknown producer", kmsg.ListTransactionsRequest{ProducerIDFilters: []int64{4999}})
	list("by duration", kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing"}, DurationFilterMillis: 1 << 30})
	for _, pattern := range []string{r.prefix + "b.*", "busy", "", "("} {
		list("by pattern "+pattern, kmsg.ListTransactionsRequest{TransactionalIDPattern: &pattern})
	}
}
