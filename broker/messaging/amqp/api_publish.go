package amqp

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/access"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// apiCopiesBytes bounds the copies of a published message that are in memory at a time, unless one alone is larger.
const apiCopiesBytes = 1 << 20

type publishRequest struct {
	Key        *string    `json:"routing_key"`
	Payload    *string    `json:"payload"`
	Encoding   string     `json:"payload_encoding"`
	Properties wire.Table `json:"properties"`
}

// arriving returns the message as if it had come over AMQP.
func (r *publishRequest) arriving(exchange string) (*arriving, error) {
	if r.Key == nil || r.Payload == nil {
		return nil, precondition("the body needs routing_key, payload and payload_encoding")
	}
	properties, err := propertiesOf(r.Properties)
	if err != nil {
		return nil, err
	}
	a := &arriving{exchange: exchange, key: *r.Key, mandatory: true, content: properties.Append(nil)}
	a.bodyAt = len(a.content)
	switch r.Encoding {
	case "string":
		a.content = append(a.content, *r.Payload...)
	case "base64":
		a.content, err = base64.StdEncoding.AppendDecode(a.content, []byte(*r.Payload))
	default:
		return nil, precondition("payload_encoding must be string or base64")
	}
	switch size := len(a.content) - a.bodyAt; {
	case err != nil:
		return nil, precondition("invalid payload: %v", err)
	case len(a.key) > wire.ShortMax:
		return nil, precondition("routing_key has at most %d bytes", wire.ShortMax)
	case a.bodyAt > propertiesMax:
		return nil, precondition("the properties have at most %d bytes", propertiesMax)
	case size > queuedef.AMQPBodyMax:
		return nil, precondition("message size %d is larger than configured max size %d", size, queuedef.AMQPBodyMax)
	}
	return a, nil
}

// publishMessage responds once the message is durable in all its queues.
func publishMessage(k *apiCall) (any, error) {
	var request publishRequest
	if err := k.decode(&request); err != nil {
		return nil, err
	}
	a, err := request.arriving(k.exchangeIn("exchange"))
	if err != nil {
		return nil, err
	}
	user := k.client.User()
	if k.client.Principal == access.Anonymous { // without a login, a client may call itself anything
		user = string(request.Properties.Get(propertyNames[wire.UserID]).Data)
	}
	a.message, err = messageOf(a, user, func() string { return "" })
	if err != nil {
		return nil, err
	}
	wait, cancel := k.sc.Child(k.s.h.Now().Add(apiStall)) // the request holds memory
	defer cancel()
	if k.bus.Routes().AwaitQuota(wait) != nil {
		return nil, bus.ErrThrottled
	}
	a.route, err = k.bus.Routes().Route(a.exchange, &a.message)
	if err := unlessPredefined(a.exchange, err); err != nil {
		return nil, err
	}
	err = k.store(a)
	k.logPublish(a, err)
	if errors.Is(err, queuedef.ErrFull) {
		return nil, precondition("Unable to publish message. Check queue limits.")
	}
	return object{"routed": a.route.ReachesQueue()}, err
}

// logPublish leaves out a message without a route, which changes nothing.
func (k *apiCall) logPublish(a *arriving, outcome error) {
	if a.route.Queues() == 0 {
		return
	}
	if outcome != nil && a.route.Queues() > 1 { // the other queues may have their copies
		outcome = bus.ErrUnknownOutcome
	}
	k.client.LogChange(access.Change{
		Action: "PublishMessage", Name: k.client.Namespace.Add(k.vhost.Prefix() + cmp.Or(a.exchange, "amq.default")),
		Detail: fmt.Sprintf("%d bytes, key %s", len(a.content)-a.bodyAt, a.key),
	}, outcome)
}

func (k *apiCall) store(a *arriving) error {
	// The memory of the request covers one copy. It must not wait for more while it holds that.
	size := copyBytes + len(a.content) + a.messageBytes()
	atOnce := min(a.route.Queues(), apiCopiesBytes/size)
	memory := k.s.deps.Gateway.Memory.For(k.client)
	if charge := int64(atOnce * size); atOnce > 1 && memory.TryAcquire(charge) {
		defer memory.Release(charge)
	} else {
		atOnce = 1
	}
	var done host.Future[struct{}]
	done.Init(k.s.h)
	k.s.traffic.countPublish(k.client.Namespace, k.vhost.Name, a)
	k.bus.Routes().Publish(a.route, &a.message, bus.Pace{AtOnce: atOnce}, bus.Outcomes{Message: func(err error) {
		done.Complete(struct{}{}, err)
	}})
	if a.route.Queues() == 0 {
		return nil
	}
	// The message takes memory until it has an outcome, even if the client has left.
	_, err := done.Wait(k.s.root(), 0)
	return err
}
