package schema

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirmq/weir/internal/httpwire"
)

const (
	requestTimeout = 5 * time.Second
	loadTimeout    = 15 * time.Second // for a schema with all its references
	// The limits of a schema together with its references.
	textBytesMax  = 2 << 20
	referencesMax = 200
	// responseBytesMax leaves room for the escapes of JSON.
	responseBytesMax = 2 * textBytesMax
)

// ErrUnavailable marks a failure of the registry as a whole, which says nothing about a schema or a record.
var ErrUnavailable = errors.New("the schema registry is unavailable")

// ErrNotFound marks a subject, a version or an id that the registry does not have.
var ErrNotFound = errors.New("the registry does not have it")

// Config says how to reach a registry.
type Config struct {
	URLs string      // of its instances, separated by commas
	TLS  *tls.Config // nil trusts the system's CAs
	// Secret returns the password of User or, without a User, a bearer token. It is nil if there is no login.
	Secret func() string
	User   string
	// FieldBytesMax is the size of the largest key or value that is decoded or encoded.
	FieldBytesMax int
}

// Registry is the client of one registry, with a cache.
type Registry struct {
	client        *sr.Client
	fieldBytesMax int
	cache         *cache
	absent        error // why there is no client
}

// Absent returns a Registry that has no schema, and gives this reason for each.
func Absent(reason string) *Registry { return &Registry{absent: errors.New(reason)} }

// IsAbsent reports whether Absent has made the Registry.
func (r *Registry) IsAbsent() bool { return r.absent != nil }

// Open checks the configuration, and sends no request. Its errors do not repeat a URL, which may hold a password.
func Open(cfg Config) (*Registry, error) {
	urls := strings.Fields(strings.ReplaceAll(cfg.URLs, ",", " "))
	if len(urls) == 0 {
		return nil, errURL
	}
	for _, address := range urls {
		err := cfg.checkURL(address)
		if err != nil {
			return nil, err
		}
	}
	// The transport uses no proxy and the client follows no redirect, so the login goes only to the given hosts.
	transport := &http.Transport{TLSClientConfig: cfg.TLS, IdleConnTimeout: time.Minute}
	client, err := sr.NewClient(sr.URLs(urls...), sr.UserAgent("weir"), sr.PreReq(cfg.logIn), sr.HTTPClient(&http.Client{
		Transport: boundedTransport{transport}, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}))
	if err != nil {
		return nil, err
	}
	return &Registry{client: client, fieldBytesMax: cfg.FieldBytesMax, cache: newCache()}, nil
}

var errURL = errors.New("expected a URL such as https://registry.example.com:8081")

func (cfg Config) checkURL(address string) error {
	u, err := url.Parse(address)
	switch {
	case strings.Contains(address, "@"):
		return errors.New("the URL must not hold a login; give the user and a file with the password separately")
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Host == "", u.RawQuery != "", u.Fragment != "":
		return errURL
	case u.Scheme == "http" && cfg.TLS != nil:
		return errors.New("the TLS settings need a URL with https://")
	case u.Scheme == "http" && cfg.Secret != nil && !httpwire.NamesLoopback(u.Host):
		return errors.New("http:// would send the login unencrypted; use https://, or a tunnel on a loopback address")
	}
	return nil
}

func (cfg Config) logIn(req *http.Request) error {
	switch {
	case cfg.Secret == nil:
	case cfg.User != "":
		req.SetBasicAuth(cfg.User, cfg.Secret())
	default:
		req.Header.Set("Authorization", "Bearer "+cfg.Secret())
	}
	return nil
}

// boundedTransport limits the size of responses.
type boundedTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t boundedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, responseBytesMax)
	return resp, nil
}

var errTextTooLarge = fmt.Errorf("with its references, it exceeds the limit of %d MiB or %d references",
	textBytesMax>>20, referencesMax)

// explain rewords the error of a request. It never repeats the body of a response, which a proxy may fill with the
// request's headers.
func explain(err error) error {
	var (
		response  *sr.ResponseError
		tooLarge  *http.MaxBytesError
		untrusted *tls.CertificateVerificationError
		transport *url.Error
	)
	switch {
	case errors.As(err, &response):
		return explainStatus(response)
	case errors.As(err, &tooLarge):
		return errTextTooLarge
	case errors.As(err, &untrusted):
		return fmt.Errorf("%w: %w; check --schema-registry-tls-ca and the host name", ErrUnavailable, untrusted)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: it did not respond in time", ErrUnavailable)
	case errors.As(err, &transport):
		return fmt.Errorf("%w: %w", ErrUnavailable, transport.Err)
	}
	return fmt.Errorf("%w: %w; check --schema-registry", ErrUnavailable, err)
}

func explainStatus(response *sr.ResponseError) error {
	switch status := response.StatusCode; {
	case status == http.StatusUnauthorized:
		return fmt.Errorf("%w: the login is missing or wrong; check --schema-registry-user and its password, or the token",
			ErrUnavailable)
	case status == http.StatusForbidden:
		return errors.New("the registry does not let this login read it")
	// A web server that is no registry responds with 404 too, but without the registry's code, such as 40401.
	case status == http.StatusNotFound && response.ErrorCode/100 == http.StatusNotFound:
		return ErrNotFound
	case status == http.StatusUnprocessableEntity, status == http.StatusBadRequest && response.ErrorCode != 0:
		return fmt.Errorf("the registry refuses to look it up, with error %d", response.ErrorCode)
	default:
		return fmt.Errorf("%w: HTTP status %d; check --schema-registry", ErrUnavailable, status)
	}
}

// source is the text of a schema and of all that it refers to.
type source struct {
	sr.Schema
	imports []imported // each after those that it refers to
	bytes   int        // of all the texts
}

// imported is a schema under the name by which another refers to it.
type imported struct{ name, text string }

// withReferences fetches what a schema refers to, directly or not.
func (r *Registry) withReferences(ctx context.Context, root sr.Schema) (*source, error) {
	s := &source{Schema: root}
	seen := map[string]bool{}
	// Records keep their schema after its versions are deleted.
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	var visit func(sr.Schema) error
	visit = func(schema sr.Schema) error {
		s.bytes += len(schema.Schema)
		if s.bytes > textBytesMax || len(seen) > referencesMax {
			return errTextTooLarge
		}
		for _, ref := range schema.References {
			if seen[ref.Name] {
				continue
			}
			seen[ref.Name] = true
			target, err := r.client.SchemaByVersion(ctx, ref.Subject, ref.Version)
			if err != nil {
				return fmt.Errorf("its reference to version %d of %.200q: %w", ref.Version, ref.Subject, explain(err))
			}
			err = visit(target.Schema)
			if err != nil {
				return err
			}
			s.imports = append(s.imports, imported{ref.Name, target.Schema.Schema})
		}
		return nil
	}
	return s, visit(root)
}

// fetch returns the schema with an id or a GUID.
func (r *Registry) fetch(ctx context.Context, id identity) (sr.Schema, error) {
	var found sr.SubjectSchema
	var err error
	if id.guid != "" {
		found, err = r.client.SchemaByGUID(ctx, id.guid)
	} else {
		found.Schema, err = r.client.SchemaByID(ctx, id.number)
	}
	if err != nil {
		return sr.Schema{}, explain(err)
	}
	return found.Schema, nil
}
