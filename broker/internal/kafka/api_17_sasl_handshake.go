package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/host"
)

// SaslHandshake (key 17), v0–1.
//
// Behavior: on a SASL listener it selects the mechanism of a login (login.handshake), and an error closes the
// connection. Other listeners respond with ILLEGAL_SASL_STATE.
//
// Version notes: after v0 the SASL messages have only a size prefix; after v1 they are SaslAuthenticate requests.
func handleSASLHandshake(_ *Server, _ *host.Scope, c *call) (reply, error) {
	resp := c.req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.ErrorCode = int16(codeIllegalSASLState)
	return encode(c, resp), nil
}

func (l *login) handshake(c *call, req *kmsg.SASLHandshakeRequest) error {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	offered := l.c.client.Listener.Security.Mechanisms
	if previous := l.c.session.mechanism; previous != "" {
		offered = []sasl.Mechanism{previous}
	}
	for _, m := range offered {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, string(m))
	}
	var failure error
	switch m := sasl.Mechanism(req.Mechanism); {
	case l.exchange != nil:
		resp.ErrorCode, failure = int16(codeIllegalSASLState), errors.New("second SaslHandshake in one login")
	case !slices.Contains(offered, m):
		resp.ErrorCode = int16(codeUnsupportedSASLMechanism)
		failure = fmt.Errorf("the client requested mechanism %.20q; the listener offers %v", m, offered)
	default:
		l.mechanism, l.exchange, l.raw = m, l.c.identity.StartLogin(m), c.version == 0
	}
	return l.respond(c, encode(c, resp), failure)
}
