// Package balance spreads partitions over brokers by their traffic and number.
//
// It only begins moves. The owner of a partition carries each one out, and package drive handles drains and failover.
//
// Concurrency: one task runs the balancer on each controller, and acts only while that controller leads.
package balance
