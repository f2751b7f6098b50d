package frontend

import (
	"bytes"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/sasl"
)

// Login authenticates the client of a protocol that has only a user name and a password, which may be a token. A
// listener that requires no login ignores both. The client may learn of an error only whether it is sasl.ErrBusy.
func (c *Conn) Login(user string, password []byte) (session *access.Session, err error) {
	client, mechanisms := c.Identify(), c.Listener.Security.Mechanisms
	isJWT := bytes.HasPrefix(password, []byte("eyJ")) && bytes.Count(password, []byte(".")) == 2
	switch {
	case len(mechanisms) == 0:
		return &access.Session{Client: client}, nil
	case slices.Contains(mechanisms, sasl.OAuthBearer) && (isJWT || len(mechanisms) == 1):
		session, err = client.LoginWithToken(c.Scope, string(password))
	default:
		session, err = client.LoginWithPassword(c.Scope, user, string(password))
	}
	if err == nil && session == nil { // OAUTHBEARER reports a rejected token in a further step
		err = sasl.ErrCredentials
	}
	if err != nil {
		c.LogLoginFailure(err)
	}
	return session, err
}
