package sqs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/internal/httpwire"
)

const (
	targetHeader = "X-Amz-Target"
	targetPrefix = "AmazonSQS."
	// messageBytesMax bounds a message with its attributes, and the messages of a batch together.
	messageBytesMax = 1 << 20
	// valuesMax bounds the values of a request, each of which takes memory once it is decoded. A batch has below 1,000.
	valuesMax = 4096
)

func sqsProtocol() *protocol {
	return &protocol{
		name: "SQS", requestIDHeader: "x-amzn-RequestId", signature: awsSignature, handle: handleSQS, refuse: refuseSQS,
		bodyBytesMax: 7 * messageBytesMax, // JSON may take six bytes to escape one
	}
}

// handler performs an action. The form is nil in the JSON protocol.
type handler func(*call, *form) (*httpwire.Response, error)

// actions has every action of SQS.
var actions = map[string]handler{
	"CreateQueue":                  action(createQueue),
	"DeleteQueue":                  action(deleteQueue),
	"PurgeQueue":                   action(purgeQueue),
	"GetQueueUrl":                  action(getQueueURL),
	"ListQueues":                   action(listQueues),
	"ListDeadLetterSourceQueues":   action(listDeadLetterSources),
	"GetQueueAttributes":           action(getQueueAttributes),
	"SetQueueAttributes":           action(setQueueAttributes),
	"TagQueue":                     action(tagQueue),
	"UntagQueue":                   action(untagQueue),
	"ListQueueTags":                action(listQueueTags),
	"SendMessage":                  action(sendMessage),
	"SendMessageBatch":             action(sendMessageBatch),
	"ReceiveMessage":               action(receiveMessage),
	"DeleteMessage":                action(deleteMessage),
	"DeleteMessageBatch":           action(deleteMessageBatch),
	"ChangeMessageVisibility":      action(changeVisibility),
	"ChangeMessageVisibilityBatch": action(changeVisibilityBatch),
	"StartMessageMoveTask":         action(startMoveTask),
	"CancelMessageMoveTask":        action(cancelMoveTask),
	"ListMessageMoveTasks":         action(listMoveTasks),

	"AddPermission":    unsupported(noPolicies),
	"RemovePermission": unsupported(noPolicies),
}

const noPolicies = "weir has no queue policies; grant access with weir acl"

func handleSQS(k *call) (*httpwire.Response, error) {
	if isQuery(k.Request) {
		return handleQuery(k)
	}
	target := k.Header.Get(targetHeader)
	if target == "" || k.Method != "POST" {
		return nil, codeUnsupported.errorf("the JSON protocol of SQS posts with an X-Amz-Target header")
	}
	name, ours := strings.CutPrefix(target, targetPrefix)
	if !ours || actions[name] == nil {
		return nil, codeUnknownAction.errorf("%.100q is not an action of SQS", target)
	}
	return actions[name](k, nil)
}

func action[In, Out any](perform func(*call, *In) (Out, error)) handler {
	return func(k *call, f *form) (_ *httpwire.Response, err error) {
		var in In
		if f != nil {
			err = f.decode(&in)
		} else {
			err = decodeJSON(k.body, &in)
		}
		if err != nil {
			return nil, err
		}
		out, err := perform(k, &in)
		if err != nil {
			return nil, err
		}
		if f != nil {
			return queryResponse(f.action, k.id, out), nil
		}
		return jsonResponse(statusOK, &out), nil
	}
}

func unsupported(advice string) handler {
	return func(*call, *form) (*httpwire.Response, error) { return nil, codeUnsupported.errorf("%s", advice) }
}

// none is the result of an action that has none.
type none struct{}

func decodeJSON[In any](body []byte, in *In) error {
	if len(body) == 0 {
		return nil
	}
	if bytes.Count(body, []byte(",")) > valuesMax && countValues(body) > valuesMax {
		return codeMalformed.errorf("the request has more than %d values", valuesMax)
	}
	err := json.Unmarshal(body, in)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text names Go types
		return codeMalformed.errorf("%.100s cannot be a JSON %.40s", cmp.Or(wrong.Field, "the request"), wrong.Value)
	}
	if err != nil {
		return codeMalformed.errorf("the request is not valid JSON: %.200s", err)
	}
	return nil
}

// countValues counts the commas outside of strings.
func countValues(body []byte) (n int) {
	quoted := false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			n++
		}
	}
	return n
}

// text is a JSON string whose invalid Unicode stays invalid. Package json would replace it with U+FFFD, which would
// change a message that should be refused.
type text []byte

