// Package devdemo is `weir dev demo`: a local cluster whose autoscaler follows traffic that rises and falls, and that
// loses a spot broker at intervals. One Kafka client writes numbered records, and another verifies them.
//
// Concurrency: Run's goroutine takes the brokers away and narrates. The producer and the consumer each have their own,
// and all three share only the ledger.
package devdemo
