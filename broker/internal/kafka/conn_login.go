package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// loginRequestsMax bounds the requests of one login.
const loginRequestsMax = 8

// errLoginFailed ends a connection after its responses have been written. The reason has been logged.
var errLoginFailed = errors.New("broker: authentication failed")

// saslSession is the SASL state of a connection. Only the reader task uses it.
type saslSession struct {
	mechanism sasl.Mechanism // empty until the first login succeeds
	loginBy   host.Time      // the deadline of all reads until the first login succeeds; 0 afterwards
	expires   host.Time      // 0 for never
}

// login is one authentication or re-authentication (KIP-368). It runs in the reader task, which therefore reads no
// other request until it has succeeded.
type login struct {
	c         *conn
	mechanism sasl.Mechanism
	exchange  *access.Login // nil before the handshake
	raw       bool          // SaslHandshake v0: the messages that follow have no Kafka header
	done      bool
}

// identify runs before the first request. A client with a certificate cannot be told why it is refused.
func (c *conn) identify() error {
	c.identity = c.client.Identify()
	if err := c.client.Admit(c.identity); err != nil {
		return c.failLogin(err)
	}
	return nil
}

func (c *conn) usesSASL() bool { return c.client.Listener.Security.RequiresLogin() }

// checkSession runs before a request with that key is read. It runs a login if the connection has not logged in yet or
// the request is a SaslHandshake, and then reports that it has consumed the request.
func (c *conn) checkSession(key int16) (consumed bool, err error) {
	switch {
	case !c.usesSASL():
	case c.session.mechanism == "" || key == int16(kmsg.SASLHandshake):
		return true, (&login{c: c}).run()
	case c.session.expires != 0 && c.srv.h.Now() >= c.session.expires:
		return false, c.failLogin(fmt.Errorf("the session of %.100q expired without re-authentication", c.identity.Principal))
	}
	return false, nil
}

func (c *conn) failLogin(reason error) error {
	c.client.LogLoginFailure(reason)
	return errLoginFailed
}

func (l *login) run() error {
	c := l.c
	for range loginRequestsMax {
		if err := l.next(); errors.Is(err, errIdle) || errors.Is(err, host.ErrTimeout) {
			return c.failLogin(errors.New("timed out waiting for SASL authentication"))
		} else if err != nil {
			return err
		}
		if l.done {
			c.session.mechanism, c.session.loginBy, c.armed = l.mechanism, 0, 0
			c.boundReads(c.srv.h.Now() + c.idleMax())
			return nil
		}
	}
	return c.failLogin(fmt.Errorf("%d requests did not complete SASL authentication", loginRequestsMax))
}

// next reads and processes one message.
func (l *login) next() error {
	c, s := l.c, l.c.srv
	size, err := l.peekSize()
	if err != nil {
		return err
	}
	if err := c.awaitRoom(int16(kmsg.SASLAuthenticate), size); err != nil {
		return err
	}
	until := c.session.loginBy
	if until == 0 {
		until = s.h.Now().Add(access.LoginTimeout)
	}
	sc, cancel := c.sc.Child(until)
	defer cancel()
	hold := c.client.LoginHold()
	defer hold.Release()
	frame, err := c.in.frame(sc, hold, transfer.Body{Size: int(size)})
	if err != nil {
		return err
	}
	c.client.Received(1, 4+len(frame))
	call := newCall()
	call.conn, call.identity, call.received = c, c.identity, s.h.Now()
	if l.raw {
		return l.authenticateRaw(sc, call, frame)
	}
	body, err := s.decodeHeader(frame, call)
	if err == nil && !call.done {
		err = call.decode(body)
	}
	if err != nil {
		return err
	}
	switch req := call.req.(type) {
	case *kmsg.SASLHandshakeRequest:
		return l.handshake(call, req)
	case *kmsg.SASLAuthenticateRequest:
		return l.authenticate(sc, call, req)
	}
	return l.enqueue(call) // ApiVersions
}

// peekSize returns the size of the next message, if that is allowed during a login.
func (l *login) peekSize() (int64, error) {
	least := requestBytesMin
	if l.raw {
		least = 0
	}
	head, err := l.c.in.peek(4 + least)
	if err != nil {
		return 0, err
	}
	size := int64(binary.BigEndian.Uint32(head))
	if !l.raw {
		key := kmsg.Key(binary.BigEndian.Uint16(head[4:]))
		if key != kmsg.ApiVersions && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate {
			return 0, l.c.failLogin(fmt.Errorf("%s request before SASL authentication; the client must use %s",
				key.Name(), l.c.client.Listener.Security.Protocol()))
		}
	}
	if size < int64(least) || size > access.LoginBytesMax {
		return 0, l.c.failLogin(fmt.Errorf("SASL message of %d bytes; the limit is %d", size, access.LoginBytesMax))
	}
	return size, nil
}

// step passes a client's message to the mechanism. If that completes the login, it starts the session.
func (l *login) step(sc *host.Scope, message []byte) (response []byte, lifetime time.Duration, err error) {
	response, session, err := l.exchange.Step(sc, message)
	if session == nil {
		return response, 0, err
	}
	c := l.c
	if err := c.client.Admit(session.Client); err != nil {
		return nil, 0, err
	}
	l.done, c.identity, c.session.expires = true, session.Client, 0
	if c.tunnel != nil {
		c.tunnel.LoggedIn()
	}
	if session.Lifetime > 0 {
		c.session.expires = c.srv.h.Now().Add(session.Lifetime)
	}
	return response, session.Lifetime, nil
}

// respond queues a response. If failure is not nil, the connection ends after that response.
func (l *login) respond(call *call, r reply, failure error) error {
	call.refused, call.done = r, true
	if err := l.enqueue(call); err != nil || failure == nil {
		return err
	}
	return l.c.failLogin(failure)
}

// enqueue passes a call to the responder. loginRequestsMax bounds the calls of the first login. A client may
// re-authenticate any number of times without reading the responses, so those calls take request memory.
func (l *login) enqueue(call *call) error {
	if l.c.session.mechanism != "" {
		if err := call.acquireMemory(requestOverhead, 0); err != nil {
			return err
		}
	}
	l.c.enqueue(call)
	return nil
}