// MarshalText implements encoding.TextMarshaler.
func (t text) MarshalText() ([]byte, error) { return t, nil }

// UnmarshalJSON implements json.Unmarshaler. The result aliases the request.
func (t *text) UnmarshalJSON(raw []byte) error {
	if raw[0] == '"' && (bytes.IndexByte(raw, '\\') < 0 || !utf8.Valid(raw)) {
		*t = raw[1 : len(raw)-1]
		return nil
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return err
	}
	*t = text(s)
	if replacements := strings.Count(s, "\uFFFD"); replacements > 0 && replacements > countReplacements(raw) {
		*t = text{0xFF} // json has replaced half of a surrogate pair; this invalid byte gets the text refused
	}
	return nil
}

// countReplacements counts U+FFFD in a JSON string, escaped or not.
func countReplacements(raw []byte) int {
	unpaired := bytes.ToLower(bytes.ReplaceAll(raw, []byte(`\\`), nil))
	return bytes.Count(unpaired, []byte(`\ufffd`)) + bytes.Count(raw, []byte("\uFFFD"))
}

func encodeJSON[T any](value *T) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // strings, numbers and their collections cannot fail
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

func jsonResponse[T any](status int, value *T) *httpwire.Response {
	header := []httpwire.Field{{Name: "Content-Type", Value: "application/x-amz-json-1.0"}}
	return &httpwire.Response{Status: status, Header: header, Body: encodeJSON(value)}
}

// shape returns the name of the error in SQS's JSON protocol.
func (c *code) shape() string {
	switch c.sqs {
	case codeInvalid.sqs:
		return "InvalidParameterValueException"
	case codeMissing.sqs:
		return "MissingRequiredParameterException"
	case codeNoQueue.sqs:
		return "QueueDoesNotExist"
	case codeQueueExists.sqs:
		return "QueueNameExists"
	}
	return strings.TrimPrefix(c.sqs, sqsPrefix)
}

func (c *code) isSendersFault() bool { return c.sqsStatus < codeInternal.sqsStatus }

func refuseSQS(k *call, r *refusal) *httpwire.Response {
	fault := "Receiver"
	if r.isSendersFault() {
		fault = "Sender"
	}
	if r.code == codeNoAction {
		return xmlResponse(r.sqsStatus, branch(r.sqs, leaf("Message", r.message)), queryNamespace)
	}
	if isQuery(k.Request) {
		return xmlResponse(r.sqsStatus, branch("ErrorResponse",
			branch("Error", leaf("Type", fault), leaf("Code", r.sqs), leaf("Message", r.message), leaf("Detail", "")),
			leaf("RequestId", k.id)), queryNamespace)
	}
	resp := jsonResponse(r.sqsStatus, &map[string]string{"__type": "com.amazonaws.sqs#" + r.shape(), "message": r.message})
	resp.Header = append(resp.Header, httpwire.Field{Name: "x-amzn-query-error", Value: r.sqs + ";" + fault})
	return resp
}

// onQueue is the parameter by which most actions name their queue.
type onQueue struct {
	QueueURL string `json:"QueueUrl"`
}

// queue returns the last segment of the URL. The rest is ignored, so that a URL from one broker works on all.
func (q *onQueue) queue() (string, error) {
	if q.QueueURL == "" {
		return "", missing("QueueUrl")
	}
	path := strings.TrimRight(q.QueueURL, "/")
	name, err := url.PathUnescape(path[strings.LastIndexByte(path, '/')+1:])
	if err != nil || name == "" {
		return "", codeNoQueue.errorf("%.300q is not the URL of a queue", q.QueueURL)
	}
	return name, nil
}

func missing(parameter string) error {
	return codeMissing.errorf("the request must contain the parameter %s", parameter)
}

func (k *call) queueURL(name string) string {
	return k.origin() + "/" + account + "/" + url.PathEscape(name)
}

// arn returns the ARN of a queue, in the region for which the client signs.
func (k *call) arn(name string) string {
	region := "us-east-1"
	if a, ok := parseScoped(k.Header.Get("Authorization")); ok && isName(a.scope[1], "-", nameBytesMax) {
		region = a.scope[1]
	}
	return "arn:aws:sqs:" + region + ":" + account + ":" + name
}

// parseARN returns the name of the queue, or "".
func parseARN(arn string) string {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" || parts[2] != "sqs" {
		return ""
	}
	return parts[5]
}
