// Package manager serves the requests of package manage with a client's permissions, and keeps no state.
//
// Queues and exchanges are reached through the bus (queues.go). Connections, sessions and usage are spread over the
// brokers, so each contributes its part, which it filters, authorizes and cuts to one page itself (peers.go).
package manager
