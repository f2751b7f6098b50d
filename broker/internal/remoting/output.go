package remoting

import (
	"time"

	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/broker/internal/remoting/remotingwire"
	"github.com/weirmq/weir/host"
)

const (
	// stallMax is how long a transfer may take in either direction, and as long again for each MiB.
	stallMax = 10 * time.Second
	// Reading pauses while the bytes that wait to be written exceed outputBytesMax.
	outputBytesMax = 1 << 20
)

func transferTime(bytes int) time.Duration { return stallMax * time.Duration(1+bytes>>20) }

// output is what waits to be written.
type output struct {
	wake    host.Cond
	buffers [][]byte
	bytes   int                     // of those, and of the write in progress
	memory  *frontend.RequestMemory // where bytes count; it changes only while they are 0
	ended   bool
}

// send queues a frame. It does not block.
func (c *conn) send(f *wire.Frame) {
	head, memory := f.Head(), &c.s.Gateway.Memory
	if client := c.nc.Client(); client != nil {
		memory = memory.For(client)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	out := &c.out
	if out.ended {
		return
	}
	if out.bytes == 0 {
		out.memory = memory
	}
	out.buffers = append(out.buffers, head)
	if len(f.Body) > 0 {
		out.buffers = append(out.buffers, f.Body)
	}
	out.count(len(head) + len(f.Body))
	out.wake.Signal()
}

func (out *output) count(bytes int) {
	if bytes != 0 {
		out.bytes += bytes
		out.memory.AddUnsent(int64(bytes))
	}
}

// writeAll is the writing task.
func (c *conn) writeAll(sc *host.Scope) {
	for buffers, bytes := c.nextWrite(sc, 0); bytes > 0; buffers, bytes = c.nextWrite(sc, bytes) {
		c.setDeadline(&c.writeBy, c.h.Now().Add(transferTime(bytes)))
		if _, err := c.nc.Writev(buffers); err != nil {
			break // the requests that the client has sent before it hung up still count
		}
	}
	c.mu.Lock()
	c.out.buffers, c.out.ended = nil, true
	c.out.count(-c.out.bytes)
	c.changed.Broadcast()
	c.mu.Unlock()
	_ = c.h.Sleep(c.polls, time.Second) // the end of reading ends it
	c.nc.Abort()
}

// nextWrite waits for output. It returns none when the connection has ended.
func (c *conn) nextWrite(sc *host.Scope, written int) (buffers [][]byte, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.count(-written)
	c.changed.Broadcast()
	for c.out.bytes == 0 && sc.Err() == nil {
		_ = c.out.wake.Wait(sc, 0) // the loop tests every reason
	}
	buffers, c.out.buffers = c.out.buffers, nil
	return buffers, c.out.bytes
}
