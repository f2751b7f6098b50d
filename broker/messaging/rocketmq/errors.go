package rocketmq

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

// refusal is an error that has its own code.
type refusal struct {
	code pb.Code
	text string
}

func (r *refusal) Error() string { return r.text }

func refuse(code pb.Code, format string, args ...any) error {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

func unsupported(feature string) error {
	return refuse(pb.Code_UNSUPPORTED, "weir does not support %s", feature)
}

var (
	errBusy      = refuse(pb.Code_TOO_MANY_REQUESTS, "the broker's request memory is in use; retry, or raise --memory")
	errThrottled = refuse(pb.Code_TOO_MANY_REQUESTS, "the client has exceeded its quota")
	errHandle    = refuse(pb.Code_INVALID_RECEIPT_HANDLE, "the receipt handle is malformed, or of another group")
	// errGone ends a call whose client cannot be told anything more.
	errGone = errors.New("the client has gone")
)

// codes translate the errors of other packages. The first match counts; clients retry what matches none.
var codes = []struct {
	err  error
	code pb.Code
}{
	{bus.ErrUnknownOutcome, pb.Code_PROXY_TIMEOUT}, {host.ErrTimeout, pb.Code_PROXY_TIMEOUT},
	{bus.ErrNotFound, pb.Code_TOPIC_NOT_FOUND}, {bus.ErrInvalid, pb.Code_BAD_REQUEST},
	{bus.ErrReceipt, pb.Code_INVALID_RECEIPT_HANDLE}, {bus.ErrNotInFlight, pb.Code_INVALID_RECEIPT_HANDLE},
	{bus.ErrTooLarge, pb.Code_MESSAGE_BODY_TOO_LARGE}, {bus.ErrThrottled, pb.Code_TOO_MANY_REQUESTS},
	{bus.ErrDenied, pb.Code_FORBIDDEN}, {bus.ErrLimit, pb.Code_FORBIDDEN},
	{access.ErrTenantLimit, pb.Code_FORBIDDEN}, {bus.ErrOverLimit, pb.Code_TOO_MANY_REQUESTS},
}

// statusOf returns the status for an error, or for nil.
func statusOf(err error) *pb.Status {
	if err == nil {
		return &pb.Status{Code: pb.Code_OK, Message: "OK"}
	}
	status := &pb.Status{Code: pb.Code_INTERNAL_SERVER_ERROR, Message: strings.ToValidUTF8(err.Error(), "?")}
	if r, ok := errors.AsType[*refusal](err); ok {
		status.Code = r.code
		return status
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			status.Code = c.code
			break
		}
	}
	return status
}

// overall returns the status of a batch from those of its entries, of which there is at least one.
func overall(statuses []*pb.Status) *pb.Status {
	for _, s := range statuses {
		if s.Code != statuses[0].Code {
			return &pb.Status{Code: pb.Code_MULTIPLE_RESULTS, Message: "see the status of each entry"}
		}
	}
	return statuses[0]
}
