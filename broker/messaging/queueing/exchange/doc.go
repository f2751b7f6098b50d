// Package exchange copies messages to the queues that are bound to an exchange, and stores exchanges, bindings and
// virtual hosts in the cluster's metadata. It runs on the publisher's broker, and keeps no delivery state.
//
// There are two kinds of exchange, which share one space of names. Those of [Routes] match routing keys or headers, as
// in AMQP. Those of [Exchanges] have named bindings that the front end matches, as the topics of MNS do. [Hosts] are
// AMQP's virtual hosts, which are prefixes of names.
//
// A publisher calls [Routes.Sync] to see every confirmed binding, [Routes.Route] to find the queues (traversal.go), and
// [Routes.Publish] to store a copy in each (publish.go). A queue that refuses messages when it is full must first admit
// its copy (admission.go). Leaders route dead letters and delayed messages in the same way.
//
// Routes, Exchanges and Hosts are safe for concurrent use.
package exchange
