// Package zoneroute keeps the records of Kafka clients in their zone. Each broker, the target, has an entry broker in
// every other zone. That zone's clients are given the entry's address for it, and the entry tunnels their connections.
//
// Brokers publish offers in the metadata, and the live one with the lowest id assigns the routes. Durability depends
// on none of this: without a route, clients get direct addresses. docs/internals/format/tunnel.md describes the
// entities.
//
// One task follows the metadata, one publishes, and one serves each route of which this broker is the entry. They
// share immutable tables. A table that changes working addresses takes effect after a notice.
package zoneroute
