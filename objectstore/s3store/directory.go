package s3store

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Directory buckets (S3 Express One Zone). minio-go's own support knows a fixed list of regions, replaces the
// configured endpoint, and keeps using a session that the server rejects. So minio-go builds path-style requests for
// an internal host name with dummy keys, and sessionTransport addresses and signs them.

const (
	internalHost     = "directory-bucket.invalid" // never resolved
	sessionHeader    = "X-Amz-S3session-Token"
	payloadHeader    = "X-Amz-Content-Sha256"
	emptyPayloadHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	responseMax      = 64 << 10 // bytes of a session or an error
)

// sessionTransport sends requests to a directory bucket, signed with a session that it renews in the background.
type sessionTransport struct {
	base      http.RoundTripper
	bucketURL url.URL // without a trailing slash
	bucket    string
	region    string
	signer    *v4.Signer
	identity  *credentialCache // signs CreateSession
	sessions  *credentialCache // signs every other request
}

func newSessionTransport(cfg objectstore.S3Config, keys *credentialCache, base http.RoundTripper) *sessionTransport {
	t := &sessionTransport{
		base: base, bucket: cfg.Bucket, region: cfg.Region, identity: keys,
		bucketURL: url.URL{Scheme: "https", Host: cfg.Bucket + "." + cfg.Endpoint},
		signer:    v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }),
	}
	t.sessions = &credentialCache{source: t.createSession, signer: credentials.SignatureV4}
	if cfg.Insecure {
		t.bucketURL.Scheme = "http"
	}
	name := (&url.URL{Host: cfg.Endpoint}).Hostname()
	if cfg.Lookup == "path" || net.ParseIP(name) != nil {
		t.bucketURL.Host, t.bucketURL.Path = cfg.Endpoint, "/"+cfg.Bucket
	}
	return t
}

// client returns a client whose requests all go through t.
func (t *sessionTransport) client(opts minio.Options) (*minio.Core, error) {
	opts.Transport, opts.BucketLookup = t, minio.BucketLookupPath
	opts.Creds = credentials.NewStaticV4("unused", "unused", "")
	return minio.NewCore(internalHost, &opts)
}

// RoundTrip implements http.RoundTripper.
func (t *sessionTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	session, err := t.sessions.await(req.Context())
	if err == nil && req.URL.Query().Has("delete") {
		err = replaceMD5(req)
	}
	if err == nil {
		t.address(req)
		req.Header.Set(sessionHeader, session.SessionToken)
		err = t.sign(req, aws.Credentials{AccessKeyID: session.AccessKeyID, SecretAccessKey: session.SecretAccessKey})
	}
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close() // a RoundTripper must close the body, even on an error
		}
		return nil, err
	}
	resp, err := t.base.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusBadRequest && resp.StatusCode != http.StatusForbidden {
		return resp, err
	}
	return t.rejected(resp, session)
}

// address points a request for internalHost at the bucket.
func (t *sessionTransport) address(req *http.Request) {
	u := t.bucketURL
	u.RawPath = u.Path + strings.TrimPrefix(req.URL.EscapedPath(), "/"+t.bucket)
	u.Path += strings.TrimPrefix(req.URL.Path, "/"+t.bucket)
	query := req.URL.Query()
	if query.Get("delimiter") == "" { // minio-go always sends one, and only "/" is allowed
		query.Del("delimiter")
	}
	u.RawQuery = query.Encode()
	req.URL, req.Host = &u, u.Host
}

// replaceMD5 gives a DeleteObjects request a CRC32C instead of the Content-MD5 that minio-go always sends. The API
// reference allows either, but directory buckets refuse that header on a PUT, and AWS's own SDK sends them a CRC. The
// body names at most 1,000 keys, so it fits in memory.
func replaceMD5(req *http.Request) error {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return err
	}
	_ = req.Body.Close() // it has been read in full
	req.Body = io.NopCloser(bytes.NewReader(body))
	req.Header.Del("Content-Md5")
	req.Header.Set(minio.ChecksumCRC32C.Key(), minio.ChecksumCRC32C.ChecksumBytes(body).Encoded())
	return nil
}

func (t *sessionTransport) sign(req *http.Request, keys aws.Credentials) error {
	return t.signer.SignHTTP(req.Context(), keys, req, req.Header.Get(payloadHeader), "s3express", t.region, time.Now())
}

// rejected handles a response with status 400 or 403, and discards the session if that may be the cause. It turns a 400
// that may be about the session into a transient error, because the next attempt has a new session. It returns a 403 as
// it is, because the caller retries those anyway.
func (t *sessionTransport) rejected(resp *http.Response, session credentials.Value) (*http.Response, error) {
	body, err := readResponse(resp)
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	if resp.StatusCode == http.StatusForbidden {
		t.sessions.discard(session)
		return resp, nil
	}
	code := errorOf(resp, body).Code // "" for a HEAD
	if code != "" && !strings.Contains(code, "Token") && !strings.Contains(code, "Session") {
		return resp, nil
	}
	t.sessions.discard(session)
	return nil, fmt.Errorf("the server rejected the session (%s, status %d)", code, resp.StatusCode)
}

