package frontend

import (
	"bytes"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/host"
)

// Login authenticates the client of a protocol that has only a user name and a password, which may be a token. A
// listener that requires no login ignores both. The client may learn of an error only whether it is sasl.ErrBusy.
func (c *Conn) Login(user string, password []byte) (*access.Session, error) {
	if !c.Listener.Security.RequiresLogin() {
		return &access.Session{Client: c.Identify()}, nil
	}
	session, err := LoginWith(c.Scope, c.Identify(), c.Listener.Security.Mechanisms, user, password)
	if err != nil {
		c.LogLoginFailure(err)
	}
	return session, err
}

// LoginWith is Conn.Login for a client that has no connection. It does not log a failure.
func LoginWith(
	sc *host.Scope, client *access.Client, mechanisms []sasl.Mechanism, user string, password []byte,
) (session *access.Session, err error) {
	isJWT := bytes.HasPrefix(password, []byte("eyJ")) && bytes.Count(password, []byte(".")) == 2
	takesPasswords := slices.ContainsFunc(mechanisms, func(m sasl.Mechanism) bool { return m != sasl.OAuthBearer })
	if slices.Contains(mechanisms, sasl.OAuthBearer) && (isJWT || !takesPasswords) {
		session, err = client.LoginWithToken(sc, string(password))
	} else {
		session, err = client.LoginWithPassword(sc, user, string(password))
	}
	if err == nil && session == nil { // OAUTHBEARER reports a rejected token in a further step
		err = sasl.ErrCredentials
	}
	return session, err
}
