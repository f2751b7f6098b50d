// Package brokeralias lets one broker appear to a Kafka client under several ids, its aliases. It does no I/O.
//
// An idempotent librdkafka producer puts one partition into a request, and has five requests in flight for each broker
// id. Where every request waits for a PUT, the partitions of a broker would take turns. With aliases, each of which
// leads a share of those partitions, they all fit into one round. An alias has its broker's address, so the broker
// cannot tell for which alias a connection is meant, and need not.
//
// Each alias costs the client a thread, and a connection while it is in use, so the client has to ask. A broker cannot
// infer the wish: librdkafka asks for metadata on each new connection before that has shown any idempotence, and drops
// the ids that a response omits. The client asks with its software name, which is in the first request of every
// connection. Unlike the client id, applications do not set it, and quotas do not depend on it.
//
// For the same reason, all brokers must derive the same aliases, and keep them while leaders move and brokers fail.
// Where they briefly differ, a partition seems to change its leader, which an idempotent producer survives.
package brokeralias
