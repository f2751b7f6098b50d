package transfer

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// Patience is how long a peer usually has for each step. It outlasts a retransmission, and ends before the 2 s after
	// which the RocketMQ listeners refuse a request that waits.
	Patience = 1500 * time.Millisecond
	// A step is 1/steps of what the peer holds, and at least stepBytesMin, so that a byte now and then is no progress.
	steps        = 16
	stepBytesMin = 4 << 10
	// writeBytesMin keeps the system calls of a write few.
	writeBytesMin = 64 << 10
)

// Peer measures whether the other end of a connection keeps up, in one direction. Only the time between BeginIO and
// EndIO counts, so a peer is never blamed for the broker's own waits. One task at a time does the I/O, while the tasks
// that wait for memory read the verdict.
type Peer struct {
	h        host.Host
	patience time.Duration
	evict    func()

	held     atomic.Int64
	stallsAt atomic.Int64 // a host.Time; 0 outside I/O
	evicted  atomic.Bool

	left  time.Duration // of the patience for this step
	moved int64         // in this step
}

// NewPeer returns a Peer. evict must make its I/O fail. It runs at most once, in a task of its own.
func NewPeer(h host.Host, patience time.Duration, evict func()) *Peer {
	return &Peer{h: h, patience: patience, evict: evict, left: patience}
}

// BeginIO precedes a read or a write.
func (p *Peer) BeginIO() {
	if p.held.Load() == 0 {
		p.beginStep()
	}
	p.stallsAt.Store(int64(p.h.Now().Add(p.left)))
}

// EndIO follows a read or a write that has moved so many bytes.
func (p *Peer) EndIO(bytes int) {
	stallsAt := host.Time(p.stallsAt.Swap(0))
	p.moved += int64(bytes)
	if p.moved >= p.step() {
		p.beginStep()
		return
	}
	p.left = max(0, stallsAt.Sub(p.h.Now()))
}

func (p *Peer) step() int64 { return max(p.held.Load()/steps, stepBytesMin) }

func (p *Peer) beginStep() {
	p.left = p.patience
	p.moved = 0
}

func (p *Peer) isStalled(now host.Time) bool {
	at := host.Time(p.stallsAt.Load())
	return at != 0 && now >= at
}

// cutOff starts a task, because its caller holds locks and closing a connection may block.
func (p *Peer) cutOff() {
	if !p.evicted.Swap(true) {
		probe.Hit(probe.BrokerTransferEvicted)
		p.h.Go(nil, "transfer.evict", func(*host.Scope) { p.evict() })
	}
}

// Write passes buffers to writev one step at a time, so that a long write shows its progress.
func (p *Peer) Write(writev func([][]byte) (int64, error), buffers ...[]byte) (written int64, _ error) {
	var pieces [][]byte
	for taken := 0; len(buffers) > 0; { // taken is the part of buffers[0] that is done
		pieces = pieces[:0]
		for room := int(max(p.step(), writeBytesMin)); room > 0 && len(buffers) > 0; {
			n := min(room, len(buffers[0])-taken)
			pieces = append(pieces, buffers[0][taken:taken+n])
			room -= n
			taken += n
			if taken == len(buffers[0]) {
				buffers = buffers[1:]
				taken = 0
			}
		}
		p.BeginIO()
		n, err := writev(pieces)
		p.EndIO(int(n))
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
