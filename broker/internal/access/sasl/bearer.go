package sasl

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// bearerMessage captures the authorization id and the token of a client's first message. Extensions are ignored.
var bearerMessage = regexp.MustCompile(
	`^[ny],(?:a=([^,\x01]*))?,\x01(?:[^\x01]+\x01)*?auth=(?i:Bearer) +([^\x01 ]+)\x01(?:[^\x01]+\x01)*\x01$`)

var saslName = strings.NewReplacer("=2C", ",", "=3D", "=")

// bearer is the exchange of RFC 7628. A rejected token fails it at once, without the RFC's error challenge, so that
// every client shows the reason.
func (a *Authenticator) bearer(sc *host.Scope, message []byte) ([]byte, *Session, error) {
	match := bearerMessage.FindSubmatch(message)
	if match == nil {
		return nil, nil, errors.New("invalid OAUTHBEARER message: expected a bearer token")
	}
	user, expires, err := a.cfg.Tokens.Verify(sc, string(match[2]))
	if temporary, ok := errors.AsType[temporaryError](err); ok && temporary.Temporary() {
		return nil, nil, fmt.Errorf("%w: %w", ErrBusy, err)
	}
	lifetime := expires.Sub(a.h.Wall())
	switch as := saslName.Replace(string(match[1])); {
	case err != nil:
		return nil, nil, fmt.Errorf("invalid token: %w", err)
	case lifetime < time.Millisecond:
		return nil, nil, errors.New("invalid token: it has expired")
	case as != "" && as != user:
		return nil, nil, errAuthorizationID
	}
	if a.cfg.MaxSession > 0 {
		lifetime = min(lifetime, a.cfg.MaxSession)
	}
	return nil, &Session{user, lifetime}, nil
}

type temporaryError interface {
	error
	Temporary() bool
}
