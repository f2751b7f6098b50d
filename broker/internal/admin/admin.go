package admin

import (
	"errors"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// Errors of this package, besides ErrUnknownPartition, ErrInternalTopic, ErrPolicy and ErrTimeout of package replica.
var (
	ErrTopicExists      = errors.New("the topic already exists")
	ErrTopicName        = errors.New("invalid topic name")
	ErrReservedName     = errors.New("the topic name is reserved")
	ErrPartitions       = errors.New("invalid partition count")
	ErrAssignment       = errors.New("invalid replica assignment")
	ErrConfig           = errors.New("invalid topic setting")
	ErrNoLeader         = errors.New("no leader is available")
	ErrReassigning      = errors.New("a reassignment is in progress")
	ErrNotReassigning   = errors.New("no reassignment is in progress")
	ErrInvalid          = errors.New("invalid request")
	ErrDeletionDisabled = errors.New("topic deletion is disabled")
)

// Admin changes topics through the controllers.
type Admin struct {
	h          host.Host
	member     *session.Member
	meta       metadata.Service
	topics     *replica.Topics
	partitions *replica.Partitions
	counters   *stats.Counters

	storeIsFull func() bool // set by PurgeDeletedTopics
}

// New returns an Admin that waits for its changes to appear in topics.
func New(
	h host.Host, member *session.Member, topics *replica.Topics, partitions *replica.Partitions,
	counters *stats.Counters,
) *Admin {
	return &Admin{h: h, member: member, meta: member.Meta, topics: topics, partitions: partitions, counters: counters}
}

// refusal returns the error for a command that the controllers refused, or nil.
func refusal(res *metadatapb.Result) error {
	if err := refusalKind(res.GetRefusal()); err != nil {
		return replica.Explain(err, res.GetDetail())
	}
	return nil
}

// refusalKind maps what the state machine refused to an error that a front end understands.
func refusalKind(r metadatapb.Refusal) error {
	switch r {
	case metadatapb.Refusal_REFUSAL_NONE:
		return nil
	case metadatapb.Refusal_REFUSAL_TOPIC_EXISTS:
		return ErrTopicExists
	case metadatapb.Refusal_REFUSAL_TOPIC_NAME:
		return ErrTopicName
	case metadatapb.Refusal_REFUSAL_PARTITIONS:
		return ErrPartitions
	case metadatapb.Refusal_REFUSAL_UNKNOWN_TOPIC, metadatapb.Refusal_REFUSAL_DELETING:
		return replica.ErrUnknownPartition
	case metadatapb.Refusal_REFUSAL_NO_TARGET, metadatapb.Refusal_REFUSAL_FENCED:
		return ErrNoLeader
	case metadatapb.Refusal_REFUSAL_FULL:
		return replica.ErrPolicy // a retry would not help; the message says what would
	default:
		return session.ErrRefused
	}
}
