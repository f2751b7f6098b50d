package sasl

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// ErrCredentials is all that a client may learn about an unknown user or a wrong password. The errors that wrap it
// say which it was, for the log.
var ErrCredentials = errors.New("invalid user name or password")

var errAuthorizationID = errors.New("the authorization id differs from the authenticated user")

// TokenVerifier verifies OAUTHBEARER tokens.
type TokenVerifier interface {
	// Verify returns the user that a valid token names, and when the token expires. It may block until ctx ends. The
	// client and the log see its error, unless that has a Temporary method that returns true: then the client retries.
	Verify(ctx context.Context, token string) (user string, expires time.Time, err error)
}

// Config configures SASL for all listeners.
type Config struct {
	// BootstrapUser may log in with BootstrapPassword while the metadata has no credential for that name.
	BootstrapUser, BootstrapPassword string
	// Tokens is required for OAUTHBEARER.
	Tokens TokenVerifier
	// MaxSession is the time after which a connection must authenticate again; 0 is no limit.
	MaxSession time.Duration
	// AccessKeyRoot is the secret from which the secrets of access keys are derived. All brokers must have the same.
	AccessKeyRoot string
}

// Session is the result of a successful exchange.
type Session struct {
	User     string
	Lifetime time.Duration // 0 is no limit
}

// Exchange processes the next message of one login. It returns the server's response, and a session once the client is
// authenticated. It must not be called again after a session or an error.
type Exchange func(sc *host.Scope, message []byte) ([]byte, *Session, error)

// Authenticator runs the exchanges of one broker.
type Authenticator struct {
	h         host.Host
	cfg       Config
	settings  func(user string) []metadata.Config
	saltKey   []byte
	bootstrap []Credential
	passwords passwordChecker
}

// New returns an authenticator that reads a user's stored credentials from settings. saltKey must be the same on all
// brokers, and unknown to unauthenticated clients.
func New(h host.Host, cfg Config, saltKey []byte, settings func(string) []metadata.Config) (*Authenticator, error) {
	a := &Authenticator{h: h, cfg: cfg, settings: settings, saltKey: saltKey}
	a.passwords.init(h)
	if cfg.BootstrapUser == "" {
		return a, nil
	}
	for _, m := range []Mechanism{ScramSHA256, ScramSHA512} {
		c, err := hashPassword(m, MinIterations, a.derivedSalt(m, cfg.BootstrapUser), cfg.BootstrapPassword)
		if err != nil {
			return nil, err
		}
		a.bootstrap = append(a.bootstrap, c)
	}
	return a, nil
}

// Start begins an exchange of a supported mechanism.
func (a *Authenticator) Start(m Mechanism) Exchange {
	switch m {
	case Plain:
		return a.plain
	case OAuthBearer:
		return a.bearer
	}
	return a.startScram(m)
}

// CredentialsOf returns the credentials that the user can log in with. The caller must not change them.
func (a *Authenticator) CredentialsOf(user string) []Credential {
	settings := a.settings(user)
	if len(settings) == 0 && user == a.cfg.BootstrapUser {
		return a.bootstrap
	}
	return Credentials(settings)
}

// credential returns the user's credential for m; any will do for PLAIN. If there is none, it returns a decoy that no
// password matches, so that the exchange proceeds as for a wrong password. mismatch is the error for a failed proof.
func (a *Authenticator) credential(m Mechanism, user string) (c Credential, mismatch error) {
	list := a.CredentialsOf(user)
	for _, c := range list {
		if m == c.Mechanism || m == Plain {
			return c, fmt.Errorf("%w: wrong password for user %.100q", ErrCredentials, user)
		}
	}
	mismatch = fmt.Errorf("%w: unknown user", ErrCredentials) // not named: it may be a password in the wrong field
	if len(list) > 0 {
		mismatch = fmt.Errorf("%w: user %.100q has no %s credential", ErrCredentials, user, m)
	}
	if m == Plain {
		m = ScramSHA256
	}
	key := make([]byte, m.newHash().Size())
	a.h.Secret(key)
	return Credential{m, MinIterations, a.derivedSalt(m, user), key, key}, mismatch
}

// derivedSalt is stable for a user, and has the form of the salts that Kafka's tools generate: 130 bits in base 36.
func (a *Authenticator) derivedSalt(m Mechanism, user string) []byte {
	bits := new(big.Int).SetBytes(m.mac(a.saltKey, user)[:17])
	return bits.Rsh(bits, 6).Append(nil, 36)
}
