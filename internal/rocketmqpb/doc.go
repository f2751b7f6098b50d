// Package rocketmqpb has the messages of RocketMQ 5's gRPC service, as far as weir reads or writes them.
package rocketmqpb

//go:generate protoc --go_out=. --go_opt=paths=source_relative weir_rocketmq.proto
