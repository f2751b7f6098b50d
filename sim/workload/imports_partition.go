package workload

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/importmodel"
)

// importedPartition sends the requests about one imported partition, and shows every response to its model.
type importedPartition struct {
	check.Partition
	c       *Crowd
	topicID [16]byte
	model   *importmodel.Copy
	cursors map[int32]int64 // by copier: where it believes the log to end
	chains  uint64          // how many have begun
}

func (p *importedPartition) judge(violation error) {
	if violation != nil {
		p.c.fail(oracleImport, "%s: %w", p.Partition, violation)
	}
}

// position asks where a copier resumes.
func (p *importedPartition) position(a *actor, sc *host.Scope) (int64, error) {
	durable := p.model.Durable()
	x := a.call(sc, &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.Index, CurrentLeaderEpoch: -1, Timestamp: importwire.PositionTimestamp},
		},
	}}}, 1)
	if !a.succeeded(x) {
		return 0, fmt.Errorf("find the position: code %d", x.code)
	}
	at := importwire.PositionOf(x.resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0])
	p.judge(p.model.CheckPosition(durable, at.End, at.SourceEpoch))
	return at.End, nil
}

func (p *importedPartition) produceRequest(part kmsg.ProduceRequestTopicPartition) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: importwire.ProduceVersionMin, Acks: -1, TimeoutMillis: 2000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{part}}}}
}

func (p *importedPartition) appendRequest(f importmodel.Fetched) *kmsg.ProduceRequest {
	copied := importwire.Append{TopicID: p.topicID, From: f.From, To: f.To, SourceEpoch: f.Epoch}
	return p.produceRequest(copied.Partition(p.Index, f.Batches))
}

// copy sends some appends before it reads a response, and reports whether the last was acknowledged.
func (p *importedPartition) copy(a *actor, sc *host.Scope, rng *rand.Rand) (acknowledged bool) {
	from, known := p.cursors[a.id]
	if !known || rng.IntN(3) == 0 { // it has restarted
		end, err := p.position(a, sc)
		if err != nil {
			return false
		}
		from = end
	}
	var sent []importmodel.Fetched
	p.chains++
	chain := importwire.Chain{ID: p.chains}
	for range 1 + rng.IntN(3) {
		f := p.model.Fetch(rng, from, rng.IntN(4))
		req := p.appendRequest(f)
		chain.Mark(&req.Topics[0].Partitions[0])
		chain.Continues = true
		if a.wire.send(sc, req) != nil {
			return false
		}
		sent = append(sent, f)
		from = f.To
	}
	if rng.IntN(4) == 0 {
		p.repeatElsewhere(a, sc, sent[0])
	}
	overtaken := false
	for _, f := range sent {
		resp, err := a.wire.receive(sc, p.appendRequest(f))
		if err != nil {
			return false
		}
		acknowledged = p.appended(a, f, resp)
		if acknowledged && overtaken {
			p.judge(fmt.Errorf("the append at offset %d follows records that its copier has not checked", f.From))
		}
		overtaken = resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == importwire.CodeOtherEnd
	}
	return acknowledged
}

// repeatElsewhere sends an append again on a new connection while the original may be in flight. The end that it is
// told must be durable at once.
func (p *importedPartition) repeatElsewhere(a *actor, sc *host.Scope, f importmodel.Fetched) {
	rival := p.c.newActor(a.h, a.id)
	rival.wire = a.wire.to(a.wire.line.addr)
	defer rival.wire.drop()
	if resp, err := rival.wire.do(sc, p.appendRequest(f)); err == nil {
		p.appended(rival, f, resp)
		_, _ = p.position(rival, sc) // a failed request says nothing
	}
}

// appended judges the response to an append, and reports whether it is an acknowledgement.
func (p *importedPartition) appended(a *actor, f importmodel.Fetched, resp kmsg.Response) bool {
	got := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	end := f.To
	switch {
	case got.ErrorCode == importwire.CodeOtherEnd:
		end = got.BaseOffset
		p.c.exercised.Add(workImportMismatches, 1)
	case a.succeeded(exchange{resp: resp, code: got.ErrorCode}, importwire.CodeRefused):
		p.c.exercised.Add(WorkImportAppends, 1)
	default:
		return false
	}
	p.cursors[a.id] = end
	p.judge(p.model.Copied(end))
	return got.ErrorCode == 0
}

