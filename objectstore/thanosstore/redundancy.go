package thanosstore

import (
	"context"
	"errors"
	"strings"

	alioss "github.com/aliyun/aliyun-oss-go-sdk/oss"
)

// Redundancy returns the provider's name for how the bucket copies its objects, and whether an object is in several
// zones by the time that its write is acknowledged. It sends one request.
func (s *Store) Redundancy(ctx context.Context) (name string, survivesZone bool, err error) {
	name, err = guarded(func() (string, error) {
		name, survivesZone, err = s.bucket.redundancy(withoutAzureRetries(ctx))
		return name, err
	})
	return name, survivesZone, err
}

// Unsupported returns an error if the bucket is of a kind that weir cannot use. It returns nil if the credentials may
// not ask for that. It sends at most one request.
func (s *Store) Unsupported(ctx context.Context) error {
	b, isAzure := s.bucket.(*azureBucket)
	if !isAzure {
		return nil
	}
	info, _ := b.container.GetAccountInfo(withoutAzureRetries(ctx), nil) // an error leaves it empty
	if info.IsHierarchicalNamespaceEnabled == nil || !*info.IsHierarchicalNamespaceEnabled {
		return nil
	}
	return errors.New(s.name + " has a hierarchical namespace, which does not list in key order; use a storage " +
		"account without one")
}

var errNoRedundancy = errors.New("the response does not name the redundancy")

// redundancy accepts ZRS, GZRS and RAGZRS. GRS acknowledges from one data centre, and copies to another region later.
func (b *azureBucket) redundancy(ctx context.Context) (string, bool, error) {
	info, err := b.container.GetAccountInfo(ctx, nil)
	if err != nil {
		return "", false, err
	}
	if info.SKUName == nil {
		return "", false, errNoRedundancy
	}
	name := string(*info.SKUName)
	return name, strings.HasSuffix(name, "ZRS"), nil
}

func (b ossBucket) redundancy(ctx context.Context) (string, bool, error) {
	result, err := b.sdk.Client.GetBucketInfo(b.sdk.BucketName, alioss.WithContext(ctx))
	if err != nil {
		return "", false, err
	}
	name := result.BucketInfo.RedundancyType
	if name == "" {
		return "", false, errNoRedundancy
	}
	return name, name == string(alioss.RedundancyZRS), nil
}
