package sqs

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

// The HTTP statuses that are not errors.
const (
	statusContinue  = 100
	statusOK        = 200
	statusCreated   = 201
	statusNoContent = 204
)

// code is a kind of refusal, with its HTTP status and name in each protocol. A protocol that lacks it has zero values.
type code struct {
	sqsStatus int
	sqs       string // as SDKs report it, which is the name in SQS's older query protocol
	mnsStatus int
	mns       string
}

const sqsPrefix = "AWS.SimpleQueueService."

var (
	codeBadRequest      = &code{400, "MalformedHttpRequestException", 400, "InvalidRequestURL"}
	codeMalformed       = &code{400, "SerializationException", 400, "MalformedXML"}
	codeRequestTooLarge = &code{413, "RequestEntityTooLargeException", 413, "InvalidArgument"}
	codeSlowRequest     = &code{408, "RequestTimeoutException", 408, "TimeExpired"}

	codeUnsigned         = &code{403, "MissingAuthenticationToken", 400, "MissingAuthorizationHeader"}
	codeBadAuthorization = &code{400, "IncompleteSignature", 400, "InvalidAuthorizationHeader"}
	codeBadDate          = &code{400, "IncompleteSignature", 400, "InvalidDateHeader"}
	codeExpired          = &code{403, "SignatureDoesNotMatch", 408, "TimeExpired"}
	codeUnknownKey       = &code{403, "InvalidClientTokenId", 403, "InvalidAccessKeyId"}
	codeWrongSignature   = &code{403, "SignatureDoesNotMatch", 403, "SignatureDoesNotMatch"}
	codeDenied           = &code{403, "AccessDenied", 403, "AccessDenied"}

	codeUnknownAction = &code{400, "InvalidAction", 400, "InvalidRequestURL"}
	codeUnsupported   = &code{400, sqsPrefix + "UnsupportedOperation", 400, "InvalidArgument"}
	codeMissing       = &code{400, "MissingParameter", 400, "InvalidArgument"}
	codeInvalid       = &code{400, "InvalidParameterValue", 400, "InvalidArgument"}
	codeContents      = &code{400, "InvalidMessageContents", 400, "InvalidArgument"}
	codeSettingValue  = &code{400, "InvalidAttributeValue", 400, "InvalidArgument"}
	codeNoQueue       = &code{400, sqsPrefix + "NonExistentQueue", 404, "QueueNotExist"}
	codeQueueExists   = &code{400, "QueueAlreadyExists", 409, "QueueAlreadyExist"}
	codeReceipt       = &code{400, "ReceiptHandleIsInvalid", 400, "ReceiptHandleError"}
	codeNotInFlight   = &code{400, "InvalidParameterValue", 404, "MessageNotExist"}
	codeLimit         = &code{400, "OverLimit", 400, "InvalidArgument"}

	codeThrottled   = &code{403, "RequestThrottled", 400, "QpsLimitExceeded"}
	codeUnavailable = &code{503, "ServiceUnavailable", 500, "InternalError"}
	codeSuspended   = &code{503, "ServiceUnavailable", 503, "ServiceUnavailable"} // 503 makes proxies try another broker
	codeInternal    = &code{500, "InternalFailure", 500, "InternalError"}

	codeSettingName  = sqsCode("InvalidAttributeName")
	codeBatchEmpty   = sqsCode(sqsPrefix + "EmptyBatchRequest")
	codeBatchEntries = sqsCode(sqsPrefix + "TooManyEntriesInBatchRequest")
	codeBatchBytes   = sqsCode(sqsPrefix + "BatchRequestTooLong")
	codeBatchID      = sqsCode(sqsPrefix + "InvalidBatchEntryId")
	codeBatchIDTwice = sqsCode(sqsPrefix + "BatchEntryIdsNotDistinct")

	codeNoAction      = &code{sqsStatus: 404, sqs: "UnknownOperationException"}
	codeMalformedForm = &code{sqsStatus: 404, sqs: "MalformedQueryString"}
	codeNoResource    = &code{sqsStatus: 404, sqs: "ResourceNotFoundException"}

	codeNoMessage          = mnsCode(404, "MessageNotExist")
	codeDigest             = mnsCode(400, "InvalidDegist") // as MNS spells it
	codeQueryString        = mnsCode(400, "InvalidQueryString")
	codeNoReceipt          = mnsCode(400, "MissingReceiptHandle")
	codeNoVisibility       = mnsCode(400, "MissingVisibilityTimeout")
	codeQueueName          = mnsCode(400, "InvalidQueueName")
	codeTopicName          = mnsCode(400, "TopicNameInvalid")
	codeSubscriptionName   = mnsCode(400, "SubscriptionNameInvalid")
	codeEndpoint           = mnsCode(400, "EndpointInvalid")
	codeNoTopic            = mnsCode(404, "TopicNotExist")
	codeNoSubscription     = mnsCode(404, "SubscriptionNotExist")
	codeTopicExists        = mnsCode(409, "TopicAlreadyExist")
	codeSubscriptionExists = mnsCode(409, "SubscriptionAlreadyExist")
)

func sqsCode(name string) *code { return &code{sqsStatus: 400, sqs: name} }

func mnsCode(status int, name string) *code { return &code{mnsStatus: status, mns: name} }

// refusal is an error as the client learns it.
type refusal struct {
	*code
	message string
}

func (r *refusal) Error() string { return r.message }

func (c *code) errorf(format string, args ...any) error {
	return &refusal{c, fmt.Sprintf(format, args...)}
}

var (
	errBusy      = codeUnavailable.errorf("the broker's request memory is full; retry, or raise --memory")
	errSuspended = codeSuspended.errorf("%s; the request may have taken effect", frontend.SuspendedText)
	errThrottled = codeThrottled.errorf("the client has exceeded its quota; retry later")
)

// busCodes translates the errors of package bus. The first match counts.
var busCodes = []struct {
	err  error
	code *code
}{
	{bus.ErrUnknownOutcome, codeInternal},
	{bus.ErrNotFound, codeNoQueue},
	{bus.ErrConflict, codeQueueExists},
	{bus.ErrInvalid, codeInvalid},
	{bus.ErrTooLarge, codeInvalid},
	{bus.ErrLimit, codeLimit},
	{bus.ErrOverLimit, codeLimit},
	{access.ErrTenantLimit, codeLimit},
	{bus.ErrReceipt, codeReceipt},
	{bus.ErrNotInFlight, codeNotInFlight},
	{bus.ErrDenied, codeDenied},
	{bus.ErrThrottled, codeThrottled},
	{bus.ErrUnavailable, codeUnavailable},
	{replica.ErrTimeout, codeUnavailable},
}

// refusalOf returns what the client learns of an error. Only a status of 500 or more means that the request may have
// taken effect.
func refusalOf(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	for _, row := range busCodes {
		if errors.Is(err, row.err) {
			return &refusal{row.code, err.Error()}
		}
	}
	if errors.Is(err, host.ErrTimeout) || errors.Is(err, host.ErrCancelled) {
		return &refusal{codeUnavailable, "the request did not finish in time, and may have taken effect"}
	}
	return &refusal{codeInternal, err.Error()}
}
