package broker

import "github.com/weirmq/weir/broker/internal/kafka"

// Telemetry configures request tracing.
type Telemetry = kafka.Telemetry
