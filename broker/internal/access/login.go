package access

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/host"
)

// Limits of a login.
const (
	// LoginTimeout bounds how long a connection may stay unauthenticated, and LoginBytesMax each message until then.
	LoginTimeout  = 10 * time.Second
	LoginBytesMax = 64 << 10
	// loginFailureDelay is the least time that a failure takes. It slows guessing and hides the time spent on hashing.
	loginFailureDelay = 100 * time.Millisecond
	// sessionLifetimeMax keeps a token that expires in centuries from overflowing the clocks of broker and client.
	sessionLifetimeMax = 365 * 24 * time.Hour
)

// Session is the result of a login.
type Session struct {
	Client   *Client
	Lifetime time.Duration // after which the client must log in again or be disconnected; 0 is no limit
}

// Login is one SASL exchange. It belongs to one task.
type Login struct {
	client    *Client
	mechanism sasl.Mechanism
	exchange  sasl.Exchange
}

// StartLogin begins an exchange of a mechanism that the client's listener offers. A client that has logged in before
// can only authenticate as the same user again.
func (c *Client) StartLogin(m sasl.Mechanism) *Login {
	return &Login{client: c, mechanism: m, exchange: c.control.Users.authenticator.Start(m)}
}

// Step processes a message. It returns the response, and a session once the client is authenticated. If an error wraps
// sasl.ErrCredentials or sasl.ErrBusy, the caller must tell the client no more than that error's documentation allows.
func (l *Login) Step(sc *host.Scope, message []byte) ([]byte, *Session, error) {
	h := l.client.control.Users.deps.Supervisor.Host
	start := h.Now()
	response, verified, err := l.exchange(sc, message)
	switch {
	case verified == nil:
	case "User:"+verified.User == Anonymous:
		err = errors.New("the user name ANONYMOUS is reserved for unauthenticated clients")
	case l.client.Principal != Anonymous && "User:"+verified.User != l.client.Principal:
		err = errors.New("re-authentication cannot change the principal")
	}
	if err != nil {
		_ = h.Sleep(sc, max(loginFailureDelay-h.Now().Sub(start), 0)) // the login fails either way
		return nil, nil, fmt.Errorf("%s: %w", l.mechanism, err)
	}
	if verified == nil {
		return response, nil, nil
	}
	client := l.client.As(verified.User)
	// This overrides As. A password login always had a stored user, even if that user was deleted during the exchange.
	client.stored = l.mechanism != sasl.OAuthBearer
	if client.stored {
		client.password = client.control.Users.passwordVersion(verified.User)
	}
	return response, &Session{client, min(verified.Lifetime, sessionLifetimeMax)}, nil
}

// LoginWithPassword verifies a clear password against the user's SCRAM credential.
func (c *Client) LoginWithPassword(sc *host.Scope, user, password string) (*Session, error) {
	if strings.ContainsRune(user+password, 0) { // it separates the fields of the message
		return nil, sasl.ErrCredentials
	}
	_, session, err := c.StartLogin(sasl.Plain).Step(sc, []byte("\x00"+user+"\x00"+password))
	return session, err
}

// LoginWithToken verifies a bearer token. The client's listener must offer OAUTHBEARER.
func (c *Client) LoginWithToken(sc *host.Scope, token string) (*Session, error) {
	_, session, err := c.StartLogin(sasl.OAuthBearer).Step(sc, []byte("n,,\x01auth=Bearer "+token+"\x01\x01"))
	return session, err
}

// LogLoginFailure logs why a client at an address was not authenticated, at a limited rate.
func (u *Users) LogLoginFailure(addr, listener string, reason error) {
	h := u.deps.Supervisor.Host
	if suppressed, ok := u.failures.Admit(h.Now()); ok {
		h.Log().Warn("authentication failed", "client", addr, "listener", listener, "reason", reason,
			"suppressed", suppressed)
	}
}
