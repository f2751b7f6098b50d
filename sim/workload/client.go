package workload

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// wireClient is the Kafka connections of a client: one where one node runs, one a node in a cluster. Each is dialled
// when needed and dropped after any error.
type wireClient struct {
	h       host.Host
	addr    string // of the node, if there is but one
	guide   *guide // to the nodes of a cluster; nil = there is one
	id      string
	library library
	zone    *zoneView // nil unless it has a zone
	timeout host.Time // of one request, ns

	period     *judgedPeriod       // the latest calm period that it has entered; may be nil
	unanswered *unansweredRequests // nil if it closes the connection of a request that times out
	holder     *requestHolder      // nil unless some of its requests are held

	leaderRetries int // how often a read that missed its partition's leader is repeated

	hopeless   *bool // nobody may ever listen again: dial once
	mixedUp    func(got, want int32)
	transcript *transcript // nil unless the story needs its requests
	slow       host.Time   // how long it takes to read an answer
	line       *line       // of the last request
	lines      []*line
	buf        []byte  // of the last request
	head       [4]byte // of the last answer
	body       []byte  // of the last answer to a fetch
}

// to returns a client with a connection of its own to one address, which it dials once for each request.
func (c *wireClient) to(addr string) wireClient {
	return wireClient{
		h: c.h, addr: addr, id: c.id, timeout: c.timeout, hopeless: new(true), mixedUp: c.mixedUp,
		transcript: c.transcript, zone: c.zone,
	}
}

// line is a connection with one node.
type line struct {
	target      string // the machine to which addr led at the last dial; "" if the client was not told of it
	addr        string
	alias       int32 // 0 unless the client has dialled addr for one of its broker's aliases
	conn        host.Conn
	correlation int32 // of the last request sent
	answered    int32 // of the last response received
	held        bool  // the last request sent

	unacknowledged []check.Op // the batches with acks=0 that no later acknowledgement of this connection has followed
}

// owed tells whether a response is still to come.
func (l *line) owed() bool { return l != nil && l.conn != nil && l.correlation != l.answered }

// errNoAnswer wraps every failure after which the request may or may not have been carried out.
var errNoAnswer = errors.New("no answer")

// errNotSent wraps failures before a byte of the request was sent.
var errNotSent = errors.New("not sent")

