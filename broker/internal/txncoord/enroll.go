package txncoord

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// This file enrolls partitions in transactions. To enroll is to ask the producer's coordinator, on whichever broker it
// runs, to add partitions to the open transaction or to verify that they are in it. The answer includes the ordinal,
// which numbers the transactions of a producer id, and is -1 after a failure.

const (
	// enrollRetryFor is how long an enrollment follows a coordinator that is moving or loading.
	enrollRetryFor = time.Second
	enrollCallMax  = 5 * time.Second
	// enrollCallsMax bounds the enrollments in flight to one broker. Enrollments that wait for a previous transaction must
	// leave room on the connection for that transaction's markers, and for heartbeats.
	enrollCallsMax = 512
)

// Enroll asks a producer's coordinator, on this broker or another, and returns one error for each enrollment. A nil
// error means that the coordinator has durably recorded or reserved the partition for the open transaction, whose
// marker will have that ordinal. A participant must not open the transaction if it has applied a marker of that
// ordinal or a higher one. Enroll sets FollowsMarker in list.
//
// The errors are those of package txn, replica.ErrUnknownPartition, and coordinator.ErrNotAvailable if the coordinator
// did not respond. The first element of list gives the producer, and decides whether all partitions are added or only
// verified.
func (c *Coordinator) Enroll(sc *host.Scope, until host.Time, list []replica.Enrollment) (int64, []error) {
	if len(list) == 0 {
		return -1, nil
	}
	first := &list[0]
	e := Enrollment{
		ID: first.TransactionalID, Producer: txn.Producer{ID: first.ProducerID, Epoch: first.ProducerEpoch}, Add: first.Add,
	}
	errs := make([]error, len(list))
	for i := range list {
		if t := c.Topics.Live(list[i].Topic); t != nil && t.Has(list[i].Partition) {
			e.Partitions = append(e.Partitions, txn.Partition{Topic: t.ID, Index: list[i].Partition})
		} else {
			errs[i] = replica.ErrUnknownPartition
		}
	}
	if len(e.Partitions) == 0 {
		return -1, errs
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	ordinal, results := c.enrollWithRetry(sc, e)
	for i := range errs {
		if errs[i] == nil {
			errs[i], results = results[0], results[1:]
		}
		list[i].FollowsMarker = errors.Is(errs[i], errReserved)
		if list[i].FollowsMarker {
			errs[i] = nil
		}
	}
	return ordinal, errs
}

func (c *Coordinator) enrollWithRetry(sc *host.Scope, e Enrollment) (int64, []error) {
	if err := c.checkEnrollment(sc, e); err != nil {
		return e.fail(err)
	}
	retry := backoff.Exponential{Min: retryMin, Max: retryMax}
	for giveUp := c.h.Now().Add(enrollRetryFor); ; {
		ordinal, errs := c.enrollAt(sc, c.router.Locate(e.ID), e)
		if err := errs[0]; !errors.Is(err, coordinator.ErrNotAvailable) && !errors.Is(err, coordinator.ErrLoading) &&
			!errors.Is(err, coordinator.ErrNotCoordinator) {
			return ordinal, errs
		}
		if c.h.Now() >= giveUp || retry.Wait(sc, c.h) != nil {
			return e.fail(coordinator.ErrNotAvailable)
		}
	}
}

// checkEnrollment refuses what no coordinator can accept.
func (c *Coordinator) checkEnrollment(sc *host.Scope, e Enrollment) error {
	if c.router.Topic() == nil && c.Topics.CatchUp(sc) != nil {
		return coordinator.ErrNotAvailable
	}
	switch {
	case c.router.Topic() == nil:
		return txn.ErrProducerID
	case len(e.Partitions) > txn.MaxPartitions:
		return txn.ErrTooLarge
	}
	return txn.CheckID(e.ID)
}

func (e *Enrollment) fail(err error) (int64, []error) {
	return -1, slices.Repeat([]error{err}, len(e.Partitions))
}

func (c *Coordinator) enrollAt(sc *host.Scope, broker int32, e Enrollment) (int64, []error) {
	until := c.h.Now().Add(enrollCallMax)
	sc, cancel := sc.Child(until)
	defer cancel()
	if broker == c.Member.NodeID {
		return c.enrollHere(sc, e)
	}
	slots := c.enrollCalls.of(broker)
	if slots.Acquire(sc, 1) != nil {
		return e.fail(coordinator.ErrNotAvailable)
	}
	defer slots.Release(1)
	response, err := c.Member.Call(sc, callsite.TxnEnrollPeer, until, broker, c.enrollEndpoint(), encodeEnrollment(e))
	if err != nil {
		return e.fail(coordinator.ErrNotAvailable)
	}
	ordinal, errs, err := decodeEnrolled(response, len(e.Partitions))
	if err != nil {
		return e.fail(coordinator.ErrNotAvailable)
	}
	return ordinal, errs
}

func (c *Coordinator) enrollEndpoint() rpc.Endpoint {
	return rpc.Endpoint{
		Method: methodEnroll, Name: "broker.txn.enroll", Handler: c.serveEnroll,
		RequestMax: enrollRequestMax, Concurrency: 8 * enrollCallsMax,
	}
}

func (c *Coordinator) serveEnroll(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if err := c.Storage.CheckReady(); err != nil {
		return nil, err
	}
	e, err := decodeEnrollment(request)
	if err != nil {
		return nil, err
	}
	return encodeEnrolled(c.enrollHere(sc, e)), nil
}

// callLimit limits this broker's enrollments in flight to each other broker to enrollCallsMax. A coordinator holds an
// enrollment while the producer's previous transaction completes, so without the limit such calls could fill the
// connection that the markers need. Any task may call it.
type callLimit struct {
	h       host.Host
	mu      host.Mutex
	brokers map[int32]*host.Semaphore
}

func (l *callLimit) init(h host.Host) {
	l.h, l.brokers = h, map[int32]*host.Semaphore{}
	l.mu.Init(h)
}

func (l *callLimit) of(broker int32) *host.Semaphore {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.brokers[broker] == nil {
		l.brokers[broker] = &host.Semaphore{}
		l.brokers[broker].Init(l.h, enrollCallsMax)
	}
	return l.brokers[broker]
}
