package amqp

import (
	"cmp"
	"errors"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
)

// A queue's dead-letter strategy is at-most-once or at-least-once. With at-least-once, the queue parks, which means
// keeps, the dead letters that their targets refuse.

const (
	strategyArgument = "x-dead-letter-strategy"
	// noStrategy is stored for a queue that was declared without the argument. A queue from version 0.4.0, which dropped
	// the argument, has no such attribute, so its strategy is unknown.
	noStrategy = "none"
)

// applyStrategy sets the attributes for the strategy that a declaration asks for. As in RabbitMQ, at-least-once needs
// reject-publish even without a length limit.
func applyStrategy(set *bus.Settings) {
	if !set.DeadRoute.Enabled {
		return
	}
	strategy := cmp.Or(set.Attributes[queuedef.AMQPStrategy], noStrategy)
	set.Attributes[queuedef.AMQPStrategy] = strategy
	if strategy == queuedef.AtLeastOnce && set.Discipline.Overflow == queuedef.RejectPublish {
		set.Attributes[queuedef.AMQPParks] = "true"
	}
}

// strategyOf returns the argument that would declare a queue again, or noStrategy.
func strategyOf(set *bus.Settings) string {
	if set.Parks() {
		return queuedef.AtLeastOnce
	}
	return cmp.Or(set.Attributes[queuedef.AMQPStrategy], noStrategy)
}

// checkNewStrategy refuses a classic queue in which at-least-once would have no effect. RabbitMQ refuses the argument
// for every classic queue.
func checkNewStrategy(set *bus.Settings) error {
	if strategyOf(set) == queuedef.AtLeastOnce && !set.Parks() && set.Attributes[typeAttribute] != "quorum" {
		return precondition("invalid arg '%s': at-least-once needs x-dead-letter-exchange, and x-overflow set to %s",
			strategyArgument, queuedef.RejectPublish)
	}
	return nil
}

// checkSameStrategy fails if a declaration asks for another strategy than the queue has. A queue without a stored
// strategy matches any.
func (t *topology) checkSameStrategy(want *bus.Settings, info *bus.Info) error {
	if info.Attributes[queuedef.AMQPStrategy] == "" {
		return nil
	}
	arguments := func(set *bus.Settings) []argument {
		overflow := queuedef.DropHead
		if set.Parks() {
			overflow = queuedef.RejectPublish
		}
		return []argument{{strategyArgument, strategyOf(set)}, {"x-overflow", overflow}}
	}
	return t.checkEquivalent("queue", info.Name, arguments(want), arguments(&info.Settings))
}

// adoptStrategy turns at-least-once on in an otherwise equivalent queue from version 0.4.0. That needs the rights to
// create the queue. For a user without them the declaration still succeeds, as it always did, and the broker only logs
// the denial.
func (t *topology) adoptStrategy(want *bus.Settings, info *bus.Info) error {
	if !info.AdoptsParking(want) {
		return nil
	}
	_, _, err := t.create(info.Name, *want)
	if errors.Is(err, bus.ErrDenied) || errors.Is(err, bus.ErrConflict) { // a conflict: another client was first
		return nil
	}
	return err
}
