package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	reservedPrefix = "amq."
	// The attributes of a queue that AMQP has declared. They decide whether another declaration is equivalent.
	durableAttribute = "amqp.durable"
	typeAttribute    = queuedef.AMQPType
	// quorumDeliveryLimit is RabbitMQ's default x-delivery-limit.
	quorumDeliveryLimit = 20
	// deletionPause spaces the attempts to declare a queue whose leader is deleting it.
	deletionPause = 50 * time.Millisecond
)

var errNoLastQueue = wire.Errorf(wire.NotFound, "no previously declared queue")

var errDefaultExchange = wire.Errorf(wire.AccessRefused, "operation not permitted on the default exchange")

func errReserved(kind, name string) error {
	return wire.Errorf(wire.AccessRefused, "%s name '%s' contains reserved prefix 'amq.*'", kind, name)
}

// topology declares and deletes in one virtual host, for a connection or for a request of the management API.
type topology struct {
	sc    *host.Scope
	bus   bus.Client
	vhost bus.VirtualHost
	owner bus.Owner // the connection, as the owner of exclusive queues
	owns  bool      // the owner has tried to declare an exclusive queue, and is not yet disowned
}

// argument is one part of a declaration, as text.
type argument struct{ name, value string }

func (t *topology) checkEquivalent(kind, name string, received, current []argument) error {
	for i, a := range received {
		if a != current[i] {
			return precondition("inequivalent arg '%s' for %s: received '%s' but current is '%s'",
				a.name, t.label(kind, name), a.value, current[i].value)
		}
	}
	return nil
}

func unlessNotFound(err error) error {
	if errors.Is(err, bus.ErrNotFound) {
		return nil
	}
	return err
}

func queueOf(info *bus.Info) bus.Queue { return bus.Queue{Name: info.Name, ID: info.ID} }

func isQuorum(info *bus.Info) bool { return info.Attributes[typeAttribute] == "quorum" }

func (t *topology) errLocked(name string) error {
	return wire.Errorf(wire.ResourceLocked, "cannot obtain exclusive access to locked %s. It could be "+
		"originally declared on another connection or the exclusive property value does not match", t.label("queue", name))
}

// lookUp returns a queue that this connection may use.
func (ch *channel) lookUp(name string) (bus.Info, error) {
	name = cmp.Or(name, ch.lastQueue)
	if name == "" {
		return bus.Info{}, errNoLastQueue
	}
	return ch.c.lookUp(name)
}

func (t *topology) lookUp(name string) (bus.Info, error) {
	info, err := t.bus.Describe(t.sc, name)
	if owner := info.Lifetime.Owner; owner != (bus.Owner{}) && owner != t.owner {
		return info, t.errLocked(name)
	}
	return info, err
}

// settingsOf returns the settings that a queue.declare asks for.
func (t *topology) settingsOf(m *wire.Method) (bus.Settings, error) {
	set := bus.DefaultSettings()
	set.MaxBytes = queuedef.AMQPBodyMax
	set.Attributes = map[string]string{durableAttribute: strconv.FormatBool(m.Durable), typeAttribute: "classic"}
	if t.vhost.QueueType != "" && m.Durable && !m.Exclusive && !m.AutoDelete {
		set.Attributes[typeAttribute] = t.vhost.QueueType
	}
	set.Attributes[queuedef.AMQPTimed] = "true"
	set.Lifetime.AutoDelete = m.AutoDelete
	if m.Exclusive {
		set.Lifetime.Owner = t.owner
	}
	for name, v := range m.Args.All {
		if err := setArgument(&set, string(name), v); err != nil {
			return set, err
		}
	}
	if !set.DeadRoute.Enabled && set.DeadRoute.ReplaceKey {
		return set, precondition("x-dead-letter-routing-key needs x-dead-letter-exchange")
	}
	if set.Attributes[typeAttribute] == "quorum" && set.Discipline.MaxPriority.Set {
		return set, precondition("invalid arg 'x-max-priority': a quorum queue always has two priorities")
	}
	if set.Attributes[typeAttribute] == "quorum" && m.Args.Get("x-delivery-limit").Kind == 0 {
		set.DeadRoute.DefaultReceives = quorumDeliveryLimit + 1
	}
	applyStrategy(&set)
	return set, nil
}

