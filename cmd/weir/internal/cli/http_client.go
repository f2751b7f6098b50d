package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

var ErrNoHTTPServer = errors.New("no response")

// HTTPTarget is the HTTP port that a command connects to.
type HTTPTarget struct {
	Addr      string // host:port, or a URL with the scheme http or https
	CA        string
	TokenFile string
}

func (t *HTTPTarget) Flags(f *pflag.FlagSet) {
	f.StringVar(&t.Addr, "http", "127.0.0.1:9644",
		"--http address of a standalone server, or of any node of a cluster; prefix it with https:// for TLS")
	profileFlag(f, profile.HTTP)
	f.StringVar(&t.CA, "http-tls-ca", "", "PEM FILE of the CAs that verify the HTTP server; implies https://")
	f.StringVar(&t.TokenFile, "http-token-file", "", "FILE with the server's HTTP token (default: $WEIR_HTTP_TOKEN)")
}

// Get sends a GET request. An error wraps ErrNoHTTPServer if no HTTP server responded.
func (t HTTPTarget) Get(ctx context.Context, path string) (*http.Response, error) {
	ca := PathFlagOrEnv(t.CA, "http-tls-ca")
	credentials, err := tlsnet.Load(tlsnet.Files{CA: ca}, nil)
	if err != nil {
		return nil, fmt.Errorf("--http-tls-ca: %w", err)
	}
	req, err := t.request(ctx, path, ca != "")
	if err != nil {
		return nil, err
	}
	// A bare transport follows no redirect and, like the other commands, uses no proxy.
	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: credentials.ClientConfig()}).RoundTrip(req)
	var (
		untrusted *tls.CertificateVerificationError
		plaintext tls.RecordHeaderError
	)
	switch {
	case errors.As(err, &untrusted):
		return nil, fmt.Errorf("%w; check --http-tls-ca, and use a host name that the certificate contains", err)
	case errors.As(err, &plaintext):
		return nil, errors.New("it does not use TLS; use http:// in --http")
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrNoHTTPServer, err)
	case resp.StatusCode == http.StatusUnauthorized:
		err = errors.New("the HTTP token is missing or wrong; set --http-token-file or WEIR_HTTP_TOKEN")
	case resp.StatusCode == http.StatusForbidden:
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // the status is enough if this fails
		err = fmt.Errorf("HTTP status 403: %s", Printable(strings.TrimSpace(string(reason))))
	case resp.StatusCode == http.StatusBadRequest && req.URL.Scheme == "http":
		err = errors.New("HTTP status 400; if it uses TLS, use https:// in --http")
	default:
		return resp, nil
	}
	_ = resp.Body.Close()
	return nil, err
}

func (t HTTPTarget) request(ctx context.Context, path string, defaultTLS bool) (*http.Request, error) {
	url := strings.TrimSuffix(t.Addr, "/") + path
	switch {
	case strings.Contains(url, "://"):
	case defaultTLS:
		url = "https://" + url
	default:
		url = "http://" + url
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, fmt.Errorf("invalid address: %w", errors.Unwrap(err))
	}
	token := strings.TrimSpace(FlagOrEnv("", "http-token"))
	if file := PathFlagOrEnv(t.TokenFile, "http-token-file"); file != "" {
		if token, err = ReadSecret("http-token-file", file); err != nil {
			return nil, err
		}
	}
	if token != "" {
		if err := CheckHTTPToken(token); err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

const httpTokenMin, httpTokenMax = 16, 4096

func CheckHTTPToken(token string) error {
	if len(token) < httpTokenMin || len(token) > httpTokenMax ||
		strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("the HTTP token must be %d to %d printable ASCII characters without spaces; "+
			"generate one with openssl rand -hex 32", httpTokenMin, httpTokenMax)
	}
	return nil
}
