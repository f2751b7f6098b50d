package broker

import "github.com/weirmq/weir/broker/internal/kafka"

// Listeners configures how clients connect and authenticate.
type Listeners = kafka.Listeners
