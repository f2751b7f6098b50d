package workload

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// Error codes that only transactional clients meet.
const (
	codeNoResponse       = -100 // not Kafka's: the request may still take effect
	codeNetwork          = 13
	codeLoading          = 14
	codeTooFewReplicas   = 19
	codeProducerEpoch    = 47
	codeTxnState         = 48
	codeProducerMapping  = 49
	codeConcurrentTxns   = 51
	codeUnstableOffset   = 88
	codeProducerFenced   = 90
	codeTxnAbortable     = 120
	readCommittedLevel   = 1
	transactionalKeyType = 1
)

var (
	retriableCodes = []int16{
		codeNoResponse, codeUnknownTopic, codeLeaderNotAvail, codeNotLeader, codeTimedOut, codeNetwork, codeLoading,
		codeNoCoordinator, codeNotCoordinator, codeTooFewReplicas, codeConcurrentTxns, codeStorage, codeUnstableOffset,
	}
	// fatalCodes end a transaction: its producer was fenced, or it timed out.
	fatalCodes = []int16{codeProducerEpoch, codeTxnState, codeProducerMapping, codeProducerFenced, codeTxnAbortable}
)

// exchange is the result of a request and its retries.
type exchange struct {
	resp     kmsg.Response // nil with codeNoResponse
	code     int16
	attempts int
	inFlight bool // an attempt got no response, and may still arrive
}

// call sends a request about one partition or transactional id, and retries it after retriable errors.
func (a *actor) call(sc *host.Scope, req kmsg.Request, retries int) (x exchange) {
	defer func(timeout host.Time) { a.wire.timeout = timeout }(a.wire.timeout)
	began := a.c.w.Now()
	for backoff := 5 * time.Millisecond; ; backoff = min(2*backoff, 500*time.Millisecond) {
		a.enterCalm(sc) // a transaction may last for seconds
		resp, err := a.wire.do(sc, req)
		x.attempts++
		x.resp, x.code = resp, codeNoResponse
		if err == nil {
			x.code = errorCodeOf(req, resp)
		} else {
			x.inFlight, a.wire.timeout = true, max(a.wire.timeout, min(2*a.wire.timeout, requestTimeout))
		}
		if x.code == codeNoCoordinator || x.code == codeNotCoordinator {
			a.rediscoverCoordinator(sc, req)
		}
		if p := a.wire.period; x.code == codeConcurrentTxns && x.attempts > retriesMax && p.lasts() && began >= p.from {
			p.fail("the previous transaction of client %d does not end", a.id)
		}
		if errors.Is(err, errGaveUp) { // the held request then meets the abort, or the next transaction
			return x
		}
		if !slices.Contains(retriableCodes, x.code) || x.attempts > retries || a.h.Sleep(sc, backoff) != nil {
			return x
		}
	}
}

// rediscoverCoordinator also makes the broker create the coordinator's topic.
func (a *actor) rediscoverCoordinator(sc *host.Scope, req kmsg.Request) {
	if find := findCoordinatorOf(req); find.CoordinatorKey != "" {
		if g := a.wire.guide; g != nil {
			delete(g.groups, find.CoordinatorKey)
		}
		_, _ = a.wire.do(sc, find) // the next attempt shows whether it helped
	}
}

// findCoordinatorOf returns the request that locates the coordinator for req.
func findCoordinatorOf(req kmsg.Request) *kmsg.FindCoordinatorRequest {
	if id := transactionalIDOf(req); id != "" {
		return &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: id, CoordinatorType: transactionalKeyType}
	}
	return &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: groupOf(req)}
}

// transactionalIDOf returns the id of a request that goes to a transaction coordinator, and otherwise "".
func transactionalIDOf(req kmsg.Request) string {
	switch r := req.(type) {
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil {
			return *r.TransactionalID
		}
	case *kmsg.AddPartitionsToTxnRequest:
		return r.TransactionalID
	case *kmsg.AddOffsetsToTxnRequest:
		return r.TransactionalID
	case *kmsg.EndTxnRequest:
		return r.TransactionalID
	}
	return ""
}

func errorCodeOf(req kmsg.Request, resp kmsg.Response) int16 {
	if r, ok := req.(*routedRequest); ok {
		return r.code(resp)
	}
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		return r.ErrorCode
	case *kmsg.EndTxnResponse:
		return r.ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.TxnOffsetCommitResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.ProduceResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.FetchResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.DeleteRecordsResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.ListOffsetsResponse:
		return r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.OffsetFetchResponse:
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}
	panic("workload: no error code in the response to " + kmsg.NameForKey(resp.Key()))
}

// succeeded reports whether a request succeeded. It fails the run on an error that is neither retriable nor allowed.
func (a *actor) succeeded(x exchange, allowed ...int16) bool {
	if x.code != 0 && !slices.Contains(retriableCodes, x.code) && !slices.Contains(allowed, x.code) {
		a.c.fail(oracleAnswer, "%s of client %d, attempt %d: unexpected error code %d", kmsg.NameForKey(x.resp.Key()),
			a.id, x.attempts, x.code)
	}
	return x.code == 0
}
