package s3store

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// explain turns what minio-go returned into one of the store's errors: nil, a definite answer, a terminal
// error that says what to do, the scope's end, or a transient error.
func (s *Store) explain(sc *host.Scope, l *later, op objectstore.Op, key string, err error) error {
	if err == nil {
		return nil
	}
	if failed, ok := errors.AsType[*url.Error](err); ok && s.sessions != nil { // its URL names internalHost
		err = failed.Err
	}
	if end := sc.Err(); end != nil {
		return fmt.Errorf("%s %s in %s: %w: %w", op, key, s.Name(), end, err)
	}
	if objectstore.Definite(err) {
		return fmt.Errorf("%s %s in %s: %w", op, key, s.Name(), err)
	}
	resp := minio.ToErrorResponse(err)
	if answer := answerOf(op, resp); answer != nil {
		return fmt.Errorf("%s %s in %s: %w", op, key, s.Name(), answer)
	}
	err = fmt.Errorf("%s %s in %s: %w", op, key, s.Name(), describe(resp, err))
	if isFull(resp) { // Ceph's status is that of a denial
		return fmt.Errorf("%w: %w", err, host.ErrNoSpace)
	}
	if expired := strings.HasPrefix(resp.Code, "ExpiredToken"); expired || denied(resp) {
		if cause := s.credentials.diagnose(expired); cause != "" {
			return objectstore.Denied(fmt.Errorf("%w; %s", err, cause))
		}
	}
	if op == objectstore.OpPutIfAbsent && (resp.Code == "NotImplemented" || resp.Code == "APINotSupported") {
		err = fmt.Errorf("%w: %w", err, objectstore.ErrUnconditional)
	}
	if op == objectstore.OpPutIfAbsent && resp.StatusCode == http.StatusConflict {
		err = fmt.Errorf("%w: %w", err, objectstore.ErrConcurrentPut)
	}
	advice := s.advice(resp, err)
	switch {
	case advice == "" && l.after.Load() > 0:
		return objectstore.RetryAfter(err, time.Duration(l.after.Load()))
	case advice == "":
		return err
	case denied(resp):
		return objectstore.Denied(fmt.Errorf("%w; %s", err, advice))
	}
	return objectstore.Terminal(fmt.Errorf("%w; %s", err, advice))
}

// isFull reports whether the server's disks are full, or the bucket has reached its quota.
func isFull(resp minio.ErrorResponse) bool {
	return resp.StatusCode == http.StatusInsufficientStorage || resp.Code == "QuotaExceeded" ||
		resp.Code == "XMinioAdminBucketQuotaExceeded"
}

// denied tells whether who asked was refused, which passes when keys are rotated or a policy is corrected.
func denied(resp minio.ErrorResponse) bool {
	return resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
}

// describe adds the server's code to its text.
func describe(resp minio.ErrorResponse, err error) error {
	if resp.Code == "" {
		return err
	}
	return fmt.Errorf("%w (%s, status %d)", err, resp.Code, resp.StatusCode)
}

// answerOf returns the definite answer that resp is, nil if it is none.
func answerOf(op objectstore.Op, resp minio.ErrorResponse) error {
	put := op == objectstore.OpPut || op == objectstore.OpPutIfAbsent
	// A 404 that is no answer of S3 is a proxy's that has lost its way to the store. One to HEAD has no body to tell by.
	told := resp.XMLName.Local == "Error" || op == objectstore.OpHead
	switch {
	case resp.Code == minio.NoSuchKey && told && !put:
		return objectstore.ErrNotFound
	case resp.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return objectstore.ErrRange
	case resp.StatusCode == http.StatusPreconditionFailed && op == objectstore.OpPutIfAbsent:
		return objectstore.ErrExists
	}
	return nil
}

// advice tells what to do about an error that no retry mends, "" if a retry may.
func (s *Store) advice(resp minio.ErrorResponse, err error) string {
	switch resp.Code {
	case minio.NoSuchBucket:
		return s.remedies.bucket
	case "InvalidAccessKeyId", "InvalidAccessKeyID", "SignatureDoesNotMatch", "InvalidToken", "InvalidTokenId",
		"XAdminUserNotFound": // the last is versitygw's
		return s.remedies.keys
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect",
		"IllegalLocationConstraintException":
		if s.region == "" && resp.Region != "" {
			return "" // the client has learnt the region from the answer and uses it from now on
		}
		return s.remedies.region
	case "PublicEndpointForbidden": // Alibaba OSS
		return s.remedies.publicOSS
	case "RequestTimeTooSkewed":
		return "" // mends itself when the clock does
	case "ExpiredToken", "ExpiredTokenException":
		return "" // credentials that come from a role are renewed
	case "InvalidBucketName", "InvalidArgument", "EntityTooLarge", "MethodNotAllowed":
		return "check the object store configuration"
	case "NotImplemented", "APINotSupported":
		return s.remedies.checksum + ", or use an S3 server that supports conditional writes (If-None-Match)"
	}
	switch {
	case resp.StatusCode == http.StatusUnauthorized, resp.StatusCode == http.StatusForbidden:
		return "allow these credentials to get, put, list and delete in the bucket"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the server uses plain http; " + s.remedies.plainHTTP
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return s.remedies.authority
	}
	return ""
}