func setArgument(set *bus.Settings, name string, v wire.Value) error {
	n, isInt := v.Int()
	text := string(v.Data)
	isName := v.Kind == wire.KindString && len(v.Data) <= wire.ShortMax
	var valid bool
	switch route := &set.DeadRoute; name {
	case "x-message-ttl":
		set.TTL, valid = ttlOf(n)
		valid = valid && isInt
		set.Discipline.Immediate = n == 0
	case "x-expires":
		set.Lifetime.Expires = n
		valid = n > 0 && n <= ttlMax
	case "x-dead-letter-exchange":
		route.Enabled = true
		route.Exchange = text
		valid = isName
	case "x-dead-letter-routing-key":
		route.ReplaceKey = true
		route.Key = text
		valid = isName
	case strategyArgument:
		set.Attributes[queuedef.AMQPStrategy] = text
		valid = isName && (text == queuedef.AtLeastOnce || text == "at-most-once")
	case "x-delivery-limit": // it counts the deliveries after the first; a negative one is none
		route.MaxReceives = int32(max(0, min(n, math.MaxInt32-2)+1))
		valid = isInt
	case timeoutArgument:
		set.Attributes[timeoutAttribute] = strconv.FormatInt(n, 10)
		valid = isTimeout(n)
	case "x-queue-type":
		set.Attributes[typeAttribute] = text
		valid = text == "classic" || text == "quorum"
	case "x-max-age":
		return precondition("the queue argument %s is not supported", name)
	default:
		valid = setDiscipline(&set.Discipline, name, v)
	}
	if !valid {
		return precondition("invalid arg '%s': its type or value is not supported", name)
	}
	return nil
}

// setDiscipline applies the arguments for priorities, length limits and the single active consumer. It ignores an
// unknown argument, as RabbitMQ does, and the harmless ones that docs/reference/amqp-options.md lists.
func setDiscipline(d *queuedef.Discipline, name string, v wire.Value) (valid bool) {
	n, isInt := v.Int()
	bound := queuedef.Bound{Set: true, Max: n}
	isBound := isInt && n >= 0
	switch name {
	case "x-max-priority":
		d.MaxPriority = bound
		return isBound && n <= math.MaxUint8
	case "x-max-length":
		d.MaxLength = bound
		return isBound
	case "x-max-length-bytes":
		d.MaxBytes = bound
		return isBound
	case "x-overflow":
		d.Overflow = string(v.Data)
		return slices.Contains([]string{queuedef.DropHead, queuedef.RejectPublish, queuedef.RejectPublishDLX}, d.Overflow)
	case "x-single-active-consumer":
		d.SingleActive = v.IsTrue()
		return v.Kind == wire.KindBool
	}
	return true
}

// queueArguments returns the settings on which two declarations of a queue must agree.
func queueArguments(set *bus.Settings) []argument {
	optional := func(value string, present bool) string {
		if present {
			return value
		}
		return "none"
	}
	route := set.DeadRoute
	d := set.Discipline
	return []argument{
		{"durable", cmp.Or(set.Attributes[durableAttribute], "true")},
		{"auto_delete", strconv.FormatBool(set.Lifetime.AutoDelete)},
		{"x-queue-type", set.Attributes[typeAttribute]},
		{"x-message-ttl", optional(fmt.Sprint(set.TTL.Milliseconds()), set.TTL > 0)},
		{"x-expires", optional(fmt.Sprint(set.Lifetime.Expires), set.Lifetime.Expires > 0)},
		{"x-dead-letter-exchange", optional(route.Exchange, route.Enabled)},
		{"x-dead-letter-routing-key", optional(route.Key, route.ReplaceKey)},
		{"x-delivery-limit", optional(fmt.Sprint(route.MaxReceives-1), route.MaxReceives > 0)},
		{"x-max-priority", optional(fmt.Sprint(d.MaxPriority.Max), d.MaxPriority.Set)},
		{"x-max-length", optional(fmt.Sprint(d.MaxLength.Max), d.MaxLength.Set)},
		{"x-max-length-bytes", optional(fmt.Sprint(d.MaxBytes.Max), d.MaxBytes.Set)},
		{"x-overflow", optional(d.Overflow, d.Rejects())}, // without a limit, earlier releases did not store it
		{"x-single-active-consumer", strconv.FormatBool(d.SingleActive)},
	}
}

func (t *topology) create(name string, set bus.Settings) (_ bus.Info, created bool, _ error) {
	if err := checkNewStrategy(&set); err != nil {
		return bus.Info{}, false, err
	}
	info, created, err := t.bus.Declare(t.sc, name, set)
	if set.Lifetime.Owner != (bus.Owner{}) {
		t.owns = true // even if the outcome is unknown
		if errors.Is(err, bus.ErrUnknownOutcome) {
			probe.Hit(probe.AMQPDeclareUnknown)
		}
	}
	return info, created, err
}

// ensure creates a queue, or checks that the one of that name is as declared.
func (t *topology) ensure(m *wire.Method) (info bus.Info, created bool, _ error) {
	want, err := t.settingsOf(m)
	if err != nil {
		return info, false, err
	}
	if m.Queue == "" {
		return t.create(t.uniqueName("amq.gen-"), want)
	}
	info, err = t.lookUp(m.Queue)
	switch {
	case !errors.Is(err, bus.ErrNotFound):
	case strings.HasPrefix(m.Queue, reservedPrefix):
		err = errReserved("queue", m.Queue)
	default:
		info, created, err = t.create(m.Queue, want)
	}
	if err != nil && !errors.Is(err, bus.ErrConflict) {
		return info, false, err
	}
	if err := t.checkSameQueue(want, info); err != nil {
		return info, created, err
	}
	return info, created, t.adoptStrategy(&want, &info)
}

