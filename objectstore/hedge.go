package objectstore

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
)

// HedgeTask names a task whose request duplicates a slow one. [WithRetry] sends such a request once, and a store
// behind a network sends it on a new connection.
const HedgeTask = "objectstore.hedge"

// IsHedge reports whether sc belongs to a [HedgeTask].
func IsHedge(sc *host.Scope) bool { return sc.TaskName() == HedgeTask }

// ErrConcurrentPut is the transient error of a PutIfAbsent that the store rejected because of another write to the
// same key, such as S3's 409 ConditionalRequestConflict.
var ErrConcurrentPut = errors.New("objectstore: another write to the key was in progress")
