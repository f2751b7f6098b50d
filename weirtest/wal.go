package weirtest

import (
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// WithObjectWAL has the brokers write their WALs to the object store, as with --wal object. That store is a
// directory, so the WALs have no request budget. To see the latency of a busy broker on a bucket, give [WithWALCommit]
// a Rate of 10.
func WithObjectWAL() Option { return func(o *options) { o.wal.object = true } }

// WithWALCommit sets the brokers' --wal-commit policy, for either kind of WAL. The zero policy is immediate, and the
// default is adaptive.
func WithWALCommit(policy wal.CommitPolicy) Option {
	return func(o *options) { o.wal.commit = &policy }
}

// walOptions are the WAL settings of a Cluster.
type walOptions struct {
	object bool
	commit *wal.CommitPolicy // nil = the server's default
}

func (o walOptions) validate() error {
	if o.commit == nil {
		return nil
	}
	return o.commit.Validate()
}

func (o walOptions) apply(cfg *node.Config) {
	cfg.ObjectWAL = o.object
	cfg.WALLinger = objectwal.NoLinger // a directory has no request fees
	if o.commit != nil {
		cfg.WALCommit = *o.commit
	}
}
