package thanosstore

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"

	"github.com/weirmq/weir/objectstore"
)

var errRangeIgnored = errors.New("the server ignored the requested range")

// response is a service's error response.
type response struct {
	status     int
	detail     string // the service's error code or message
	noBucket   bool
	policy     bool   // a policy has refused the request, with the status of a failed condition
	correction string // the setting to change, if no retry can succeed without that
	denial     string // what to do about a denial that more rights would not end
}

// classify maps an SDK error to the error classes of package objectstore.
func classify(p provider, op objectstore.Op, err error) error {
	resp := p.response(err)
	switch {
	case resp.noBucket:
		return objectstore.Terminal(errors.New("the bucket or container does not exist; create it or correct its name"))
	case resp.policy: // taken for an existing object, it would make the WAL repeat its write for ever
		return objectstore.Denied(fmt.Errorf("status %d: %s; change the policy or the bucket", resp.status, resp.detail))
	case op == objectstore.OpPutIfAbsent && p.IsConditionNotMetErr(err):
		return objectstore.ErrExists
	case p.IsObjNotFoundErr(err) && (op == objectstore.OpGet || op == objectstore.OpHead || op == objectstore.OpDelete):
		return objectstore.ErrNotFound
	case resp.status == http.StatusRequestedRangeNotSatisfiable:
		return objectstore.ErrRange
	case resp.status != 0:
		err = fmt.Errorf("status %d: %s", resp.status, resp.detail)
	}
	switch {
	case resp.correction != "":
		return objectstore.Terminal(fmt.Errorf("%w; %s", err, resp.correction))
	case resp.status == http.StatusUnauthorized, resp.status == http.StatusForbidden:
		advice := cmp.Or(resp.denial, "use credentials that may get, put, list and delete objects")
		return objectstore.Denied(fmt.Errorf("%w; %s", err, advice))
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return objectstore.Terminal(fmt.Errorf("%w; set http_config.tls_config.ca_file", err))
	}
	return err
}

// signatureParameter matches the secret part of an Azure SAS URL, which Thanos quotes in its errors.
var signatureParameter = regexp.MustCompile(`sig=[^&\s":]+`)

// redacted is an error whose text is one line without URL signatures.
type redacted struct{ error }

func (e redacted) Unwrap() error { return e.error }
func (e redacted) Error() string {
	return signatureParameter.ReplaceAllString(strings.Join(strings.Fields(e.error.Error()), " "), "sig=REDACTED")
}

// guarded calls an SDK, and returns an error in place of a runtime panic. The SDKs and Thanos dereference optional
// parts of a response without a check, so a server or proxy that omits one would end the process.
func guarded[T any](call func() (T, error)) (result T, err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case runtime.Error:
			err = fmt.Errorf("the response is malformed: %w", cause)
		default:
			panic(cause)
		}
	}()
	return call()
}
