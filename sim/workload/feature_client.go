package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// destination is the leader of a partition, the coordinator of a group or, if it is zero, any broker.
type destination struct {
	partition check.Partition
	group     string
}

// routedRequest is a request that names its own destination and error code, so that guide need not know its type.
type routedRequest struct {
	kmsg.Request
	destination
	code func(kmsg.Response) int16
}

// callAt is actor.call for any request. code extracts the error code that decides about a retry. The response is nil
// if there was none.
func callAt[R kmsg.Response](
	a *actor, sc *host.Scope, to destination, req kmsg.Request, code func(R) int16, retries int,
) (R, exchange) {
	x := a.call(sc, &routedRequest{req, to, func(resp kmsg.Response) int16 { return code(resp.(R)) }}, retries)
	resp, _ := x.resp.(R)
	return resp, x
}

// ensureTopic tries once to create a topic, and reports whether it exists.
func (a *actor) ensureTopic(
	sc *host.Scope, name string, partitions int32, configs ...kmsg.CreateTopicsRequestTopicConfig,
) bool {
	code, err := a.create(sc, name, partitions, configs...)
	return err == nil && (code == 0 || code == codeTopicExists)
}

// nextValue returns a value that no other record of the run has. The task of a client and the tasks of
// Crowd.eventually each have their own sequence.
func (a *actor) nextValue() check.Value {
	a.seq++
	return check.ValueOf(a.id, a.seq)
}

// produceOnce sends one batch without idempotence or retries, so the log holds it at most once. values are those whose
// tokens the records contain, one each. It returns the base offset, or -1 if the outcome is unknown.
func (a *actor) produceOnce(sc *host.Scope, p check.Partition, values []check.Value, records []batch.Record) int64 {
	data, err := batch.Build(batch.Plain(), records...)
	if err != nil {
		a.c.w.Fail(fmt.Errorf("build a batch: %w", err))
	}
	return a.sendBatch(sc, &kmsg.ProduceRequest{Version: 9}, p, values, data)
}

// produceUnlisted is produceOnce for records without values, to partition 0 of a topic that only its feature judges.
func (a *actor) produceUnlisted(sc *host.Scope, topic string, records ...batch.Record) int64 {
	data, err := batch.Build(batch.Plain(), records...)
	if err != nil {
		a.c.w.Fail(fmt.Errorf("build a batch: %w", err))
	}
	return a.sendBatch(sc, &kmsg.ProduceRequest{Version: 9}, check.Partition{Topic: topic}, nil, data)
}

// sendBatch is produceOnce for a batch that is built. req has a version, and may have a transactional id.
func (a *actor) sendBatch(
	sc *host.Scope, req *kmsg.ProduceRequest, p check.Partition, values []check.Value, data []byte,
) int64 {
	req.Acks, req.TimeoutMillis = -1, 2000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.Topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Index, Records: data}}}}
	x := a.call(sc, req, 0)
	var allowed []int16
	if req.TransactionID != nil {
		allowed = fatalCodes
	}
	if !a.succeeded(x, allowed...) {
		return -1
	}
	offset := x.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
	a.c.answerer = a.wire.line.broker()
	a.c.acked(&check.Op{Partition: p, Offset: offset, Values: values})
	return offset
}
