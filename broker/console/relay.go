package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/rpc"
)

// CallMethod carries a Call to another node's broker, and returns its Result. See ADR 0029.
const CallMethod = rpc.BulkMethod | 29

// Limits of a Call.
const (
	CallBytesMax   = 4 << 20
	ResultBytesMax = 16 << 20 // of a Kafka response
	CallTimeout    = 15 * time.Second
)

// Op selects what a Call does.
type Op string

// The operations. All but OpMode and OpLogin act as Call.User.
const (
	OpMode   Op = "mode"   // returns Mode
	OpLogin  Op = "login"  // verifies User and Password, and returns Account
	OpCheck  Op = "check"  // returns Account
	OpKafka  Op = "kafka"  // serves the Kafka request in Frame
	OpQueues Op = "queues" // returns the page of Queues that Query selects
)

// Mode is how a broker's Kafka listeners identify clients.
type Mode string

// The modes. A broker with several listeners has the first that applies to any of them.
const (
	ModeLogin        Mode = "login"
	ModeCertificates Mode = "certificates"
	ModeOpen         Mode = "open"
)

// Call is a request of a console's user to one broker. The broker trusts User and Client, as it trusts everything on
// the cluster port.
type Call struct {
	Op       Op                  `json:"op"`
	User     string              `json:"user,omitempty"` // empty for an anonymous user, which needs ModeOpen
	Client   string              `json:"client"`         // the browser's "host:port"
	Password string              `json:"password,omitempty"`
	Query    map[string][]string `json:"query,omitempty"`
	Frame    []byte              `json:"-"` // with its size
}

// Failure classifies why a Call had no result.
type Failure string

// The failures.
const (
	FailedLogin       Failure = "login" // the credentials are wrong, or the user may do nothing any more
	FailedInvalid     Failure = "invalid"
	FailedTooLarge    Failure = "too large" // the response exceeds ResultBytesMax
	FailedUnserved    Failure = "unserved"  // the broker has not begun the call, so another may
	FailedUnavailable Failure = "unavailable"
)

// CallError is a Failure with a text for the user.
type CallError struct {
	Failure Failure `json:"failure"`
	Text    string  `json:"text"`
}

func (e *CallError) Error() string { return e.Text }

// Failed returns the Result of a Call that failed.
func Failed(f Failure, format string, args ...any) *Result {
	return &Result{Err: &CallError{f, fmt.Sprintf(format, args...)}}
}

// Result is a broker's response to a Call.
type Result struct {
	Err     *CallError  `json:"error,omitempty"`
	Mode    Mode        `json:"mode,omitempty"`
	Account Account     `json:"account,omitzero"`
	Queues  Page[Queue] `json:"queues,omitzero"`
	Frame   []byte      `json:"-"` // with its size
}

// Account describes a user.
type Account struct {
	User     string `json:"user"`
	Tenant   string `json:"tenant"`
	Operator bool   `json:"operator"` // the user may describe the cluster
	// Stamp changes with the user's password and tenant.
	Stamp    string        `json:"stamp"`
	Lifetime time.Duration `json:"lifetime"` // of a login; 0 is no limit
}

// Queue is a row of the table of queues.
type Queue = manage.Queue

// Encode returns a line of JSON, followed by the frame.
func (c *Call) Encode() []byte { return encodeFramed(c, c.Frame) }

// Encode returns a line of JSON, followed by the frame.
func (r *Result) Encode() []byte { return encodeFramed(r, r.Frame) }

// Decode reverses Encode. Frame aliases data.
func (c *Call) Decode(data []byte) (err error) {
	c.Frame, err = decodeFramed(data, c)
	return err
}

// Decode reverses Encode. Frame aliases data.
func (r *Result) Decode(data []byte) (err error) {
	r.Frame, err = decodeFramed(data, r)
	return err
}

func encodeFramed[T Call | Result](head *T, frame []byte) []byte {
	line, _ := json.Marshal(head) // it has only strings and finite numbers
	return append(append(line, '\n'), frame...)
}

func decodeFramed[T Call | Result](data []byte, head *T) ([]byte, error) {
	line, frame, found := bytes.Cut(data, []byte{'\n'})
	if !found {
		return nil, errors.New("a console message lacks its first line")
	}
	return frame, json.Unmarshal(line, head)
}