func readResponse(resp *http.Response) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(resp.Body, responseMax))
	return body, errors.Join(err, resp.Body.Close())
}

func errorOf(resp *http.Response, body []byte) minio.ErrorResponse {
	e := minio.ErrorResponse{StatusCode: resp.StatusCode}
	_ = xml.Unmarshal(body, &e) // a proxy's page has no code
	return e
}

// createSession is the credentialSource of the sessions, which last five minutes on AWS.
func (t *sessionTransport) createSession(ctx context.Context) (credentials.Value, error) {
	resp, err := t.requestSession(ctx)
	var body []byte
	if err == nil {
		body, err = readResponse(resp)
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("create a session: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return credentials.Value{}, t.explainSession(errorOf(resp, body))
	}
	var result struct {
		AccessKeyID     string    `xml:"Credentials>AccessKeyId"`
		SecretAccessKey string    `xml:"Credentials>SecretAccessKey"`
		SessionToken    string    `xml:"Credentials>SessionToken"`
		Expiration      time.Time `xml:"Credentials>Expiration"`
	}
	if xml.Unmarshal(body, &result) != nil || result.AccessKeyID == "" || result.Expiration.IsZero() {
		return credentials.Value{}, errors.New("create a session: the response has no credentials; check that the " +
			"endpoint serves directory buckets")
	}
	// S3 allows more clock skew than a session lasts, so the lifetime counts from the server's time.
	if serverTime, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		result.Expiration = time.Now().Add(result.Expiration.Sub(serverTime) - time.Second)
	}
	return credentials.Value{
		AccessKeyID: result.AccessKeyID, SecretAccessKey: result.SecretAccessKey, SessionToken: result.SessionToken,
		Expiration: result.Expiration,
	}, nil
}

func (t *sessionTransport) requestSession(ctx context.Context) (*http.Response, error) {
	keys, err := t.identity.Retrieve()
	if err != nil {
		return nil, err
	}
	if keys.AccessKeyID == "" {
		return nil, objectstore.Denied(errors.New(t.identity.diagnose(false)))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.bucketURL.String()+"/?session", nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(payloadHeader, emptyPayloadHash)
	req.Header.Set("X-Amz-Create-Session-Mode", "ReadWrite")
	err = t.sign(req, aws.Credentials{
		AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
	})
	if err != nil {
		return nil, err
	}
	return t.base.RoundTrip(req)
}

func (t *sessionTransport) explainSession(resp minio.ErrorResponse) error {
	err := fmt.Errorf("create a session: %s (%s, status %d)", resp.Message, resp.Code, resp.StatusCode)
	expired := strings.HasPrefix(resp.Code, "ExpiredToken")
	cause := t.identity.diagnose(expired)
	switch {
	case cause != "" && (expired || denied(resp)):
		return objectstore.Denied(fmt.Errorf("%w; %s", err, cause))
	case denied(resp):
		return objectstore.Denied(fmt.Errorf("%w; check the keys, and allow them s3express:CreateSession on the bucket", err))
	case resp.Code == minio.NoSuchBucket:
		return objectstore.Terminal(fmt.Errorf("%w; create the bucket, or check bucket and endpoint", err))
	}
	return err
}

// listDirectory is List for a directory bucket, which lists in no order, cannot start after a key, and takes only
// prefixes that end in a slash. So each call reads the whole directory of prefix. That suits a WAL store, which has few
// keys; paging through a data store would take quadratic time.
func (s *Store) listDirectory(sc *host.Scope, prefix, after string, limit int) ([]objectstore.Info, error) {
	var page []objectstore.Info
	ctx, l := withLater(sc)
	options := minio.ListObjectsOptions{
		Prefix: prefix[:strings.LastIndexByte(prefix, '/')+1], Recursive: true, MaxKeys: pageSize, FetchOwner: new(false),
	}
	for obj := range s.core.ListObjectsIter(ctx, s.bucket, options) {
		if obj.Err != nil {
			return nil, s.explain(sc, l, objectstore.OpList, prefix, obj.Err)
		}
		if obj.Key > after && strings.HasPrefix(obj.Key, prefix) && objectstore.CheckKey(obj.Key) == nil {
			page = append(page, objectstore.Info{Key: obj.Key, Size: obj.Size})
		}
		// Bound the memory: from time to time, keep only the keys that can still be in the result.
		if len(page)/2 > max(limit, pageSize) {
			page = firstKeys(page, limit)
		}
	}
	if err := sc.Err(); err != nil { // the iterator stops silently when its context ends
		return nil, fmt.Errorf("list %s in %s: %w", prefix, s.Name(), err)
	}
	return firstKeys(page, limit), nil
}

// firstKeys returns the lowest distinct keys of list, at most limit, in order.
func firstKeys(list []objectstore.Info, limit int) []objectstore.Info {
	slices.SortFunc(list, func(a, b objectstore.Info) int { return strings.Compare(a.Key, b.Key) })
	list = slices.CompactFunc(list, func(a, b objectstore.Info) bool { return a.Key == b.Key })
	return list[:min(len(list), limit)]
}
