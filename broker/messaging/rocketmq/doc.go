// Package rocketmq serves topics to the gRPC clients of RocketMQ 5. Package remoting serves the older protocol.
//
//	server.go     listeners and connections
//	call.go       one call: its signature, memory and deadlines, and the framing of its messages
//	clients.go    routes and settings, which clients ask for before anything else
//	produce.go    sending
//	transactions.go  half messages, their ends and their checks
//	sql.go        SQL filters
//	consume.go    receiving and acknowledging, on the consumer groups of package bus
//	push.go       the leases of push consumers, which last as long as their connection
//	message.go    messages as records, tag filters and receipt handles
//	remoting.go   the refusal of the remoting protocol
//	errors.go     each refusal as a code of the protocol
//
// The package keeps no durable state, and routes each client to the address that it came by, so any broker serves any
// call. gRPC itself is behind a grpcwire.Transport, so all of it runs in the simulator.
package rocketmq
