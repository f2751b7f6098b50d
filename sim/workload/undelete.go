package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// In this workload, a client keeps deleting its topic and bringing it back, also in the middle of its transactions. In
// the end the topic must be as if it had never been deleted.

// RoleUndeleter writes to a topic of its own, deletes it and undeletes it.
const RoleUndeleter Role = "undeleter"

// OpUndelete is one round of that, as Pick decides. It is stored in plans.
const OpUndelete OpKind = "undelete"

// WorkUndeleted counts the topics that were brought back.
const WorkUndeleted = "topics undeleted"

const (
	oracleUndelete     = "online:Undelete"
	undeletePartitions = 2
	undeleteGroup      = "undeleters"
	undeleteTxnID      = "undeleter"
	// undeleteRetention outlasts every jump of a clock.
	undeleteRetention = 3650 * 24 * time.Hour
)

func undeleteFeature() *feature {
	return &feature{
		name: "undelete", transcribed: true, roles: []Role{RoleUndeleter}, ops: []OpKind{OpUndelete},
		work: []string{WorkUndeleted},
		drawClients: func(rng *rand.Rand, _ *Settings) []Client {
			if rng.IntN(4) > 0 {
				return nil
			}
			return []Client{{ID: 39, Role: RoleUndeleter, Machine: coreClients, Think: 300 * time.Millisecond}}
		},
		drawOp: func(d *drawer) Op { return Op{Kind: OpUndelete, Patience: requestTimeout, Pick: d.rng.Uint64()} },
		start:  func(c *Crowd) featureRun { return &undeleterRun{c: c} },
	}
}

// DrawDeletedRetention lets deleted topics expire during some of the runs in which none is undeleted. It must follow
// the draw of the file store, which may be full and then purges deleted topics.
func (s *Settings) DrawDeletedRetention(seed uint64) {
	s.Clients = slices.DeleteFunc(s.Clients, func(c Client) bool { return c.Role == RoleUndeleter && s.Node.FileStore })
	s.Node.DeletedRetention = pick(stream(seed, "deleted topics", 0), 0, 2*time.Second)
	if len(s.clientsIn(RoleUndeleter)) > 0 {
		s.Node.DeletedRetention = undeleteRetention
	}
}

// undeleterRun is the undeleter of one run.
type undeleterRun struct {
	c         *Crowd
	topic     string // "" until it is created
	creations int
	writes    []*undeleterWrite
	commits   []int64 // the last acknowledged offset, if any, and all with an unknown outcome
	acked     int64   // that offset, or 0
	rounds    int64
}

// undeleterWrite is records of which a consumer gets all or none.
type undeleterWrite struct {
	values  []string
	outcome check.Outcome // Failed until a commit is requested
}

func (r *undeleterRun) do(a *actor, sc *host.Scope, op *Op) {
	if a.c.isCalm() || !r.create(a, sc) { // a topic that comes or goes has no leader for a moment
		return
	}
	_ = r.undelete(a, sc) // the topic may not be deleted
	r.rounds++
	rng := op.Choices()
	r.writePlain(a, sc, rng.Int32N(undeletePartitions))
	r.commitOffset(a, sc)
	end := r.beginTransaction(a, sc, rng.IntN(4) > 0)
	remove := func() { _, _ = a.deleteTopic(sc, r.topic) }
	steps := pick(rng, []func(){remove, end}, []func(){remove, end}, []func(){end, remove}, []func(){end},
		[]func(){remove, func() { _ = r.undelete(a, sc) }, end})
	for _, step := range steps {
		step()
	}
}

// create takes a new name for each attempt, so that a late one cannot take the name of the deleted topic.
func (r *undeleterRun) create(a *actor, sc *host.Scope) bool {
	if r.topic == "" {
		r.creations++
		name := fmt.Sprint("undeleted-", r.creations)
		code, err := a.create(sc, name, undeletePartitions)
		if err == nil && code == 0 {
			r.topic = name
		}
	}
	return r.topic != ""
}

func (r *undeleterRun) undelete(a *actor, sc *host.Scope) error {
	defer a.c.asks()()
	_, err := askManager[manage.DeletedTopic](sc, a, manage.Request{Op: manage.UndeleteTopic, Name: r.topic})
	if err == nil {
		r.c.exercised.Add(WorkUndeleted, 1)
	}
	return err
}

// send adds a record to w, and reports whether it was acknowledged.
func (r *undeleterRun) send(a *actor, sc *host.Scope, w *undeleterWrite, o batch.Options, partition int32) bool {
	value := fmt.Sprint("write ", len(r.writes), " to partition ", partition)
	w.values = append(w.values, value)
	data, err := batch.Build(o, batch.Record{Timestamp: a.h.Wall().UnixMilli(), Value: []byte(value)})
	if err != nil {
		a.c.w.Fail(fmt.Errorf("build a batch: %w", err))
	}
	req := &kmsg.ProduceRequest{Version: 9}
	if o.Transactional {
		req.TransactionID = new(undeleteTxnID)
	}
	return a.sendBatch(sc, req, check.Partition{Topic: r.topic, Index: partition}, nil, data) >= 0
}

