// Package smallworld judges how well a cluster serves its clients. Seeds cannot: under their many faults, nearly any
// refusal or delay has a cause at hand.
//
// A small world has three controllers and four brokers with default timers. The application of a [Scenario] uses three
// of the brokers, and a Kafka application, the bystander, uses the fourth. Each sends a message only when the last is
// confirmed, delivered and acknowledged, and consumers use long polls. So no later traffic can hide a missed wake-up.
//
// [Setup.Worlds] first runs the scenario without faults, where nothing may be refused, repeated or late, and notes the
// steps of one message's round trip. Each [World] repeats that run with one event just before one of those steps. An
// application that the event does not touch must notice nothing. The others must be served within the bound that
// docs/guarantees.md gives for the event.
//
// Some Kafka scenarios have a load instead (load.go), and some get a second event (pairs.go). A table of the longest
// round trips shows the slowdowns that stay within the bounds (gaps.go).
//
// Concurrency: one world at a time in a process, as package sim requires.
package smallworld
