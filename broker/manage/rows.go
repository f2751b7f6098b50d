package manage

import (
	"crypto/sha256"
	"fmt"
)

// Connection is a client's connection. Times are Unix milliseconds.
type Connection struct {
	ID       string `json:"id"` // BROKER-EPOCH-NUMBER, which is never used again
	Broker   int32  `json:"broker"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
	User     string `json:"user"`
	Tenant   string `json:"tenant"`
	Client   string `json:"client"` // the name that it gives itself
	Zone     string `json:"zone"`   // empty if unknown
	Since    int64  `json:"since"`

	// OldPassword says that the user's password has been set since this connection logged in.
	OldPassword bool `json:"oldPassword,omitempty"`

	// UnmatchedZone is a zone in the client's name, rack or subnet that is no broker's rack.
	UnmatchedZone string `json:"unmatchedZone,omitempty"`

	Software string `json:"software,omitempty"` // the library and version that a Kafka client reports
	// HeldBack is what has limited the client's publishes in the last seconds, if anything: "client" for its own window,
	// "budget" for that window while the WAL waits for its request budget, or "unread" if the broker does not read.
	HeldBack string `json:"heldBack,omitempty"`
	Window   int    `json:"window,omitempty"` // the publishes in flight at which the client stops
	Advice   string `json:"advice,omitempty"` // what to change, if it is held back
	// UnreadSeconds is for how long the broker has not read it, in total. Protocols over HTTP have none.
	UnreadSeconds *float64 `json:"unreadSeconds,omitempty"`
}

// Key orders connections by broker, and then by age.
func (c Connection) Key() string { return fmt.Sprintf("%010d%48s", c.Broker, c.ID) }

// State says whether a session has a connection.
type State string

// The states.
const (
	Connected    State = "connected"
	Disconnected State = "disconnected"
)

// Session is a stored MQTT session. Times are Unix milliseconds.
type Session struct {
	Client        string   `json:"client"`
	Tenant        string   `json:"tenant"`
	State         State    `json:"state"`
	Broker        *int32   `json:"broker"`  // while connected
	Since         *int64   `json:"since"`   // while disconnected
	Expires       *int64   `json:"expires"` // likewise
	InFlight      int      `json:"inFlight"`
	Subscriptions int      `json:"subscriptions"`
	Filters       []string `json:"filters"` // the first few, shortened
}

// Key orders sessions by client identifier, which never contains U+0000.
func (s Session) Key() string {
	if s.Tenant == "" {
		return s.Client
	}
	return s.Client + "\x00" + s.Tenant
}

// Queue is a declared queue, or the dead-letter topic of a RocketMQ group. Durations are in seconds. Its counts are nil
// if the leader did not respond.
type Queue struct {
	Queue      string  `json:"queue"`
	Topic      string  `json:"topic"`
	Type       string  `json:"type"`
	Lease      float64 `json:"lease"`
	Delay      float64 `json:"delay"`
	TTL        float64 `json:"ttl"`
	DeadLetter string  `json:"deadLetter"`
	Visible    *int64  `json:"visible"`
	InFlight   *int64  `json:"inFlight"`
	Delayed    *int64  `json:"delayed"`
}

// Key implements Row.
func (q Queue) Key() string { return q.Queue }

// Exchange is an AMQP exchange or an MNS topic.
type Exchange struct {
	Exchange   string `json:"exchange"`
	Type       string `json:"type"`
	AutoDelete bool   `json:"autoDelete"`
	Internal   bool   `json:"internal"`
	Bindings   int    `json:"bindings"`
}

// Key implements Row.
func (x Exchange) Key() string { return x.Exchange }

// Binding is an AMQP binding or an MNS subscription.
type Binding struct {
	Exchange     string `json:"exchange"`
	Destination  string `json:"destination"`
	Kind         string `json:"kind"` // of the destination: queue or exchange
	RoutingKey   string `json:"routingKey"`
	Subscription string `json:"subscription"`
	Arguments    string `json:"arguments,omitempty"` // a JSON object
}

// Key implements Row.
func (b Binding) Key() string {
	digest := sha256.Sum256([]byte(b.Arguments)) // a key has to fit in a request
	return fmt.Sprintf("%q%q%q%q%q%.8x", b.Exchange, b.Destination, b.Kind, b.RoutingKey, b.Subscription, digest)
}

// VHost is an AMQP virtual host.
type VHost struct {
	VHost  string `json:"vhost"`
	Prefix string `json:"prefix"` // of its queues and exchanges
}

// Key implements Row.
func (v VHost) Key() string { return v.VHost }

// Usage is what a tenant uses, and may use.
type Usage struct {
	Tenant   string   `json:"tenant"`
	Rows     []Amount `json:"rows"`
	Warnings []string `json:"warnings,omitempty"` // what the amounts leave out
}

// Amount is one resource of a tenant.
type Amount struct {
	Resource string `json:"resource"`
	Scope    string `json:"scope"`
	Bytes    bool   `json:"bytes"` // the numbers are sizes
	Used     *int64 `json:"used"`  // nil if it is not measured
	Limit    *int64 `json:"limit"` // nil for none
}

// Redriven is the outcome of one step of moving dead letters back.
type Redriven struct {
	Moved int `json:"moved"`
	// Ends continues the move, and is empty once that is over.
	Ends []int64 `json:"ends,omitempty"`
	// Refusal says why a message had to stay, if one did.
	Refusal string `json:"refusal,omitempty"`
	// Remaining counts the queue's messages after the last step. It is nil if the leader did not respond.
	Remaining *int64 `json:"remaining"`
}

// ListedGroup is a group of RocketMQ's gRPC clients, as one of the brokers that store its progress reports it.
type ListedGroup struct {
	Name   string `json:"name"`
	Broker int32  `json:"broker"`
}

// Key orders groups by name.
func (g ListedGroup) Key() string { return fmt.Sprint(g.Name, " ", g.Broker) }

// RocketMQGroup is what Kafka's requests do not show of a group.
type RocketMQGroup struct {
	Members  []string   `json:"members"`  // the ids of remoting clients
	Progress []Progress `json:"progress"` // of gRPC clients
}

// Progress is how far a group has come in a partition. All offsets below Start are finished.
type Progress struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
}

// DeletedTopic is a topic that can be undeleted. Times are Unix milliseconds.
type DeletedTopic struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"` // as Kafka's tools print it
	Partitions int    `json:"partitions"`
	Bytes      int64  `json:"bytes"` // of its uploaded records
	Deleted    int64  `json:"deleted"`
	Purge      int64  `json:"purge"` // when its data will be removed, unless the store is full before
}

// Key orders deleted topics by name, and then by age.
func (t DeletedTopic) Key() string { return fmt.Sprintf("%s %020d %s", t.Topic, t.Deleted, t.ID) }
