package replica

import (
	"errors"
	"time"

	"github.com/weirmq/weir/internal/probe"
)

// During a move, both leaders hold requests back ("park" them), so that clients do not retry against the wrong broker.
//
// The old leader parks the appends that arrive after the seal, without their records, until it can name the new leader
// in the error (A36). They never reached the WAL, so that error is definite (rule 30).
//
// The new leader parks requests for a partition that it is about to open, but only during the first ArrivalWait of the
// opening. A parked request holds up the later responses on its connection.

const (
	// parkedMax bounds the appends that one sealed partition parks; further ones fail at once.
	parkedMax = 4096
	// ArrivalWait bounds how long a request waits for partitions to open here, and no request waits longer than that after
	// this broker learned of the opening.
	ArrivalWait = time.Second
)

// shutLocked fails an append to a closed partition. If the partition has moved, it may move back, and the producer's
// next batch could then arrive before the retry of this one. So the batch is noted as skipped, which keeps later
// batches from overtaking it. p.mu is held.
func (p *Partition) shutLocked(a *Append) {
	if errors.Is(p.closed, ErrNotLeader) {
		p.ps.skipped.note(p.destination(), a.data, p.ps.h.Now())
	}
	a.fail(p.closed)
}

// parkLocked holds an append to a partition that is moving, until the partition closes and the next leader is known.
// p.mu is held.
func (p *Partition) parkLocked(a *Append, unknownProducer bool) {
	if unknownProducer { // as in shutLocked
		p.ps.skipped.note(p.destination(), a.data, p.ps.h.Now())
	}
	if a.NoWait || len(p.parked) >= parkedMax { // a producer with acks=0 learns of the error when its connection closes
		a.fail(ErrNotLeader)
		return
	}
	probe.Hit(probe.BrokerAppendParked)
	p.parked = append(p.parked, a)
}

// unparkLocked answers the appends that were parked. p.mu is held.
func (p *Partition) unparkLocked() {
	for _, a := range p.parked {
		a.fail(p.closed)
	}
	p.parked = nil
}

// turnAway handles an append that found the range sealed. A retry of a batch that the log already has is still treated
// as a duplicate, and waits for its original (rule 29). Any other append is parked or fails.
func (p *Partition) turnAway(a *Append, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed == nil && p.leaving {
		if d, err := p.log.CheckPermitted(a.data, a.permit); err == nil && d.Duplicate {
			p.duplicateLocked(a, d)
		} else {
			p.parkLocked(a, err == nil && d.Unknown)
		}
		return
	}
	if p.closed != nil {
		p.shutLocked(a)
		return
	}
	a.fail(Explain(ErrStorage, "nothing was appended: "+cause.Error()))
}
