package remoting

import (
	"math/bits"
	"sync"
)

// bodyPool recycles the bodies of the responses to pulls, which are a large part of a busy server's garbage. The
// capacity of a buffer depends only on the size asked for, so that the memory counted for it is the same in every run
// of a simulation.
type bodyPool struct {
	classes [bits.UintSize]sync.Pool // class i holds *[]byte with a capacity of 1<<i
}

func isPooled(bytes int) bool { return bytes > smallBytes && bytes <= pullBytesMax }

func classOf(bytes int) int { return bits.Len(uint(bytes - 1)) }

// get returns an empty buffer with room for so many bytes, and for less than twice as many.
func (p *bodyPool) get(bytes int) []byte {
	if !isPooled(bytes) {
		return make([]byte, 0, bytes)
	}
	class := classOf(bytes)
	if b, found := p.classes[class].Get().(*[]byte); found {
		return (*b)[:0]
	}
	return make([]byte, 0, 1<<class)
}

// put takes a buffer that nothing refers to any more. It drops one whose capacity get would not return.
func (p *bodyPool) put(b []byte) {
	if class := classOf(cap(b)); isPooled(cap(b)) && cap(b) == 1<<class {
		p.classes[class].Put(new(b))
	}
}
