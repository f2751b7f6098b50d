package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// List implements objectstore.Store.
func (s *Store) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	err := q.Check()
	if err != nil {
		return objectstore.Page{}, err
	}
	err = sc.Err()
	if err != nil {
		return objectstore.Page{}, fmt.Errorf("list %s in %s: %w", q.Prefix, s.Name(), err)
	}
	if s.sessions != nil {
		objects, err := s.listDirectory(sc, q.Prefix, q.Start(), q.Limit)
		return q.Page(objects), err
	}
	ctx, l := withLater(sc)
	contents, next, err := s.listPage(ctx, q)
	if err != nil {
		return objectstore.Page{}, s.explain(sc, l, objectstore.OpList, q.Prefix, err)
	}
	page := objectstore.Page{Next: next}
	for _, object := range contents {
		if objectstore.CheckKey(object.Key) == nil { // any other is not one of ours: the bucket is shared
			page.Objects = append(page.Objects, objectstore.Info{Key: object.Key, Size: object.Size})
		}
	}
	return page, nil
}

// listPage sends one request. The iterator of minio-go hides the pages and their tokens, and its calls for one page
// take no context, so each request gets a client whose transport adds the context.
func (s *Store) listPage(ctx context.Context, q objectstore.Query) (contents []minio.ObjectInfo, next string, _ error) {
	region, err := s.core.GetBucketLocation(ctx, s.bucket) // configured or cached
	if err != nil {
		return nil, "", err
	}
	core, err := s.clientFor(ctx, region)
	if err != nil {
		return nil, "", err
	}
	limit := min(q.Limit, pageSize)
	if !s.listV1 {
		result, err := core.ListObjectsV2(s.bucket, q.Prefix, q.After, q.Token, "", limit)
		if err != nil || !result.IsTruncated {
			return result.Contents, "", err
		}
		return result.Contents, result.NextContinuationToken, nil
	}
	result, err := core.ListObjects(s.bucket, q.Prefix, cmp.Or(q.Token, q.After), "", limit)
	switch {
	case err != nil || !result.IsTruncated:
		return result.Contents, "", err
	case result.NextMarker != "":
		return result.Contents, result.NextMarker, nil
	case len(result.Contents) == 0:
		return nil, "", errors.New("the response is truncated, but has neither a key nor a marker to continue from")
	}
	return result.Contents, result.Contents[len(result.Contents)-1].Key, nil
}

// boundTransport sends every request with one context.
type boundTransport struct {
	http.RoundTripper
	ctx context.Context
}

// RoundTrip implements http.RoundTripper.
func (t boundTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return t.RoundTripper.RoundTrip(req.WithContext(t.ctx))
}
