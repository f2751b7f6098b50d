package kafka

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/clientmem"
)

const (
	// lentBytes holds a few requests of a page each; a larger request is read into a buffer of its own.
	lentBytes = 64 << 10
	// lentMax bounds what all connections together have borrowed, for those that fall quiet keep theirs:
	// 32 MiB.
	lentMax = 512
	// outBytes holds the answers to about joinedCallsMax produce requests.
	outBytes = 8 << 10
)

type (
	lent      [lentBytes]byte
	outBuffer [outBytes]byte
)

// pools are allocated apart from the server. The runtime keeps a pool, and whatever contains it, alive for two
// garbage collections. That would be a whole simulated world, and the heap of a long test would grow with each one.
type pools struct {
	classes [28]sync.Pool // class i holds *[]byte of 1<<i bytes
	lents   sync.Pool     // of *lent
	outs    sync.Pool     // of *outBuffer
	calls   sync.Pool     // of *ownCall
}

// buffers recycles request bodies by power-of-two size, so that an idle connection keeps none. Content
// does not matter: a buffer is overwritten whole before it is read.
type buffers struct {
	*pools

	// Few requests above hugeBytes are admitted at a time (0 = no such size). Only one buffer is kept for them:
	// the pools would keep several, each up to twice the size needed.
	hugeBytes int
	huge      atomic.Pointer[[]byte]

	inLoan atomic.Int64
	memory clientmem.Share // of those in loan
}

// ownCall is a Produce request's call with the request in it.
type ownCall struct {
	call
	req kmsg.ProduceRequest
}

// produceCall returns an empty call for a Produce request.
func (p *buffers) produceCall() *call {
	own, ok := p.calls.Get().(*ownCall)
	if !ok {
		own = &ownCall{}
	}
	own.call = call{own: own}
	return &own.call
}

// callBack takes an answered call back if it is from produceCall. Nobody may have it any more.
func (p *buffers) callBack(c *call) {
	if own := c.own; own != nil {
		clear(own.req.Topics)
		own.req.Topics = own.req.Topics[:0]
		own.call = call{}
		p.calls.Put(own)
	}
}

// lend returns a read buffer, or nil when enough are lent.
func (p *buffers) lend() *lent {
	if p.inLoan.Add(1) > lentMax || !p.memory.Fits(lentBytes) {
		p.inLoan.Add(-1)
		return nil
	}
	p.memory.Add(lentBytes)
	if b, ok := p.lents.Get().(*lent); ok {
		return b
	}
	return new(lent)
}

// giveBack takes a buffer of lend back.
func (p *buffers) giveBack(b *lent) {
	p.inLoan.Add(-1)
	p.memory.Add(-lentBytes)
	p.lents.Put(b)
}

// out returns a buffer for answers, outBack takes it back.
func (p *buffers) out() *outBuffer {
	if b, ok := p.outs.Get().(*outBuffer); ok {
		return b
	}
	return new(outBuffer)
}

func (p *buffers) outBack(b *outBuffer) { p.outs.Put(b) }

// get returns n bytes with arbitrary content.
func (p *buffers) get(n int) []byte {
	if p.hugeBytes > 0 && n > p.hugeBytes {
		if b := p.huge.Swap(nil); b != nil && cap(*b) >= n {
			return (*b)[:n]
		}
		return make([]byte, n, n+n/8)
	}
	class := bits.Len(uint(n - 1))
	if v, ok := p.classes[class].Get().(*[]byte); ok {
		return (*v)[:n]
	}
	return make([]byte, n, 1<<class)
}

// put gives a buffer of get back.
func (p *buffers) put(b []byte) {
	if p.hugeBytes > 0 && len(b) > p.hugeBytes {
		p.huge.Store(&b)
		return
	}
	class := bits.Len(uint(cap(b) - 1))
	if cap(b) == 1<<class {
		b = b[:cap(b)]
		p.classes[class].Put(&b)
	}
}

// Get implements transfer.Pool.
func (p *buffers) Get(n int) []byte { return p.get(n) }

// Put implements transfer.Pool.
func (p *buffers) Put(b []byte) { p.put(b) }
