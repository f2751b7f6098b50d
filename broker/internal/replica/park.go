package replica

import (
	"errors"
	"time"

	"github.com/weirmq/weir/internal/probe"
)

// Requests are parked in two places (PROTOCOL A36). The old owner keeps appends that came after the seal, without their
// records, until it can name the next owner: they were never framed, so the answer is definite. The next owner keeps
// requests for a partition that it is about to open, while that is new: they keep up all that comes behind them on
// their connections, and clients send one for each partition.

const (
	// parkedMax bounds the appends that one sealed partition keeps; more are answered at once.
	parkedMax = 4096
	// ArrivalWait bounds how long a request waits for partitions to open here, and how long after such an opening became
	// known requests do so.
	ArrivalWait = time.Second
)

// shutLocked answers an append to a part that is closed. The partition may be opened here again, and then the
// producer's next batch may be here before this one is again. p.mu is held.
func (p *Partition) shutLocked(a *Append) {
	if errors.Is(p.closed, ErrNotLeader) {
		p.ps.skipped.note(p.destination(), a.data, p.ps.h.Now())
	}
	a.fail(p.closed)
}

// parkLocked keeps an append until the part is closed, or its request's time is over. p.mu is held.
func (p *Partition) parkLocked(a *Append, unknownProducer bool) {
	if unknownProducer { // as in shutLocked
		p.ps.skipped.note(p.destination(), a.data, p.ps.h.Now())
	}
	if a.NoWait || len(p.parked) >= parkedMax { // who hears nothing is told by the end of its connection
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

// turnAway answers an append that found the range sealed. A duplicate of what is in the log is answered as such: it
// waits for its original, as ever (rule 29).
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