// do sends req and returns its response.
func (c *wireClient) do(sc *host.Scope, req kmsg.Request) (kmsg.Response, error) {
	for retries := c.leaderRetries; ; retries-- {
		if err := c.send(sc, req); err != nil {
			return nil, err
		}
		resp, err := c.receive(sc, req)
		if err != nil || retries == 0 || !notLeader(resp) {
			return resp, err
		}
		if err := c.h.Sleep(sc, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// notLeader reports whether a read of one partition went to a broker that does not lead it.
func notLeader(resp kmsg.Response) bool {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		return len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 && r.Topics[0].Partitions[0].ErrorCode == codeNotLeader
	case *kmsg.ListOffsetsResponse:
		return len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 && r.Topics[0].Partitions[0].ErrorCode == codeNotLeader
	case *kmsg.OffsetForLeaderEpochResponse:
		return len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 && r.Topics[0].Partitions[0].ErrorCode == codeNotLeader
	}
	return false
}

// send writes req, behind whatever else was sent and not received yet.
func (c *wireClient) send(sc *host.Scope, req kmsg.Request) error {
	if err := c.connect(sc, req); err != nil {
		return fmt.Errorf("%w: dial: %w", errNotSent, err)
	}
	return c.write(req)
}

func (c *wireClient) write(req kmsg.Request) error {
	l := c.line
	l.correlation++
	deadline := c.h.Now() + c.patience()
	l.conn.SetDeadlines(deadline, deadline)
	patience := c.holder.hold(l.conn, req)
	l.held = patience > 0
	if l.held {
		l.conn.SetDeadlines(c.h.Now().Add(patience), deadline)
	}
	c.buf = appendRequest(c.buf[:0], req, l.correlation, c.zone.clientID(c.id))
	if _, err := l.conn.Write(c.buf); err != nil {
		c.failed(req, err)
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	return nil
}

// redialPause is how long a client waits before it dials again.
const redialPause = 100 * time.Millisecond

// connect makes sure that there is a connection with the node that req is for, and dials again and again within the
// time of a request.
func (c *wireClient) connect(sc *host.Scope, req kmsg.Request) error {
	if c.guide == nil && c.line != nil && c.line.conn != nil {
		return nil
	}
	until := c.h.Now() + c.patience()
	sc, cancel := sc.Child(until)
	defer cancel()
	for {
		c.line = c.lineFor(sc, req)
		if c.line.conn != nil {
			return nil
		}
		err := c.dial(sc)
		if err == nil {
			return nil
		}
		if c.hopeless != nil && *c.hopeless || c.h.Now()+host.Time(redialPause) >= until {
			return err
		}
		if c.h.Sleep(sc, redialPause) != nil {
			return err
		}
	}
}

const clusterDialTimeout = host.Time(time.Second)

// dial dials the node of the line once.
func (c *wireClient) dial(sc *host.Scope) error {
	if c.guide != nil { // another node may well be there
		child, cancel := sc.Child(c.h.Now() + clusterDialTimeout)
		defer cancel()
		sc = child
	}
	c.line.target = c.zone.target(c.line.addr)
	conn, err := c.h.Network().Dial(sc, c.line.addr)
	if err != nil {
		c.judgeFailure("dial", err)
		c.guide.lost(c.line.addr)
		return err
	}
	c.line.conn, c.line.answered = conn, c.line.correlation
	return c.introduce(sc)
}

// whereTo is the address of the node that a request is for.
func (c *wireClient) whereTo(sc *host.Scope, req kmsg.Request) string {
	switch {
	case c.guide == nil:
		return c.addr
	case c.line.owed():
		return c.line.addr // what is sent before the first answer goes one way
	}
	return c.lead(sc, req)
}

// lineFor gives each alias a connection of its own, as librdkafka does.
func (c *wireClient) lineFor(sc *host.Scope, req kmsg.Request) *line {
	if c.guide != nil && c.line.owed() {
		return c.line
	}
	addr := c.whereTo(sc, req)
	if c.library != aliasedLibrary {
		return c.lineTo(addr, 0)
	}
	return c.lineTo(addr, c.guide.aliasFor(req))
}

func (c *wireClient) lineTo(addr string, alias int32) *line {
	for _, l := range c.lines {
		if l.addr == addr && l.alias == alias {
			return l
		}
	}
	l := &line{addr: addr, alias: alias}
	c.lines = append(c.lines, l)
	return l
}

// receive reads the response to req, the oldest that was sent and not received.
func (c *wireClient) receive(sc *host.Scope, req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.read(sc, req)
	switch api := kmsg.NameForKey(req.Key()); {
	case !errors.Is(err, host.ErrTimeout):
	case c.line.held:
		c.line.conn = c.holder.gaveUp(c.line.conn)
		err = fmt.Errorf("%w: %w", errGaveUp, err)
	case c.unanswered != nil && !waitsForMembers(api):
		what := fmt.Sprintf("the %s of client %s to %s, which timed out at %s,", api, c.id, c.line.addr,
			c.h.Wall().Format(time.StampMilli))
		c.line.conn = c.unanswered.keepOpen(c.line.conn, what)
	}
	if err != nil {
		c.failed(req, err)
		return nil, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	c.transcript.request(c.id, c.line.addr, req, resp)
	c.judgeAnswer(req, resp)
	c.zone.learn(c.line, resp)
	c.guide.heed(req, resp)
	c.heedRebootstrap(resp)
	return resp, nil
}

func (c *wireClient) read(sc *host.Scope, req kmsg.Request) (kmsg.Response, error) {
	l := c.line
	if l == nil || l.conn == nil {
		return nil, errors.New("the connection broke")
	}
	if _, err := io.ReadFull(l.conn, c.head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(c.head[:])
	if size < 4 || size > 64<<20 {
		return nil, fmt.Errorf("response of %d bytes", size)
	}
	if c.slow > 0 {
		if err := c.h.Sleep(sc, c.slow.Sub(0)); err != nil {
			return nil, err
		}
	}
	body := c.room(req, int(size))
	if _, err := io.ReadFull(l.conn, body); err != nil {
		return nil, err
	}
	l.answered++
	if got := int32(binary.BigEndian.Uint32(body)); got != l.answered {
		c.mixedUp(got, l.answered)
		return nil, fmt.Errorf("response to request %d, want %d", got, l.answered)
	}
	body = body[4:]
	if req.IsFlexible() && req.Key() != 18 {
		if len(body) == 0 || body[0] != 0 {
			return nil, errors.New("response header has tags")
		}
		body = body[1:]
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body); err != nil {
		return nil, err
	}
	if offsets, ok := resp.(*kmsg.OffsetFetchResponse); ok {
		flattenOffsets(offsets)
	}
	return resp, nil
}

// room is where an answer goes. Record batches refer to it, so those of a fetch last until the next one.
func (c *wireClient) room(req kmsg.Request, size int) []byte {
	if req.Key() != int16(kmsg.Fetch) {
		return make([]byte, size)
	}
	c.body = slices.Grow(c.body[:0], size)
	return c.body[:size]
}

// appendRequest frames req with its header: v2 (with tags) if flexible, else v1.
func appendRequest(buf []byte, req kmsg.Request, correlation int32, clientID string) []byte {
	buf = append(buf, 0, 0, 0, 0)
	buf = binary.BigEndian.AppendUint16(buf, uint16(req.Key()))
	buf = binary.BigEndian.AppendUint16(buf, uint16(req.GetVersion()))
	buf = binary.BigEndian.AppendUint32(buf, uint32(correlation))
	buf = binary.BigEndian.AppendUint16(buf, uint16(len(clientID)))
	buf = append(buf, clientID...)
	if req.IsFlexible() {
		buf = append(buf, 0)
	}
	buf = req.AppendTo(buf)
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
	return buf
}

// drop hangs up.
func (c *wireClient) drop() {
	for _, l := range c.lines {
		l.hangUp()
	}
}

// failed hangs up after a request got no response.
func (c *wireClient) failed(req kmsg.Request, err error) {
	c.judgeFailure(kmsg.NameForKey(req.Key()), err)
	if c.line != nil && c.line.conn != nil {
		c.transcript.request(c.id, c.line.addr, req, nil)
	}
	c.dropLine()
}

// dropLine hangs up where something went wrong.
func (c *wireClient) dropLine() {
	if c.line != nil {
		c.line.hangUp()
		c.guide.lost(c.line.addr)
	}
}

func (l *line) hangUp() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
		l.unacknowledged = nil
	}
}
