package server

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/weirmq/weir/internal/httpwire"
)

// A stranger is a client of the HTTP port that has not shown the token, or that a port without a token cannot take for
// an operator. It gets the console's login and the probes, and without a token the metrics. None of them shows it the
// name of a topic, a group or a client.

const metricsPath = "/metrics"

var errNeedsToken = errors.New("this port is open to the network and has no token, so it serves only /login, " +
	"/metrics and the probes; start the server with --http-token-file, or with --allow-anonymous=http")

// closedPage is what a browser shows in place of the cluster's views on a port that needs a token and has none.
const closedPage = `<!doctype html><title>weir</title><link rel="stylesheet" href="console/style.css">
<main><p class="card empty">For the cluster's views, start the server with <code>--http-token-file</code>, or with
<code>--allow-anonymous=http</code>.<br>To work with topics and records, <a href="login">log in as a weir user</a>.
</p></main>`

type strangerKey struct{}

func asStranger(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), strangerKey{}, true))
}

func isStranger(r *http.Request) bool { return r.Context().Value(strangerKey{}) != nil }

// isForStrangers reports whether a path, in its escaped form, is served without the token.
func isForStrangers(path string) bool {
	return path == "/readyz" || path == "/livez" || isForConsoleUsers(path)
}

// needsToken reports whether a port at this address keeps the operators' routes closed for lack of a token.
func (s httpSecuritySettings) needsToken(addr string) bool {
	return offLoopback(addr) && !s.hasToken() && !s.anonymous
}

// guard refuses the pages of other sites, and on a port without a token decides who is a stranger. It goes by the
// port's address and not the client's, because a proxy or a sidecar connects from loopback on behalf of anyone.
func (s httpSecuritySettings) guard(addr string, next http.Handler) http.HandlerFunc {
	guard := httpwire.Guard{Listen: addr, Advertised: s.advertised, ServesPages: true}
	return func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.EscapedPath() // the mux routes by it
		if err := guard.CheckSite(r.Host, httpwire.Header(r.Header)); err != nil && !followsLink(r) {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		var refusal error
		if s.needsToken(addr) {
			refusal = errNeedsToken
		} else if !s.hasToken() {
			refusal = guard.CheckHost(r.Host)
		}
		switch {
		case refusal == nil:
			next.ServeHTTP(w, r)
		case isForStrangers(path) || path == metricsPath:
			next.ServeHTTP(w, asStranger(r))
		case path == "/" && errors.Is(refusal, errNeedsToken):
			writePage(w, http.StatusForbidden, closedPage)
		default:
			http.Error(w, refusal.Error(), http.StatusForbidden)
		}
	}
}

// followsLink reports whether the user opens a page that people link to, such as from a wiki or an alert. The linking
// site cannot read it, and opening it changes nothing.
func followsLink(r *http.Request) bool {
	switch r.URL.EscapedPath() {
	case "/", consoleLoginPath, metricsPath, "/readyz", "/livez":
		return r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Dest") == "document"
	}
	return false
}

func writePage(w http.ResponseWriter, status int, page string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, page) // it fails only if the client has gone
}
