package kubefleet

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 128 << 20 // a list of 1,000 pods takes about 10 MiB
)

// client calls the core API of one namespace with a service account's token.
type client struct {
	http      *http.Client
	base      string
	tokenFile string
}

func newClient(addr, credentials string) (*client, error) {
	namespace, err := os.ReadFile(filepath.Join(credentials, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("read the service account: %w; the pod needs automountServiceAccountToken", err)
	}
	caFile := filepath.Join(credentials, "ca.crt")
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("read the API server's CA: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s contains no PEM certificate", caFile)
	}
	return &client{
		http: &http.Client{
			Transport:     &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, IdleConnTimeout: time.Minute},
			Timeout:       requestTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		base:      "https://" + addr + "/api/v1/namespaces/" + strings.TrimSpace(string(namespace)) + "/",
		tokenFile: filepath.Join(credentials, "token"),
	}, nil
}

// statusError is an error response of the API server.
type statusError struct {
	code    int
	message string
}

func (e *statusError) Error() string { return fmt.Sprintf("%s (HTTP %d)", e.message, e.code) }

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == code
}

// call sends one request and returns the body of a successful response.
func (c *client) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	token, err := os.ReadFile(c.tokenFile) // for each request, because the kubelet rotates it
	if err != nil {
		return nil, fmt.Errorf("read the service account token: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "weir")
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil || response.StatusCode/100 == 2 {
		return data, err
	}
	var status struct{ Message string }
	_ = json.Unmarshal(data, &status) // a proxy's error page has no message
	return nil, &statusError{response.StatusCode, cmp.Or(status.Message, http.StatusText(response.StatusCode))}
}

func get[T any](ctx context.Context, c *client, path string) (object T, err error) {
	data, err := c.call(ctx, http.MethodGet, path, nil)
	if err == nil {
		err = json.Unmarshal(data, &object)
	}
	return object, err
}

func send[T any](ctx context.Context, c *client, method, path string, object T) error {
	body, err := json.Marshal(object)
	if err == nil {
		_, err = c.call(ctx, method, path, body)
	}
	return err
}
