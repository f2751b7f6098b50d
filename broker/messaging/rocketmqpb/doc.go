// Package rocketmqpb has the messages of RocketMQ 5's gRPC service, as far as weir reads or writes them. It is no
// client and has no service stubs. Any task may read a message, but none while another changes it.
package rocketmqpb

//go:generate protoc --go_out=. --go_opt=paths=source_relative weir_rocketmq.proto
