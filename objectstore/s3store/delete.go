package s3store

import (
	"cmp"
	"errors"
	"slices"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// DeleteBatch implements objectstore.BatchDeleter with one DeleteObjects request.
func (s *Store) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	if s3utils.IsGoogleEndpoint(*s.core.EndpointURL()) { // minio-go would delete the keys serially
		return nil, errors.ErrUnsupported
	}
	objects := make([]minio.ObjectInfo, len(keys))
	for i, key := range keys {
		if err := s.begin(sc, objectstore.OpDelete, key); err != nil {
			return nil, err
		}
		objects[i].Key = key
	}
	ctx, l := withLater(sc)
	results, err := s.core.RemoveObjectsWithIter(ctx, s.bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, err
	}
	confirmed := make(map[string]bool, len(keys))
	var failure error
	for result := range results {
		if result.Err == nil {
			confirmed[result.ObjectName] = true
		} else if failure == nil {
			failure = s.explain(sc, l, objectstore.OpDelete, result.ObjectName, result.Err)
		}
	}
	if err := cmp.Or(failure, sc.Err()); err != nil && len(confirmed) == 0 {
		return nil, err
	}
	deleted := make([]bool, len(keys))
	for i, key := range keys {
		deleted[i] = confirmed[key]
	}
	return deleted, nil
}
