package s3store

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/weirmq/weir/internal/host"
)

// Region returns the region for which requests are signed: the configured one, or else the one that the server names.
func (s *Store) Region(sc *host.Scope) (string, error) {
	region, err := s.core.GetBucketLocation(sc, s.bucket)
	return region, withCode(err)
}

// Versioning is a bucket's versioning state.
type Versioning int

// The states. A bucket that has had versioning can never return to VersioningOff.
const (
	VersioningOff       Versioning = iota
	VersioningSuspended            // a delete frees the bytes of an object written in this state, and leaves a marker
	VersioningEnabled              // a delete keeps the object as a noncurrent version, and leaves a marker
)

// Versioning needs s3:GetBucketVersioning.
func (s *Store) Versioning(sc *host.Scope) (Versioning, error) {
	config, err := s.core.GetBucketVersioning(sc, s.bucket)
	switch {
	case minio.ToErrorResponse(err).Code == "VersioningNotConfigured": // versitygw without a directory for versions
		return VersioningOff, nil
	case config.Enabled():
		return VersioningEnabled, nil
	case config.Suspended():
		return VersioningSuspended, nil
	}
	return VersioningOff, withCode(err)
}

// HasDeleteMarker reports whether the server says that a delete has left a marker at key. It needs only the rights to
// read and list objects.
func (s *Store) HasDeleteMarker(sc *host.Scope, key string) (bool, error) {
	info, err := s.core.StatObject(sc, s.bucket, key, s.readOptions())
	if info.IsDeleteMarker || minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return info.IsDeleteMarker, nil
	}
	return false, withCode(err)
}

// ObjectLock is a bucket's Object Lock configuration.
type ObjectLock struct {
	Enabled bool
	// Retention is the default for new objects, such as "30 days in compliance mode", or "" if there is none.
	Retention string
}

// ObjectLock needs s3:GetBucketObjectLockConfiguration.
func (s *Store) ObjectLock(sc *host.Scope) (ObjectLock, error) {
	status, mode, validity, unit, err := s.core.GetObjectLockConfig(sc, s.bucket)
	if minio.ToErrorResponse(err).Code == "ObjectLockConfigurationNotFoundError" {
		return ObjectLock{}, nil
	}
	lock := ObjectLock{Enabled: status == "Enabled"}
	if validity != nil && *validity > 0 {
		units := unit.String()
		if *validity == 1 {
			units = strings.TrimSuffix(units, "S")
		}
		lock.Retention = strings.ToLower(fmt.Sprintf("%d %s in %s mode", *validity, units, *mode))
	}
	return lock, withCode(err)
}

// LifecycleRule is what an enabled rule does to the objects under its prefix.
type LifecycleRule struct {
	ID, Prefix      string
	Expires         bool   // it deletes current objects
	ExpiresVersions bool   // it deletes all noncurrent versions
	ExpiresMarkers  bool   // it deletes the delete markers that hide no version
	StorageClass    string // to which it moves current objects last, or ""
}

// LifecycleRules returns the enabled rules, except those that select by tags, which weir's objects do not have. It
// needs s3:GetLifecycleConfiguration.
func (s *Store) LifecycleRules(sc *host.Scope) ([]LifecycleRule, error) {
	config, err := s.core.GetBucketLifecycle(sc, s.bucket)
	if minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration" {
		return nil, nil
	}
	if err != nil {
		return nil, withCode(err)
	}
	var rules []LifecycleRule
	for _, rule := range config.Rules {
		if rule.Status == "Enabled" && rule.RuleFilter.Tag.IsEmpty() && len(rule.RuleFilter.And.Tags) == 0 {
			rules = append(rules, summarize(rule))
		}
	}
	return rules, nil
}

func summarize(rule lifecycle.Rule) LifecycleRule {
	noncurrent := rule.NoncurrentVersionExpiration
	return LifecycleRule{
		ID:              rule.ID,
		Prefix:          cmp.Or(rule.RuleFilter.Prefix, rule.RuleFilter.And.Prefix, rule.Prefix),
		Expires:         !rule.Expiration.IsDaysNull() || !rule.Expiration.IsDateNull(),
		ExpiresVersions: !noncurrent.IsDaysNull() && noncurrent.NewerNoncurrentVersions == 0,
		ExpiresMarkers:  rule.Expiration.DeleteMarker.IsEnabled(),
		StorageClass:    rule.Transition.StorageClass,
	}
}

// Treatment is what the bucket has done with one object. It shows the effect of settings that the credentials may not
// read.
type Treatment struct {
	Encryption string // AES256, aws:kms, aws:kms:dsse, or "" if the server names none
	BucketKey  bool
	Versioned  bool
	ExpiryRule string // the id of the lifecycle rule that will delete the object, or ""
}

// Treatment needs only the right to read the object.
func (s *Store) Treatment(sc *host.Scope, key string) (Treatment, error) {
	info, err := s.core.StatObject(sc, s.bucket, key, s.readOptions())
	return Treatment{
		Encryption: info.Metadata.Get("X-Amz-Server-Side-Encryption"),
		BucketKey:  strings.EqualFold(info.Metadata.Get("X-Amz-Server-Side-Encryption-Bucket-Key-Enabled"), "true"),
		Versioned:  info.VersionID != "" && info.VersionID != "null",
		ExpiryRule: info.ExpirationRuleID,
	}, withCode(err)
}

// withCode adds the server's error code, if err has one, and errors.ErrUnsupported if the server lacks the operation.
func withCode(err error) error {
	response := minio.ToErrorResponse(err)
	if response.StatusCode == http.StatusNotImplemented {
		err = fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return describe(response, err)
}
