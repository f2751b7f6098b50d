// Package rebalance makes the consumer group of a user's application rebalance, with the requests that any Kafka client
// may send. It therefore works alike on a simulated cluster and on a real one, and the brokers need no hook.
//
// Concurrency: any number of goroutines may use an Operator.
package rebalance
