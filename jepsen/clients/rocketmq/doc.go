// Package rocketmq tests RocketMQ's official clients against a weir process.
//
// It holds only tests, which have the build tag integration. The Python client runs in `make clients`. The Java client
// also needs the tag kafka, and runs in `make verify-rocketmq`.
package rocketmq
