package userapi

import (
	"errors"
	"net"
	"net/http"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/internal/httpwire"
)

// loginBytesMax is the limit of a SASL message.
const loginBytesMax = 64 << 10

// The ways in which a browser can use this API.
const (
	accessLogin     = "login" // it has to log in
	accessUser      = "user"
	accessAnonymous = "anonymous"
	accessOff       = "off"
)

// standing says who a browser is and what access it has. It is the response of the routes session, login and logout.
type standing struct {
	Access   string `json:"access"`
	Reason   string `json:"reason,omitempty"` // for accessOff
	User     string `json:"user,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	Operator bool   `json:"operator"`
	Secret   string `json:"secret,omitempty"` // of a login; see secretHeader
}

func off(reason string) standing { return standing{Access: accessOff, Reason: reason} }

// identify decides who sent a request. It asks the broker every time, so a changed password ends a session at once.
func (a *API) identify(r *http.Request, c caller) (standing, error) {
	if a.cfg.Disabled {
		return off("This node was started with --http-read-only, so its console shows no records and changes nothing."), nil
	}
	result, err := c.call("", console.Call{Op: console.OpMode})
	switch {
	case err != nil:
		return standing{}, err
	case result.Mode == console.ModeLogin:
		return a.identifyUser(r, c)
	case result.Mode != console.ModeOpen:
		return off("This cluster identifies clients by certificate, and the console needs a password. " +
			"Add a SASL listener that requires no certificate to every broker; it can be on loopback."), nil
	case a.cfg.HasToken:
		return off("The HTTP token does not give access to records, and this cluster has no users to log in as. " +
			"Start every broker with --sasl-mechanisms."), nil
	case a.cfg.NeedsLogin:
		return off("This port is open to the network, and this cluster has no users to log in as. " +
			"Start every broker with --sasl-mechanisms, or this node with --allow-anonymous=http."), nil
	case !isLocal(r):
		return off("This cluster has no users, so the console shows records only at localhost and without a proxy. " +
			"Use an SSH tunnel, or start every broker with --sasl-mechanisms."), nil
	}
	return standing{Access: accessAnonymous, Operator: true}, nil
}

func (a *API) identifyUser(r *http.Request, c caller) (standing, error) {
	if r.TLS == nil && !isLocal(r) {
		return off("Logging in needs HTTPS, except at localhost. " +
			"Start the node with --http-tls-cert and --http-tls-key, or use an SSH tunnel."), nil
	}
	if a.cfg.ExposesPasswords {
		return off("This controller would pass your password to a broker unencrypted. " +
			"Open the console of a broker, or enable cluster TLS."), nil
	}
	token := tokenOf(r)
	s := a.sessions.find(token)
	if s == nil {
		return standing{Access: accessLogin}, nil
	}
	c.user = s.account.User
	result, err := c.call("", console.Call{Op: console.OpCheck})
	var failure *console.CallError
	if errors.As(err, &failure) && failure.Failure == console.FailedLogin ||
		err == nil && result.Account.Stamp != s.account.Stamp {
		a.sessions.remove(token)
		return standing{Access: accessLogin}, nil
	}
	if err != nil {
		return standing{}, err
	}
	account := result.Account
	return standing{Access: accessUser, User: account.User, Tenant: account.Tenant, Operator: account.Operator}, nil
}

// cookieName returns the name of the session cookie. The name includes the port, because browsers send a host's cookies
// to all of its ports, and so to several nodes.
func cookieName(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "weir_session" + port
}

// secretHeader carries the second half of a session's token, which the page stores. The cookie alone is not enough,
// because the other servers on this host receive it too.
const secretHeader = "X-Weir-Session"

// tokenOf returns both halves of the token.
func tokenOf(r *http.Request) string {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return ""
	}
	return cookie.Value + r.Header.Get(secretHeader)
}

// setCookie deletes the cookie if value is empty. Its path defaults to this API's, also behind a proxy's prefix.
func setCookie(w http.ResponseWriter, r *http.Request, value string) {
	cookie := &http.Cookie{
		Name: cookieName(r), Value: value, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	}
	if value == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}

func (a *API) serveSession(w http.ResponseWriter, r *http.Request, c caller) error {
	who, err := a.identify(r, c)
	if err != nil {
		return err
	}
	return writeJSON(w, who)
}

func (a *API) serveLogin(w http.ResponseWriter, r *http.Request, c caller) error {
	switch who, err := a.identify(r, c); {
	case err != nil:
		return err
	case who.Access == accessOff:
		return refuse(http.StatusForbidden, "%s", who.Reason)
	case who.Access == accessAnonymous:
		return refuse(http.StatusBadRequest, "this cluster has no users, and needs no login")
	}
	var form struct{ User, Password string }
	if err := readJSON(r, loginBytesMax, &form); err != nil {
		return err
	}
	end, err := a.sessions.beginLogin(httpwire.HostOf(r.RemoteAddr))
	if err != nil {
		return err
	}
	defer end()
	scope, cancel := c.relay.Begin() // hanging up must not cut the delay of a failure short
	defer cancel()
	c.scope, c.user = scope, form.User
	result, err := c.call("", console.Call{Op: console.OpLogin, Password: form.Password})
	if err != nil {
		return err
	}
	a.sessions.remove(tokenOf(r))
	account := result.Account
	token, err := a.sessions.add(account)
	if err != nil {
		return err
	}
	half := len(token) / 2
	setCookie(w, r, token[:half])
	a.cfg.Log.Info("console login", "user", account.User, "client", r.RemoteAddr)
	return writeJSON(w, standing{
		Access: accessUser, User: account.User, Tenant: account.Tenant, Operator: account.Operator, Secret: token[half:],
	})
}

func (a *API) serveLogout(w http.ResponseWriter, r *http.Request) error {
	a.sessions.remove(tokenOf(r))
	setCookie(w, r, "")
	return writeJSON(w, standing{Access: accessLogin})
}
