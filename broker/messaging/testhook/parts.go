package testhook

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging"
)

// Parts are what tests use of a broker.
type Parts struct {
	Messaging  *messaging.Service
	Access     *access.Control
	Gateway    *frontend.Gateway
	Topics     *replica.Topics
	QueueState *delivery.Queues
}

// PartsOf takes a *broker.Broker. It cannot name that type, because package broker imports this package to set it.
var PartsOf func(broker any) Parts