// followLogStart deletes some of the first records, as the source's retention has.
func (p *importedPartition) followLogStart(a *actor, sc *host.Scope, rng *rand.Rand) {
	offset := min(p.model.EarlyOffset(rng), p.model.Durable())
	p.model.Deleted = max(p.model.Deleted, offset)
	x := a.call(sc, deleteRecordsRequest(p.Partition, offset), 0)
	if x.code != codePolicyViolation || !p.model.MayBePromoted { // a promoted topic that is compacted refuses it
		a.succeeded(x, codeOutOfRange) // from a former leader
	}
}

// write produces an ordinary record. promoted says that weir has reported the promotion, and so must not refuse it.
func (p *importedPartition) write(a *actor, sc *host.Scope, promoted bool) error {
	_, err := p.writeAs(a, sc, batch.Plain(), promoted)
	return err
}

func (p *importedPartition) writeAs(a *actor, sc *host.Scope, producer batch.Options, promoted bool) (int64, error) {
	key := fmt.Append(nil, importmodel.OwnKeyPrefix, a.nextValue())
	data, err := batch.Build(producer, batch.Record{Key: key, Value: key, Timestamp: a.h.Wall().UnixMilli()})
	if err != nil {
		return 0, err
	}
	x := a.call(sc, p.produceRequest(kmsg.ProduceRequestTopicPartition{Partition: p.Index, Records: data}), 0)
	if x.code == codePolicyViolation && !promoted || !a.succeeded(x) {
		return 0, fmt.Errorf("produce: code %d", x.code)
	}
	offset := x.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
	p.judge(p.model.Wrote(offset))
	return offset, nil
}

// writeBesideKafkasProducer lets a new producer write, and then one that Kafka gave the id with the same low bits.
func (p *importedPartition) writeBesideKafkasProducer(a *actor, sc *host.Scope) error {
	x := a.call(sc, &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}, 0)
	if x.code != 0 {
		return fmt.Errorf("get a producer id: code %d", x.code)
	}
	own := x.resp.(*kmsg.InitProducerIDResponse).ProducerID
	first, err := p.writeAs(a, sc, batch.Options{ProducerID: own}, true)
	if err != nil {
		return err
	}
	second, err := p.writeAs(a, sc, batch.Options{ProducerID: own & math.MaxUint32}, true)
	if err == nil && second == first {
		p.judge(fmt.Errorf("a producer of Kafka and one of weir were both given offset %d", first))
	}
	return err
}

// abortTransaction makes the coordinator send the partition a marker, as it does for a producer that came too early.
func (p *importedPartition) abortTransaction(a *actor, sc *host.Scope) {
	const id = "too-early"
	x := a.call(sc, &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: new(id), TransactionTimeoutMillis: 2000, ProducerID: -1, ProducerEpoch: -1,
	}, 3)
	if x.code != 0 {
		return
	}
	producer := x.resp.(*kmsg.InitProducerIDResponse)
	a.call(sc, &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Index}}},
	}, 0)
	a.call(sc, &kmsg.EndTxnRequest{
		Version: 3, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
	}, 0)
}

// fetch reads once, and returns the next offset.
func (p *importedPartition) fetch(a *actor, sc *host.Scope, from int64, maxBytes int32) (next int64, _ error) {
	got, err := a.sendFetch(sc, p.Topic, p.Index, from, maxBytes, 20)
	if err != nil {
		return 0, err
	}
	if got.ErrorCode == codeOutOfRange {
		_, err = p.logStart(a, sc)
	}
	if got.ErrorCode != 0 {
		return 0, errors.Join(err, fmt.Errorf("fetch at offset %d: code %d", from, got.ErrorCode))
	}
	next, err = p.model.CheckFetch(from, got.RecordBatches)
	p.judge(err)
	return next, err
}

func (p *importedPartition) logStart(a *actor, sc *host.Scope) (int64, error) {
	start, ok := a.listOffset(sc, p.Partition, earliestTime, 0)
	if !ok {
		return 0, errors.New("no log start offset")
	}
	p.judge(p.model.CheckStart(start))
	return start, nil
}

// compare reads the whole partition.
func (p *importedPartition) compare(a *actor, sc *host.Scope) error {
	end, err := p.position(a, sc)
	if err != nil {
		return err
	}
	from, err := p.logStart(a, sc)
	if err != nil {
		return err
	}
	for from < end {
		next, err := p.fetch(a, sc, from, restoredFetchBytes)
		if err != nil || next == from {
			return errors.Join(err, fmt.Errorf("the consumer stays at offset %d of %d", from, end))
		}
		from = next
	}
	p.c.exercised.Add(workImportsCompared, 1)
	return nil
}