func (r *undeleterRun) writePlain(a *actor, sc *host.Scope, partition int32) {
	w := &undeleterWrite{outcome: check.Unknown}
	r.writes = append(r.writes, w)
	if r.send(a, sc, w, batch.Plain(), partition) {
		w.outcome = check.OK
	}
}

func (r *undeleterRun) commitOffset(a *actor, sc *host.Scope) {
	if !a.coordinated && !a.findCoordinator(sc) {
		return
	}
	commit := &check.Op{Partition: check.Partition{Topic: r.topic}, Group: undeleteGroup, Offset: r.rounds}
	code, err := a.sendCommit(sc, commit)
	if err == nil && code == 0 {
		r.commits = slices.DeleteFunc(r.commits, func(offset int64) bool { return offset == r.acked })
		r.acked = r.rounds
	}
	r.commits = append(r.commits, r.rounds)
}

// newEpoch also aborts the transaction that is open.
func (*undeleterRun) newEpoch(a *actor, sc *host.Scope) (batch.Options, bool) {
	x := a.call(sc, &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: new(undeleteTxnID), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
	}, retriesMax)
	if !a.succeeded(x, fatalCodes...) {
		return batch.Options{}, false
	}
	resp := x.resp.(*kmsg.InitProducerIDResponse)
	return batch.Options{ProducerID: resp.ProducerID, ProducerEpoch: resp.ProducerEpoch, Transactional: true}, true
}

// beginTransaction writes to each partition, and returns the function that ends the transaction.
func (r *undeleterRun) beginTransaction(a *actor, sc *host.Scope, commit bool) (end func()) {
	o, ok := r.newEpoch(a, sc)
	w := &undeleterWrite{outcome: check.Failed}
	r.writes = append(r.writes, w)
	for p := int32(0); p < undeletePartitions && ok; p++ {
		x := a.call(sc, &kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: undeleteTxnID, ProducerID: o.ProducerID, ProducerEpoch: o.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: r.topic, Partitions: []int32{p}}},
		}, 2)
		ok = a.succeeded(x, fatalCodes...) && r.send(a, sc, w, o, p)
	}
	return func() {
		if !ok {
			return
		}
		x := a.call(sc, &kmsg.EndTxnRequest{
			Version: 3, TransactionalID: undeleteTxnID, ProducerID: o.ProducerID, ProducerEpoch: o.ProducerEpoch, Commit: commit,
		}, retriesMax)
		if commit {
			w.outcome = check.Unknown
		}
		if a.succeeded(x, fatalCodes...) && commit {
			w.outcome = check.OK
		}
	}
}

func (r *undeleterRun) settle() error {
	return r.c.eventually("end the undeleter's transaction", func(a *actor, sc *host.Scope) error {
		if _, ok := r.newEpoch(a, sc); !ok {
			return errors.New("no new producer epoch")
		}
		return nil
	})
}

func (r *undeleterRun) readBack() error {
	if r.topic == "" {
		return nil
	}
	return r.c.eventually("undelete and read "+r.topic, func(a *actor, sc *host.Scope) error {
		undeleted := r.undelete(a, sc)
		delivered, err := r.read(a, sc)
		if err != nil {
			return errors.Join(err, undeleted)
		}
		r.judgeWrites(delivered)
		if r.acked == 0 {
			return nil
		}
		offset, err := a.sendFetchCommitted(sc, undeleteGroup, check.Partition{Topic: r.topic})
		if err == nil && !slices.Contains(r.commits, offset) {
			r.c.fail(oracleUndelete, "group %s has offset %d in %s, but committed %d", undeleteGroup, offset, r.topic, r.acked)
		}
		return err
	})
}

// read returns the values that a read_committed consumer gets.
func (r *undeleterRun) read(a *actor, sc *host.Scope) (map[string]bool, error) {
	delivered := map[string]bool{}
	note := func(_ batch.Batch, record *kmsg.Record) { delivered[string(record.Value)] = true }
	for p := range int32(undeletePartitions) {
		for at := int64(0); ; {
			read, ok := a.fetchAtReadCommitted(sc, check.Partition{Topic: r.topic, Index: p}, at, readBackBytes, 0, note)
			if ok && read.To >= read.HighWatermark {
				break
			}
			if !ok || read.To == at {
				return nil, fmt.Errorf("partition %d cannot be read past offset %d", p, at)
			}
			at = read.To
		}
	}
	return delivered, nil
}

func (r *undeleterRun) judgeWrites(delivered map[string]bool) {
	for _, w := range r.writes {
		got := slices.DeleteFunc(slices.Clone(w.values), func(value string) bool { return !delivered[value] })
		all, none := len(got) == len(w.values), len(got) == 0
		if w.outcome == check.OK && !all || w.outcome == check.Failed && !none || !all && !none {
			r.c.fail(oracleUndelete, "%s has %q of %q, whose outcome was %v", r.topic, got, w.values, w.outcome)
		}
	}
}
