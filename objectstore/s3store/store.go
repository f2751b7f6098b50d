package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// MaxSize is the largest object in bytes: what S3 takes in one PUT.
const MaxSize = objectstore.MaxSize

// pageSize is the most keys S3 lists in one answer.
const pageSize = 1000

var errNoSize = errors.New("the response does not give the object's size")

// Store keeps objects in a bucket.
type Store struct {
	core      minio.Core
	transport *http.Transport // the pool's first
	pool      *storehttp.Pool
	bucket    string
	endpoint  string
	region    string // as configured; "" if the server was to be asked

	credentials *credentialCache
	putOptions  *minio.PutObjectOptions
	verifies    atomic.Bool // the server has rejected an upload for its checksum
	listV1      bool
	remedies    *remedies
	sessions    *credentialCache // nil unless the bucket is a directory bucket
	// clientFor returns a client for a region whose requests end with ctx.
	clientFor func(ctx context.Context, region string) (*minio.Core, error)
}

var _ objectstore.Store = (*Store)(nil)

// New returns a store in the bucket that cfg names. It makes no request: use objectstore.Probe to learn
// whether the bucket can be used. The caller ends it with Close.
func New(cfg objectstore.S3Config) (*Store, error) { return open(cfg, &fileRemedies) }

// NewForURL is New for a configuration that stands for an s3:// URL. The store's errors name the URL's parameters and
// AWS's environment variables, and not the keys of a configuration file.
func NewForURL(cfg objectstore.S3Config) (*Store, error) { return open(cfg, &urlRemedies) }

func open(cfg objectstore.S3Config, remedies *remedies) (*Store, error) {
	if err := s3utils.CheckValidBucketName(cfg.Bucket); err != nil {
		return nil, objectstore.Terminal(fmt.Errorf("use s3 bucket %q: %w; check the bucket name", cfg.Bucket, err))
	}
	lookup := minio.BucketLookupAuto
	switch cfg.Lookup {
	case "path":
		lookup = minio.BucketLookupPath
	case "virtual-hosted":
		lookup = minio.BucketLookupDNS
	}
	transport, err := storehttp.NewTransport(cfg.HTTP)
	if err != nil {
		return nil, objectstore.Terminal(remedies.explainTLSFiles(err))
	}
	putOptions, err := uploadOptions(cfg)
	if err != nil {
		return nil, objectstore.Terminal(err)
	}
	keys, pool := newCredentials(cfg), storehttp.NewPool(transport)
	options := minio.Options{
		Creds:        credentials.New(keys),
		Secure:       !cfg.Insecure,
		Transport:    laterReader{pool},
		Region:       cfg.Region,
		BucketLookup: lookup,
		MaxRetries:   1,
	}
	var core *minio.Core
	var sessions *credentialCache
	if cfg.IsDirectoryBucket() {
		t := newSessionTransport(cfg, keys, options.Transport)
		core, err = t.client(options)
		sessions = t.sessions
	} else {
		core, err = minio.NewCore(cfg.Endpoint, &options)
	}
	if err != nil {
		return nil, fmt.Errorf("use s3 bucket %s at %s: %w", cfg.Bucket, cfg.Endpoint, err)
	}
	core.SetAppInfo("weir", "")
	keepEndpoint(core, cfg)
	return &Store{
		core: *core, transport: transport, pool: pool, bucket: cfg.Bucket, endpoint: cfg.Endpoint, region: cfg.Region,
		credentials: keys, putOptions: &putOptions, listV1: cfg.ListVersion == "v1", sessions: sessions,
		remedies: remedies, clientFor: boundClients(cfg, options),
	}, nil
}

func boundClients(cfg objectstore.S3Config, options minio.Options) func(context.Context, string) (*minio.Core, error) {
	return func(ctx context.Context, region string) (*minio.Core, error) {
		bound := options
		bound.Region = region
		bound.Transport = boundTransport{options.Transport, ctx}
		core, err := minio.NewCore(cfg.Endpoint, &bound)
		if err != nil {
			return nil, err
		}
		core.SetAppInfo("weir", "")
		keepEndpoint(core, cfg)
		return core, nil
	}
}

// Close closes idle connections. Calls under way go on.
func (s *Store) Close() error {
	s.pool.CloseIdleConnections()
	return nil
}

// Name implements objectstore.Store.
func (s *Store) Name() string { return fmt.Sprintf("s3 bucket %s at %s", s.bucket, s.endpoint) }

// begin checks what every call on one key checks first.
func (s *Store) begin(sc *host.Scope, op objectstore.Op, key string) error {
	if err := objectstore.CheckKey(key); err != nil {
		return err
	}
	if err := sc.Err(); err != nil {
		return fmt.Errorf("%s %s in %s: %w", op, key, s.Name(), err)
	}
	return nil
}

// Put implements objectstore.Store.
func (s *Store) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.put(sc, objectstore.OpPut, key, body)
}

// PutIfAbsent implements objectstore.Store.
func (s *Store) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.put(sc, objectstore.OpPutIfAbsent, key, body)
}

