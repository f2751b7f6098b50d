package broker

import "github.com/weirmq/weir/broker/internal/kafka"

// Authorization configures Kafka ACLs.
type Authorization = kafka.Authorization
