package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

const tokenReloadInterval = time.Second

// tokenPage is what a browser shows when its user dismisses the request for the token.
const tokenPage = `<!doctype html><title>weir</title><link rel="stylesheet" href="console/style.css">
<main><p class="card empty">The cluster's views need the HTTP token as the password, with any user name.<br>
To work with topics and records, <a href="login">log in as a weir user</a>.</p></main>`

// httpSecuritySettings configure TLS and the token of the HTTP port. The zero value is neither.
type httpSecuritySettings struct {
	files            tlsnet.Files
	token, tokenFile string
	readOnly         bool
	exposesPasswords bool   // see userapi.Config
	anonymous        bool   // --allow-anonymous names this port
	advertised       string // the host of --advertise
	schemas          consoleSchemaSettings
}

func (s *httpSecuritySettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.files.Cert, "http-tls-cert", "", "PEM certificate FILE; the HTTP port then serves HTTPS only")
	f.StringVar(&s.files.Key, "http-tls-key", "", "PEM private key FILE of --http-tls-cert")
	f.StringVar(&s.tokenFile, "http-token-file", "",
		"FILE with the token for every HTTP route but /readyz, /livez and the console's /login; reloaded when it changes")
	f.BoolVar(&s.readOnly, "http-read-only", false, "disable the console's logins, records and changes")
	f.StringVar(&s.token, "http-token", "", "the HTTP token itself; set it as WEIR_HTTP_TOKEN, since ps shows flags")
	s.schemas.flags(f)
}

func (s httpSecuritySettings) hasToken() bool { return s.token != "" || s.tokenFile != "" }

func (s httpSecuritySettings) validate(addr string) error {
	err := s.schemas.validate(addr != "" && !s.readOnly)
	if err != nil {
		return err
	}
	switch {
	case (s.files.Cert == "") != (s.files.Key == ""):
		return errors.New("--http-tls-cert and --http-tls-key must be set together")
	case s.token != "" && s.tokenFile != "":
		return errors.New("--http-token and --http-token-file are mutually exclusive")
	case addr == "" || !s.hasToken():
		return nil
	}
	_, err = s.readToken()
	return err
}

func (s httpSecuritySettings) readToken() (token string, err error) {
	token = strings.TrimSpace(s.token)
	if s.tokenFile != "" {
		if token, err = cli.ReadSecret("http-token-file", s.tokenFile); err != nil {
			return "", err
		}
	}
	return token, cli.CheckHTTPToken(token)
}

// secure adds the token check and TLS to a server.
func (s httpSecuritySettings) secure(server *http.Server, log *slog.Logger) error {
	server.ErrorLog = slog.NewLogLogger(&httpErrorHandler{Handler: log.Handler()}, slog.LevelWarn)
	if s.hasToken() {
		token, err := s.readToken()
		if err != nil {
			return err
		}
		server.Handler = &tokenGuard{next: server.Handler, settings: s, log: log, digest: sha256.Sum256([]byte(token))}
	}
	if s.files.Cert != "" {
		credentials, err := cli.LoadServerTLS(s.files, log)
		if err != nil {
			return fmt.Errorf("--http-tls-cert: %w", err)
		}
		server.TLSConfig = credentials.ServerConfig(tls.NoClientCert)
	}
	return nil
}

// tokenGuard requires the token as a bearer token or, for browsers, as the password of HTTP Basic.
type tokenGuard struct {
	next     http.Handler
	settings httpSecuritySettings
	log      *slog.Logger

	mu      sync.Mutex
	digest  [sha256.Size]byte // comparing digests hides the token's length too
	checked time.Time
	failing bool // the last reload failed, and was logged
}

func (g *tokenGuard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The escaped path is what the mux routes by.
	path := r.URL.EscapedPath()
	switch {
	case g.authorized(r):
		g.next.ServeHTTP(w, r)
		return
	case isForStrangers(path):
		g.next.ServeHTTP(w, asStranger(r))
		return
	}
	w.Header().Add("WWW-Authenticate", `Basic realm="weir", charset="UTF-8"`)
	w.Header().Add("WWW-Authenticate", `Bearer realm="weir"`)
	if path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html") {
		writePage(w, http.StatusUnauthorized, tokenPage)
		return
	}
	http.Error(w, "send the HTTP token as a bearer token, or as the password with any user name", http.StatusUnauthorized)
}

func (g *tokenGuard) authorized(r *http.Request) bool {
	_, token, _ := r.BasicAuth()
	if scheme, value, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		token = strings.TrimSpace(value)
	}
	got, want := sha256.Sum256([]byte(token)), g.currentDigest()
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

func (g *tokenGuard) currentDigest() [sha256.Size]byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.checked) < tokenReloadInterval {
		return g.digest
	}
	token, err := g.settings.readToken()
	failing.HTTPToken.UntilSuccess().Report(g.log, err)
	if err == nil {
		g.digest = sha256.Sum256([]byte(token))
	} else if !g.failing {
		g.log.Warn("cannot reload the HTTP token; the previous one stays in use", "error", err)
	}
	g.checked, g.failing = time.Now(), err != nil
	return g.digest
}
