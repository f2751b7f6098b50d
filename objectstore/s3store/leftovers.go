package s3store

import (
	"cmp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// ListUnordered returns the rest of each key that begins with prefix. Unlike List, it accepts a server that does not
// list in key order.
func (s *Store) ListUnordered(sc *host.Scope, prefix string) ([]string, error) {
	var names []string
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, UseV1: s.listV1}
	for object := range s.core.ListObjectsIter(sc, s.bucket, options) {
		if object.Err != nil {
			return nil, withCode(object.Err)
		}
		name, isBelow := strings.CutPrefix(object.Key, prefix)
		if isBelow && objectstore.CheckKey(name) == nil {
			names = append(names, name)
		}
	}
	return names, sc.Err() // the iterator stops silently when its context ends
}

// Version names one version of an object, or a delete marker.
type Version struct{ Key, ID string }

// ListVersions returns all versions under prefix. It needs s3:ListBucketVersions.
func (s *Store) ListVersions(sc *host.Scope, prefix string) ([]Version, error) {
	var versions []Version
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, WithVersions: true}
	for object := range s.core.ListObjectsIter(sc, s.bucket, options) {
		if object.Err != nil {
			return nil, withCode(object.Err)
		}
		if strings.HasPrefix(object.Key, prefix) { // a server that ignores the prefix must not cost others their data
			versions = append(versions, Version{object.Key, object.VersionID})
		}
	}
	return versions, sc.Err() // the iterator stops silently when its context ends
}

// DeleteVersions deletes versions for good, and returns the first failure. It needs s3:DeleteObjectVersion.
func (s *Store) DeleteVersions(sc *host.Scope, versions []Version) error {
	objects := make([]minio.ObjectInfo, len(versions))
	for i, version := range versions {
		objects[i] = minio.ObjectInfo{Key: version.Key, VersionID: version.ID}
	}
	results, err := s.core.RemoveObjectsWithIter(sc, s.bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return err
	}
	for result := range results {
		err = cmp.Or(err, result.Err)
	}
	return cmp.Or(withCode(err), sc.Err())
}
