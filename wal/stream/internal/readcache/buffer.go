package readcache

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

const (
	// Buffers above 4 KiB and up to 16 MiB are reused. Their sizes have 16 steps per doubling, so a buffer wastes at
	// most a sixteenth.
	pooledShiftMin, pooledShiftMax = 12, 24
	stepShift                      = 4

	// poison is the byte with which the simulator overwrites a released buffer.
	poison = 0xDB
)

// Buffers hands out reference-counted buffers and reuses them. The garbage collector takes those that stay idle.
type Buffers struct {
	// simulated is set in the simulator. A released buffer is then overwritten, so that a later use shows at once. It is
	// also never reused, because a sync.Pool is not deterministic.
	simulated bool
	classes   [(pooledShiftMax - pooledShiftMin) << stepShift]sync.Pool // of *Buffer
}

// Buffer is memory that stays unchanged while anybody holds it. One that is never released is garbage collected.
type Buffer struct {
	Bytes []byte

	from  *Buffers
	holds atomic.Int64
}

// NewBuffers returns an empty pool.
func NewBuffers(h host.Host) *Buffers {
	_, simulated := h.(host.Tracker)
	return &Buffers{simulated: simulated}
}

// BufferSize returns the memory that a buffer of n bytes takes.
func BufferSize(n int) int {
	size, _ := sizeClass(n)
	return size
}

// sizeClass returns the capacity of a buffer of n bytes and its class, which is -1 if it is not reused.
func sizeClass(n int) (size, class int) {
	if n <= 1<<pooledShiftMin || n > 1<<pooledShiftMax {
		return n, -1
	}
	doubling := bits.Len(uint(n-1)) - 1
	step := (n - 1 - 1<<doubling) >> (doubling - stepShift)
	return 1<<doubling + (step+1)<<(doubling-stepShift), (doubling-pooledShiftMin)<<stepShift + step
}

// Get returns n bytes of arbitrary content, which the caller holds.
func (p *Buffers) Get(n int) *Buffer {
	var b *Buffer
	size, class := sizeClass(n)
	if class >= 0 {
		b, _ = p.classes[class].Get().(*Buffer)
	}
	if b == nil {
		b = &Buffer{Bytes: make([]byte, size), from: p}
	}
	b.Bytes = b.Bytes[:n]
	b.holds.Store(1)
	return b
}

// Exchange takes over the caller's hold on b, and returns a held buffer with the same bytes. In production that is b.
// The simulator returns a copy and releases b, so a response that lacks its own hold on b is corrupted at once and not
// only after an eviction.
func (p *Buffers) Exchange(b *Buffer) *Buffer {
	if !p.simulated {
		return b
	}
	other := p.Get(len(b.Bytes))
	copy(other.Bytes, b.Bytes)
	b.Release()
	return other
}

// Hold adds a hold. The caller must have one, or pin a cache entry that does.
func (b *Buffer) Hold() {
	if b.holds.Add(1) <= 1 {
		panic("readcache: hold on a released buffer")
	}
}

// Release drops a hold. After the last one the buffer is reused.
func (b *Buffer) Release() {
	_, class := sizeClass(len(b.Bytes))
	switch holds := b.holds.Add(-1); {
	case holds < 0:
		panic("readcache: buffer released twice")
	case holds > 0:
	case b.from.simulated:
		for n := copy(b.Bytes, []byte{poison}); n < len(b.Bytes); n *= 2 {
			copy(b.Bytes[n:], b.Bytes[:n])
		}
	case class >= 0:
		b.from.classes[class].Put(b)
	}
}
