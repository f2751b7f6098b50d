// Package cost turns the resources that a cluster uses into a bill, and prices a replicated Kafka cluster for the same
// traffic.
//
// A Poller samples a running cluster, a Meter adds up a Usage from the samples, Estimate derives one from a Workload,
// and Prices.Bill prices it. Storage can be charged by two methods; a Comparison applies one method to both systems,
// and Baselines adds Kafka with small controllers and tiered storage, and the traffic between zones. A Headline has
// the cheapest Kafka and MSK clusters of weir's durability, and is the comparison to show first. Only the Poller does
// I/O: package costfile parses price tables and workloads, and package node reads the counters.
//
// Concurrency: a Meter or a Poller belongs to one task. All other functions are pure.
package cost
