package queueing

import (
	"time"

	"github.com/weirmq/weir/rpc"
)

// The methods that brokers call at each other (docs/format/queues.md).
const (
	methodOperate = rpc.BulkMethod | 101
	// methodAwait carries long polls. It is a method of its own, so that idle consumers cannot keep other calls waiting.
	methodAwait            = rpc.BulkMethod | 102
	methodWake             = rpc.BulkMethod | 104
	methodEndTransaction   = rpc.BulkMethod | 105
	methodCheckTransaction = rpc.BulkMethod | 106
)

// The times that callers and leaders both rely on.
const (
	// searchTimeout bounds the reads of one request, so that its write still fits a forwarded call. The next attempt
	// continues where it stopped.
	searchTimeout = 2 * time.Second
	// leaderTimeout is how long a receive waits for one of several leaders before it tries the next.
	leaderTimeout = 6 * time.Second
	// awaitMax bounds one long poll at a leader, and so how late a silent leader is noticed.
	awaitMax = 10 * time.Second
	// awaitRetry spaces the attempts while a leader refuses long polls.
	awaitRetry = 250 * time.Millisecond
	// syncEvery is how often an idle holder calls its leader, in case the leader cannot reach it.
	syncEvery = 10 * time.Second
	// collectTimeout is how long a holder has to collect its share of messages, before that goes to the others.
	collectTimeout = time.Second
)
