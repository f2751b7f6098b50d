package kafka

import (
	"encoding/binary"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/host"
)

// SaslAuthenticate (key 36), v0–2.
//
// Behavior: carries one message of a login (login.authenticate). A failure is SASL_AUTHENTICATION_FAILED and closes the
// connection. Clients treat that code as fatal, so a login that cannot be decided now is closed without a response.
// Outside a login the response is ILLEGAL_SASL_STATE.
//
// Version notes: v1 session lifetime (KIP-368); v2 flexible.
func handleSASLAuthenticate(_ *Server, _ *host.Scope, c *call) (reply, error) {
	return saslFailure(c, codeIllegalSASLState, errNoHandshake), nil
}

var errNoHandshake = errors.New("SaslAuthenticate must follow a successful SaslHandshake")

func saslFailure(c *call, code Code, err error) reply {
	if errors.Is(err, sasl.ErrCredentials) {
		err = sasl.ErrCredentials // the client is not told why its credentials were rejected
	}
	resp := c.req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(code), kmsg.StringPtr("Authentication failed: "+err.Error())
	return encode(c, resp)
}

func (l *login) authenticate(sc *host.Scope, c *call, req *kmsg.SASLAuthenticateRequest) error {
	if l.exchange == nil {
		return l.respond(c, saslFailure(c, codeIllegalSASLState, errNoHandshake), errNoHandshake)
	}
	response, lifetime, err := l.step(sc, req.SASLAuthBytes)
	req.SASLAuthBytes = nil // the call may wait in the response queue
	switch {
	case errors.Is(err, sasl.ErrBusy):
		return l.c.failLogin(err)
	case err != nil:
		return l.respond(c, saslFailure(c, codeSASLAuthenticationFailed, err), err)
	}
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.SASLAuthBytes, resp.SessionLifetimeMillis = response, lifetime.Milliseconds()
	return l.respond(c, encode(c, resp), nil)
}

// authenticateRaw processes a message that follows SaslHandshake v0. That framing cannot carry an error.
func (l *login) authenticateRaw(sc *host.Scope, c *call, message []byte) error {
	response, _, err := l.step(sc, message)
	if err != nil {
		return l.c.failLogin(err)
	}
	c.key = int16(kmsg.SASLAuthenticate) // for the metrics
	c.api = l.c.srv.apiFor(c.key)
	c.req = c.newRequest()
	frame := append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...)
	return l.respond(c, reply{bufs: [][]byte{frame}}, nil)
}
