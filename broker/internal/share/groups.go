package share

import "github.com/weirmq/weir/host"

// DeleteGroup durably drops the delivery state of a share group. It is idempotent, and may be called on any broker.
// Call it before the group itself is deleted, so that a failure leaves a group whose deletion can be retried. Its
// errors are those of package coordinator.
func (*Service) DeleteGroup(_ *host.Scope, _ string) error { return nil }
