package bus

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/consumer"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// The types of package queueing and its parts, which document them.
type (
	Settings   = queuedef.Settings
	DeadLetter = queuedef.DeadLetter
	Info       = queuedef.Info
	Queue      = queuedef.Queue
	Filter     = queuedef.Filter
	Matcher    = queuedef.Matcher
	MatchFunc  = queuedef.MatchFunc
	Selector   = queuedef.Selector
	Message    = queuedef.Message
	MessageID  = queuedef.MessageID
	Sent       = queuedef.Sent
	Receive    = queuedef.Receive
	Delivery   = queuedef.Delivery
	Receipt    = queuedef.Receipt
	Ack        = queuedef.Ack
	Stats      = queuedef.Stats
	Exchange   = exchange.Exchange
	Binding    = exchange.Binding

	DeadRoute  = queuedef.DeadRoute
	Lifetime   = queuedef.Lifetime
	Owner      = queuedef.Owner
	Routing    = exchange.Routing
	Use        = queuedef.Use
	GroupRules = queuedef.GroupRules
	Rules      = queuedef.Rules
	Consumer   = consumer.Consumer
	Credit     = consumer.Credit

	ClosedChannels = consumer.ClosedChannels
	Outcomes       = exchange.Outcomes
	Pace           = exchange.Pace
)

// The types of a Routing.
const (
	Direct  = exchange.Direct
	Fanout  = exchange.Fanout
	Topic   = exchange.Topic
	Headers = exchange.Headers
)

// The errors.
var (
	ErrNotFound    = queuedef.ErrNotFound
	ErrConflict    = queuedef.ErrConflict
	ErrInvalid     = queuedef.ErrInvalid
	ErrLimit       = queuedef.ErrLimit
	ErrOverLimit   = queuedef.ErrOverLimit
	ErrReceipt     = queuedef.ErrReceipt     // it is of no delivery from this queue
	ErrNotInFlight = queuedef.ErrNotInFlight // the lease has ended, or the message was received again or accepted
	ErrTooLarge    = batch.ErrTooLarge
	ErrDenied      = access.ErrDenied
	ErrThrottled   = errors.New("the client has exceeded its quota")

	ErrInternalExchange = exchange.ErrInternalExchange

	// ErrUnavailable is worth a retry.
	ErrUnavailable    = forward.ErrUnavailable
	ErrUnknownOutcome = replica.ErrUnknownOutcome
)

// throttleMax is how long a call waits for its quota. Beyond that it is refused, before its client times out.
const throttleMax = 5 * time.Second

// DefaultSettings returns the settings to start from.
func DefaultSettings() Settings { return queuedef.DefaultSettings() }

// Bus is one broker's queues, as clients see them.
type Bus struct{ service *queueing.Service }

// New returns the Bus of a service.
func New(service *queueing.Service) *Bus { return &Bus{service} }

// RegisterFilter defines a Filter.Kind. Call it while the broker is constructed, and whether or not the front end is
// enabled: filters run at the leaders of partitions.
func (b *Bus) RegisterFilter(kind string, compile func(expression string) (Matcher, error)) {
	b.service.RegisterFilter(kind, compile)
}

// For returns the bus as a client may use it. It costs nothing, so call it for each request.
func (b *Bus) For(c *access.Client) Client { return Client{service: b.service, client: c} }

// Authorized is For without ACLs, for a front end that checks resources of its own, as MQTT does. Quotas still apply,
// unless c is nil: then the broker itself is the caller.
func (b *Bus) Authorized(c *access.Client) Client {
	return Client{service: b.service, client: c, authorized: true}
}

// Client is the bus for one client. Each call charges the client's request quota, so the front end must not.
type Client struct {
	service    *queueing.Service
	client     *access.Client   // nil if the broker itself is the caller
	authorized bool             // the front end has checked the rights, so ACLs are skipped
	hostName   string           // of its virtual host, once it has entered one
	hostPrefix string           // of that virtual host
	dryRun     *exchange.DryRun // see Hosts.DryRun
}

// begin admits a call that needs op on a topic resource.
func (c Client) begin(sc *host.Scope, call string, op acl.Operation, resource string) error {
	if err := c.admit(sc); err != nil {
		return err
	}
	return c.authorize(call, op, resource)
}

// admit waits for the client's request quota, and charges one request to it.
func (c Client) admit(sc *host.Scope) error {
	if err := c.awaitQuota(sc, quota.Request); err != nil {
		return err
	}
	if c.client != nil {
		c.client.ChargeRequest(0)
	}
	return nil
}

func (c Client) authorize(call string, op acl.Operation, resource string) error {
	if c.authorized {
		return nil
	}
	return c.client.Authorize(call, op, acl.Topic, resource)
}

// grantor returns the client's identity, as it is stored with a setting that makes the broker write on the client's
// behalf.
func (c Client) grantor() queuedef.Grantor {
	if c.client == nil {
		return queuedef.Grantor{}
	}
	return queuedef.Grantor{Principal: c.client.Principal, Host: c.client.Host, Namespace: string(c.client.Namespace)}
}

// MayWrite returns queueing.Deps.MayWrite. A user who was not recorded has what ACLs grant to everyone.
func MayWrite(control *access.Control) func(queuedef.Grantor, string) bool {
	return func(by queuedef.Grantor, topic string) bool {
		id := access.Identity{Principal: by.Principal, Host: by.Host, Namespace: tenant.Namespace(by.Namespace)}
		return control.Client(id).Permissions().May(acl.Write, acl.Topic, topic)
	}
}

// IsDeniedWrite returns queueing.Deps.IsDeniedWrite. A user who was not recorded may be anyone.
func IsDeniedWrite(control *access.Control) func(queuedef.Grantor, string) bool {
	return func(by queuedef.Grantor, topic string) bool {
		if by.Principal == "" {
			return control.ACLs.DenySomeone(acl.Write, topic)
		}
		id := access.Identity{Principal: by.Principal, Host: by.Host, Namespace: tenant.Namespace(by.Namespace)}
		return control.Client(id).Permissions().IsDenied(acl.Write, topic)
	}
}

// beginCreation is begin for Create, which as in Kafka may be granted on the cluster instead.
func (c Client) beginCreation(sc *host.Scope, call, resource string) error {
	if !c.authorized && c.client.Permissions().May(acl.Create, acl.Cluster, acl.ClusterName) {
		return c.admit(sc)
	}
	return c.begin(sc, call, acl.Create, resource)
}

func (c Client) mayDescribe(resource string) bool {
	return c.authorized || c.client.Permissions().May(acl.Describe, acl.Topic, resource)
}

func (c Client) awaitQuota(sc *host.Scope, k quota.Kind) error {
	if c.client == nil {
		return nil
	}
	switch wait := c.client.Overdrawn(k); {
	case wait == 0:
		return nil
	case wait > throttleMax:
		return replica.Explain(ErrThrottled,
			fmt.Sprintf("the quota %s is exceeded; retry in %v", k, wait.Round(time.Second)))
	}
	if c.client.AwaitQuota(sc, k) != nil {
		return replica.Explain(ErrUnavailable, "the request ended while it waited for its quota")
	}
	return nil
}

// charge records bytes that were sent or received.
func (c Client) charge(k quota.Kind, bytes int) {
	if c.client != nil && bytes > 0 {
		c.client.Charge(k, float64(bytes))
		c.client.Charge(quota.Request, access.ByteCost*float64(bytes))
	}
}

func sizeOf(key, body []byte, headers []batch.Header) int {
	n := len(key) + len(body)
	for _, h := range headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