func (t *topology) checkSameQueue(want bus.Settings, info bus.Info) error {
	if info.Lifetime.Owner != want.Lifetime.Owner {
		return t.errLocked(info.Name)
	}
	if info.Attributes[typeAttribute] == "" { // a Kafka topic or an SQS queue, which matches a plain declaration
		info.Attributes = want.Attributes
		want.TTL = cmp.Or(want.TTL, info.TTL)
	}
	err := t.checkEquivalent("queue", info.Name, queueArguments(&want), queueArguments(&info.Settings))
	return cmp.Or(err, t.checkSameStrategy(&want, &info))
}

func (ch *channel) declareQueue(m *wire.Method) (err error) {
	response := wire.Method{ID: wire.QueueDeclareOK, Queue: m.Queue, Consumers: 1}
	var info bus.Info
	created := false
	switch {
	case m.Queue == replyTo:
		return ch.reply(m, response, nil)
	case strings.HasPrefix(m.Queue, replyTo+"."): // an RPC server asks whether its client is still there
		_, err = ch.c.bus.Describe(ch.c.Scope, m.Queue)
		return ch.reply(m, response, err)
	case m.Passive:
		info, err = ch.lookUp(m.Queue)
	default:
		info, created, err = ch.c.ensure(m)
	}
	if err != nil {
		return err
	}
	ch.lastQueue = info.Name
	response.Queue = info.Name
	response.Consumers = 0
	if !created {
		response.Messages, response.Consumers, err = ch.c.countWithUnstored(&info)
	}
	if errors.Is(err, bus.ErrNotFound) && !m.Passive && ch.c.s.h.Sleep(ch.c.Scope, deletionPause) == nil {
		return ch.declareQueue(m) // the queue has just been deleted, so create it again
	}
	return ch.reply(m, response, err)
}

// count returns a queue's ready messages and its consumers. Asking counts as a use, which postpones x-expires.
func (t *topology) count(q bus.Queue) (messages, consumers uint32, _ error) {
	n, err := t.bus.Use(t.sc, q, bus.Use{})
	if err == nil {
		messages, err = t.countReady(q)
	}
	return messages, uint32(n), err
}

func (t *topology) countReady(q bus.Queue) (uint32, error) {
	n, err := t.bus.CountVisible(t.sc, q)
	return uint32(min(max(n, 0), math.MaxInt32)), err
}

func (ch *channel) deleteQueue(m *wire.Method) error {
	var messages uint32
	info, err := ch.lookUp(m.Queue)
	if err == nil {
		err = ch.awaitBeforeDeletion(&info)
	}
	if err == nil {
		messages, err = ch.c.deleteQueue(m, &info)
	}
	return ch.reply(m, wire.Method{ID: wire.QueueDeleteOK, Messages: messages}, unlessNotFound(err))
}

// awaitBeforeDeletion waits for the connection's messages to the queue, which the deletion counts. If the queue has a
// dead-letter exchange, it also waits for the client's rejections to be durable.
func (ch *channel) awaitBeforeDeletion(info *bus.Info) error {
	c := ch.c
	if info.Effective().DeadRoute.Enabled {
		if err := cmp.Or(ch.held.Flush(c.Scope), c.bus.FlushClosed(c.Scope, &c.closedChannels)); err != nil {
			return ackFailure(err)
		}
	}
	return c.awaitCopies(info)
}

func (t *topology) deleteQueue(m *wire.Method, info *bus.Info) (messages uint32, err error) {
	err = t.bus.DeleteIf(t.sc, info.Name, func() (err error) {
		messages, err = t.countForDeletion(m, info)
		return err
	})
	return messages, err
}

// countForDeletion returns the ready messages of a queue, if the conditions of the queue.delete hold.
func (t *topology) countForDeletion(m *wire.Method, info *bus.Info) (uint32, error) {
	label := t.label("queue", info.Name)
	messages, consumers, err := t.count(queueOf(info))
	switch {
	case err != nil:
	case m.IfUnused && consumers > 0:
		err = precondition("%s in use", label)
	case m.IfEmpty && messages > 0:
		err = precondition("%s not empty", label)
	case m.IfEmpty && info.Effective().Parks():
		var stats bus.Stats
		stats, err = t.bus.Stats(t.sc, queueOf(info))
		if stats.Delayed > 0 {
			err = precondition("%s not empty: %d dead letters wait for their targets", label, stats.Delayed)
		}
	}
	return messages, err
}

func (ch *channel) purge(m *wire.Method) error {
	info, err := ch.lookUp(m.Queue)
	if err != nil {
		return err
	}
	if err := ch.c.awaitCopies(&info); err != nil {
		return err
	}
	messages, err := ch.c.countReady(queueOf(&info))
	if err == nil {
		err = ch.c.bus.PurgeUnleased(ch.c.Scope, queueOf(&info))
	}
	return ch.reply(m, wire.Method{ID: wire.QueuePurgeOK, Messages: messages}, err)
}
