// Package h2grpc is the grpcwire.Transport of gRPC: HTTP/2, which net/http serves. Unlike grpc-go's server, it lets the
// broker see a message's size and sender before the message is in memory, and it adds no package to a build.
//
// A client that begins a TLS handshake on a connection without TLS gets a self-signed certificate. RocketMQ's server
// does the same, and its Java client counts on that: by default it encrypts, and verifies nothing.
package h2grpc
