package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/internal/config/profile"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

var errNoHTTPServer = errors.New("no response")

// httpTarget is the HTTP port that a command connects to.
type httpTarget struct {
	addr      string // host:port, or a URL with the scheme http or https
	ca        string
	tokenFile string
}

func (t *httpTarget) flags(f *pflag.FlagSet) {
	f.StringVar(&t.addr, "http", "127.0.0.1:9644",
		"--http address of a standalone server, or of any node of a cluster; prefix it with https:// for TLS")
	profileFlag(f, profile.HTTP)
	f.StringVar(&t.ca, "http-tls-ca", "", "PEM FILE of the CAs that verify the HTTP server; implies https://")
	f.StringVar(&t.tokenFile, "http-token-file", "", "FILE with the server's HTTP token (default: $WEIR_HTTP_TOKEN)")
}

// get sends a GET request. An error wraps errNoHTTPServer if no HTTP server responded.
func (t httpTarget) get(ctx context.Context, path string) (*http.Response, error) {
	ca := pathFlagOrEnv(t.ca, "http-tls-ca")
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
		return nil, fmt.Errorf("%w: %w", errNoHTTPServer, err)
	case resp.StatusCode == http.StatusUnauthorized:
		err = errors.New("the HTTP token is missing or wrong; set --http-token-file or WEIR_HTTP_TOKEN")
	case resp.StatusCode == http.StatusBadRequest && req.URL.Scheme == "http":
		err = errors.New("HTTP status 400; if it uses TLS, use https:// in --http")
	default:
		return resp, nil
	}
	_ = resp.Body.Close()
	return nil, err
}

func (t httpTarget) request(ctx context.Context, path string, defaultTLS bool) (*http.Request, error) {
	url := strings.TrimSuffix(t.addr, "/") + path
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
	token := strings.TrimSpace(flagOrEnv("", "http-token"))
	if file := pathFlagOrEnv(t.tokenFile, "http-token-file"); file != "" {
		if token, err = readSecret("http-token-file", file); err != nil {
			return nil, err
		}
	}
	if token != "" {
		if err := checkHTTPToken(token); err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

const httpTokenMin, httpTokenMax = 16, 4096

func checkHTTPToken(token string) error {
	if len(token) < httpTokenMin || len(token) > httpTokenMax ||
		strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("the HTTP token must be %d to %d printable ASCII characters without spaces; "+
			"generate one with openssl rand -hex 32", httpTokenMin, httpTokenMax)
	}
	return nil
}
