package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// overlapMax bounds the tasks of one connection's enrollments. A transactional producer is idempotent, and so has at
// most five requests in flight.
const overlapMax = 8

// enrollments lets the Produce requests of one connection wait for the transaction coordinator at the same time.
//
// The first batch of a transaction for a partition needs the coordinator's consent, which may take a write or a check
// of its fence. If the reader waited for it, five requests with new partitions would take five of those in a row. So
// each such request gets a task, which enrolls (asks the coordinator to add or verify the partitions) at once, but
// appends only after the task before it has. Any other Produce request waits in the reader for the last task. Hence
// appends keep the order of the requests.
//
// Only the reader task uses it.
type enrollments struct {
	last  *host.Future[struct{}] // completes when the latest task has appended; nil if there is none
	tasks int                    // started since all were last seen to have ended
}

// pending reports whether an earlier request has yet to append.
func (e *enrollments) pending() bool {
	if e.last != nil && e.last.Done() {
		*e = enrollments{}
	}
	return e.last != nil
}

// await waits until all earlier requests have appended.
func (e *enrollments) await(sc *host.Scope) error {
	if !e.pending() {
		return nil
	}
	_, err := e.last.Wait(sc, 0)
	return err
}

// mayOverlap reports whether a transactional request may be appended by a task. Its records are then copied, so they
// must be charged in full to the request memory, whose charge for one request stops at half of its size. A request with
// acks=0 may not, because the client's clean close would cancel the task. Nor may one that would exceed overlapMax.
func (e *enrollments) mayOverlap(c *call) bool {
	req := c.req.(*kmsg.ProduceRequest)
	return req.Acks != 0 && c.isChargedInFull() && (!e.pending() || e.tasks < overlapMax)
}

// start enrolls and appends the prepared batches of a request in a task.
func (e *enrollments) start(s *Server, sc *host.Scope, c *call) {
	p, previous := c.produce, e.last
	id, version := *c.req.(*kmsg.ProduceRequest).TransactionID, c.version // the call may be reused before the task ends
	if previous != nil {
		probe.Hit(probe.BrokerEnrollmentsOverlapped)
	}
	for it := range p.preparedItems {
		it.append.Detach()
	}
	appended := &host.Future[struct{}]{}
	appended.Init(s.h)
	e.last = appended
	e.tasks++
	p.memory.retain()
	s.h.Go(sc, "broker.enroll", func(sc *host.Scope) {
		p.enroll(s, sc, p.preparedItems, id, version)
		if previous != nil {
			_, _ = previous.Wait(nil, 0) // it ends with its timeout or the same scope
		}
		if sc.Err() != nil || s.h.Now() >= p.until {
			p.abandon()
		}
		for it := range p.preparedItems {
			it.submit(s, sc)
		}
		appended.Complete(struct{}{}, nil)
		p.finishSubmitting()
		p.memory.release()
	})
}

// needsEnrollment reports whether a prepared batch would open a transaction.
func (p *produceCall) needsEnrollment() bool {
	for it := range p.preparedItems {
		if _, needed := it.append.Enrollment(); needed {
			return true
		}
	}
	return false
}

// abandon fails the prepared batches of a request whose client no longer waits for them.
func (p *produceCall) abandon() {
	for it := range p.preparedItems {
		it.prepared = false
		it.append.Defer()
		it.failWith(codeRequestTimedOut, "timed out waiting for an earlier request; nothing was appended")
	}
}
