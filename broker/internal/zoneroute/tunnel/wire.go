package tunnel

import (
	"errors"
	"hash/crc32"

	"github.com/weirmq/weir/internal/fieldcodec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Each method may be repeated, and has an empty response.
const (
	methodConnect            = rpc.BulkMethod | 124 // a connectRequest
	methodDeliver            = rpc.BulkMethod | 125 // messages
	methodNotice  rpc.Method = 126                  // a notice
	methodPing    rpc.Method = 127                  // messages without content, which must not wait behind large ones
)

// codeNoLink refuses a call for a link that has ended or must not begin.
const codeNoLink = rpc.CodeFirst

const (
	// segmentBytesMax bounds by how much a batch or a relay object exceeds its size.
	segmentBytesMax = 1 << 20
	// segmentOverhead is at least the encoded size of a segment without its data.
	segmentOverhead = 32
	// messageBytesMax bounds what a receiver decodes, and so what a notice makes it allocate.
	messageBytesMax = 32 << 20
	// offsetMax keeps sums of offsets and lengths from overflowing.
	offsetMax = 1 << 61
)

var errMalformed = errors.New("tunnel: malformed message")

// Broker is one epoch of a broker. No two brokers have the same epoch.
type Broker struct {
	ID    int32
	Epoch int64
}

// linkID is never reused.
type linkID struct {
	entryEpoch int64
	number     uint64
}

type connectRequest struct {
	link        linkID
	entry       int32
	targetEpoch int64
	zone        string
	generation  uint64 // of the route; 0 only tests the path
}

// message is what one end of a link sends to the other.
type message struct {
	link     linkID
	statuses []status
	segments []segment
}

// status is the state of one end of a stream. Its credit only grows, and no flag but scarce is ever cleared, so a
// repeated status does no harm.
type status struct {
	stream uint64
	client *host.Peer // opens the stream
	credit int64      // the offset up to which the other end may send
	wanted int64      // the offset up to which this end has bytes to send; with writeClosed, the stream's length
	flags  statusFlags
}

type statusFlags uint8

const (
	loggedIn statusFlags = 1 << iota
	scarce               // the credit is too small for the latency of relay objects
	writeClosed
	readClosed
)

func (f statusFlags) has(flag statusFlags) bool { return f&flag != 0 }

// segment is a piece of a stream. A repeated segment has the same bounds.
type segment struct {
	stream uint64
	offset int64
	data   []byte
}

// notice names the range of a relay object that has the messages for its receiver.
type notice struct {
	epoch          int64
	sequence       uint64
	offset, length int64
	checksum       uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encode[T any](buf []byte, value T, code func(*fieldcodec.Coder, *T)) []byte {
	c := fieldcodec.NewEncoder(buf)
	code(c, &value)
	return c.Encoded()
}

func decode[T any](encoded []byte, code func(*fieldcodec.Coder, *T)) (value T, _ error) {
	c := fieldcodec.NewDecoder(encoded)
	code(c, &value)
	if !c.Complete() {
		return value, errMalformed
	}
	return value, nil
}

func codeLinkID(c *fieldcodec.Coder, id *linkID) {
	fieldcodec.Number(c, &id.entryEpoch)
	fieldcodec.Number(c, &id.number)
}

func codeConnect(c *fieldcodec.Coder, r *connectRequest) {
	codeLinkID(c, &r.link)
	fieldcodec.Number(c, &r.entry)
	fieldcodec.Number(c, &r.targetEpoch)
	c.String(&r.zone)
	fieldcodec.Number(c, &r.generation)
}

func codeMessages(c *fieldcodec.Coder, list *[]message) {
	fieldcodec.List(c, list, func(c *fieldcodec.Coder, m *message) {
		codeLinkID(c, &m.link)
		fieldcodec.List(c, &m.statuses, codeStatus)
		fieldcodec.List(c, &m.segments, codeSegment)
	})
}

func codeStatus(c *fieldcodec.Coder, s *status) {
	fieldcodec.Number(c, &s.stream)
	fieldcodec.Optional(c, &s.client, func(c *fieldcodec.Coder, p *host.Peer) {
		c.String(&p.Addr)
		c.String(&p.Name)
	})
	codeOffset(c, &s.credit)
	codeOffset(c, &s.wanted)
	fieldcodec.Number(c, &s.flags)
}

func codeSegment(c *fieldcodec.Coder, s *segment) {
	fieldcodec.Number(c, &s.stream)
	codeOffset(c, &s.offset)
	c.CopiedBytes(&s.data) // so that a stalled stream does not keep the bytes of others alive
	c.Require(len(s.data) > 0)
}

func codeNotice(c *fieldcodec.Coder, n *notice) {
	fieldcodec.Number(c, &n.epoch)
	fieldcodec.Number(c, &n.sequence)
	codeOffset(c, &n.offset)
	codeOffset(c, &n.length)
	fieldcodec.Number(c, &n.checksum)
	c.Require(n.length <= messageBytesMax)
}

func codeOffset(c *fieldcodec.Coder, offset *int64) {
	fieldcodec.Number(c, offset)
	c.Require(*offset >= 0 && *offset <= offsetMax)
}
