package manage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// Tag is the tagged field of DescribeCluster that carries a Request, and its Response.
const Tag = 0x77656972 // "weir"

// Limits of a Request.
const (
	RequestBytesMax = 32 << 10
	RowsMax         = 500
)

// Op selects what a Request does.
type Op string

// The operations. Each comment lists the fields that it uses. Listings also use Search, After and Limit.
const (
	ListConnections Op = "connections" // Protocol, User, Tenant, HeldBack
	ListSessions    Op = "sessions"    // Name, State, Tenant
	ListQueues      Op = "queues"
	ListExchanges   Op = "exchanges"
	ListBindings    Op = "bindings" // Name, of an exchange
	ListVHosts      Op = "vhosts"
	ListGroups      Op = "groups" // of RocketMQ's gRPC clients
	DescribeUsage   Op = "usage"  // Tenant
	DescribeGroup   Op = "group"  // Name, of a RocketMQ group

	ListDeletedTopics Op = "deleted-topics" // Name
	UndeleteTopic     Op = "undelete-topic" // Name, ID
	PurgeTopic        Op = "purge-topic"    // Name, ID

	// The steps of a backup, whose Name the client draws. Each may be repeated, and returns a BackupStep.
	HoldForBackup  Op = "backup-hold"
	CutForBackup   Op = "backup-cut"
	FlushForBackup Op = "backup-flush"
	EndBackup      Op = "backup-end"

	Disconnect    Op = "disconnect"     // Name, which is a Connection.ID
	DeleteSession Op = "delete-session" // Name, Tenant
	DeleteGroup   Op = "delete-group"   // Name and Topic, of a RocketMQ group
	CreateVHost   Op = "create-vhost"   // Name
	DeleteVHost   Op = "delete-vhost"   // Name
	CreateQueue   Op = "create-queue"   // Name, Queue
	Purge         Op = "purge"          // Name
	Redrive       Op = "redrive"        // Name, To, Limit, Ends
)

// Changes reports whether the operation has an effect, so that it must not be repeated after an unknown outcome.
func (op Op) Changes() bool {
	return op == Disconnect || op == DeleteSession || op == DeleteGroup || op == Purge || op == Redrive ||
		op == CreateVHost || op == DeleteVHost || op == CreateQueue || op == UndeleteTopic || op == PurgeTopic
}

// Request is served by any broker, for the whole cluster. An empty filter selects everything.
type Request struct {
	Op       Op     `json:"op"`
	Name     string `json:"name,omitempty"`
	ID       string `json:"id,omitempty"` // of a topic, as Kafka's tools print it
	Topic    string `json:"topic,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	User     string `json:"user,omitempty"`
	Protocol string `json:"protocol,omitempty"`
	State    State  `json:"state,omitempty"`
	HeldBack bool   `json:"heldBack,omitempty"`

	Search string `json:"search,omitempty"` // part of a name, in any case
	After  string `json:"after,omitempty"`  // Page.Next of the previous page
	Limit  int    `json:"limit,omitempty"`  // of rows or messages; 0 is as many as one response takes

	To   string  `json:"to,omitempty"`   // replaces the source of each dead letter
	Ends []int64 `json:"ends,omitempty"` // Redriven.Ends of the previous step

	Queue QueueSettings `json:"queue,omitzero"`
}

// QueueSettings are those of a new queue. Durations are nanoseconds in JSON. The zero value of each is its default.
type QueueSettings struct {
	FIFO        bool          `json:"fifo,omitempty"`
	Lease       time.Duration `json:"lease,omitempty"`
	Delay       time.Duration `json:"delay,omitempty"`
	TTL         time.Duration `json:"ttl,omitempty"`
	DeadLetter  string        `json:"deadLetter,omitempty"`  // the queue that takes the messages which this one gives up
	MaxReceives int32         `json:"maxReceives,omitempty"` // how often a message is delivered before it is given up
}

// Creation is the result of CreateQueue.
type Creation struct {
	Created bool `json:"created"` // false if the queue existed with the same settings
}

// Encode returns JSON.
func (r *Request) Encode() []byte {
	data, _ := json.Marshal(r) // it has only strings and integers
	return data
}

// DecodeRequest refuses unknown fields, because ignoring one could widen a change.
func DecodeRequest(data []byte) (r Request, _ error) {
	if len(data) > RequestBytesMax {
		return r, Errorf(Invalid, "the request exceeds %d bytes; use shorter names", RequestBytesMax)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	switch err := decoder.Decode(&r); {
	case err != nil:
		return r, Errorf(Invalid, "invalid request: %.200v; use the broker's release of weir", err)
	case r.Limit < 0:
		return r, Errorf(Invalid, "invalid limit %d: expected 0 or more", r.Limit)
	case r.State != "" && r.State != Connected && r.State != Disconnected:
		return r, Errorf(Invalid, "invalid state %.40q: expected %s or %s", r.State, Connected, Disconnected)
	case r.Op.Changes() && r.Name == "":
		return r, Errorf(Invalid, "%s needs a name", r.Op)
	}
	return r, nil
}

// Response has an error, or the result of an operation: a Page, Usage, Creation, Redriven or nothing.
type Response[T any] struct {
	Err    *Error `json:"error,omitempty"`
	Result T      `json:"result"`
}

// DecodeResponse returns the result or the error of a Response.
func DecodeResponse[T any](data []byte) (T, error) {
	var r Response[T]
	err := json.Unmarshal(data, &r)
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r.Result, err
}

// Code classifies an Error.
type Code string

// The codes.
const (
	Invalid      Code = "invalid"
	Denied       Code = "denied"
	NotFound     Code = "not found"
	Unavailable  Code = "unavailable" // a change may have taken effect
	NeedsUpgrade Code = "needs upgrade"
)

// Error is a Code with a text for the user.
type Error struct {
	Code Code   `json:"code"`
	Text string `json:"text"`
}

func (e *Error) Error() string { return e.Text }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}
