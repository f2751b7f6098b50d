package rpc

import (
	"errors"
	"strconv"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/transfer"
)

// arrivingFree is up to which size a request is read without admission. A connection reads one at a time.
const arrivingFree = 64 << 10

// payloadReader is the payload of a wire's current frame as an io.Reader.
type payloadReader struct{ w *wire }

func (r payloadReader) Read(p []byte) (int, error) { return r.w.take(p) }

// receive reads a request, and only then takes its part of the budget, so that a node that falls silent within a frame
// holds up no other. With a refusal the frame has been read to its end as well, and nothing is held.
func (c *conn) receive(d *header) ([]byte, *Status, error) {
	if c.arriving == nil {
		sender := transfer.NewPeer(c.s.h, transfer.Patience, func() { _ = c.nc.Close() })
		c.arriving = c.budget().arriving.NewHold(strconv.Itoa(int(c.peer.Node)), sender)
	}
	defer c.arriving.Release()
	body := transfer.Body{Size: d.size, Free: arrivingFree, Credit: c.credit, Wait: memoryWait}
	p, err := c.arriving.Read(c.sc, payloadReader{c.w}, body)
	if errors.Is(err, transfer.ErrNoRoom) {
		probe.Hit(probe.RPCMemoryFull)
		rest := *d
		rest.size -= len(p)
		c.arriving.Release()
		return nil, &Status{Code: CodeBusy, Text: "no memory for the request"}, c.w.skip(&rest)
	}
	if err == nil {
		err = c.w.check(d)
	}
	if err != nil {
		return nil, nil, err
	}
	c.credit = max(c.credit, min(d.size, promised/2))
	if host.Buggify(c.s.h, "rpc.busy") {
		return nil, &Status{Code: CodeBusy, Text: "too busy"}, nil
	}
	return p, c.reserve(d, c.s.h.Now()), nil
}
