package remoting

import (
	"time"

	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// stallMax is how long a read or a write may take. transferTime adds as much again for each MiB.
	stallMax = 10 * time.Second
	// Reading pauses while the bytes that wait to be written exceed outputBytesMax.
	outputBytesMax = 1 << 20
)

func transferTime(bytes int) time.Duration { return stallMax * time.Duration(1+bytes>>20) }

// output is the frames that wait to be written to a connection. Any task adds to it under conn.mu without blocking, and
// the writing task takes all of them for one write. Reading pauses while it exceeds outputBytesMax, so a client that
// reads no responses cannot keep adding to it.
type output struct {
	wake    host.Cond
	buffers [][]byte
	bytes   int              // the size of buffers plus that of the write in progress
	holds   []*transfer.Hold // the memory reserved for buffers
	ended   bool             // the writing task has ended, so further frames are dropped
}

// send queues a frame. It does not block.
func (c *conn) send(f *wire.Frame) { c.sendHeld(f, nil) }

// sendHeld is send for a frame whose memory is reserved by hold, which may be nil. The hold is released when the frame
// has been written or dropped.
func (c *conn) sendHeld(f *wire.Frame, hold *transfer.Hold) {
	head := f.Head()
	if hold == nil && len(f.Body) > smallBytes {
		hold = c.nc.DeliveryHold(c.nc.Client(), c.receiver)
	}
	if hold != nil {
		hold.Force(cap(f.Body))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	out := &c.out
	if out.ended {
		hold.Release()
		return
	}
	if hold != nil {
		out.holds = append(out.holds, hold)
	}
	out.buffers = append(out.buffers, head)
	if len(f.Body) > 0 {
		out.buffers = append(out.buffers, f.Body)
	}
	out.bytes += len(head) + len(f.Body)
	out.wake.Signal()
}

func releaseAll(holds []*transfer.Hold) {
	for _, hold := range holds {
		hold.Release()
	}
}

// writeAll is the writing task.
func (c *conn) writeAll(sc *host.Scope) {
	for written := 0; ; {
		buffers, holds, bytes := c.nextWrite(sc, written)
		if bytes == 0 {
			break
		}
		c.setDeadline(&c.writeBy, c.h.Now().Add(transferTime(bytes)))
		_, err := c.receiver.Write(c.nc.Writev, buffers...)
		releaseAll(holds)
		written = bytes
		if err != nil {
			break // the requests that the client has sent before it hung up still count
		}
	}
	c.mu.Lock()
	c.out.buffers, c.out.ended = nil, true
	c.out.bytes = 0
	releaseAll(c.out.holds)
	c.changed.Broadcast()
	c.mu.Unlock()
	_ = c.h.Sleep(c.polls, time.Second) // gives the reading task a second to finish, and returns as soon as it has
	c.nc.Abort()
}

// nextWrite deducts the bytes of the previous write, then waits for output and takes all of it. It returns 0 bytes when
// the connection has ended.
func (c *conn) nextWrite(sc *host.Scope, written int) (buffers [][]byte, holds []*transfer.Hold, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.bytes -= written
	c.changed.Broadcast()
	for c.out.bytes == 0 && sc.Err() == nil {
		_ = c.out.wake.Wait(sc, 0) // the loop tests every reason
	}
	buffers, c.out.buffers = c.out.buffers, nil
	holds, c.out.holds = c.out.holds, nil
	return buffers, holds, c.out.bytes
}
