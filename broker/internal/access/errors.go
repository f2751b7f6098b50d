package access

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/replica"
)

// Errors of this package, besides those of packages admin and sasl. Each comes as a replica.ClientError.
var (
	ErrDenied       = errors.New("access denied")
	ErrACLsDisabled = errors.New("ACLs are not enforced")
	ErrTenantLimit  = errors.New("the tenant has reached a limit")

	ErrCredential          = errors.New("unacceptable credential")
	ErrDuplicateCredential = errors.New("duplicate credential")
	ErrNoCredential        = errors.New("no such credential")
)

var errACLsDisabled = replica.Explain(ErrACLsDisabled,
	"this broker does not enforce ACLs; start every broker with --acls")
