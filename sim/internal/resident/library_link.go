package resident

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// link is a library's connection to one broker. A task of its own dials, and then reads the responses.
type link struct {
	pool   *pool
	broker int32 // noBroker for a bootstrap address
	addr   string
	listed bool // by the latest metadata

	attempt  *client // nil unless it dials or is connected
	ready    bool
	pending  []request
	failures int // of the dials in a row
	timeouts int // the same, of those that got no answer
	dialAt   host.Time
}

// request awaits its response. done gets nil if the connection has ended first.
type request struct {
	kmsg.Request
	deadline host.Time
	done     func(kmsg.Response)
}

// canSend reports whether the link takes a request now. If it has no connection, it begins to dial.
func (l *link) canSend() bool {
	p := l.pool
	if l.attempt == nil && p.isDue(l.dialAt) {
		c := &client{Config: p.cfg, h: p.h, zone: p.zone()}
		l.attempt = c
		p.h.Go(nil, "resident.link", func(sc *host.Scope) {
			c.sc = sc
			err := l.serve(c)
			if l.attempt == c {
				l.close(err)
			}
			c.hangUp()
		})
	}
	return l.ready && len(l.pending) < p.inFlightMax
}

// serve runs until the connection of c has failed, or the link has given it up.
func (l *link) serve(c *client) error {
	p := l.pool
	err := host.ErrTimeout
	addr, task := l.addr, c.sc
	dialing, cancel := task.Child(p.h.Now().Add(p.jittered(p.firstDial, p.lastDial, l.timeouts)))
	c.sc = dialing
	for errors.Is(err, host.ErrTimeout) && dialing.Err() == nil {
		err = c.dial(addr)
	}
	c.sc = task
	cancel()
	l.timeouts++
	if !errors.Is(err, host.ErrTimeout) {
		l.timeouts = 0
	}
	if err != nil {
		return err
	}
	_, err = kafkaCall[*kmsg.ApiVersionsResponse](c,
		&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: p.software, ClientSoftwareVersion: p.version})
	for err == nil && l.attempt == c {
		l.ready = true
		l.failures = 0
		p.wake.Unpark()
		err = l.receive(c)
	}
	return err
}

func (l *link) receive(c *client) error {
	frame, err := clientconn.Receive(c.conn, 0, clientconn.ReadSized)
	if err != nil || l.attempt != c {
		return err
	}
	if len(l.pending) == 0 {
		return errors.New("a response came without a request")
	}
	oldest := l.pending[0]
	resp := oldest.ResponseKind()
	if err := kafkawire.Decode(frame, resp); err != nil {
		return err
	}
	l.pending = l.pending[1:]
	oldest.done(resp)
	return nil
}

// send follows canSend. done is nil for a request that gets no response.
func (l *link) send(req kmsg.Request, done func(kmsg.Response)) {
	c := l.attempt
	if done != nil {
		l.pending = append(l.pending, request{req, l.pool.h.Now().Add(l.pool.requestTimeout), done})
	}
	if _, err := c.conn.Write(frameOf(c, req)); err != nil && l.attempt == c {
		l.close(err)
	}
}

// expire closes a connection whose oldest request has timed out.
func (l *link) expire() {
	if len(l.pending) > 0 && l.pool.isDue(l.pending[0].deadline) {
		l.close(fmt.Errorf("no response within %v", l.pool.requestTimeout))
	}
}

// close fails the requests under way. Both libraries ask for metadata whenever they lose a connection.
func (l *link) close(cause error) {
	p := l.pool
	if l.attempt == nil {
		return
	}
	if len(l.pending) > 0 {
		p.traffic.Troubled(p.role, l.addr, cause)
	}
	l.dialAt = p.h.Now().Add(p.jittered(p.firstReconnect, p.lastReconnect, l.failures))
	l.failures++
	if l.broker == noBroker && !l.ready { // the bootstrap name has several addresses
		l.addr = p.cfg.Brokers[l.failures%len(p.cfg.Brokers)] + ":" + KafkaPort
	}
	p.stale = true
	l.disconnect()
}

func (l *link) disconnect() {
	if l.ready {
		l.attempt.conn.HangUp()
	}
	abandoned := l.pending
	l.attempt = nil
	l.ready = false
	l.pending = nil
	for _, r := range abandoned {
		r.done(nil)
	}
	l.pool.wake.Unpark()
}
