package queuerpc

import (
	"time"

	"github.com/weirmq/weir/internal/rpc"
)

// The methods that brokers call at each other (docs/internals/format/queues.md).
const (
	MethodOperate = rpc.BulkMethod | 101
	// MethodAwait carries long polls. It is a method of its own, so that idle consumers cannot keep other calls waiting.
	MethodAwait            = rpc.BulkMethod | 102
	MethodWake             = rpc.BulkMethod | 104
	MethodEndTransaction   = rpc.BulkMethod | 105
	MethodCheckTransaction = rpc.BulkMethod | 106
)

// The times that callers and leaders both rely on.
const (
	// SearchTimeout bounds the reads of one request, so that its write still fits a forwarded call. The next attempt
	// continues where it stopped.
	SearchTimeout = 2 * time.Second
	// LeaderTimeout is how long a receive waits for one of several leaders before it tries the next.
	LeaderTimeout = 6 * time.Second
	// AwaitMax bounds one long poll at a leader, and so how late a silent leader is noticed.
	AwaitMax = 10 * time.Second
	// AwaitRetry spaces the attempts while a leader refuses long polls.
	AwaitRetry = 250 * time.Millisecond
	// SyncEvery is how often an idle holder calls its leader, in case the leader cannot reach it.
	SyncEvery = 10 * time.Second
	// CollectTimeout is how long a holder has to collect its share of messages, before that goes to the others.
	CollectTimeout = time.Second
)