func (s *Store) put(sc *host.Scope, op objectstore.Op, key string, body objectstore.Body) error {
	if err := s.begin(sc, op, key); err != nil {
		return err
	}
	size := body.Size()
	if size > MaxSize {
		return objectstore.Terminal(fmt.Errorf("%s %s in %s: %d bytes exceed the S3 limit for one request (%d)",
			op, key, s.Name(), size, int64(MaxSize)))
	}
	ctx, l := withLater(sc)
	return s.explain(sc, l, op, key, s.upload(ctx, sc, op, key, body))
}

// GetRange implements objectstore.Store.
func (s *Store) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if len(dst) == 0 || off < 0 && -off != int64(len(dst)) { // not a range that HTTP can express
		info, err := s.Head(sc, key)
		if err == nil {
			_, err = objectstore.Span(off, len(dst), info.Size)
		}
		return err
	}
	return s.StreamRange(sc, key, off, int64(len(dst)), objectstore.Fill(dst))
}

// StreamRange implements objectstore.RangeStreamer.
func (s *Store) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	if err := s.begin(sc, objectstore.OpGet, key); err != nil {
		return err
	}
	ctx, l := withLater(sc)
	err := s.explain(sc, l, objectstore.OpGet, key, s.getRange(ctx, key, off, n, read))
	return s.orAbsent(sc, objectstore.OpGet, key, err)
}

func (s *Store) getRange(ctx context.Context, key string, off, n int64, read func(io.Reader) error) error {
	opts := s.readOptions()
	if off < 0 {
		opts.Set("Range", fmt.Sprintf("bytes=%d", off))
	} else {
		opts.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	}
	body, info, header, err := s.core.GetObject(ctx, s.bucket, key, opts)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // what was not read is of no use any more
	if err := checkRange(header.Get("Content-Range"), info.Size, off, int(n)); err != nil {
		return err
	}
	if err := read(rangeBody{body, header.Get("Content-Range"), info.Size}); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	return nil
}

// rangeBody is the body of a response that checkRange has accepted.
type rangeBody struct {
	io.Reader
	contentRange string
	length       int64
}

// ObjectSize returns the size of the whole object, which spares the confirmation of an upload a HEAD request.
func (b rangeBody) ObjectSize() int64 {
	var from, to, size int64
	if _, err := fmt.Sscanf(b.contentRange, "bytes %d-%d/%d", &from, &to, &size); err != nil {
		return b.length // without Content-Range, the response is the whole object
	}
	return size
}

// checkRange returns nil if an answer with that Content-Range and length is the n bytes at off. Without
// Content-Range the answer is the whole object, which may be what was asked for.
func checkRange(contentRange string, length, off int64, n int) error {
	if contentRange == "" && length < 0 { // ErrRange would say that the object is truncated
		return errNoSize
	}
	if contentRange == "" {
		start, err := objectstore.Span(off, n, length)
		if err != nil || start == 0 && length == int64(n) {
			return err
		}
		return fmt.Errorf("the server ignored the range: received %d bytes instead of %d", length, n)
	}
	var from, to, size int64
	if _, err := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &from, &to, &size); err != nil {
		return fmt.Errorf("the server returned Content-Range %q: %w", contentRange, err)
	}
	if size < 0 {
		return errNoSize
	}
	start, err := objectstore.Span(off, n, size)
	if err != nil {
		return err
	}
	if from != start || to-from+1 != int64(n) {
		return fmt.Errorf("the server returned Content-Range %q for a request of %d bytes at %d", contentRange, n, off)
	}
	return nil
}

// Head implements objectstore.Store.
func (s *Store) Head(sc *host.Scope, key string) (objectstore.Info, error) {
	if err := s.begin(sc, objectstore.OpHead, key); err != nil {
		return objectstore.Info{}, err
	}
	ctx, l := withLater(sc)
	info, err := s.core.StatObject(ctx, s.bucket, key, s.readOptions())
	if err != nil {
		err = s.explain(sc, l, objectstore.OpHead, key, err)
		return objectstore.Info{}, s.orAbsent(sc, objectstore.OpHead, key, err)
	}
	if info.Size < 0 {
		return objectstore.Info{}, fmt.Errorf("%s %s in %s: %w", objectstore.OpHead, key, s.Name(), errNoSize)
	}
	return objectstore.Info{Key: key, Size: info.Size}, nil
}

// orAbsent asks once more when key may not be looked at: to who may list some prefixes of the bucket only, S3 says so
// of each key that is not there.
func (s *Store) orAbsent(sc *host.Scope, op objectstore.Op, key string, err error) error {
	if !errors.Is(err, objectstore.ErrDenied) || s.sessions != nil { // a session covers its whole bucket
		return err
	}
	if page, lerr := objectstore.List(sc, s, key, "", 1); lerr != nil || len(page) > 0 && page[0].Key == key {
		return err
	}
	return fmt.Errorf("%s %s in %s: %w", op, key, s.Name(), objectstore.ErrNotFound)
}

// Delete implements objectstore.Store.
func (s *Store) Delete(sc *host.Scope, key string) error {
	if err := s.begin(sc, objectstore.OpDelete, key); err != nil {
		return err
	}
	ctx, l := withLater(sc)
	err := s.core.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{})
	err = s.explain(sc, l, objectstore.OpDelete, key, err)
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}
