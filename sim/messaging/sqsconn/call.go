package sqsconn

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// Request has the fields of all actions, and of the entries of their batches.
type Request struct {
	QueueName      string            `json:",omitempty"`
	Attributes     map[string]string `json:",omitempty"`
	AttributeNames []string          `json:",omitempty"`

	Entries []Request `json:",omitempty"`
	ID      string    `json:"Id,omitempty"` // of an entry

	MessageBody             string     `json:",omitempty"`
	DelaySeconds            int        `json:",omitempty"`
	GroupID                 string     `json:"MessageGroupId,omitempty"`
	DeduplicationID         string     `json:"MessageDeduplicationId,omitempty"`
	MessageAttributes       Attributes `json:",omitempty"`
	MessageSystemAttributes Attributes `json:",omitempty"`

	MaxNumberOfMessages         int      `json:",omitempty"`
	WaitTimeSeconds             int      `json:",omitempty"`
	AttemptID                   string   `json:"ReceiveRequestAttemptId,omitempty"`
	MessageAttributeNames       []string `json:",omitempty"`
	MessageSystemAttributeNames []string `json:",omitempty"`
	ReceiptHandle               string   `json:",omitempty"`
	VisibilityTimeout           *int     `json:",omitempty"`

	// The fields of message move tasks.
	SourceArn                    string `json:",omitempty"`
	DestinationArn               string `json:",omitempty"`
	MaxNumberOfMessagesPerSecond int    `json:",omitempty"`
	TaskHandle                   string `json:",omitempty"`
	MaxResults                   int    `json:",omitempty"`
}

// Attribute is a message attribute.
type Attribute struct {
	DataType    string
	StringValue string `json:",omitempty"`
	BinaryValue []byte `json:",omitempty"`
}

// Attributes has those of one message, by name.
type Attributes map[string]Attribute

// Message is a message that was received.
type Message struct {
	ID                                string `json:"MessageId"`
	Body, ReceiptHandle               string
	MD5OfBody, MD5OfMessageAttributes string
	Attributes                        map[string]string
	MessageAttributes                 Attributes
}

// ReceiveCount returns the attribute ApproximateReceiveCount, or 0 if the message lacks it.
func (m *Message) ReceiveCount() int {
	count, _ := strconv.Atoi(m.Attributes["ApproximateReceiveCount"]) // no checker accepts 0
	return count
}

// Result is that of one entry of a batch, or of a SendMessage.
type Result struct {
	ID                                       string `json:"Id"`
	Code, Message                            string
	SenderFault                              bool
	MD5OfMessageBody, MD5OfMessageAttributes string
}

// Response has the fields of all responses.
type Response struct {
	// HTTP is nil if there was no response.
	HTTP      *httpwire.Response `json:"-"`
	ErrorType string             `json:"__type"`

	Result
	Successful, Failed []Result
	Messages           []Message
	Attributes         map[string]string

	TaskHandle string
	Results    []struct{ Status, FailureReason string } // of message move tasks
}

// ErrorCode returns the code of an error without its namespace.
func ErrorCode(errorType string) string { return errorType[strings.LastIndexAny(errorType, "#.")+1:] }

// Call performs an action. queue is "" if the action has no QueueUrl. The error is nil for any well-formed response,
// also a refusal.
func Call(c *clientconn.Conn, action, queue string, req Request) (resp Response, _ error) {
	addressed := struct {
		QueueURL string `json:"QueueUrl,omitempty"`
		Request
	}{Request: req}
	if queue != "" && req.QueueName == "" {
		addressed.QueueURL = "http://" + c.Addr + "/000000000000/" + queue
	}
	body, _ := json.Marshal(addressed) // strings and numbers cannot fail
	head := httpwire.Request{Method: "POST", Target: "/", Header: httpwire.Header{
		"X-Amz-Target": {"AmazonSQS." + action}, "Content-Type": {"application/x-amz-json-1.0"},
	}}
	got, err := c.Do(head, body, time.Duration(req.WaitTimeSeconds)*time.Second)
	if err != nil {
		return resp, err
	}
	resp.HTTP = got
	// The status says all that a client needs to know of a server that is unavailable.
	if len(got.Body) == 0 || got.Status >= 500 {
		return resp, nil
	}
	if err := json.Unmarshal(got.Body, &resp); err != nil {
		return resp, fmt.Errorf("%s responds to %s with %s: %w", c.Addr, action, got.Body, err)
	}
	return resp, nil
}
