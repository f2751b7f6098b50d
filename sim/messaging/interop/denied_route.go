package interop

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

const (
	// The dead letters of routeSource go to routeTarget, because that is their routing key.
	routeSource = sharedName + "-route-source"
	routeTarget = sharedName + "-route-target"
	// The dead letters of routeEntry go to routeSource, and keep their routing key.
	routeEntry = sharedName + "-route-entry"
	// revocationMax is how soon every broker enforces a new ACL.
	revocationMax = 2 * time.Second
	// routeLooksMax is for how many seconds a dead letter may wait for its next attempt.
	routeLooksMax = 15
)

// RequireDeniedRouteWaits denies the user a queue that its dead-letter route could reach when it was declared. A dead
// letter must stay out of that queue, and must arrive once the Deny is gone.
func (c Finisher) RequireDeniedRouteWaits() error {
	if c.settings.access != withACLs {
		return nil
	}
	return deniedRoute{c.Client, fmt.Sprint("dead letter ", c.id), c.as.login.User, []string{routeSource}}.run()
}

// RequireSecondHopWaits is RequireDeniedRouteWaits for a message that has come from another queue. Any user may have
// published it there, so the Deny is for another one.
func (c Finisher) RequireSecondHopWaits() error {
	if c.settings.access != withACLs {
		return nil
	}
	return deniedRoute{c.Client, fmt.Sprint("second hop ", c.id), "another", []string{routeEntry, routeSource}}.run()
}

func (r deniedRoute) run() error {
	steps := []func() bool{r.liftDenial, r.declare, r.publish, r.deny, r.reject, r.staysOut, r.liftDenial, r.arrives}
	for i, step := range steps {
		if !step() {
			return fmt.Errorf("step %d: %w", i, errRequest)
		}
	}
	return nil
}

// deniedRoute is one attempt of RequireDeniedRouteWaits. Each step reports whether it has succeeded.
type deniedRoute struct {
	*Client
	body   string   // tells its message from those of earlier attempts
	denied string   // the user
	path   []string // the queues that reject the message, in order
}

func (r deniedRoute) declare() bool {
	return r.callAMQP(wire.Method{ID: wire.QueueDeclare, Queue: routeTarget, Durable: true}) != nil &&
		r.declareHop(routeSource, "") && r.declareHop(routeEntry, routeSource)
}

// declareHop declares a queue, and an exchange of the same name that routes every message to it.
func (r deniedRoute) declareHop(name, deadLetterExchange string) bool {
	route := wire.Table{}.With("x-dead-letter-exchange", wire.String(deadLetterExchange))
	return r.callAMQP(wire.Method{ID: wire.QueueDeclare, Queue: name, Durable: true, Args: route}) != nil &&
		r.callAMQP(wire.Method{ID: wire.ExchangeDeclare, Exchange: name, Text: "fanout", Durable: true}) != nil &&
		r.callAMQP(wire.Method{ID: wire.QueueBind, Queue: name, Exchange: name}) != nil
}

func (r deniedRoute) publish() bool {
	publish := wire.Method{ID: wire.BasicPublish, Exchange: r.path[0], Key: routeTarget}
	if !r.as.amqp.Send(&amqpconn.Message{Method: publish, Body: []byte(r.body)}) {
		return false
	}
	confirm, _ := r.awaitAMQP(wire.BasicAck, wire.BasicNack)
	return confirm != nil && confirm.ID == wire.BasicAck
}

func (r deniedRoute) deny() bool {
	resp, ok := r.kafka.Ask(&kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: routeTarget,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + r.denied, Host: "*",
		Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}).(*kmsg.CreateACLsResponse)
	return ok && resp.Results[0].ErrorCode == 0 && r.pause(revocationMax)
}

func (r deniedRoute) liftDenial() bool {
	resp, ok := r.kafka.Ask(&kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: new(routeTarget),
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationWrite,
		PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}).(*kmsg.DeleteACLsResponse)
	return ok && resp.Results[0].ErrorCode == 0 && r.pause(revocationMax)
}

// find gets the messages of a queue, and settles each with verdict, until it has met the attempt's own.
func (r deniedRoute) find(queue string, verdict wire.MethodID) (found bool) {
	for !found && r.as.amqp.Send(&amqpconn.Message{Method: wire.Method{ID: wire.BasicGet, Queue: queue}}) {
		m, _ := r.awaitAMQP(wire.BasicGetOK, wire.BasicGetEmpty)
		if m == nil || m.ID == wire.BasicGetEmpty {
			return false
		}
		found = string(m.Body) == r.body
		r.as.amqp.Send(&amqpconn.Message{Method: wire.Method{ID: verdict, Tag: m.Tag}})
	}
	return found
}

// reject returns a second after the last rejection is durable, which channel.flow waits for.
func (r deniedRoute) reject() bool {
	flow := wire.Method{ID: wire.ChannelFlow, Active: true}
	for _, queue := range r.path {
		if !r.await(queue, wire.BasicReject) || r.callAMQP(flow) == nil {
			return false
		}
	}
	return r.pause(time.Second)
}

func (r deniedRoute) staysOut() bool {
	if r.find(routeTarget, wire.BasicAck) {
		r.w.Violated("a dead letter of %s has reached %s, which the user %s is denied", routeSource, routeTarget, r.denied)
		return false
	}
	return true
}

func (r deniedRoute) arrives() bool { return r.await(routeTarget, wire.BasicAck) }

// await repeats find until the message has arrived.
func (r deniedRoute) await(queue string, verdict wire.MethodID) bool {
	for range routeLooksMax {
		if r.find(queue, verdict) {
			return true
		}
		if !r.pause(time.Second) {
			break
		}
	}
	return false
}
