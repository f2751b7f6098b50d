package forward

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
)

// AppendAccepted stores a batch that the caller has built, and returns its base offset once it is durable. The caller
// has checked the records against max.message.bytes when it accepted them, so a lower limit does not refuse them now. A
// batch with a producer id is retried after an unknown outcome; the caller must then manage that producer's sequence
// numbers and epochs as rule 70 requires.
func (f *Forwarder) AppendAccepted(sc *host.Scope, site callsite.Site, to Partition, b batch.Batch) (int64, error) {
	body := append(to.appendTo(make([]byte, 0, partitionBytes+len(b))), b...)
	return f.send(sc, Request{Site: site, To: to, Endpoint: f.acceptedAppends, Body: body})
}

// send has the leader append an encoded request.
func (f *Forwarder) send(sc *host.Scope, r Request) (base int64, _ error) {
	r.Idempotent = batch.Batch(r.Body[partitionBytes:]).ProducerID() != batch.NoProducer
	response, err := f.Call(sc, r)
	if err != nil {
		return -1, err
	}
	if _, err := cutNumbers(response, &base); err != nil {
		return -1, replica.Explain(replica.ErrUnknownOutcome, err.Error())
	}
	return base, nil
}

// reorderWait is how long a leader holds back a batch that has overtaken its producer's previous batch.
const reorderWait = 250 * time.Millisecond

// leaderAppend is a forwarded batch at the leader.
type leaderAppend struct {
	append replica.Append
	done   host.Future[int64]
	// following means that the producer's previous batch may not have arrived yet. The leader must wait for it, because a
	// partition accepts any sequence number from a producer that it does not know.
	following bool
}

// Complete implements replica.Completion.
func (a *leaderAppend) Complete(at replica.Appended, err error) {
	if errors.Is(err, replica.ErrTimeout) { // an append times out only before it reaches the WAL
		err = replica.Explain(ErrUnavailable, err.Error())
	}
	a.done.Complete(at.Base, err)
}

func (f *Forwarder) serveAppend(sc *host.Scope, request []byte) ([]byte, error) {
	return f.appendAsLeader(sc, request, &leaderAppend{})
}

func (f *Forwarder) serveAcceptedAppend(sc *host.Scope, request []byte) ([]byte, error) {
	return f.appendAsLeader(sc, request, &leaderAppend{append: replica.Append{Accepted: true}})
}

func (f *Forwarder) serveFollowingAppend(sc *host.Scope, request []byte) ([]byte, error) {
	return f.appendAsLeader(sc, request, &leaderAppend{following: true})
}

func (f *Forwarder) appendAsLeader(sc *host.Scope, request []byte, a *leaderAppend) ([]byte, error) {
	to, records, err := cutPartition(request)
	if err != nil {
		return nil, err
	}
	t, err := f.topic(sc, to)
	if err != nil {
		return nil, err
	}
	until := f.h.Now().Add(attemptTimeout)
	// The caller repeats a refused append. A slow wake that used up the attempt would leave it with an unknown outcome.
	p, err := f.deps.Topics.Await(sc, t, to.Index, f.h.Now().Add(attemptTimeout/2))
	if err != nil {
		return nil, err
	}
	// Prepare may stamp the batch's header in place, and a local caller may have to send the same bytes again.
	var header [batch.HeaderSize]byte
	copy(header[:], records)
	defer copy(records, header[:])
	a.done.Init(f.h)
	a.append.Done, a.append.BrokerStamped = a, true
	if a.append.Prepare(sc, until, p, records, batch.Rules{Zstd: true}) {
		f.deps.Supervisor.InjectDelay(sc, "broker.forward.delay")
		if a.following && !f.submitted.Await(sc, f.h.Now().Add(reorderWait), a.append.InTurn) {
			return nil, replica.Explain(ErrUnavailable, "the producer's previous batch has not arrived")
		}
		a.append.Submit(sc, until)
		f.submitted.Notify()
	}
	base, err := a.done.Wait(sc, 0) // an error of sc is an unknown outcome to the caller
	if err != nil {
		return nil, err
	}
	window.Enter(f.h, window.ForwardAppended)
	return appendNumbers(nil, base), nil
}
