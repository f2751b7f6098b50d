package kafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// reply is an encoded answer: buffers that leave in one writev, length prefix included, and what to do
// once they have left. The zero reply sends nothing (acks=0).
type reply struct {
	bufs    [][]byte
	release func() // gives back the slabs the buffers point into; nil if none
	// message is the response that bufs encode, for the steps that change it after the handler. It is nil for the
	// responses that are encoded by hand. The reply to a draft has only a message.
	message kmsg.Response
	// throttleAt is the position of the throttle time in the first buffer of a Produce response, and otherwise 0.
	throttleAt int
	// pending, unless nil, stands for all else: the handler has started a write, and pending waits for it.
	pending func() reply
}

// await returns the reply once it is encoded.
func (r *reply) await() reply {
	if r.pending != nil {
		return r.pending()
	}
	return *r
}

func (r *reply) size() (bytes int) {
	for _, p := range r.bufs {
		bytes += len(p)
	}
	return bytes
}

// encode frames a response of c. It only passes on the response to a draft, which the gate amends and then encodes.
func encode(c *call, resp kmsg.Response) reply {
	if c.isDraft {
		return reply{message: resp}
	}
	if c.conn != nil {
		countResponseErrors(c.conn.srv.counters, resp)
	}
	if c.namespace != "" {
		c.leaveNamespace(resp)
	}
	return encodeAs(c.correlation, c.req.IsFlexible() && c.key != keyAPIVersions, resp)
}

// encodeAs frames resp with its response header: v1 (a tag section) if flexible, else v0.
func encodeAs(correlation int32, flexible bool, resp kmsg.Response) reply {
	buf := make([]byte, 8, 256)
	binary.BigEndian.PutUint32(buf[4:], uint32(correlation))
	if flexible {
		buf = append(buf, 0)
	}
	buf = appendResponse(buf, resp)
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
	return reply{bufs: [][]byte{buf}, message: resp}
}
